package compat

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// steadyLoad writes numbered events to both tables of a deployment, and checks their order per key.
type steadyLoad struct {
	*deployment
	written   int
	delivered int
	next      map[string]int // by source and key
}

const steadyKeys = 16

// write commits n events to each table, a few milliseconds apart.
func (l *steadyLoad) write(n int) {
	for tick := time.Tick(4 * time.Millisecond); n > 0; n-- {
		<-tick
		key, number := l.written%steadyKeys, l.written/steadyKeys
		l.written++
		l.exec(fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, content_type)
			values ('order', '%d', 'changed', 'native-%[1]d %d', 'text/plain')`, key, number))
		l.exec(fmt.Sprintf(`insert into shop_outbox values (%d, '%d', 'changed', 'adopted-%[2]d %d', 'NEW', 0)`, l.written, key, number))
	}
}

// awaitDelivery accepts duplicates, but no event before its predecessor.
func (l *steadyLoad) awaitDelivery() {
	testkit.Eventually(l.t, func() error {
		for _, payload := range l.webhook.take() {
			var key string
			var number int
			_, err := fmt.Sscan(payload, &key, &number)
			l.check(err)
			if number > l.next[key] {
				l.t.Fatalf("%s: event %d arrived before event %d", key, number, l.next[key])
			}
			if number == l.next[key] {
				l.next[key]++
				l.delivered++
			}
		}
		if missing := 2*l.written - l.delivered; missing > 0 {
			return fmt.Errorf("%d events were not delivered", missing)
		}
		return nil
	})
}

// Each build in turn shares the lanes with the other, and then continues from its open claims.
func TestRelaysOfTwoReleases(t *testing.T) {
	t.Parallel()
	onReleases(t, upgradesSince(tenthRelease), func(t *testing.T, released *build) {
		onVariants(t, []string{"Postgres", "MySQLStream"}, []string{"NotMigrated"}, []string{"Postgres/NotMigrated"}, func(t *testing.T, database, _ string) {
			l := &steadyLoad{deployment: newDeployment(t, database), next: map[string]int{}}
			leases := map[string]string{"Postgres": "outbox_leases", "MySQLStream": "outbox_stream_leases"}[database]
			l.migrate(released)
			stop := l.startRelay(current)
			for _, joining := range testkit.Form([]*build{released}, []*build{released, current, released}) {
				l.write(100)
				l.awaitDelivery()
				stopNext := l.startRelay(joining)
				l.awaitRow(`select 1 from ` + leases + ` having count(distinct owner) = 2`)
				l.write(100)
				_ = stop(os.Kill) // The error only reports the signal.
				stop = stopNext
			}
			l.write(100)
			l.awaitDelivery()
			l.check(stop(os.Interrupt))
		})
	})
}
