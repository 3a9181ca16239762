package ops_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// proxied opens the database of f again. few fails if work takes more than limit round
// trips on the new connections. On SQLite, it only calls work.
func proxied(f *fixture) (_ *fixture, few func(limit int, work func())) {
	if f.dialect == outrider.SQLite {
		return f, func(_ int, work func()) { work() }
	}
	u, err := url.Parse(f.dsn)
	f.check(err)
	proxy := faults.NewProxy(f, u.Host)
	u.Host = proxy.Addr()
	faults.Plaintext(u)
	return open(f.T, f.dialect, u.String()), func(limit int, work func()) {
		f.Helper()
		before := proxy.RoundTrips()
		work()
		n := proxy.RoundTrips() - before
		f.Logf("%d round trips", n)
		if n > limit {
			f.Errorf("want at most %d round trips", limit)
		}
	}
}

func TestRoundTripsToSaveDifferentErrors(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		f, few := proxied(f)
		db, err := opsdb.New(f.db, f.dialect)
		f.check(err)
		op, items, changes := opsdb.Operation{ID: "op"}, make([]opsdb.Item, 600), opsdb.ItemChanges{}
		for n := range items {
			items[n] = opsdb.Item{Operation: op.ID, SortKey: fmt.Sprint(n), Row: fmt.Sprint("é'?", n), State: opsdb.ItemQueued}
			changes.Add(items[n], opsdb.ItemFailed, items[n].Row)
		}
		f.check(db.Operations.Create(f.Context(), op, nil, time.Hour))
		f.check(db.Items.Insert(f.Context(), items))
		few(20, func() {
			f.check(db.Transact(f.Context(), func(ctx context.Context, tx *sql.Tx) error {
				return db.Items.Save(ctx, tx, &op, time.Hour, changes)
			}))
		})
		equal(f, "items with their own error", f.count(`outbox_operation_items where state = 'failed' and detail = row_id`), 600)
	})
}

// eachStore runs a test whose service is proxied, while its relay is not.
func eachStore(t *testing.T, test func(b *bulkFixture, few func(int, func()))) {
	t.Helper()
	onDatabases(t, []string{"postgres", "mysql", "mysql-stream", "sqlite"}, func(f *fixture) {
		distant, few := proxied(f)
		b := &bulkFixture{fixture: distant, table: "outbox_events", events: f.store}
		b.service = b.newService(ops.ServiceConfig{Store: distant.store})
		test(b, few)
	})
}

func TestRoundTripsToResolveEventIDs(t *testing.T) {
	eachStore(t, func(b *bulkFixture, few func(int, func())) {
		b.startRelay([]relay.Destination{{Name: "main"}})
		stored := "'0190a000-0000-7000-8000-a00000000000'" // the other IDs can be derived from row IDs
		if b.dialect == outrider.MySQL {
			stored = "x" + strings.ReplaceAll(stored, "-", "")
		}
		b.exec(`insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, payload) values (` + stored + `, 'order', 'k', 'Placed', '0')`)
		b.add(20, 1)
		b.await(store.Published, 21)
		page, err := b.events.Scan(b.Context(), store.ScanParams{})
		b.check(err)
		r := ops.PreviewRequest{Verb: ops.VerbReplay, IDs: []string{"no ID", "999999", page.Events[10].Row}}
		for _, e := range page.Events[:10] {
			r.IDs = append(r.IDs, strings.ToUpper(e.EventID))
		}
		for n := range 2000 {
			r.IDs = append(r.IDs, fmt.Sprintf("00000000-0000-4000-8000-%012d", n))
		}
		few(500, func() { equal(b.fixture, "events", b.preview(r).Events, 11) }) // most are the fixed cost of a preview
	})
}

func TestRoundTripsToSkipKey(t *testing.T) {
	eachStore(t, func(b *bulkFixture, few func(int, func())) {
		const earlier = 120 // FAILED, but not blocking
		stop := b.startRelay([]relay.Destination{{Name: "main", Order: relay.Skip}})
		b.addFailed(earlier, 1)
		stop()
		b.startRelay([]relay.Destination{{Name: "main"}})
		b.addFailed(1, 1)
		few(earlier, func() {
			result, err := b.service.Skip(b.Context(), bulkRequester, ops.ChangeRequest{Key: "k0"})
			b.check(err)
			equal(b.fixture, "changed", result.Changed, 1)
		})
		last, err := b.events.Scan(b.Context(), store.ScanParams{Descending: true, Limit: 1})
		b.check(err)
		equal(b.fixture, "state of the blocking event", last.Events[0].State, store.Discarded)
	})
}

func TestRoundTripsToReadEdits(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		f, few := proxied(f)
		db, err := opsdb.New(f.db, f.dialect)
		f.check(err)
		ids, rows := []string{"", "0"}, make([]string, 600)
		for n := range rows {
			ids, rows[n] = append(ids, fmt.Sprint(n)), fmt.Sprintf(`('%d', 'events', 'edit', 'done', '{}', '%[1]d', 0, 0)`, n)
		}
		f.exec(`insert into outbox_operations (id, source, verb, state, details, payload, created_at, trim_at) values ` + strings.Join(rows, ", "))
		few(20, func() {
			operations, err := db.Operations.GetAll(f.Context(), "events", ids)
			f.check(err)
			equal(f, "operations", len(operations), len(rows))
			payloads, err := db.Operations.Payloads(f.Context(), ids)
			f.check(err)
			for _, id := range ids {
				equal(f, "payload", string(payloads[id]), id)
			}
		})
		_, err = db.Operations.Payloads(f.Context(), []string{"0", "unknown"})
		equal(f, "error for an unknown edit", err, sql.ErrNoRows)
	})
}

func TestPreviewValidatesEditedPayload(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(1, 1)
	b.perform(ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"1"}, Payload: []byte("100")}, 1)
	b.add(1, 1)
	b.await(store.Published, 2)
	var payloads []string
	validate := func(_ context.Context, _ string, r *outrider.Record) error {
		payloads = append(payloads, string(r.Payload))
		return nil
	}
	b.service = b.newService(ops.ServiceConfig{NewValidator: func() (ops.ValidateFunc, error) { return validate, nil }})
	b.preview(ops.PreviewRequest{Verb: ops.VerbReplay, All: true, Validate: true})
	equal(b.fixture, "validated payloads", strings.Join(payloads, " "), "100 2")
}
