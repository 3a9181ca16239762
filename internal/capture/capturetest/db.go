package capturetest

import (
	"database/sql"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// DB fails the test on any error.
type DB struct {
	*sql.DB
	t testing.TB
}

// Open uses a driver that the test has imported.
func Open(t testing.TB, driver, dsn string) DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	Check(t, err)
	t.Cleanup(func() { db.Close() })
	return DB{db, t}
}

// Run executes statements.
func (db DB) Run(statements ...string) {
	db.t.Helper()
	for _, statement := range statements {
		if _, err := db.ExecContext(db.t.Context(), statement); err != nil {
			db.t.Fatalf("%.200s: %v", statement, err)
		}
	}
}

// Text returns the single value of a query, or "" for NULL.
func (db DB) Text(query string) string {
	db.t.Helper()
	var text sql.NullString
	Check(db.t, db.QueryRowContext(db.t.Context(), query).Scan(&text))
	return text.String
}

// Await repeats a query until it returns true.
func (db DB) Await(query string) {
	db.t.Helper()
	testkit.Until(db.t, query, func() (holds bool) {
		return db.QueryRowContext(db.t.Context(), query).Scan(&holds) == nil && holds
	})
}

// Check fails the test if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
