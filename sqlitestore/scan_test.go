package sqlitestore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// longHistory has one event and one journal entry per second since 1970, with a gap in the
// ids. All are published, except that every thousandth event waits in the key "key-7".
func longHistory(t *testing.T) (*testDB, *sqlitestore.Stream) {
	t.Helper()
	db := makeDB(t)
	db.exec(t, `with recursive c(i) as (select 1 union all select i + 1 from c where i < 70000)
		insert into outbox_events (id, event_id, aggregate_type, aggregate_id, event_type, created_at)
		select i, i, 'order', 'key-' || (i % 1000), 'Done', i * 1000000 from c where i not between 30000 and 40000`)
	db.exec(t, `insert into outbox_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at)
		select 'main', 1, -1, 1, 'relay', 'FRESH', id - 1, id, 1, 1, created_at from outbox_events`)
	db.exec(t, `insert into outbox_leases (destination, lanes, base) values ('main', -1, 70000)`)
	db.exec(t, `insert into outbox_held_keys (destination, event_key, lane, at) values ('main', 'key-7', ?, 0)`, outrider.Lane("key-7"))
	s, err := sqlitestore.OpenStream(t.Context(), sqlitestore.Config{Path: db.path})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return db, s
}

// The first page finds its rows anywhere in a long history, and uses only indexes.
func TestScanLongHistory(t *testing.T) {
	t.Parallel()
	db, s := longHistory(t)
	queries := sqlitestore.Record(s)
	pending := []store.State{store.Pending}
	for want, p := range map[string]store.ScanParams{
		"69000 69001 more": {Since: time.Unix(69000, 0)},
		"99 98 more":       {Until: time.Unix(100, 0), Descending: true},
		"29999 40001":      {Since: time.Unix(29999, 0), Until: time.Unix(40002, 0)},
		"29007 40007 more": {States: pending, After: "29000"},
		"69007 68007 more": {States: pending, Key: "key-7", Descending: true},
		"8 1008 more":      {Key: "key-8", Content: store.WithPayload},
		"5":                {Rows: []string{"5", "35000"}},
		"":                 {States: []store.State{store.Excluded, store.Failed}, Descending: true},
	} {
		p.Limit = 2
		page, err := s.Scan(t.Context(), p)
		var got []string
		for _, e := range page.Events {
			got = append(got, e.Row)
		}
		if page.Next != "" {
			got = append(got, "more")
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%+v: got %v, want %s: %v", p, got, want, err)
		}
	}
	for _, row := range []string{"1", "29000", "70000"} {
		if got, err := s.History(t.Context(), row); err != nil || len(got) != 1 || got[0].FromRow != row {
			t.Errorf("history of %s: %+v, %v", row, got, err)
		}
	}
	for _, action := range []store.Action{store.Replay, store.Discard, store.Restore, store.Redrive} {
		p := store.ApplyParams{Action: action, Destination: "main", Rows: []string{"5"}, Named: true}
		if changed, err := s.Apply(t.Context(), p, nil); err != nil || len(changed) != 1 {
			t.Errorf("action %d: %v, %v", action, changed, err)
		}
	}
	for _, q := range queries() {
		if strings.Contains(q, "outbox_") {
			db.checkPlan(t, q)
		}
	}
}
