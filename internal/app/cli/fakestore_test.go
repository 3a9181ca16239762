package cli

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/store"
)

// fakeStore shows one event in each state, and can be operated on.
type fakeStore struct {
	store.SQLStore
	relays  bool
	moved   bool
	retired bool
	targets []store.Target
	entries []store.Entry // in place of those of all states
	page    func(store.ListParams) store.Page
}

// openEmptyDB stands in for the database of a fakeStore. It has no ops tables.
func openEmptyDB(config.Source) (*sql.DB, outrider.Dialect, error) {
	db, err := sql.Open("sqlite", ":memory:")
	return db, outrider.SQLite, err
}

func (*fakeStore) Close() error { return nil }

func (*fakeStore) Capabilities() store.Capabilities { return store.Capabilities{FanOut: true} }

var at = time.Date(2026, 1, 2, 3, 4, 5, 678_000_000, time.UTC)

func (f *fakeStore) Status(context.Context) (store.Status, error) {
	s := store.Status{
		Destinations: []store.DestinationStatus{
			{Name: "audit", Leases: []store.LeaseStatus{{ID: 1, Count: 64, Epoch: 3}}},
			{
				Name: "orders", OldestPending: 2*time.Hour + 4*time.Minute, OldestBlocked: 90 * time.Second, OldestFailed: 50 * time.Hour,
				Pending: store.Count{N: 100000, Estimate: true}, Publishing: store.Count{N: 12}, Waiting: store.Count{N: 3},
				Scheduled: store.Count{N: 1}, Failed: store.Count{N: 2}, FailedByType: map[string]int64{"OrderPaid": 2}, BlockedKeys: store.Count{N: 1},
				Leases: []store.LeaseStatus{{ID: 9007199254740993, Count: 40, Owner: "a/1", Epoch: 9007199254740993, Expires: 14 * time.Second}, {ID: 3, Count: 10},
					{ID: 4, Count: 8, Owner: "b/2", Expires: -40 * time.Second}, {ID: 5, Count: 1, Owner: "b/2", Expires: -40 * time.Second},
					{ID: 6, Count: 3, Owner: "c/3", Expires: 9 * time.Second, Gone: true}, {ID: 7, Count: 2, Owner: "d/4"}},
			},
		},
		Warnings: []string{"partitions end in 2 days\nmake more"},
	}
	if f.moved {
		s.NeedsRebase = true
		s.Warnings = append(s.Warnings, "this is another cluster: see what is pending with `outrider rebase --dry-run`, then run `outrider rebase`")
	}
	if f.relays {
		s.Relays = []store.RelayStatus{{Name: "0/0", Seen: 6 * time.Second, Gone: true}, {Name: "a/1", Seen: 250 * time.Millisecond}, {Name: "c/3", Seen: 6 * time.Second, Gone: true}}
	}
	return s, nil
}

func (f *fakeStore) InspectLeases(ctx context.Context) (store.Status, error) { return f.Status(ctx) }

func (*fakeStore) Diagnose(context.Context) (store.Diagnosis, error) { return store.Diagnosis{}, nil }

func (*fakeStore) Scan(context.Context, store.ScanParams) (store.ScanPage, error) {
	return store.ScanPage{}, nil
}

func (*fakeStore) FindRows(context.Context, []string) ([]string, error) { return nil, nil }

func (*fakeStore) CountFailures(context.Context, string, int) ([]store.FailureCount, error) {
	return nil, nil
}

func (*fakeStore) DeliveryRecords(_ context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	records := make([][]store.DeliveryRecord, len(entries))
	for i, e := range entries {
		if e.State == store.Published {
			records[i] = []store.DeliveryRecord{{Delivery: store.DeliveryConfirmed}}
		}
	}
	return records, nil
}

