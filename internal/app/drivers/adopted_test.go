package drivers

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

var onSQLite = []string{"sqlite"}

func rowIDs(events []ops.Event) (ids []string) {
	for _, e := range events {
		ids = append(ids, e.Row)
	}
	return ids
}

func TestCommandsBeforeFirstStart(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		for destination, rest := range map[string]string{"hook": oneDestination, "classify": oneWorker} {
			a.exec(`delete from outbox_events`)
			a.open(orderedMapping, rest)
			ids := a.add("a", "FAILED", "FAILED", "FAILED", "FAILED", "FAILED", "PENDING")
			a.claim(ids[0], "legacy", time.Minute)
			status, err := a.Service.Status(a.Context(), ops.StatusRequest{})
			a.check(err)
			d := status.Destinations[0]
			a.want("the status", []any{d.Name, d.Failed.N, d.Pending.N}, []any{destination, 5, 1})

			retried, err := a.Retry(a.Context(), operator, ops.ChangeRequest{ID: ids[0]})
			a.check(err)
			skipped, err := a.Service.Skip(a.Context(), operator, ops.ChangeRequest{ID: ids[1], Destination: destination})
			a.check(err)
			a.want("changed rows", []int{retried.Changed, skipped.Changed}, []int{1, 1})
			a.want("an error of the retried row", withCode(a.reasons(), "delivery-failing").Code, "")
			a.want("the discard", a.perform(a.preview(ops.VerbDiscard, "row:"+ids[2])).Progress, ops.OperationProgress{Succeeded: 1})
			a.want("the redrive", a.perform(a.preview(ops.VerbRedrive, "")).Progress, ops.OperationProgress{Succeeded: 2})
			a.want("pending rows", a.count(`outbox_events where status = 'PENDING'`), 4)
			a.want("registered destinations", a.count(`outbox_row_sources`), 0)
		}
		a.open(orderedMapping, oneDestination)
		a.relay(memsink.New(memsink.Config{}), 0)
		a.add("a", "FAILED")
		a.want("a redrive after the start awaits no outcome", a.preview(ops.VerbRedrive, "").Unstarted, false)
	})
}

func TestStartingPointIsShownBeforeFirstStart(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		id := a.add("a", "PENDING")[0]
		for from, state := range map[string]string{"now": "EXCLUDED", "earliest": "PENDING"} {
			a.open(`name: outbox_events, payload: payload, delivered: note`, `destinations: [{name: hook, log: {}, from: `+from+`}]`)
			a.want("the state with from: "+from, a.explain(id).Event.State, state)
			a.want("a backlog with from: "+from, withCode(a.reasons(), "relay-absent").Code != "", from == "earliest")
		}
		a.want("written rows", a.count(`outbox_row_sources`)+a.count(`outbox_row_done`), 0)
	})
}

func TestLockedRowsNameTheirSession(t *testing.T) {
	onAdopted(t, []string{"postgres"}, servers, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		locked, finished := a.add("a", "PENDING")[0], a.add("b", "PUBLISHED", "PENDING")[0]
		lock := func(id string) (statement string) {
			tx, err := a.db.BeginTx(a.Context(), nil)
			a.check(err)
			query := `select concat('kill ', connection_id())`
			if a.isPostgres() {
				query = `select 'select pg_terminate_backend(' || pg_backend_pid() || ')'`
			}
			a.check(tx.QueryRow(query).Scan(&statement))
			_, err = tx.Exec(`update outbox_events set attempts = 1 where id = '` + id + `'`)
			a.check(err)
			return statement
		}
		statement := lock(locked)
		if a.isPostgres() { // MySQL cannot tell such sessions apart
			lock(finished)
		}
		a.relay(memsink.New(memsink.Config{}), 1)
		var found ops.Finding
		testkit.Until(a.T, "the lock is reported", func() bool {
			found = withCode(a.reasons(), "old-transaction")
			return found.Code != ""
		})
		a.contains("the message", found.Message, "pending rows of table outbox_events, including row "+locked)
		a.contains("the fix", found.Fix, statement)
		a.contains("explain", a.explain(locked).Reasons, statement)
		a.open(adoptedMapping, oneWorker)
		a.contains("the fix for tasks", withCode(a.reasons(), "old-transaction").Fix, statement)
	})
}

