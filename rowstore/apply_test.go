package rowstore_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// rowOperator acts on the events of one destination.
type rowOperator struct {
	store.Store
	t           *testing.T
	destination string
}

// apply expects an action to change a row once.
func (o rowOperator) apply(action store.Action, row string, edit ...string) {
	o.t.Helper()
	p := store.ApplyParams{Action: action, Destination: o.destination, Rows: []string{row, "malformed"}}
	for _, payload := range edit {
		p.Overrides = map[string]store.Override{row: {Payload: []byte(payload)}}
	}
	for _, want := range [][]string{{row}, nil} {
		if got, err := o.Store.(store.SQLStore).Apply(o.t.Context(), p, nil); err != nil || !slices.Equal(got, want) {
			o.t.Fatalf("action %d changed %v, want %v: %v", action, got, want, err)
		}
	}
}

// only returns the single event in a state, which must survive maintenance.
func (o rowOperator) only(state store.State) store.Scanned {
	o.t.Helper()
	noError(o.t, o.Store.(store.Maintainer).Maintain(o.t.Context()))
	page, err := o.Store.(store.SQLStore).Scan(o.t.Context(), store.ScanParams{States: []store.State{state}, Content: store.WithPayload})
	if err != nil || len(page.Events) != 1 {
		o.t.Fatalf("%v events are %+v, want one: %v", state, page.Events, err)
	}
	return page.Events[0]
}

// manualRelay delivers one event at a time.
type manualRelay struct {
	rowOperator
	session store.Session
	lease   store.Lease
}

func newManualRelay(t *testing.T, s store.Store) manualRelay {
	t.Helper()
	session, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
	noError(t, err)
	killable, ok := session.(interface{ Kill() })
	if !ok {
		t.Fatalf("%T has no method Kill", session)
	}
	t.Cleanup(killable.Kill)
	leases, err := session.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	noError(t, err)
	return manualRelay{rowOperator{s, t, "main"}, session, leases[0]}
}

// deliver settles all claimable events with a state, and checks their payloads.
func (r manualRelay) deliver(state store.State, want ...string) {
	r.t.Helper()
	var got []string
	for _, kind := range []store.Kind{store.Due, store.Fresh} {
		c, err := r.session.Claim(r.t.Context(), store.ClaimParams{Lease: r.lease, Kind: kind, MaxRecords: 50, MaxBytes: 1 << 20})
		noError(r.t, err)
		if len(c.Records) == 0 {
			continue
		}
		settlement := store.Settlement{Claim: c}
		for _, rec := range c.Records {
			if got = append(got, string(rec.Payload)); rec.Attempts != 0 {
				r.t.Errorf("row %s starts with %d attempts", rec.Row, rec.Attempts)
			}
			settlement.Outcomes = append(settlement.Outcomes, store.Outcome{State: state, Attempts: 5, Class: "invalid"})
		}
		noError(r.t, r.session.Commit(r.t.Context(), store.CommitParams{Lease: r.lease, Start: []*store.Claim{c}}))
		noError(r.t, r.session.Commit(r.t.Context(), store.CommitParams{Lease: r.lease, Settle: []store.Settlement{settlement}}))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("claimed %q, want %q", got, want)
	}
}

// archiveAndReinsert removes the only published event and inserts it again.
func (o rowOperator) archiveAndReinsert(db *database) {
	o.t.Helper()
	before := o.only(store.Published).Record
	c := &cleaner{SQLStore: o.Store.(store.SQLStore), t: o.t}
	p := store.SegmentParams{Periods: store.Periods{Published: time.Nanosecond}}
	awaitResult(o.t, nil, func() error { // a column can round the completion time up
		err := errors.New("nothing has expired")
		c.pass(p, func(store.Segment) { err = nil })
		return err
	})
	events := c.run(p, 1)
	db.expectColumn(o.t, `select count(*) from outbox_overrides`, "0")
	for _, want := range []string{before.Row, ""} {
		if rows, err := o.Store.(store.SQLStore).Reinsert(o.t.Context(), o.destination, events, nil, nil); err != nil || rows[0] != want {
			o.t.Fatalf("reinserted %q, want %q: %v", rows, want, err)
		}
	}
	before.Attempts = 0
	if after := o.only(store.Pending).Record; !reflect.DeepEqual(before, after) {
		o.t.Fatalf("reinserted %+v, want %+v", after, before)
	}
}

// lifecycle takes the only FAILED event, whose payload is 1, through every action.
func (r manualRelay) lifecycle(db *database) {
	r.t.Helper()
	row := r.only(store.Failed).Row
	r.apply(store.Discard, row)
	r.only(store.Discarded)
	(&cleaner{SQLStore: r.Store.(store.SQLStore), t: r.t}).run(afterWeek, 0)
	r.apply(store.Restore, row)
	r.only(store.Failed)
	r.deliver(store.Published)
	r.apply(store.Redrive, row, "edited")
	r.deliver(store.Published, "edited")
	r.apply(store.Replay, row)
	r.deliver(store.Published, "edited")
	r.archiveAndReinsert(db)
	r.deliver(store.Published, "1")
}

