package rowstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// A relay doubles the limit of a commit after each timeout, which the server's own limit must not undo.
func TestLongDeadlineLiftsTheStatementTimeout(t *testing.T) {
	t.Parallel()
	db := onNewPostgres(t)
	db.exec(t, guardedDDL)
	db.exec(t, `create function note() returns trigger language plpgsql as
		$$ begin new.forbid := concat_ws(' ', old.forbid, current_setting('statement_timeout')); return new; end $$`)
	db.exec(t, `create trigger note before update of status on guarded for each row execute function note()`)
	o := newLeaseOwner(t, db.open(t, guarded(true)))
	for id, c := range []struct {
		limit     time.Duration
		tentative bool
		want      string // at the claim and at the settlement
	}{
		{2 * time.Minute, false, "0 0"},
		{2 * time.Minute, true, "0 0"},
		{time.Minute, false, "1min 1min"},
	} {
		db.exec(t, `insert into guarded (id) values ($1)`, id)
		ctx, cancel := context.WithTimeout(t.Context(), c.limit)
		t.Cleanup(cancel)
		claim, err := o.Claim(ctx, store.ClaimParams{Lease: o.lease, MaxRecords: 1, MaxBytes: 1 << 20, Tentative: c.tentative})
		noError(t, err)
		noError(t, o.Commit(ctx, store.CommitParams{Lease: o.lease, Start: []*store.Claim{claim}}))
		noError(t, o.Commit(ctx, o.settlement(claim)))
		if got := db.text(t, `select forbid from guarded order by id desc limit 1`); got != c.want {
			t.Errorf("%+v: the updates had the timeouts %q", c, got)
		}
	}
}
