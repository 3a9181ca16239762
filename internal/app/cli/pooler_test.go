package cli

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// pooledDatabase is a database with a native outbox, tasks and an adopted table.
// The last two have FAILED rows with the ids 1 to 3.
type pooledDatabase struct {
	db      *sql.DB // connects through the pooler
	dsn     string  // of the pooler
	adopted string  // configuration file for the adopted table
}

func newPooledDatabase(t *testing.T) pooledDatabase {
	t.Helper()
	direct := testdb.Postgres(t)
	dsn := testdb.Pooler(t, testdb.DatabaseName(t, direct))
	for _, set := range []string{"stream", "rows", "tasks", "inbox"} {
		mustRun(t, "migrate", "up", "--set", set, "--db", dsn)
	}
	db, err := sql.Open("pgx", dsn+"&default_query_exec_mode=simple_protocol")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(`create table orders_outbox (id bigserial primary key, payload text, status text not null);
		insert into orders_outbox (payload, status) select '{}', 'FAILED' from generate_series(1, 3);
		insert into outbox_tasks (task_type, status) select 'mail', 'FAILED' from generate_series(1, 3);
		insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')`)
	if err != nil {
		t.Fatal(err)
	}
	register := func(s store.Store, err error) {
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		ses, err := s.Join(t.Context(), store.JoinParams{Relay: "relay", TTL: time.Minute, Grace: time.Second,
			Destinations: []store.Destination{{Name: "out"}}})
		if err == nil {
			err = ses.Leave(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	register(pgstore.Open(t.Context(), pgstore.Config{DSN: direct}))
	register(pgstore.OpenTable(t.Context(), pgstore.Config{DSN: direct}, rowstore.Table{Name: "orders_outbox", Payload: "payload", Status: &rowstore.Status{}}))
	return pooledDatabase{db, dsn, writeConfig(t, `listen: "off"
sources:
  - name: shop
    postgres: {dsn: "`+dsn+`"}
    table: {name: orders_outbox, payload: payload, status: {failed: FAILED, discarded: PUBLISHED}}
destinations: [{name: out, log: {}}]
`)}
}

// checkNoSessionState inspects every server connection of the pool by keeping a
// transaction open on each. The pooler itself sets the excluded parameters.
func (p pooledDatabase) checkNoSessionState(t *testing.T) {
	t.Helper()
	for seen, servers := 0, 1; seen < servers; seen++ {
		tx, err := p.db.Begin()
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		var state string
		err = tx.QueryRow(`select least(count(*), 5), array_to_string(array(
				select name from pg_settings where source = 'session' and name not in ('application_name', 'client_encoding')
				union all select statement from pg_prepared_statements
				union all select 'advisory lock' from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()
				union all select relname::text from pg_class where relnamespace = pg_my_temp_schema()
				union all select pg_listening_channels()), ', ')
			from pg_stat_activity where datname = current_database() and backend_type = 'client backend'`).Scan(&servers, &state)
		if err != nil || state != "" {
			t.Fatalf("state left on a pooled connection: %.300s (error %v)", state, err)
		}
	}
}

func TestOperatorCommandsThroughPooler(t *testing.T) {
	t.Parallel()
	p := newPooledDatabase(t)
	read := []string{"status", "list", "show 1", "migrate status", "migrate up"}
	write := []string{"retry 1", "skip 2", "retry --all --yes"}
	for _, c := range []struct{ flags, commands []string }{
		{[]string{"--db", p.dsn}, slices.Concat(read, read, []string{
			"migrate doorbell on", "migrate doorbell off", "rebase --force", "rebase --force", "retire out --yes",
			"adopt --table orders_outbox", "adopt --table orders_outbox", "migrate down --set inbox",
		})},
		{[]string{"--tasks", "--db", p.dsn}, slices.Concat(read, write, read)},
		{[]string{"-c", p.adopted}, slices.Concat(read, write, read)},
	} {
		for _, command := range c.commands {
			t.Log(command, c.flags[0])
			mustRun(t, append(strings.Fields(command), c.flags...)...)
			p.checkNoSessionState(t)
		}
	}
}

func TestReportsThroughPoolerWithStricterIsolation(t *testing.T) {
	t.Parallel()
	for _, level := range []string{"repeatable read", "serializable"} {
		direct := testdb.Postgres(t)
		mustRun(t, "migrate", "up", "--set", "tasks", "--db", direct)
		db, err := sql.Open("pgx", direct)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		name := testdb.DatabaseName(t, direct)
		_, err = db.Exec(`insert into outbox_tasks (task_type, status) values ('mail', 'FAILED');
			alter database ` + name + ` set default_transaction_isolation = '` + level + `'`)
		if err != nil {
			t.Fatal(err)
		}
		dsn := testdb.Pooler(t, name) + "&default_query_exec_mode=describe_exec&description_cache_capacity=0"
		for _, command := range []string{"status", "list", "retry 1"} {
			mustRun(t, append(strings.Fields(command), "--tasks", "--db", dsn)...)
		}
	}
}

func TestSessionPoolerHasNoFinding(t *testing.T) {
	t.Parallel()
	dsn := testdb.NewPgBouncer(t, testdb.Postgres(t), "pool_mode = session", "default_pool_size = 20").DSN
	mustRun(t, "migrate", "up", "--db", dsn)
	mustRun(t, "migrate", "doorbell", "on", "--db", dsn)
	for setting, want := range map[string]string{"false": "-transaction-pooler", "true": "transaction-pooler"} {
		wantFindings(t, want, "-c", writeConfig(t, `destinations: [{name: out, log: {}}]
listen: off
sources: [{name: shop, postgres: {doorbell: true, transaction_mode: `+setting+`, dsn: "`+dsn+`"}}]`))
	}
}

func TestLogCaptureRefusesTransactionPooler(t *testing.T) {
	t.Parallel()
	p := newPooledDatabase(t)
	const want = "capture: trigger"
	source := `postgres: {dsn: "` + p.dsn + `"}, capture: log, table: {name: orders_outbox, payload: payload}`
	file := writeConfig(t, "listen: off\ndestinations: [{name: out, log: {}}]\nsources: [{name: shop, "+source+"}]")
	for _, command := range []string{"run", "doctor"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var out strings.Builder
		code := Run(ctx, []string{command, "-c", file}, strings.NewReader(""), &out, &out)
		cancel()
		if text := strings.Join(strings.Fields(out.String()), " "); code == 0 || !strings.Contains(text, "transaction pooler") || !strings.Contains(text, want) {
			t.Errorf("%s: exit code %d, want the hint %q\n%s", command, code, want, &out)
		}
	}
	p.checkNoSessionState(t)
}
