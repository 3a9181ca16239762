package slowapi

import (
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
)

const (
	databaseDelay = 2 * time.Millisecond

	// Neither backlog can be finished within the limits of a case.
	tasksWithoutCustomers = 5000
	tasksPerCustomer      = 80

	adoptedTable = "website_category_classification_outbox"
)

// backlog is a database with tasks of the type Classify. The payload of each is its customer, as a JSON string.
type backlog struct {
	t       testing.TB
	db      *sql.DB
	distant string // the URL for workers
}

func newBacklog(t testing.TB, dialect outrider.Dialect, c LimitCase) *backlog {
	t.Helper()
	b := &backlog{t: t}
	var dsn string
	var err error
	if dialect == outrider.MySQL {
		dsn = testdb.MySQL(t)
		b.db, err = mystore.OpenDB(dsn)
	} else {
		dsn = testdb.Postgres(t)
		b.db, err = pgstore.OpenDB(pgstore.Config{DSN: dsn})
	}
	b.check(err)
	t.Cleanup(func() { b.db.Close() })
	b.distant = b.throughProxy(dsn)
	if c.Adopted {
		b.fillAdopted()
	} else {
		b.fill(dialect, c)
	}
	return b
}

func (b *backlog) throughProxy(dsn string) string {
	address, err := url.Parse(dsn)
	b.check(err)
	proxy := faults.NewProxy(b.t, address.Host)
	proxy.SetDelay(databaseDelay)
	address.Host = proxy.Addr()
	return address.String()
}

func (b *backlog) fill(dialect outrider.Dialect, c LimitCase) {
	_, err := migrate.Up(b.t.Context(), b.db, migrate.Options{Dialect: dialect, Set: migrate.Tasks})
	b.check(err)
	payload, analyze := `concat('"', customer, '"')::bytea`, "analyze outbox_tasks"
	if dialect == outrider.MySQL {
		payload, analyze = `concat('"', customer, '"')`, "analyze table outbox_tasks"
	}
	add := func(n int, customer string) {
		b.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, payload)
			select 'Classify', customer, %s from (select concat('', %s) as customer from %s) tasks`, payload, customer, series(n)))
	}
	if c.customers == 0 {
		add(tasksWithoutCustomers, "''")
	} else {
		add(c.largest, "0")
		add(c.customers*tasksPerCustomer, fmt.Sprintf("mod(n, %d)", c.customers))
	}
	b.exec(analyze)
}

func (b *backlog) fillAdopted() {
	for _, statement := range doctest.Statements(doctest.Read(b.t, "examples/adopted/websites/mysql.sql").Text) {
		b.exec(statement)
	}
	b.exec(`insert into ` + adoptedTable + ` (id, website_id, status, attempt_count, created_at, version)
		select random_bytes(16), random_bytes(16), 'PENDING', 0, now(6) - interval n second, 0 from ` + series(tasksWithoutCustomers))
	b.exec("analyze table " + adoptedTable)
}

// series returns a FROM item whose column n counts from 0, in at most a million rows.
func series(rows int) string {
	return strings.ReplaceAll(`(with recursive s (i) as (select 0 union all select i + 1 from s where i < 999)
		select a.i * 1000 + b.i as n from s a, s b where a.i * 1000 < ROWS and a.i * 1000 + b.i < ROWS) series`, "ROWS", fmt.Sprint(rows))
}

// checkStanding requires that the provider's limits, and no lack of tasks, have limited the calls.
func (b *backlog) checkStanding(c LimitCase) {
	query := "select count(distinct group_key) from outbox_tasks where status = 'PENDING'"
	if c.Adopted {
		query = "select count(distinct status) from " + adoptedTable + " where status = 'PENDING'"
	}
	var backlogs int
	b.check(b.db.QueryRowContext(b.t.Context(), query).Scan(&backlogs))
	if want := max(1, c.customers); backlogs != want {
		b.t.Errorf("%d of %d backlogs have lasted", backlogs, want)
	}
}

func (b *backlog) exec(statement string) {
	_, err := b.db.ExecContext(b.t.Context(), statement)
	b.check(err)
}

func (b *backlog) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}
