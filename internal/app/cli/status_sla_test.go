package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// The relay's role has only the documented privileges, and status has no configuration file.
func TestSLA(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		r.migrate(t, "ops")
		r.grantBlock(t, "postgres-samples", "mysql-samples")
		// The first event has no route, and blocks the second.
		r.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
			values ('order', '1', 'Unknown', '{}'), ('order', '1', 'Paid', '{}')`)
		source := fmt.Sprintf("%s: {dsn: %q}", r.dialect, r.relay)
		if path, ok := strings.CutPrefix(r.relay, "sqlite:"); ok {
			source = fmt.Sprintf("sqlite: {path: %q}", path)
		}
		relay := startRetentionRelay(t, writeConfig(t, `
listen: 127.0.0.1:0
metrics: {sample_every: 1s}
sources: [{name: shop, `+source+`}]
destinations:
  - {name: orders, log: {}, from: earliest, routes: [{match: "type:Paid", to: x}],
     sla: {max_age: 1h, event_types: [{type: Paid, max_age: 1s}]}}`))
		defer relay.stop(t)
		testkit.Eventually(t, func() error {
			out := mustRun(t, "status", "--db", r.owner)
			if !regexp.MustCompile(`(?m)^orders .* 1h00m\n  type Paid .* 1s BREACHED$`).MatchString(out) {
				return fmt.Errorf("status does not show the SLAs:\n%s", out)
			}
			return nil
		})
		mustRun(t, "pause", "orders", "--reason", "broker upgrade", "--db", r.owner)
		if out := mustRun(t, "status", "--db", r.owner); !strings.Contains(out, "(broker upgrade)") || !strings.Contains(out, "next: outrider resume orders") {
			t.Errorf("status does not show the pause:\n%s", out)
		}
		if out := mustRun(t, "status", "--db", r.owner, "-o", "json"); !strings.Contains(out, `"max_age_seconds": 3600`) {
			t.Errorf("the JSON output has no SLA:\n%s", out)
		}
	})
}
