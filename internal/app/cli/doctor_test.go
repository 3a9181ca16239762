package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

// sharedServerCodes depend on the test servers' settings and on other tests.
const sharedServerCodes = "fsync-off,async-commit,slot-lag,connections-low,old-transaction"

func runWithInput(t *testing.T, input string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	code = runCommand(t.Context(), t, args, strings.NewReader(input), &out, &errs)
	return code, out.String(), errs.String()
}

func doctorFindings(t *testing.T, args ...string) []ops.Finding {
	t.Helper()
	code, out, errs := runWithInput(t, "", append([]string{"doctor", "-o", "json", "--ignore", sharedServerCodes}, args...)...)
	var view inspect.DoctorView
	if err := json.Unmarshal([]byte(out), &view); err != nil || (code == exitFailed) != (view.Status == ops.SeverityCritical) {
		t.Fatalf("exit %d, %v:\n%s%s", code, err, out, errs)
	}
	return view.Sources[0].Findings
}

// wantFindings checks that doctor reports each of the codes, except those that start with "-".
func wantFindings(t *testing.T, codes string, args ...string) {
	t.Helper()
	findings := doctorFindings(t, args...)
	for code := range strings.FieldsSeq(codes + " -check-failed") {
		code, absent := strings.CutPrefix(code, "-")
		if slices.ContainsFunc(findings, func(f ops.Finding) bool { return f.Code == code }) == absent {
			t.Errorf("%s: want reported = %v in %+v", code, !absent, findings)
		}
	}
}

// ownerConfig returns a configuration for the tables' owner, with default cleanup pacing.
func (r *retentionDB) ownerConfig(t *testing.T, sourceKeys string) string {
	t.Helper()
	database := fmt.Sprintf("%s: {dsn: %q}", r.dialect, r.owner)
	if path, ok := strings.CutPrefix(r.owner, "sqlite:"); ok {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	return writeConfig(t, fmt.Sprintf("listen: 127.0.0.1:0\ndestinations: [%s]\nsources:\n- name: shop\n  %s\n  %s\n", r.destinations, database, sourceKeys))
}

func TestDoctorNative(t *testing.T) {
	t.Parallel()
	onRetentionKinds(t, []string{"postgres"}, func(t *testing.T, r *retentionDB) {
		wantFindings(t, "relay-stopped retention-unset ops-tables-missing -privileges-missing", "-c", r.config(t, ""))
		wantFindings(t, "schema-missing -store-unavailable", "--tasks", "--db", r.owner)
		r.migrate(t, "ops", "tasks")
		r.destinations = `{name: orders, log: {}, routes: [{match: "type:OrderPlaced", to: x}], from: earliest, sla: {max_age: 1h}}`
		file := r.ownerConfig(t, "retention: {every: 1s, busy_percent: 50, max_latency: 1m, published: 7d, tasks: {done: 7d}}")
		p := startRetentionRelay(t, file)
		testkit.Until(t, "cleanup completes", func() bool { return r.count(t, "outbox_cleanup_jobs where completed_at > 0") == 2 })
		testkit.Until(t, "the lanes are held", func() bool { return strings.Contains(mustRun(t, "status", "-c", file), "64 of 64") })
		for _, args := range [][]string{{"-c", file}, {"--db", r.owner}, {"--tasks", "-c", file}, {"--tasks", "--db", r.owner}} {
			if findings := doctorFindings(t, args...); len(findings) > 0 {
				t.Errorf("healthy, %v: %+v", args, findings)
			}
		}
		const insert = "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values "
		r.exec(t, insert+"('order', '1', 'Unroutable', '{}'), ('order', '1', 'OrderPlaced', '{}')")
		testkit.Until(t, "the event fails", func() bool { return r.count(t, r.stateTable("exceptions")+" where state = 'FAILED'") == 1 })
		r.destinations = `{name: other, log: {}}`
		wantFindings(t, "failed-events destination-unserved", "-c", r.ownerConfig(t, ""))
		p.stop(t)

		r.exec(t, insert+"('order', '2', 'OrderPlaced', '"+strings.Repeat("x", 1<<20+1)+"')")
		past := "'2020-01-01'"
		switch r.dialect {
		case "sqlite":
			past = "1000000"
		case "postgres":
			r.exec(t, "update outbox_held_keys set since = "+past)
			r.exec(t, "update outbox_exceptions set created_at = "+past)
			wantFindings(t, "keys-blocked", "--db", r.owner)
		}
		r.exec(t, "update outbox_events set created_at = "+past)
		r.exec(t, "update outbox_cleanup_jobs set completed_at = 1000000")
		wantFindings(t, "relay-absent sla-exceeded payload-oversize cleanup-late", "--db", r.owner)
		if jobs := cleanupJSON(t, "pause", "--db", r.owner).Jobs; len(jobs) != 2 || !jobs[0].Paused || !jobs[1].Paused {
			t.Errorf("pause: %+v", jobs)
		}
		wantFindings(t, "cleanup-paused", "--tasks", "-c", file)
		wantFailure(t, exitFailed, "use one of: outbox_events", "cleanup", "resume", "--table", "events", "--db", r.owner)
		mustRun(t, "cleanup", "resume", "--db", r.owner)
		if r.dialect != "mysql" || r.stream {
			r.exec(t, "delete from outbox_events where event_type = 'Unroutable'")
			wantFindings(t, "failed-rows-deleted -cleanup-paused", "-c", file)
		}
		r.exec(t, "alter table "+r.stateTable("relays")+" rename column seen_at to seen")
		wantFindings(t, "schema-drift", "-c", file)
	})
}

func TestDoctorGrants(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRetentionDB(t, kind)
			r.allowRetention(t)
			r.grant(t, "select", "outbox_samples", "outbox_pauses")
			file := r.config(t, "published: 7d")
			wantFindings(t, "cleanup-unpaced -privileges-missing", "-c", file)
			for _, privilege := range []string{"insert on outbox_relays", "delete on outbox_exceptions", "update on outbox_cleanup_jobs"} {
				r.exec(t, r.names.Replace("revoke "+privilege+" from shop_relay"))
				if got := fmt.Sprint(doctorFindings(t, "-c", file)); !strings.Contains(got, "grant "+privilege) {
					t.Errorf("no fix grants %s: %s", privilege, got)
				}
			}
			wantFindings(t, "-privileges-missing", "--db", r.relay)
		})
	}
}

