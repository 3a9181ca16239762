package main

import (
	"context"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/test/slowapi"
)

func TestWebsites(t *testing.T) {
	dsn := testdb.MySQL(t)
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	testdb.Script(t, db, "mysql.sql")
	if _, err := db.ExecContext(t.Context(), `insert into website_category_classification_outbox values
		(unhex(repeat('a1', 16)), unhex(repeat('b1', 16)), 'PENDING', 0, null, null, now(6), 0), (unhex(repeat('a2', 16)), unhex(repeat('b2', 16)), 'COMPLETED', 1, now(6), null, now(6), 2)`); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	api := slowapi.NewProvider(t)
	var out strings.Builder
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, []string{"--db", dsn, "--api", api.URL(), "--every", "1ms"}, &out) }()
	testkit.Until(t, "both rows to be COMPLETED", func() bool {
		var n int
		if err := db.QueryRowContext(ctx, `select count(*) from website_category_classification_outbox where status = 'COMPLETED'`).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n >= 2
	})
	cancel()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "about b1b1b1b1-b1b1-b1b1-b1b1-b1b1b1b1b1b1") {
		t.Errorf("it printed %s", got)
	}
}
