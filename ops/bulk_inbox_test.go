package ops_test

import (
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func TestReplayReportsWhatAnInboxDrops(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_events", "outbox_tasks"} {
		t.Run(table, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := newBulk(f, table)
				b.add(3, 3)
				b.await(store.Published, 3)
				delivered := b.drain(3)
				const effect, remedy = "counts them as succeeded", "delete their rows from inbox_events"
				f.wantText("without an inbox", b.preview(replayAll).Inbox, "could not check", effect, remedy)
				f.migrate(migrate.Inbox)
				f.wantText("with an empty inbox", b.preview(replayAll).Inbox, "has none of them", effect, remedy)

				for n, e := range delivered {
					f.exec(fmt.Sprintf(`insert into inbox_events (consumer, event_id) values ('view', '%s'), ('audit', 'other %d')`, e.id, n))
				}
				f.exec(`insert into inbox_events (consumer, event_id) values ('mail', '` + delivered[0].id + `')`)
				p := b.preview(replayAll)
				equal(f, "consumers in the preview", fmt.Sprint(p.InInbox), "[{view 3} {mail 1}]")
				f.wantText("the preview", p.Inbox, "has 3 of these", `"view"`, effect, remedy)

				f.exec(`delete from inbox_events where consumer = 'view'`)
				b.must(b.tryStart(ops.StartRequest{Token: p.Token}))
				op := b.runTo(p.Token, ops.OperationDone, ops.OperationProgress{Succeeded: 3})
				equal(f, "consumers in the result", fmt.Sprint(op.InInbox), "[{mail 1}]")
				f.wantText("the result", op.Inbox, "has 1 of these", `"mail"`, effect, remedy)
			})
		})
	}
}
