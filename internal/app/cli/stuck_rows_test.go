package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// claimedTable returns the table of the guide production.md after a script, and the configuration of its running relay.
func claimedTable(t *testing.T, script string) (a *adoption, text string) {
	t.Helper()
	a = newAdoption(t, "postgres", "outbox_events", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/events/postgres.sql")
	a.exec(t, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type, event_key, payload, status, created_at)
		select lpad(n::text, 32, '0')::uuid, 'order', '1', 'Placed', 'k', '{}', 'PENDING', now() at time zone 'UTC' - (70 - n) * interval '10 seconds'
		from generate_series(1, 2) n;`+script)
	text = fmt.Sprintf(`listen: "off"
sources:
  - name: shop
    postgres: {dsn: %q}
    table: {name: outbox_events, order: [created_at, id], key: event_key, payload: payload, created_at: created_at, published_at: published_at, zone: UTC,
      status: {publishing: PUBLISHING, failed: FAILED}, claimed_by: locked_by, claimed_at: locked_at, stuck_after: 30m}
destinations: [{name: events, log: {}}]
`, a.dsn)
	file := writeConfig(t, text)
	mustRun(t, "migrate", "up", "--set", "rows,ops", "-c", file)
	relay := start(t, "run", "-c", file)
	t.Cleanup(func() { relay.end(t) })
	return a, text
}

// awaitOutput repeats a command until its output matches a pattern, whatever its exit code.
func awaitOutput(t *testing.T, pattern string, args ...string) (output string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		var out strings.Builder
		Run(t.Context(), args, strings.NewReader(""), &out, &out)
		if output = out.String(); !regexp.MustCompile(pattern).MatchString(output) {
			return fmt.Errorf("%s does not print %s:\n%s", args[0], pattern, output)
		}
		return nil
	})
	return output
}

func TestStatusReleasesTheClaimsOfAStoppedPublisher(t *testing.T) {
	t.Parallel()
	const first, second = "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"
	a, text := claimedTable(t, `update outbox_events set status = 'PUBLISHING', locked_by = 'old', locked_at = created_at where id = '`+first+`'`)
	file := writeConfig(t, text)
	status := awaitOutput(t, `(?m)^another publisher has left row `+first+` claimed.*later events of the same key`, "status", "-c", file)
	awaitOutput(t, `(?s)Another publisher.*It waits for row `+first+` on key "k", which is PUBLISHING`, "explain", second, "-c", file)
	awaitOutput(t, `Another publisher`, "explain", first, "-c", file)
	a.exec(t, strings.TrimSuffix(regexp.MustCompile(`update .*`).FindString(status), ";"))
	testkit.Until(t, "both rows are sent", func() bool { return a.value(t, "select count(published_at) from outbox_events") == "2" })
}

func TestRejectedClaimIsReportedWithTheDatabaseError(t *testing.T) {
	t.Parallel()
	const databaseError = `ERROR: new row for relation "outbox_events" violates check constraint "no_claims"`
	_, text := claimedTable(t, `alter table outbox_events add constraint no_claims check (status <> 'PUBLISHING')`)
	file := writeConfig(t, text)
	status := awaitOutput(t, `^`+databaseError+`.*\n  fix: .*tried again automatically`, "status", "-c", file)
	if strings.Count(status, "isolated as FAILED") != 1 {
		t.Errorf("status repeats the finding:\n%s", status)
	}
	awaitOutput(t, `rows-isolated\W+`+databaseError, "doctor", "-c", file)
	failures := awaitOutput(t, `tried again automatically`, "failures", "-c", file)
	explain := awaitOutput(t, `tried again automatically`, "explain", "00000000-0000-0000-0000-000000000001", "-c", file)
	if all := status + failures + explain; strings.Contains(all, "redrive") {
		t.Errorf("a redrive is advised:\n%s", all)
	}
	masked := writeConfig(t, text+"admin: {mask: {fields: [email]}}\n")
	for _, command := range []string{"status", "doctor"} {
		if output := awaitOutput(t, "claim_rejected", command, "-c", masked); strings.Contains(output, "no_claims") {
			t.Errorf("%s ignores the masking rules:\n%s", command, output)
		}
	}
}
