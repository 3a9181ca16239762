package goguide

import (
	"database/sql"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// newName deploys a changed argument while tasks of both forms arrive, with the same unique keys.
func newName(p program) {
	const batch = 20
	p.check(p.build(withImports(block(p.T, "new-name") + doctest.Read(p.T, "test/goguide/testdata/new_name.txt").Text)))
	db, err := sql.Open("pgx", p.dsn)
	p.check(err)
	defer db.Close()
	orders := 0
	addBothForms := func() {
		_, err := db.Exec(`insert into outbox_tasks (task_type, unique_key, payload)
			select name, n::text, convert_to(format(payload, n), 'UTF8') from generate_series($1::int + 1, $2::int) n,
			(values ('InvoiceV2', '{"id":"%s"}'), ('Invoice', '{"id":%s}')) forms (name, payload)`, orders, orders+batch)
		p.check(err)
		orders += batch
	}
	await := func(want int, where string) {
		testkit.Until(p.T, where, func() bool {
			var n int
			p.check(db.QueryRow("select count(*) from outbox_tasks where " + where).Scan(&n))
			return n == want
		})
	}
	const done = "status = 'DONE' and attempts = 1"

	stopOld := p.start("old", "RELEASE=old")
	p.awaitLog("old", "tables created")
	addBothForms()
	await(orders, done)
	await(orders, "task_type = 'InvoiceV2' and status = 'PENDING' and attempts = 0")

	stopNew := p.start("new")
	await(2*orders, done)
	addBothForms()
	await(2*orders, done)

	stopOld()
	addBothForms()
	await(2*orders, done)
	stopNew()
	logs := p.read("old") + p.read("new")
	for id := 1; id <= orders; id++ {
		if n := strings.Count(logs, fmt.Sprintln("invoiced", id)); n != 2 {
			p.Errorf("order %d was handled %d times, want once under each name", id, n)
		}
	}
}