func TestApplyWithEveryMapping(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		db.migrateOps(t)
		for name, table := range map[string]rowstore.Table{
			"all statuses": {Status: &rowstore.Status{Publishing: "OUT", Failed: "FAILED", Discarded: "DISCARDED"}},
			"two statuses": {Status: &rowstore.Status{}},
			"published_at": {PublishedAt: "sent"},
			"note":         {},
		} {
			t.Run(name, func(t *testing.T) {
				for _, emptied := range []string{"kept", "outbox_row_leases", "outbox_row_relays"} {
					db.exec(t, `delete from `+emptied)
				}
				db.exec(t, `insert into kept (id, status, payload) values (1, 'PENDING', '1')`)
				table.Name, table.Payload, table.CreatedAt = "kept", "payload", "created"
				r := newManualRelay(t, db.open(t, table))
				r.deliver(store.Failed, "1")
				r.lifecycle(db)
			})
		}
	})
}

func TestApplyWhenDeliveryDeletes(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into kept (id, payload) values (1, '1')`)
		r := newManualRelay(t, db.open(t, rowstore.Table{Name: "kept", Payload: "payload", Delivered: "delete"}))
		r.deliver(store.Failed, "1")
		db.migrateOps(t)
		r.apply(store.Redrive, "1", "")
		r.deliver(store.Published, "")
		noError(t, r.Store.(store.Maintainer).Maintain(t.Context()))
		db.expectColumn(t, `select count(*) from outbox_overrides`, "0")
		for _, action := range []store.Action{store.Restore, store.Replay} {
			_, err := r.Store.(store.SQLStore).Apply(t.Context(), store.ApplyParams{Action: action, Destination: "main", Rows: []string{"1"}}, nil)
			if !errors.Is(err, errors.ErrUnsupported) || outrider.Hint(err) == "" {
				t.Errorf("action %d: got %v, want ErrUnsupported with a hint", action, err)
			}
		}
	})
}

func TestApplyToRowsOfAnotherPublisher(t *testing.T) {
	const columns, values = `, aggregate_type, aggregate_id, event_type, payload, status, retry_count, created_at) values ('0198a7a0-0000-7000-8000-000000000001'`,
		`, 'order', 'a', 'Placed', '1', 'FAILED', 5, '2020-01-01')`
	for name, test := range map[string]struct {
		open        func(testing.TB) *database
		table       rowstore.Table
		ddl, unique string
	}{
		"orders on Postgres": {onPostgres, orders, ordersDDL[outrider.Postgres], "event_id"},
		"orders on MySQL":    {onMySQL, orders, ordersDDL[outrider.MySQL], "event_id"},
		"events":             {onPostgres, eventsIn("Asia/Seoul"), eventsDDL, "event_key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := test.open(t)
			db.migrateOps(t)
			db.exec(t, test.ddl)
			db.exec(t, `insert into `+test.table.Name+` (`+test.unique+columns+values)
			newManualRelay(t, db.open(t, test.table)).lifecycle(db)
		})
	}
}

// runTask expects a first attempt with a payload, and ends it.
func runTask(t *testing.T, q store.Tasks, payload string, state store.State) {
	t.Helper()
	task := take(t, q)
	if task == nil || task.Attempts != 1 || string(task.Payload) != payload {
		t.Fatalf("took %+v, want the first attempt with %q", task, payload)
	}
	noError(t, q.End(t.Context(), task, store.Outcome{State: state, Attempts: 5, Class: "invalid"}))
}

func TestApplyToAdoptedTasks(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		db.migrateOps(t)
		const year = 365 * 24 * 3600
		row, q := db.website(t, "FAILED", 5, year, year), db.tasks(t, websites, time.Hour)
		o := rowOperator{db.open(t, websites), t, "classifier"}
		o.apply(store.Discard, row)
		o.only(store.Discarded)
		db.cleaner(t, websites).run(afterWeek, 0)
		o.apply(store.Restore, row)
		o.apply(store.Redrive, row, "edited")
		runTask(t, q, "edited", store.Published)
		o.apply(store.Replay, row)
		runTask(t, q, "edited", store.Published)
		o.archiveAndReinsert(db)
		runTask(t, q, "", store.Published)
	})
}

func TestApplyToUniqueTasks(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		const insert = `insert into outbox_tasks (task_type, unique_key, payload) values ('mail', 'k', '1')`
		db.migrateOps(t)
		db.exec(t, insert)
		q, o := db.tasks(t, rowstore.OutboxTasks, time.Hour), rowOperator{db.open(t, rowstore.OutboxTasks), t, "classifier"}
		runTask(t, q, "1", store.Failed)
		o.apply(store.Discard, "1")
		db.exec(t, insert) // the key is free
		o.apply(store.Restore, "1")
		changed, err := o.Store.(store.SQLStore).Apply(t.Context(), store.ApplyParams{Action: store.Redrive, Destination: o.destination, Rows: []string{"1"}}, nil)
		if len(changed) > 0 || err != nil {
			t.Fatalf("redriving a duplicate changed %v: %v", changed, err)
		}
		db.exec(t, `delete from outbox_tasks where id > 1`)
		o.apply(store.Redrive, "1", "edited")
		runTask(t, q, "edited", store.Published)
		o.archiveAndReinsert(db)
		runTask(t, q, "1", store.Published)
	})
}
