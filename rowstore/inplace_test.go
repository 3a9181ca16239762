package rowstore_test

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) allowOnePendingPerKey(t *testing.T) {
	t.Helper()
	if db.dialect == outrider.MySQL {
		db.exec(t, `alter table guarded add pending_k varchar(20) as (case when status = 'PENDING' then k end) stored, add unique (pending_k)`)
	} else {
		db.exec(t, `create unique index one_pending on guarded (k) where status = 'PENDING'`)
	}
}

// failDuringConflict fails row 1 after row 2 of its key was inserted.
func failDuringConflict(t *testing.T, db *database, state store.State) (store.Store, *leaseOwner) {
	t.Helper()
	db.allowOnePendingPerKey(t)
	db.exec(t, `insert into guarded (id, k, forbid) values (1, 'a', 'first')`)
	table := guarded(true)
	table.Payload = "forbid"
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	c := o.start()
	db.exec(t, `insert into guarded (id, k, forbid) values (2, 'a', 'second')`)
	noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: state, Attempts: 1, Class: "refused"})))
	return s, o
}

func (o *leaseOwner) claimOneDue() *store.Claim {
	o.t.Helper()
	c, err := o.Claim(o.t.Context(), store.ClaimParams{Lease: o.lease, Kind: store.Due, MaxRecords: 100, MaxBytes: 1 << 20})
	noError(o.t, err)
	if len(c.Records) != 1 {
		o.t.Fatalf("%d rows are due, want 1", len(c.Records))
	}
	return c
}

func TestRetryInPlaceDeliversInOrder(t *testing.T) {
	for _, state := range []store.State{store.Waiting, store.Failed} {
		t.Run(state.String(), func(t *testing.T) {
			onEach(t, guardedDDL, func(t *testing.T, db *database) {
				s, o := failDuringConflict(t, db, state)
				expectRetried(t, s, "1", 1)
				o.Forget(o.claimOneDue())
				o.expectDelivery("")
				db.exec(t, `update guarded set claimed_at = 1`)
				maintainOnce(t, s)
				expectFailed(t, s)
				expectReason(t, s, "1", "retry")

				c := o.claimOneDue()
				noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
				noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused"})))
				expectFailed(t, s, "1:update_rejected")
				_, err := s.(store.Operator).Retry(t.Context(), store.Target{Rows: []string{"1"}})
				noError(t, err)
				noError(t, o.Leave(t.Context()))

				sk := memsink.New(memsink.Config{})
				relays(t, s, sk)
				db.until(t, "both rows are published", `select count(*) = 2 from guarded where status = 'PUBLISHED'`)
				if got := payloads(sk); got != "first second" {
					t.Errorf("sent %s", got)
				}
			})
		})
	}
}

func TestRetryInPlaceCanBeRepeatedAndSkipped(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		s, o := failDuringConflict(t, db, store.Waiting)
		expectRetried(t, s, "1", 1)
		expectRetried(t, s, "1", 1)
		_, err := s.(store.Operator).Skip(t.Context(), store.Target{ID: "1"})
		noError(t, err)
		o.expectDelivery("2")
		db.expectStatuses(t, "PUBLISHED PUBLISHED")
	})
}

func TestRetryInPlaceDoesNotOvertake(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.allowOnePendingPerKey(t)
		db.exec(t, `insert into guarded (id, k, status, claimed_at) values (1, 'a', 'PENDING', null), (2, 'a', 'PUBLISHING', 1)`)
		s := db.open(t, guarded(true))
		o := newLeaseOwner(t, s)
		maintainOnce(t, s)
		if _, err := s.(store.Operator).Retry(t.Context(), store.Target{ID: "2"}); !errors.Is(err, store.ErrRowRejected) {
			t.Fatalf("retry before the earlier row was sent returned %v", err)
		}
		o.expectDelivery("1")
		expectRetried(t, s, "2", 1)
		o.expectDelivery("2")
	})
}
