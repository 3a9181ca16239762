package main

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

func TestReadmeInsertRuns(t *testing.T) {
	db, err := mystore.OpenDB(testdb.MySQL(t))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	testdb.Script(t, db, "mysql.sql")
	if _, err := db.ExecContext(t.Context(), doctest.SQL(t, "examples/adopted/README.md", "add-website-task")); err != nil {
		t.Fatal(err)
	}
}
