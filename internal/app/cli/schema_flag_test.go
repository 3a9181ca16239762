package cli

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
)

// oddSchema needs quoting in SQL identifiers, SQL literals, search paths and the shell.
const oddSchema = `It's "set a\b", ?`

const quotedOddSchema = `"It's ""set a\b"", ?"`

func TestSchemaThroughPooler(t *testing.T) {
	t.Parallel()
	p := newPooledDatabase(t) // public has an outbox with one event, and three tasks
	flags := []string{"--db", p.dsn, "--schema", oddSchema}
	run := func(command string) string {
		t.Helper()
		defer p.checkNoSessionState(t)
		return mustRun(t, append(strings.Fields(command), flags...)...)
	}
	_, said := tell(t, append([]string{"status"}, flags...)...)
	if !strings.Contains(said, "outbox_events does not exist") || strings.Count(said, "--schema") != 1 || !strings.Contains(said, " --schema "+output.Quote(oddSchema)+";") {
		t.Errorf("status must not use the outbox in public, and its hint must name the schema once:\n%s", said)
	}
	run("migrate up --set all")
	run("migrate status --set all")
	if _, err := p.db.Exec(`insert into ` + quotedOddSchema + `.outbox_tasks (task_type, status) values ('separate', 'FAILED')`); err != nil {
		t.Fatal(err)
	}
	if got := run("list --tasks"); !strings.Contains(got, "separate") || strings.Contains(got, "mail") {
		t.Errorf("list must show only the schema's task:\n%s", got)
	}
	for _, command := range []string{"status", "list", "migrate doorbell on", "retry 1 --tasks", "audit verify", "ops list"} {
		run(command)
	}
	if got := run("audit list --tasks"); !strings.Contains(got, "retry") {
		t.Errorf("the audit log lacks the retry:\n%s", got)
	}
	if got := mustRun(t, "migrate", "doorbell", "--db", p.dsn); !strings.Contains(got, "is off") {
		t.Errorf("the doorbell of public was changed:\n%s", got)
	}
	run("migrate truncate --yes")
	var own, public int
	err := p.db.QueryRow(`select (select count(*) from `+quotedOddSchema+`.outbox_tasks), count(*) from outbox_tasks where status = 'FAILED'`).Scan(&own, &public)
	if err != nil || own != 0 || public != 3 {
		t.Errorf("%d tasks in the schema and %d FAILED tasks in public, want 0 and 3 (error %v)", own, public, err)
	}
}

// The application's table has the name of Outrider's, and its trigger uses an unqualified name.
func TestSchemaWithAdoptedOutboxEvents(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	var db retentionDB
	db.connect(t, dsn)
	db.exec(t, `create table outbox_events (id bigserial primary key, payload text, status text not null default 'PENDING');
		create table changes (status text);
		create function record_change() returns trigger language plpgsql as $$ begin insert into changes values (new.status); return new; end $$;
		create trigger record_change after update on outbox_events for each row execute function record_change();
		insert into outbox_events (payload) values ('{}')`)
	mustRun(t, "migrate", "up", "--set", "stream,rows", "--db", dsn, "--schema", "Own")
	if got := mustRun(t, "adopt", "--table", "outbox_events", "--no-input", "--db", dsn, "--schema", "Own"); !strings.Contains(got, "\n      schema: \"Own\"\n") {
		t.Errorf("the configuration lacks the schema:\n%s", got)
	}
	wantFailure(t, exitFailed, "Outrider's own table", "adopt", "--table", "Own.outbox_events", "--db", dsn, "--schema", "Own")
	file := func(dsn string) string {
		return writeConfig(t, fmt.Sprintf(`listen: "off"
sources: [{name: shop, postgres: {dsn: %q, schema: Own}, table: {name: outbox_events, payload: payload, status: {}}}]
destinations: [{name: out, log: {}}]`, dsn))
	}
	relay := start(t, "run", "-c", file(dsn))
	testkit.Until(t, "the row is delivered", func() bool { return db.count(t, "changes where status = 'PUBLISHED'") == 1 })
	relay.signal(t, os.Interrupt)
	relay.end(t)

	pooler := testdb.Pooler(t, testdb.DatabaseName(t, dsn))
	if got := mustRun(t, "list", "--state", "published", "-c", file(pooler)); !strings.Contains(got, "PUBLISHED") {
		t.Errorf("list through the pooler lacks the row:\n%s", got)
	}
	pooled, err := sql.Open("pgx", pooler+"&default_query_exec_mode=simple_protocol")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pooled.Close() })
	pooledDatabase{db: pooled}.checkNoSessionState(t)
}

