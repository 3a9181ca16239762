package pgstore_test

import (
	"database/sql"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
)

// What a broker says of a refusal may hold any character, and is kept: a database
// that cannot hold it is refused at the start, and not when it is too late.
func TestOtherEncodingsAreRefused(t *testing.T) {
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	name := testdb.DatabaseName(t, dsn) + "_latin"
	execAll(t, db, `create database "`+name+`" template template0 encoding 'LATIN1' lc_collate 'C' lc_ctype 'C'`)
	defer execAll(t, db, `drop database "`+name+`" with (force)`)
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	u.Path = "/" + name
	latin, err := sql.Open("pgx", u.String())
	if err != nil {
		t.Fatal(err)
	}
	defer latin.Close()
	if _, err := migrate.Up(t.Context(), latin, migrate.Options{Dialect: outrider.Postgres}); err == nil || !strings.Contains(err.Error(), "encoding is LATIN1") || outrider.Hint(err) == "" {
		t.Errorf("migrate: %v, hint %q", err, outrider.Hint(err))
	}
	s, err := pgstore.Open(t.Context(), pgstore.Config{DSN: u.String()})
	if err == nil {
		_ = s.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "encoding is LATIN1") || outrider.Hint(err) == "" {
		t.Errorf("%v, hint %q", err, outrider.Hint(err))
	}
}