func TestDoctorAdopted(t *testing.T) {
	t.Parallel()
	onRetentionKinds(t, []string{"postgres", "mariadb", "sqlite"}, func(t *testing.T, r *retentionDB) {
		r.migrate(t, "rows")
		r.exec(t, "create table legacy (id int not null primary key, payload text, status varchar(20), tries int)")
		if r.dialect == "postgres" {
			r.exec(t, r.names.Replace("alter table legacy owner to shop_owner"))
		}
		r.exec(t, "insert into legacy values (1, '{}', 'ODD', 0), (2000000000, '{}', 'SENDING', 0)")
		wantFindings(t, "adopted-no-state adopted-no-attempts adopted-history", "-c", r.ownerConfig(t, "table: {name: legacy, payload: payload}"))
		wantFindings(t, "store-unavailable", "-c", r.ownerConfig(t, "table: {name: legacy, payload: body}"))
		wantFindings(t, "-retention-unset", "-c", r.ownerConfig(t, "table: {name: legacy, payload: payload, delivered: delete}"))
		file := r.ownerConfig(t, "table: {name: legacy, payload: payload, attempts: tries, status: {publishing: SENDING, failed: FAILED}}")
		wantFindings(t, "index-missing unmapped-status stuck-publishing -adopted-no-attempts -privileges-missing", "-c", file)
		r.exec(t, "create index legacy_pending on legacy (status, id)")
		fault := map[string][2]string{
			"postgres": {"alter table legacy set unlogged, set (autovacuum_enabled = off)", "table-not-durable autovacuum-off ids-low"},
			"mysql":    {"alter table legacy engine = MyISAM", "table-not-durable ids-low"},
			"sqlite":   {"create trigger purge after update on legacy begin delete from legacy where status = 'FAILED'; end", "adopted-failed-deleted"},
		}[r.dialect]
		r.exec(t, fault[0])
		wantFindings(t, fault[1]+" -index-missing", "-c", file)
	})
}

func TestDoctorReportsARenamedDestination(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		const mapping = "table: {name: legacy, payload: payload, status: {failed: FAILED}}"
		r.migrate(t, "rows")
		r.exec(t, "create table legacy (id int not null primary key, payload text, status varchar(20))")
		if r.dialect == "postgres" {
			r.exec(t, r.names.Replace("alter table legacy owner to shop_owner"))
		}
		r.exec(t, "insert into legacy values (1, '{}', 'PENDING')")
		r.destinations = "{name: orders, log: {}}"
		file := r.ownerConfig(t, mapping)
		wantFindings(t, "-config-invalid", "-c", file)

		relay := startRetentionRelay(t, file)
		testkit.Until(t, "the row is delivered", func() bool { return strings.Contains(mustRun(t, "list", "-c", file), "PUBLISHED") })
		relay.stop(t)
		wantFindings(t, "-config-invalid", "-c", file)
		r.destinations = "{name: renamed, log: {}}"
		wantFindings(t, "config-invalid", "-c", r.ownerConfig(t, mapping))
	})
}