func TestSchemaInEnvironmentAndInit(t *testing.T) {
	t.Parallel()
	setenv(t, "OUTRIDER_SCHEMA", "Own")
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	mustRun(t, "init", "-c", file, "--db", "postgres://app@localhost/shop", "--to", "log:")
	if got := mustRun(t, "migrate", "grants", "-c", file, "--role", "owner"); !strings.Contains(got, "\ncreate schema if not exists \"Own\";\n") {
		t.Errorf("the owner's statements do not create the schema:\n%s", got)
	}
}

func TestSchemaAndSetsAreChecked(t *testing.T) {
	t.Parallel()
	const postgres = " --db postgres://app@localhost/shop"
	for command, want := range map[string]string{
		"status --schema a --db mysql://app@localhost/shop":     "a schema is a database",
		"dev --schema a --db sqlite:unused.db --to log:":        "SQLite has no schemas",
		"migrate up --schema a --db mysql://app@localhost/shop": "requires PostgreSQL",
		"status --schema a -c unused.yaml":                      "postgres.schema",
		"status --schema pg_temp" + postgres:                    "reserved",
		"list --schema " + strings.Repeat("a", 64) + postgres:   "63 bytes",
		"migrate up --set stream,task" + postgres:               `unknown migration set "task"`,
		"migrate up --set all --to 1" + postgres:                "single set",
		"migrate down --set all" + postgres:                     "one set at a time",
	} {
		wantFailure(t, exitUsage, want, strings.Fields(command)...)
	}
	file := writeConfig(t, `sources: [{name: shop, mysql: {dsn: "mysql://app@localhost/shop", schema: a}}]`)
	wantFailure(t, exitFailed, "a schema is a database", "config", "validate", "-c", file)
}

func TestHintsNameTheSchema(t *testing.T) {
	t.Parallel()
	dsn, db := testdb.Postgres(t), &retentionDB{}
	db.connect(t, dsn)
	mustRun(t, "migrate", "up", "--set", "all", "--db", dsn, "--schema", "Own")
	role := "hints_" + testdb.DatabaseName(t, dsn)
	db.exec(t, "create role "+role+" login")
	t.Cleanup(func() { db.exec(t, "drop owned by "+role+"; drop role "+role) })
	limited := strings.Replace(dsn, "postgres@", role+"@", 1)
	want := func(command string, texts ...string) {
		t.Helper()
		said := callWithin(t.Context(), nil, strings.Fields(command)...)
		for _, text := range texts {
			if !strings.Contains(said, text) {
				t.Errorf("%s: want %q:\n%s", command, text, said)
			}
		}
	}
	asOwner, asRole := " --schema Own --db "+dsn, " --schema Own --db "+limited
	want("migrate truncate --yes"+asRole, `grant usage on schema "Own" to `+role)
	db.exec(t, `grant usage on schema "Own" to `+role)
	want("migrate status"+asRole, `grant select on "Own".outbox_migrations to`)
	db.exec(t, `grant select on all tables in schema "Own" to `+role+`; grant insert on "Own".outbox_task_leases to `+role)
	want("migrate truncate --yes"+asRole, "hint: connect as the role that owns")

	endpoint := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(endpoint.Close)
	file := writeConfig(t, fmt.Sprintf(`listen: "off"
sources: [{name: shop, postgres: {dsn: %q, schema: Own}, retention: {tasks: {done: 1h}}}]
workers: [{name: mail, url: %q, http: {allow: [127.0.0.1/32]}}]`, limited, endpoint.URL))
	want("doctor -c "+file, `on "Own".outbox_task_claims to ROLE`, `on "Own".outbox_cleanup_jobs to ROLE`)

	st, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: dsn, Schema: "Own"}, rowstore.OutboxTasks)
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	db.exec(t, `insert into "Own".outbox_task_sources (source, destination, number) values ('outbox_tasks', 'old', 1)`)
	if _, err := st.Tasks(t.Context(), "new", 0); !strings.Contains(outrider.Hint(err), `update "Own".outbox_task_sources set destination`) {
		t.Errorf("a renamed destination: error %v, hint %q", err, outrider.Hint(err))
	}

	db.exec(t, `alter table "Own".outbox_events_p0 set unlogged, set (autovacuum_enabled = off);
		insert into "Own".outbox_source (system_identifier, seen_xid, seen_id) select system_identifier::text, '1', 99 from pg_control_system()`)
	want("doctor"+asOwner, `alter table "Own".outbox_events_p0 set logged`, `alter table "Own".outbox_events_p0 reset`, `setval('"Own".outbox_events_id_seq', 99)`)
	db.exec(t, `alter table "Own".outbox_events detach partition "Own".outbox_events_p0`)
	want("doctor"+asOwner, `alter table "Own".outbox_events attach partition`, `create table "Own".outbox_events_p`)
}
