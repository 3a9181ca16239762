package rowstore_test

import (
	"slices"
	"strings"
	"testing"
	"time"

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

func TestClaimsOfAnotherPublisherAreReported(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id) values (1)`)
		table := guarded(true)
		table.StuckAfter = 2 * time.Hour
		s, now := db.open(t, table), nows[db.dialect]+` / 1000`
		newLeaseOwner(t, s).start()
		db.exec(t, `update guarded set claimed_at = `+now+` - 60000`)
		db.exec(t, `insert into guarded (id, status, claimed_at) values (2, 'PUBLISHING', `+now+` - 60000), (3, 'PUBLISHING', `+now+`)`)
		const want = "another publisher has left row 2 claimed, and relays wait until the claim is 2 hours old (stuck_after)"
		status, err := s.(store.Inspector).Status(t.Context())
		noError(t, err)
		if len(status.Warnings) != 1 || !strings.HasPrefix(status.Warnings[0], want) {
			t.Errorf("the warnings are %q", status.Warnings)
		}
		d, err := s.(store.SQLStore).Diagnose(t.Context())
		noError(t, err)
		if !slices.ContainsFunc(d.Findings, func(f store.Finding) bool { return f.Code == "stuck-publishing" && f.Message == want }) {
			t.Errorf("the findings are %+v", d.Findings)
		}
	})
}