var entries = []store.Entry{
	{Destination: "orders", Row: "17", EventID: "0190a6e2-0000-7000-8000-000000000017", Type: "OrderPlaced", AggregateType: "order", AggregateID: "42",
		Key: "customer-7", State: store.Failed, Attempts: 20, Class: "oversize", Message: "payload and headers are over\nthe limit \x1b[31m", CreatedAt: at, LastFailure: at.Add(time.Minute)},
	{Destination: "orders", Row: "18", EventID: "0190a6e2-0000-7000-8000-000000000018", Type: "OrderPaid", AggregateType: "order", AggregateID: "42",
		Key: "customer-7", State: store.Pending, Reason: "held behind 17", CreatedAt: at.Add(time.Second)},
	{Destination: "orders", Row: "19", EventID: "0190a6e2-0000-7000-8000-000000000019", Type: "OrderPaid", AggregateType: "order", AggregateID: "43",
		Key: "it's a key", State: store.Waiting, Reason: "retry", Attempts: 2, Class: "timeout", Message: "no answer", DueIn: 3500 * time.Millisecond, CreatedAt: at, LastFailure: at.Add(time.Second)},
	{Destination: "orders", Row: "9007199254740993", EventID: "0190a6e2-0000-7000-8000-000000000020", Type: "Ping", AggregateType: "probe", AggregateID: "1",
		Unordered: true, State: store.Scheduled, Reason: "due later", DueIn: 25 * time.Hour, CreatedAt: at},
}

func (f *fakeStore) all() []store.Entry {
	if f.entries != nil {
		return slices.Clone(f.entries)
	}
	return slices.Clone(entries)
}

func (f *fakeStore) List(_ context.Context, p store.ListParams) (store.Page, error) {
	if p.Type == "None" {
		return store.Page{}, nil
	}
	page := store.Page{Entries: f.all()}
	if f.page != nil {
		return f.page(p), nil
	}
	if p.Limit == 2 {
		page.Entries, page.Next = page.Entries[:2], "18"
		page.Entries[1].State = cmp.Or(p.State, page.Entries[1].State)
	}
	return page, nil
}

func (f *fakeStore) Show(_ context.Context, id string) ([]store.Detail, error) {
	for _, e := range f.all() {
		if e.Row == id || e.EventID == id {
			d := store.Detail{Entries: []store.Entry{e}, Record: outrider.Record{Row: e.Row, Lane: 5, CreatedAt: e.CreatedAt}}
			d.Record.Event = outrider.Event{
				ID: e.EventID, Type: e.Type, AggregateType: e.AggregateType, AggregateID: e.AggregateID, Key: e.Key,
				Unordered: e.Unordered, ContentType: "application/json", Payload: []byte("{\"total\": 1.00,\n \"big\": 9007199254740993}"),
				Headers: map[string]string{"tenant": "acme", "b": "2"}, Traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
			}
			switch id {
			case "18":
				d.Record.Payload = []byte{0xff, 0}
			case "19":
				d.Record.Payload = []byte(strings.Repeat("0123456789", 500))
			}
			return []store.Detail{d}, nil
		}
	}
	return nil, nil
}

func (f *fakeStore) Retry(_ context.Context, t store.Target) (int, error) { return f.operate(t) }

func (f *fakeStore) Skip(_ context.Context, t store.Target) (int, error) { return f.operate(t) }

func (f *fakeStore) operate(t store.Target) (int, error) {
	f.targets = append(f.targets, t)
	for _, e := range f.all() {
		if e.Row == t.ID && e.State != store.Failed {
			return 0, nil
		}
	}
	if t.ID == "99" || t.Key == "nobody's" || t.Destination == "order" {
		return 0, nil
	}
	if t.ID == "broken" {
		return 0, outrider.WithHint(errors.New("connection to postgres://app:s3cr3t@db/shop lost"), "look at s3cr3t")
	}
	return 1, nil
}

func (f *fakeStore) Retire(_ context.Context, name string, dry bool) (store.RetireReport, error) {
	switch name {
	case "served":
		return store.RetireReport{}, fmt.Errorf("pgstore: retire %q: %w", name, store.Served("a/1", 11700*time.Millisecond))
	case "orders":
		f.retired = f.retired || !dry
		return store.RetireReport{Pending: store.Count{N: 10000, Estimate: true}, Failed: store.Count{N: 2}}, nil
	case "audit":
		f.retired = f.retired || !dry
		return store.RetireReport{}, nil
	default:
		return store.RetireReport{}, fmt.Errorf("pgstore: retire %q: %w", name, store.ErrUnknownDestination)
	}
}

func (f *fakeStore) Rebase(_ context.Context, dry bool) (store.RebaseReport, error) {
	if !f.moved {
		return store.RebaseReport{From: "7300", To: "7300"}, nil
	}
	return store.RebaseReport{From: "7300", To: "7400", Pending: map[string]int64{"orders": 12, "audit": 1}, Changed: !dry}, nil
}

// bareStore has no optional interface.
type bareStore struct{ store.SQLStore }

func (bareStore) Close() error { return nil }
