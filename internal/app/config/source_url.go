package config

import (
	"fmt"

	"github.com/outrider-dev/outrider/internal/app/config/dburl"
)

// translateURLs replaces the JDBC and SQLAlchemy URLs of the sources with native ones.
func (d *decoder) translateURLs(sources []Source) {
	for i, s := range sources {
		if s.Postgres != nil {
			d.translateURL(&s.Postgres.DSN, dburl.Options{})
		}
		if s.MySQL == nil {
			continue
		}
		table := fmt.Sprintf("sources[%d].table", i)
		_, hasZone := d.at[table+".zone"]
		if zone := dburl.LocalZone(s.MySQL.DSN.Reveal()); zone != "" && s.Table != nil && !hasZone && s.Table.TimestampZone == nil {
			d.fail(d.at[table], table, "needs a time zone, because the JDBC URL names %s; %s", zone, dburl.ZoneAdvice)
		}
		d.translateURL(&s.MySQL.DSN, dburl.Options{SeparateTLS: s.MySQL.TLS != nil})
	}
}

func (d *decoder) translateURL(dsn *Secret, o dburl.Options) {
	if dsn.file != nil {
		dsn.file.convert = func(text string) string { return dburl.Translate(text, o) }
	}
	native := dburl.Translate(dsn.Reveal(), o)
	if native == dsn.Reveal() {
		return
	}
	dsn.value = &native
	for _, text := range dsnSecrets(native) {
		d.secrets = append(d.secrets, NewSecret(text))
	}
}
