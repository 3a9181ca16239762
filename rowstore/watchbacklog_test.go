package rowstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// Neither an integer ID nor the safety poll reveals the new rows.
func TestWatcherSeesEventsAroundABlockedBacklog(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		db.exec(t, `create table timed (id varchar(9) primary key, k varchar(9), created_at bigint, status varchar(9) default 'PENDING')`)
		db.exec(t, `insert into timed (id, k, created_at) with recursive c (i) as (select 10 union all select i + 1 from c where i < 49)
			select concat(c.i, d.i), 'blocked', 100 * c.i + d.i from c, c d`)
		sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			if m.AggregateID == "blocked" {
				return sink.Result{Status: sink.Retry, Class: sink.ClassRefused}
			}
			return memsink.Deliver
		}})
		table := rowstore.Table{Name: "timed", AggregateID: "k", CreatedAt: "created_at", Order: []string{"created_at"}, Status: &rowstore.Status{Failed: "FAILED"}}
		relays(t, db.open(t, table), sk, func(c *relay.Config) {
			c.SafetyPoll = time.Hour
			c.Destinations[0].Retry = relay.Retry{MaxAttempts: 1}
		})
		db.until(t, "the key is blocked", `select count(*) = 1 from timed where status = 'FAILED'`)
		for i, created := range []int{9000, 9001, 4900, 1, 9002} {
			db.exec(t, fmt.Sprintf(`insert into timed (id, k, created_at) values ('%d', 'free', %d)`, i, created))
			db.until(t, "the event is published", fmt.Sprintf(`select status = 'PUBLISHED' from timed where id = '%d'`, i))
		}
		if n := len(sk.Messages()); n != 5 {
			t.Errorf("%d events arrived, want 5", n)
		}
	})
}
