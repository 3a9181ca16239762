package compat

import (
	"database/sql"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// A released relay finds no advisory lock of a relay behind a pooler. It must wait for the lease
// to expire anyway, because that relay can still be sending.
func TestReleasedRelayWaitsForPooledRelay(t *testing.T) {
	testkit.Timed(t, "the expiry of a pooled relay's lease")
	t.Parallel()
	onReleases(t, upgradesSince(tenthRelease), func(t *testing.T, released *build) {
		d := &deployment{t: t, dsn: testdb.Postgres(t), listen: `"off"`}
		var err error
		d.db, err = sql.Open("pgx", d.dsn)
		d.check(err)
		t.Cleanup(func() { d.db.Close() })
		d.exec(`create table shop_outbox (id bigint primary key, order_id text, event_type text, payload text, status text not null, attempts int not null)`)
		server := httptest.NewServer(&d.webhook)
		t.Cleanup(server.Close)
		d.webhookURL, d.relayDSN = server.URL, d.dsn
		template := strings.Replace(bothTables, "grace: 5s", "grace: 100ms, lease_ttl: 10m", 1)
		d.configure(template)
		d.migrate(released)

		const owned = `select from outbox_leases where owner_lock < 0 and lanes = -1 and exists (
			select from outbox_row_leases l join outbox_row_relays r on r.relay = l.owner where server = 'pooler' and lanes = -1 and gone_at = 0)`
		pooled := d.configFile(template, testdb.Pooler(t, testdb.DatabaseName(t, d.dsn)))
		stop := d.start(current, "run", "-c", pooled)
		d.awaitRow(owned)
		_ = stop(os.Kill) // The error only reports the signal.

		stop = d.startRelay(released)
		d.awaitRow(`select from outbox_row_relays where server <> 'pooler' and to_timestamp(seen_at / 1e6) < now() - interval '3s'
			and exists (select from outbox_relays where lock >= 0)`) // 30 grace periods
		d.awaitRow(owned)

		d.exec(`update outbox_leases set expires_at = now(); update outbox_row_relays set expires_at = 0 where server = 'pooler'`)
		d.awaitRow(`select from outbox_leases where owner_lock >= 0 and exists (
			select from outbox_row_leases l join outbox_row_relays r on r.relay = l.owner where server <> 'pooler')`)
		d.check(stop(os.Interrupt))
	})
}
