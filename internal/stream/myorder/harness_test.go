package myorder_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
)

const (
	insertInto = `insert into outbox_events (aggregate_type, aggregate_id, event_type) `
	insertOne  = insertInto + `values ('a', 'k', 'T')`
	insertWith = `insert into outbox_events (id, aggregate_type, aggregate_id, event_type) `
)

// An outbox is a database with a sequencer and a reader that follows it by position.
type outbox struct {
	t   *testing.T
	dsn string
	db  *sqldb.DB
	q   sqldb.Querier
	seq *myorder.Sequencer

	position int64
	read     []int64 // row IDs in position order
}

var databases = map[string]func(testing.TB) string{"MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB}

// eachServer runs a test on MySQL and MariaDB, or on one of them in the short form.
func eachServer(t *testing.T, test func(*testing.T, *outbox)) {
	t.Helper()
	onServers(t, testkit.Variants(t, "MySQL", "MariaDB"), test)
}

// bothServers is for tests of behavior in which the servers differ.
func bothServers(t *testing.T, test func(*testing.T, *outbox)) {
	t.Helper()
	onServers(t, []string{"MySQL", "MariaDB"}, test)
}

func onServers(t *testing.T, names []string, test func(*testing.T, *outbox)) {
	t.Helper()
	t.Parallel()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newOutbox(t, databases[name](t)))
		})
	}
}

func newOutbox(t *testing.T, dsn string) *outbox {
	t.Helper()
	o := &outbox{t: t, dsn: dsn, db: open(t, dsn)}
	o.q = o.db.With(t.Context())
	_, err := migrate.Up(t.Context(), o.db.Pool, migrate.Options{Dialect: outrider.MySQL})
	o.must(err)
	_, err = migrate.Up(t.Context(), o.db.Pool, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Positions})
	o.must(err)
	o.seq = o.sequencer(dsn, myorder.Config{})
	return o
}

func open(t *testing.T, dsn string) *sqldb.DB {
	t.Helper()
	pool, err := mystore.OpenDB(testdb.WithParams(dsn, "multiStatements=true"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pool.Close() })
	return sqldb.New(pool, outrider.MySQL, sqldb.Options{Pipeline: func(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
		_, err := conn.ExecContext(ctx, "begin; "+strings.Join(statements, "; ")+"; commit", slices.Concat(args...)...)
		if err != nil {
			_, _ = conn.ExecContext(ctx, "rollback") // fails only on a broken connection
		}
		return err
	}})
}

func (o *outbox) sequencer(dsn string, cfg myorder.Config) *myorder.Sequencer {
	s := myorder.New(open(o.t, dsn), cfg)
	s.Manual()
	o.t.Cleanup(s.Close)
	return s
}

// proxied replaces the sequencer with one that connects through a proxy.
func (o *outbox) proxied() *faults.Proxy {
	u, err := url.Parse(o.dsn)
	o.must(err)
	proxy := faults.NewProxy(o.t, u.Host)
	u.Host, u.RawQuery = proxy.Addr(), "ssl-mode=DISABLED"
	o.seq = o.sequencer(u.String(), myorder.Config{})
	return proxy
}

func (o *outbox) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *outbox) run(conn sqldb.Conn, statements ...string) (firstID int64) {
	o.t.Helper()
	for _, statement := range statements {
		result, err := conn.ExecContext(o.t.Context(), statement)
		if err != nil {
			o.t.Fatalf("%.200s: %v", statement, err)
		}
		if id, _ := result.LastInsertId(); firstID == 0 {
			firstID = id
		}
	}
	return firstID
}

// exec returns the first ID that the statements generate.
func (o *outbox) exec(statements ...string) int64 {
	o.t.Helper()
	return o.run(o.db.Pool, statements...)
}

// session returns a connection that is not used again after the test.
func (o *outbox) session() *sql.Conn {
	conn, err := o.db.Pool.Conn(o.t.Context())
	o.must(err)
	o.t.Cleanup(func() { sqldb.DiscardConn(conn) })
	return conn
}

// begin inserts an event and leaves its transaction open.
func (o *outbox) begin() (*sql.Conn, int64) {
	conn := o.session()
	return conn, o.run(conn, "begin", insertOne)
}

// hole leaves a rolled-back ID below a committed event, and returns that ID.
func (o *outbox) hole() int64 {
	conn, id := o.begin()
	o.run(conn, "rollback", insertOne)
	sqldb.DiscardConn(conn)
	return id
}

// background starts a statement, and returns a function that waits for its success.
func (o *outbox) background(conn *sql.Conn, statement string) (wait func()) {
	done := make(chan error, 1)
	go func() {
		_, err := conn.ExecContext(o.t.Context(), statement)
		if err != nil && o.t.Context().Err() == nil {
			o.t.Log(err)
		}
		done <- err
	}()
	return func() {
		o.t.Helper()
		o.must(<-done)
	}
}

