package combined

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
)

func TestCleanupNamesTheForeignKeyThatKeepsRows(t *testing.T) {
	t.Parallel()
	c := newOrders(t, "postgres")
	c.source = "retention: {published: 14d, busy_percent: 50, max_latency: 1m}"
	c.configure("first")
	c.db.createUsers()
	c.run(superuser, "migrate", "up")
	c.grant(grants.Relay)
	c.db.exec(superuser, `insert into shop_outbox (aggregate_id, event_key, event_type, payload, status, published_at)
		select i, i, 'Placed', '{}', 'PUBLISHED', '2020-01-01' from generate_series(1, 1601) i;
		create table receipts (id bigint constraint receipt_event references shop_outbox);
		insert into receipts select id from shop_outbox`)
	wantText(t, c.local(grants.Relay, "cleanup", "run").stderr, "permission denied", "foreign key")
	wantText(t, c.local(grants.Relay, "status").stdout, "foreign key")

	c.db.exec(superuser, "grant select on receipts to %s", c.db.user(grants.Relay))
	const reason = "1601 referenced by foreign key receipt_event"
	for _, command := range []string{"cleanup run --dry-run", "cleanup run", "cleanup history"} {
		wantText(t, c.local(grants.Relay, strings.Fields(command)...).stdout, reason)
	}
	wantText(t, c.local(grants.Relay, "doctor").stdout, "WARNING cleanup-keeps-rows", reason)

	c.db.exec(superuser, "drop table receipts")
	c.run(grants.Relay, "cleanup", "run")
	if out := c.local(grants.Relay, "cleanup", "history").stdout + c.local(grants.Relay, "doctor").stdout; strings.Contains(out, reason) {
		t.Errorf("deleted rows are still reported:\n%s", out)
	}
}
