package cli

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestAdviceAboutFromFollowsTheMySQLLayout(t *testing.T) {
	t.Parallel()
	dsn := testdb.MySQL(t)
	const fromNow, ineffective = "{name: a, log: {}, from: now}", "from: has no effect"
	wantWarning := func(layout, destinations, want string) {
		t.Helper()
		file := writeConfig(t, fmt.Sprintf("sources: [{name: shop, mysql: {dsn: %q, layout: %s}}]\ndestinations: [%s]", dsn, layout, destinations))
		got := callWithin(t.Context(), nil, "config", "validate", "-c", file)
		for _, warning := range []string{ineffective, "error:"} {
			if strings.Contains(got, warning) != (warning == want) {
				t.Errorf("layout %s with %s: want the warning %q, got\n%s", layout, destinations, want, got)
			}
		}
	}
	mustRun(t, "migrate", "up", "--db", dsn)
	wantWarning("auto", fromNow, ineffective)
	wantWarning("auto", "{name: b, log: {}}", "")
	wantWarning("stream", fromNow, "")
	wantWarning("auto", fromNow+", {name: b, log: {}}", "")
	mustRun(t, "migrate", "up", "--db", dsn, "--set", "positions")
	wantWarning("auto", fromNow, "")
}

func TestInvalidPositionsReplaceTheirSymptoms(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t), destinations: "{name: out, log: {}, sla: {max_age: 1s}}"}
	r.connect(t, r.owner)
	file := r.ownerConfig(t, "")
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	p.wait(t, "msg=(relaying)")
	p.signal(t, syscall.SIGTERM)
	p.end(t)
	enqueue(t, r.owner, 1)
	r.exec(t, "update outbox_events set created_at = now() - interval '1 hour'")
	r.exec(t, "update outbox_source set system_identifier = '7'")

	wantFindings(t, "position-invalid -relay-absent -relay-stopped -sla-exceeded", "-c", file)
	wantFindings(t, "relay-absent sla-exceeded", "-c", file, "--ignore", "position-invalid")
	status := callWithin(t.Context(), nil, "status", "-c", file)
	_, statement, found := strings.Cut(doctorFindings(t, "-c", file)[0].Fix, "after pg_upgrade, run this instead: ")
	if !found || !strings.Contains(status, statement) || strings.Contains(status, "no relay is running") {
		t.Fatalf("doctor offers %q after pg_upgrade, and status says:\n%s", statement, status)
	}
	r.exec(t, statement)
	wantFindings(t, "-position-invalid relay-absent", "-c", file)
}