func (o *outbox) number(query string, args ...any) (n int64) {
	o.t.Helper()
	o.must(o.q.Row([]any{&n}, query, args...))
	return n
}

func (o *outbox) database() string { return testdb.DatabaseName(o.t, o.dsn) }

func (o *outbox) untilState(state string) {
	o.t.Helper()
	testkit.Until(o.t, "a session is in the state "+state, func() bool {
		return o.number(`select count(*) from information_schema.processlist where db = database() and state like ?`, state) > 0
	})
}

// series returns a derived table s with the numbers n from 1 to count.
func series(count int) string {
	const digit = `(select 0 d union all select 1 union all select 2 union all select 3 union all select 4
		union all select 5 union all select 6 union all select 7 union all select 8 union all select 9)`
	sum, from := "1", ""
	for i, scale := 0, 1; scale < count || i == 0; i, scale = i+1, scale*10 {
		table := digit
		if scale*10 > count {
			table = fmt.Sprintf("(select d from %s t where d <= %d)", digit, count/scale)
		}
		sum, from = sum+fmt.Sprintf(" + d%d.d * %d", i, scale), from+fmt.Sprintf(", %s d%d", table, i)
	}
	return fmt.Sprintf("(select %s n from %s where %s <= %d) s", sum, from[2:], sum, count)
}

// insertIDs inserts count events, with IDs given by an expression of n.
func insertIDs(count int, id string) string {
	return insertWith + "select " + id + ", 'a', 'k', 'T' from " + series(count) + " order by n"
}

type positioned struct{ position, id int64 }

func scanPositioned(rows *sql.Rows) (p positioned, position int64, err error) {
	err = rows.Scan(&p.position, &p.id)
	return p, p.position, err
}

// follow reads the events that have got a position since the last call.
func (o *outbox) follow() (ids []int64) {
	o.t.Helper()
	v := o.seq.View()
	events, err := myorder.Read(o.q, v, myorder.Range{After: o.position, UpTo: v.End, Columns: "e.id"}, scanPositioned)
	o.must(err)
	for _, e := range events {
		if e.position <= o.position {
			o.t.Fatalf("row %d has position %d, which does not follow %d", e.id, e.position, o.position)
		}
		o.position, ids = e.position, append(ids, e.id)
	}
	o.position, o.read = max(o.position, v.End), append(o.read, ids...)
	return ids
}

func (o *outbox) drain() []int64 {
	o.t.Helper()
	_, err := o.seq.Advance(o.t.Context())
	o.must(err)
	return o.follow()
}

func (o *outbox) wantNext(ids ...int64) {
	o.t.Helper()
	if got := o.drain(); !slices.Equal(got, ids) {
		o.t.Fatalf("read rows %v, want %v", got, ids)
	}
}

// wantComplete checks that every row of the table has been read exactly once.
func (o *outbox) wantComplete() {
	o.t.Helper()
	o.drain()
	rows, err := o.db.Pool.QueryContext(o.t.Context(), `select id from outbox_events order by id`)
	o.must(err)
	want, err := sqldb.Collect(rows, sqldb.OneColumn[int64])
	o.must(err)
	if got := slices.Sorted(slices.Values(o.read)); !slices.Equal(got, want) {
		o.t.Fatalf("read %d rows of %d: got %v, want %v", len(got), len(want), got[:min(len(got), 30)], want[:min(len(want), 30)])
	}
}

// wantOpen checks that attempts to close gaps leave IDs pending below the end.
func (o *outbox) wantOpen(ids ...int64) {
	o.t.Helper()
	o.drain()
	for range 3 {
		o.must(o.seq.Retire(o.t.Context()))
	}
	for _, id := range ids {
		if v := o.seq.View(); !v.Pending(id) || id > v.High {
			o.t.Fatalf("ID %d is not in a gap; high is %d, with %d gaps", id, v.High, v.Gaps())
		}
	}
}

// closeGaps waits until n gaps are left.
func (o *outbox) closeGaps(n int) {
	o.t.Helper()
	testkit.Until(o.t, fmt.Sprintf("%d gaps are left", n), func() bool {
		o.drain()
		o.must(o.seq.Retire(o.t.Context()))
		return o.seq.View().Gaps() == n
	})
}

func (o *outbox) status() myorder.Status {
	o.t.Helper()
	s, err := myorder.Inspect(o.q)
	o.must(err)
	return s
}

func (o *outbox) wantWarning(parts ...string) {
	o.t.Helper()
	text := strings.Join(o.status().Warnings, "\n")
	if len(parts) == 0 && text != "" {
		o.t.Fatalf("unexpected warning: %s", text)
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			o.t.Fatalf("the warnings lack %q: %q", part, text)
		}
	}
}
