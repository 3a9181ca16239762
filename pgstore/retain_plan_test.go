package pgstore

import (
	"fmt"
	"testing"
)

// The cost of a step does not depend on the number of retained or FAILED events,
// with or without statistics.
func TestRetentionPlans(t *testing.T) {
	s := openStore(t)
	conn, err := s.pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	const fill = `
		insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type, payload)
		select '3', 'order', g::text, 'Placed', '{}' from generate_series(1, 20000) g;
		insert into outbox_leases (destination, lanes, base) values ('d', -1, '4:4:');
		insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
		select 'd', id, outbox_events.lane, aggregate_id, event_id, event_type, 'FAILED', created_at from outbox_events where id > 10000;
		insert into outbox_held_keys (destination, event_key, lane, head, base, at)
		select 'd', event_key, lane, id, '3:3:', 0 from outbox_exceptions`
	for _, prepare := range []string{fill, `analyze outbox_events, outbox_leases, outbox_exceptions, outbox_held_keys`} {
		if _, err := conn.Exec(t.Context(), prepare); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ sql, args string }{
			{candidatesSQL, `5000, 100000, 1000`},
			{discardedSQL, `0, 100000, 1000`},
			{deliveriesSQL, `'{[1,1],[9000,9000],[19000,19000]}', 6`},
			{s.sql.inRanges, `'{[1,1000],[19000,19000]}', 4096`},
			{s.sql.byID, `'{1,9000,19000}', 4096`},
			{erasePayloadsSQL, `'{2,9001}'`},
			{deleteExceptionsSQL, `'{[3,1003],[19002,19002]}'`},
			{eraseErrorsSQL, `'{[3,1003],[19002,19002]}'`},
			{deleteRowsSQL, `'{3,19002}'`},
			{fmt.Sprintf(partitionChangedSQL, "outbox_events_p0"), `'4:4:'`},
		} {
			if plan, pages := explain(t, conn.Conn, c.sql, c.args); pages > 80 || wholeTable.MatchString(plan) {
				t.Errorf("%s\ntouches %d pages:\n%s", c.sql, pages, plan)
			}
		}
	}
}