func TestDoctorPostgres(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t), destinations: "{name: out, log: {}}"}
	r.connect(t, r.owner)
	mustRun(t, "migrate", "up", "--set", "stream,ops", "--release", "0.10.0", "--db", r.owner)
	wantFindings(t, "schema-outdated", "--db", r.owner)
	r.migrate(t, "stream", "rows", "ops")
	pooled := writeConfig(t, fmt.Sprintf("listen: off\ndestinations: [%s]\nsources: [{name: shop, postgres: {doorbell: true, dsn: %q}}]",
		r.destinations, testdb.Pooler(t, testdb.DatabaseName(t, r.owner))))
	wantFindings(t, "transaction-pooler doorbell-missing age-unmonitored -schema-outdated", "-c", pooled)
	r.exec(t, "select setval('outbox_events_id_seq', 9223372036854775000)")
	r.exec(t, "insert into outbox_source (system_identifier, seen_xid, seen_id) values ('1', '3', 0)")
	wantFindings(t, "partitions-low ids-low position-invalid", "--db", r.owner)
	r.exec(t, "alter table outbox_events detach partition outbox_events_p0")
	wantFindings(t, "partition-missing", "--db", r.owner)

	r.exec(t, `create table timed (id bigint, payload text, status text, created_at timestamptz, primary key (id, created_at)) partition by range (created_at)`)
	r.exec(t, `create table timed_old partition of timed for values from (current_date - 3) to (current_date - 2)`)
	file := r.ownerConfig(t, "table: {name: timed, payload: payload, created_at: created_at, status: {}}\n  retention: {published: 7d, busy_percent: 100, max_latency: unlimited}")
	wantFindings(t, "partition-missing", "-c", file)
	r.migrate(t, "ops")
	mustRun(t, "cleanup", "run", "-c", file)
	r.exec(t, "create table timed_rest partition of timed default")
	r.exec(t, "create index timed_pending on only timed (status)")
	wantFindings(t, "partition-default index-invalid -partition-missing -partitions-low", "-c", file)
}

func TestDoctorPublish(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if requests.Add(1); req.URL.Path != "/outrider.test" {
			http.NotFound(w, req)
		}
	}))
	defer server.Close()
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	hook := func(url, allow string) string {
		r.destinations = fmt.Sprintf(`{name: hook, http: {allow: [%s]}, to: "%s/{type}?token=hunter2"}`, allow, url)
		return r.ownerConfig(t, "")
	}
	wantFindings(t, "destination-unavailable", "-c", hook(server.URL, ""))
	wantFindings(t, "destination-unavailable", "-c", hook(untrusted.URL, "127.0.0.1/32"))
	file := hook(server.URL, "127.0.0.1/32")
	wantFindings(t, "-destination-unavailable", "-c", file)
	wantFailure(t, exitUsage, "typo", "doctor", "--test-publish", "hook,typo", "-c", file)
	out := mustRun(t, "doctor", "--test-publish", "hook", "-c", file)
	if requests.Load() != 1 || !strings.Contains(out, "was delivered") || strings.Contains(out, "hunter2") {
		t.Errorf("%d requests:\n%s", requests.Load(), out)
	}
	r.wantCount(t, "outbox_audit where action = 'destination.test'", 1)
	wantFindings(t, "test-publish-failed", "--test-publish", "hook", "--test-type", "Other", "-c", file)

	url, _ := jetStream(t)
	r.destinations = fmt.Sprintf(`{name: bus, nats: {urls: [%q]}, to: no.such.stream}`, url)
	wantFindings(t, "destination-unavailable test-publish-failed", "--test-publish", "bus", "-c", r.ownerConfig(t, ""))
}

func TestDoctorArchive(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.allowRetention(t)
	r.publish(t, 2)
	if err := os.WriteFile(r.archiveDir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	file := r.config(t, "published: 1s, ARCHIVE")
	wantFailure(t, exitFailed, "archive", "cleanup", "run", "-c", file)
	wantFindings(t, "archive-failed archive-unavailable sla-unset", "-c", file)
}

func TestDoctorExitCodes(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	absent := filepath.Join(t.TempDir(), "a|b.db")
	for _, tc := range []struct {
		args                 []string
		text, strict, nagios int
		first                string
	}{
		{[]string{"--db", r.owner, "--ignore", "Relay_Stopped, retention-unset,ops-tables-missing"}, 0, 0, 0, "OK - no problems found | critical=0 warning=0"},
		{[]string{"--db", r.owner}, 0, 1, 1, "WARNING - relay-stopped"},
		{[]string{"--db", "sqlite:" + absent}, 1, 1, 2, "CRITICAL - database-unreachable"},
		{[]string{"-c", writeVerbatim(t, "sorces: []")}, 1, 1, 2, "CRITICAL - config-invalid"},
		{[]string{"--db", r.owner, "--ignore", "typo"}, 2, 2, 3, "UNKNOWN - unknown finding code"},
	} {
		wantFailure(t, tc.text, "", append([]string{"doctor"}, tc.args...)...)
		wantFailure(t, tc.strict, "", append([]string{"doctor", "--strict"}, tc.args...)...)
		code, out, _ := runWithInput(t, "", append([]string{"doctor", "--format", "nagios"}, tc.args...)...)
		if code != tc.nagios || !strings.HasPrefix(out, "OUTRIDER "+tc.first) || strings.Count(out, "|") > 1 {
			t.Errorf("%v: exit %d:\n%s", tc.args, code, out)
		}
	}
	if _, err := os.Stat(absent); err == nil {
		t.Error("doctor created the database")
	}
}
