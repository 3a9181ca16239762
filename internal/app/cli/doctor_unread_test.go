package cli

import (
	"strings"
	"testing"
)

func TestUnreadEventsAreReported(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		native := r.config(t, "")
		r.exec(t, "create table order_outbox (id integer primary key, payload text, sent_at timestamp null)")
		if r.dialect == "postgres" {
			r.exec(t, r.names.Replace("alter table order_outbox owner to shop_owner"))
		}
		r.relay, r.mapping = r.owner, "table: {name: order_outbox, published_at: sent_at}"
		adopted := r.config(t, "")
		mustRun(t, "migrate", "up", "-c", adopted)
		wantFinding := func(want bool) {
			t.Helper()
			if out := mustRun(t, "doctor", "-c", adopted); strings.Contains(out, "events-unread") != want || strings.Contains(out, "check-failed") {
				t.Fatalf("want the finding: %t\n%s", want, out)
			}
		}
		p := startRetentionRelay(t, adopted)
		wantFinding(false)
		enqueue(t, r.owner, 1)
		wantFinding(true)
		p.wait(t, "this source reads only order_outbox")

		startRetentionRelay(t, native).stop(t)
		wantFinding(false)
		p.stop(t)
	})
}
