package config

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestFormOfAnAddressSelectsTheDatabase(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]outrider.Dialect{
		"user=app host=db database=shop":    outrider.Postgres,
		"password=secret; dbname=shop":      outrider.Postgres,
		"password='a'dbname=shop":           outrider.Postgres,
		"host=db":                           outrider.Postgres,
		"service=shop":                      outrider.Postgres,
		" port = 5433\n user = app":         outrider.Postgres,
		"TimeZone=UTC dbname=shop":          outrider.Postgres,
		"password='a://b c' user=app":       outrider.Postgres,
		"mysql://app:dbname=x@db/shop":      outrider.MySQL,
		"sqlite:backups/dbname=shop/old.db": outrider.SQLite,
	} {
		c, err := Adhoc(dsn, "log:")
		if err != nil {
			t.Errorf("%q: %v", dsn, err)
		} else if got := c.Sources[0].Dialect(); got != want {
			t.Errorf("%q is a %s address, want %s", dsn, got, want)
		}
	}
	// pgx would take these for parameters, and connect to its default server.
	for _, dsn := range []string{"Host=db;Database=shop", "server=db;database=shop", "server=db; database=shop", "DATABASE_URL=postgres://db/shop"} {
		if _, err := Adhoc(dsn, ""); err == nil || !strings.Contains(err.Error(), "unsupported scheme") {
			t.Errorf("%q: got %v, want a refusal", dsn, err)
		}
	}
}
