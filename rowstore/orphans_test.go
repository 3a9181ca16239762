package rowstore_test

import (
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestOrphanedClaimsAreReportedAndReleased(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id) values (1)`)
		s := db.open(t, guarded(true))
		o := newLeaseOwner(t, s)
		c := o.start()
		db.exec(t, `update guarded set claimed_at = null`)
		db.exec(t, `insert into guarded (id, status, claimed_at) values
			(2, 'PUBLISHING', null), (3, 'PUBLISHING', 99999999999999), (4, 'PUBLISHING', null), (5, 'PUBLISHING', `+nows[db.dialect]+` / 1000)`)
		status, err := s.(store.Inspector).Status(t.Context())
		noError(t, err)
		if status.Destinations[0].Stuck.N != 3 || len(status.Warnings) != 1 {
			t.Errorf("want 3 stuck rows and a warning: %+v", status)
		}
		for id, want := range map[string]int{"1": 0, "2": 1, "3": 1, "5": 0} {
			expectRetried(t, s, id, want)
		}
		_, err = s.(store.Operator).Skip(t.Context(), store.Target{ID: "4"})
		noError(t, err)
		noError(t, o.Commit(t.Context(), o.settlement(c)))
		o.expectDelivery("2 3")
		db.expectStatuses(t, "PUBLISHED PUBLISHED PUBLISHED PUBLISHED PUBLISHING")
		expectFailed(t, s)
	})
}