func TestSlowUpdatesAreNotBlamedOnTheirSession(t *testing.T) {
	onAdopted(t, []string{"postgres", "mysql"}, servers, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		a.add("a", "PENDING", "PENDING")
		if a.isPostgres() { // an update lasts until this function returns
			a.exec(`create table slow as select 1`)
			defer a.exec(`delete from slow`)
			a.exec(`create function delay() returns trigger language plpgsql as
				'begin while exists (select from slow) loop perform pg_sleep(0.1); end loop; return new; end'`)
			a.exec(`create trigger delay after update on outbox_events for each row execute function delay()`)
		} else {
			a.exec(`create trigger delay after update on outbox_events for each row while is_used_lock(database()) do do sleep(0.1); end while`)
			tx, err := a.db.BeginTx(a.Context(), nil)
			a.check(err)
			_, err = tx.Exec(`do get_lock(database(), 0)`)
			a.check(err)
			defer func() { _, _ = tx.Exec(`do release_lock(database())`) }()
		}
		a.relay(memsink.New(memsink.Config{}), 2)
		for _, diagnose := range []func() []ops.Finding{a.reasons, a.diagnose} {
			testkit.Until(a.T, "slow updates are reported", func() bool {
				found := diagnose()
				a.want("a lock is reported", strings.Contains(fmt.Sprint(found), "has locked"), false)
				return strings.Contains(withCode(found, "updates-slow").Message, "updates of table outbox_events are slow")
			})
		}
	})
}

func TestLockedTaskIsNotBlamedOnItsWorker(t *testing.T) {
	onAdopted(t, []string{"postgres"}, servers, func(a *adopted) {
		a.open(adoptedMapping, oneWorker)
		id := a.add("a", "PUBLISHING")[0]
		a.claim(id, "outrider-1", time.Hour)
		tx, err := a.db.BeginTx(a.Context(), nil)
		a.check(err)
		_, err = tx.Exec(`update outbox_events set attempts = 1 where id = '` + id + `'`)
		a.check(err)
		testkit.Until(a.T, "the lock is reported", func() bool {
			return strings.Contains(withCode(a.reasons(), "stuck-publishing").Message, "claimed rows of table outbox_events, including row "+id)
		})
		a.check(tx.Rollback())
		a.contains("the message", withCode(a.reasons(), "stuck-publishing").Message, "an expired claim, and no worker has taken over")
	})
}

func TestOtherPublisherIsNamed(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		ids := a.add("a", "FAILED", "PUBLISHED", "PENDING")
		a.claim(ids[0], "legacy-1", time.Minute)
		a.claim(ids[1], "legacy-1", 5*time.Second)
		a.relay(memsink.New(memsink.Config{}), 0)
		a.want("claims before the switch", withCode(a.reasons(), "other-publisher").Code, "")

		a.exec(`update outbox_events set locked_at = locked_at - 3600000`)
		a.claim(ids[1], "outrider-interrupted-7", 0)
		a.claim(ids[0], "legacy-1", 11*time.Minute)
		a.want("old claims, and those of a worker", withCode(a.reasons(), "other-publisher").Code, "")

		for _, id := range []string{ids[1], ids[0]} { // delivered elsewhere, or failed
			a.claim(ids[1], "outrider-1", time.Hour)
			a.claim(id, "legacy-2", time.Second)
			first := a.reasons()[0]
			a.want("the first reason", []string{first.Code, first.Next}, []string{"other-publisher", "outrider show " + id})
			a.contains("its message", first.Message, `"legacy-2"`)
		}
		x := a.explain(ids[0])
		a.want("explain", []string{x.Event.ClaimedBy, x.Event.Class, x.Advice.Target, x.Next}, []string{"legacy-2", "", "", "outrider show " + ids[0]})
		failures, err := a.Failures(a.Context(), ops.FailuresRequest{})
		a.check(err)
		a.want("the target of the error", failures.Groups[0].Advice.Target, "")
		a.open(adoptedMapping, oneWorker)
		a.contains("the finding for tasks", withCode(a.reasons(), "other-publisher").Message, `"legacy-2"`)
	})
}

func TestEventsOfKeyAreInDeliveryOrder(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		ids := a.add("a", "PUBLISHED", "FAILED", "PUBLISHED", "PENDING", "PENDING")
		a.add("b", "PENDING")
		list := func() (listed []string) {
			for r := (ops.RowsRequest{Key: "a", Limit: 2}); ; {
				page, err := a.Rows(a.Context(), r)
				a.check(err)
				if listed, r.After = append(listed, rowIDs(page.Events)...), page.Next; r.After == "" {
					return listed
				}
			}
		}
		a.want("the pages", list(), ids)
		page, err := a.Events(a.Context(), ops.EventsRequest{Where: "key:a state:pending,failed", Descending: true})
		a.check(err)
		a.want("a reversed search", rowIDs(page.Events), []string{ids[4], ids[3], ids[1]})
		details, err := a.Event(a.Context(), ops.EventRequest{ID: ids[2], Neighbors: 2})
		a.check(err)
		a.want("the neighbors", [][]string{rowIDs(details.Events[0].Before), rowIDs(details.Events[0].After)}, [][]string{ids[:2], ids[3:]})

		_, err = a.Rows(a.Context(), ops.RowsRequest{Key: "a", After: "deleted"})
		a.contains("a page after a deleted row", err, "does not exist")
		a.exec(`update outbox_events set created_at = null where id = '%s'`, ids[2])
		a.want("the pages if a row has no position", list(), slices.Sorted(slices.Values(ids)))
	})
}

