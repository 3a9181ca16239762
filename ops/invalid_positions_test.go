package ops_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func TestStatesAreUnknownUntilARebase(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql-stream"}, func(f *fixture) {
		rebaser, ok := f.store.(store.Rebaser)
		if !ok {
			return // it has no positions that can become invalid
		}
		l := newLedger(f, "native")
		l.add("Placed", "Placed")
		l.relay("", l.settled)
		if l.dialect == outrider.Postgres {
			l.exec(`update outbox_source set system_identifier = '1'`)
		} else {
			l.exec(`truncate outbox_events`)
			l.add("Placed") // gets the row ID of a delivered event
		}
		found, err := l.service.Explain(l.Context(), ops.DiagnosisRequest{ID: "1"})
		l.check(err)
		x := found.Explanations[0]
		equal(f, "state", x.Event.State, "UNKNOWN")
		equal(f, "reason", x.Reasons[0].Code, "needs_rebase")
		equal(f, "delivered", x.Resend.Delivered, "maybe")

		_, err = rebaser.Rebase(l.Context(), false)
		l.check(err)
		page, err := l.service.Rows(l.Context(), ops.RowsRequest{Limit: 1})
		l.check(err)
		equal(f, "state after the rebase", page.Events[0].Entry().State, map[outrider.Dialect]store.State{outrider.Postgres: store.Published, outrider.MySQL: store.Pending}[l.dialect])
	})
}
