package troubles

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// The adopted table has the column names and status values of outbox_tasks.
const jobsMapping = `
    table:
      name: jobs
      type: task_type
      status: {pending: PENDING, publishing: RUNNING, published: DONE, failed: FAILED}
      attempts: attempts
      attempts_count: claims
      claimed_at: claimed_at
      claimed_by: claimed_by
      error: error
      result: result`

// database is the application's connection. In its statements, {table} is the table of tasks.
type database struct {
	*testing.T
	variant
	db  *sql.DB
	dsn string // of the worker
}

func newDatabase(t *testing.T, v variant) *database {
	t.Helper()
	d := &database{T: t, variant: v, dsn: testdb.New(t, "OUTRIDER_TEST_"+strings.ToUpper(v.server))}
	driver, dsn, dialect := "pgx", d.dsn, outrider.Postgres
	if v.server != "postgres" {
		driver, dsn, dialect = "mysql", testdb.MySQLDriverDSN(t, dsn), outrider.MySQL
	}
	var err error
	d.db, err = sql.Open(driver, dsn)
	d.must(err)
	t.Cleanup(func() { d.db.Close() })
	set := migrate.Tasks
	if v.table == "jobs" {
		set = migrate.Rows
		d.exec(`create table jobs (id ` + d.pick(`bigserial`, `bigint auto_increment`) + ` primary key, task_type varchar(20) not null,
			status varchar(20) not null default 'PENDING', attempts int not null default 0, error varchar(500), result varchar(500),
			claimed_by varchar(80), claimed_at ` + d.pick(`timestamptz)`, `timestamp(6) null) character set utf8mb3`))
		d.exec(`create index jobs_due on jobs (status, claimed_at)`)
	}
	_, err = migrate.Up(t.Context(), d.db, migrate.Options{Dialect: dialect, Set: set})
	d.must(err)
	return d
}

func (d *database) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *database) pick(postgres, mysql string) string {
	if d.server == "postgres" {
		return postgres
	}
	return mysql
}

func (d *database) exec(statement string) {
	d.Helper()
	_, err := d.db.ExecContext(context.WithoutCancel(d.Context()), strings.ReplaceAll(statement, "{table}", d.table))
	d.must(err)
}

func (d *database) add(taskType string, n int) {
	d.Helper()
	d.exec(`insert into {table} (task_type) values ` + strings.Repeat(`, ('`+taskType+`')`, n)[2:])
}

func (d *database) count(where string) (n int) {
	d.Helper()
	d.must(d.db.QueryRowContext(d.Context(), `select count(*) from `+d.table+` where `+where).Scan(&n))
	return n
}

// awaitRows waits until n rows match a condition.
func (d *database) awaitRows(n int, where string) {
	d.Helper()
	testkit.Until(d, fmt.Sprint(n, " rows with ", where), func() bool { return d.count(where) == n })
}

// refuse makes the updates that match a condition fail, because a trigger writes to a missing table.
func (d *database) refuse(condition string) (repair func()) {
	body := `begin if ` + condition + ` then insert into missing_audit values (new.id); end if; `
	if d.server == "postgres" {
		d.exec(`create function audit() returns trigger language plpgsql as $$ ` + body + `return new; end $$`)
	}
	d.exec(`create trigger audit after update on {table} for each row ` + d.pick(`execute function audit()`, body+`end`))
	return func() { d.exec(`create table missing_audit (id bigint)`) }
}

// lock locks rows by their IDs, until unlock is called.
func (d *database) lock(ids ...int) (unlock func(), _ error) {
	tx, err := d.db.BeginTx(d.Context(), nil)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if _, err := tx.ExecContext(d.Context(), fmt.Sprint(`select id from `, d.table, ` where id = `, id, ` for update`)); err != nil {
			return nil, err
		}
	}
	return func() { _ = tx.Rollback() }, nil
}

// expireClaims has the effect of a long time without a renewal.
func (d *database) expireClaims() {
	past := `'2020-01-01'`
	if d.table != "jobs" {
		past = d.pick(past, `1`)
	}
	d.exec(`update {table} set claimed_at = ` + past + ` where status = 'RUNNING'`)
}

// useRole makes the worker connect as a new role, which has its privileges on each table separately.
func (d *database) useRole() (name string) {
	name = "worker_" + strings.ToLower(rand.Text()[:16])
	d.exec(`create user ` + name + d.pick(` password`, ` identified by`) + ` 'role-password'`)
	d.Cleanup(func() { d.exec(d.pick(`drop owned by `+name+`; `, ``) + `drop user ` + name) })
	var tables string
	d.must(d.db.QueryRowContext(d.Context(), `select `+d.pick(`string_agg(table_name, ',')`, `group_concat(table_name)`)+
		` from information_schema.tables where table_schema = `+d.pick(`current_schema`, `database()`)).Scan(&tables))
	for table := range strings.SplitSeq(tables, ",") {
		d.exec(`grant select, insert, update, delete on ` + table + ` to ` + name)
	}
	address, err := url.Parse(d.dsn)
	d.must(err)
	address.User = url.UserPassword(name, "role-password")
	d.dsn = address.String()
	return name
}