func TestPreviewCountsOvertakenEvents(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		first := a.add("a", "PUBLISHED", "FAILED", "FAILED", "PUBLISHED", "FAILED")[0]
		a.add("b", "PUBLISHED", "FAILED", "PENDING")
		p := a.preview(ops.VerbRedrive, "")
		a.want("the counts", []store.Count{p.Overtaken, p.Unblocks}, []store.Count{{N: 2}, {}})
		a.contains("the note", p.Order, "2 selected events have been overtaken")
		a.want("in a replay of one event", a.preview(ops.VerbReplay, "row:"+first).Overtaken.N, 1)
		a.want("in a replay of the key", a.preview(ops.VerbReplay, "key:a").Overtaken.N, 0)

		for n := range 200 {
			a.add(fmt.Sprint(n), "FAILED")
		}
		a.exec(`insert into outbox_events (id, k, status, created_at) select concat('n', id), k, 'PUBLISHED', created_at + 1000 from outbox_events`)
		p = a.preview(ops.VerbDiscard, "")
		a.want("with many keys", p.Overtaken, store.Count{N: 204})
	})
}

func TestAdoptedTasksHaveFailureTimesAndNoOrder(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		ids := a.add("a", "FAILED", "FAILED", "FAILED", "PUBLISHED")
		for i, ago := range []time.Duration{0, time.Minute, 2 * time.Hour} {
			a.claim(ids[i], "outrider-1", ago)
		}
		for _, rest := range []string{oneDestination, oneWorker} {
			a.open(adoptedMapping, rest)
			a.want("recent failures", a.preview(ops.VerbRedrive, "failed:1h..").Events, 2)
			a.want("a replay warns about it", a.preview(ops.VerbReplay, "").Order != "", rest == oneDestination)
		}
	})
}

func TestChangedTablePointsToMapping(t *testing.T) {
	onAdopted(t, onSQLite, allDatabases, func(a *adopted) {
		a.open(orderedMapping, oneDestination)
		id := a.add("a", "PENDING")[0]
		for _, c := range [][2]string{
			{`outbox_events rename column payload to body`, "correct the mapping"},
			{`outbox_events rename to events`, "correct the mapping"},
			{`outbox_row_sources rename to sources`, "migrate up"},
		} {
			a.exec(`alter table %s`, c[0])
			_, err := a.Lookup(a.Context(), id)
			a.contains("the hint after: "+c[0], outrider.Hint(err), c[1])
		}
	})
}

func TestStatusReportsOutdatedCopyTrigger(t *testing.T) {
	onAdopted(t, []string{"postgres"}, []string{"postgres"}, func(a *adopted) {
		const two = `destinations: [{name: hook, log: {}}, {name: audit, log: {}}]`
		a.configure(orderedMapping, two)
		SplitDestinations(a.Context(), a.config)
		_, err := Migration{Source: a.config.Sources[0], Copies: &a.config.Sources[1]}.Apply(a.Context(), nil)
		a.check(err)
		a.open(orderedMapping, two)
		a.want("the finding for a current trigger", withCode(a.reasons(), "capture-mismatch").Code, "")
		renamed := a.Config()
		renamed.Table = "copies"
		library, err := ops.NewService(renamed)
		a.check(err)
		capture, err := library.Capture(a.Context())
		a.want("capture under another name is found", err == nil && capture != nil, true)
		a.open(orderedMapping+`, topic: kind`, two)
		a.contains("the fix", withCode(a.reasons(), "capture-mismatch").Fix, "migrate up")
	})
}

func TestDoctorReportsArchiveWithoutData(t *testing.T) {
	onAdopted(t, onSQLite, onSQLite, func(a *adopted) {
		dir := a.TempDir()
		a.database += fmt.Sprintf(", retention: {published: 1d, archive: {dir: %q}}", dir)
		a.open(orderedMapping, oneDestination)
		files, err := archive.NewDir(dir, archive.Config{Source: "shop"})
		a.check(err)
		name, err := files.Write(a.Context(), func(yield func(store.Retained) error) error { return yield(store.Retained{}) })
		a.check(err)
		a.want("the finding for an intact archive", withCode(a.diagnose(), "archive-missing").Code, "")
		a.check(os.Remove(filepath.Join(dir, "shop", name+".jsonl.zst")))
		a.contains("the finding", withCode(a.diagnose(), "archive-missing").Message, name)
	})
}
