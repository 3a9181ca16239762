package rowstore_test

import (
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestFailureSparesRowWithNewVersion(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		b := adoptedBacklog(t, db, rowstore.Table{Status: &rowstore.Status{Failed: "FAILED"}, Version: "version"}, 3)
		c := b.start(store.Fresh)
		db.exec(t, `update backlog set version = 3 where id = 2`)
		b.settle(c, store.Failed)
		b.wantRows(3, `(id = 2) = (status = 'PENDING')`)
	})
}

func TestReleaseWritesNoError(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		b := adoptedBacklog(t, db, rowstore.Table{Status: &rowstore.Status{Publishing: "PUBLISHING"}}, 3)
		db.exec(t, `update backlog set tries = 2, why = 'earlier' where id = 2`)
		p := b.params(b.start(store.Fresh), 0, nil)
		p.Settle[0].Outcomes = []store.Outcome{
			{State: store.Waiting, Class: "held"},
			{State: store.Waiting, Class: "held", Attempts: 2},
			{State: store.Waiting, Class: "stopped", Attempts: 1},
		}
		noError(t, b.session.Commit(t.Context(), p))
		b.wantRows(3, `status = 'PENDING'`)
		b.wantRows(1, `id = 1 and why is null and tries is null`)
		b.wantRows(1, `id = 2 and why = 'earlier' and tries = 2`)
		b.wantRows(1, `id = 3 and why is null and tries = 1`)
	})
}
