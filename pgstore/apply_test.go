package pgstore_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// Operators use the store in Inspect mode. Reinsertion preserves the payload in every
// column type, and retention removes an event's override with it.
func TestReinsertAndRemoveOverride(t *testing.T) {
	for _, column := range []string{"bytea", "jsonb", "json"} {
		t.Run(column, func(t *testing.T) {
			ctx := t.Context()
			relayStore, db := open(t, pgstore.Config{})
			if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops}); err != nil {
				t.Fatal(err)
			}
			if _, err := db.Exec(`alter table outbox_events alter payload type ` + column + ` using null; ` + publishAll); err != nil {
				t.Fatal(err)
			}
			s := openCleaner(t, pgstore.DSN(relayStore))
			rec := outrider.Record{Row: "7", CreatedAt: time.Unix(1, 0), Event: outrider.Event{
				ID: "00000000-0000-7000-8000-000000000001", Key: "a", Payload: []byte(`"` + strings.Repeat("x", 20_000) + `"`),
			}}
			if _, err := s.Reinsert(ctx, "main", []store.Retained{{Record: rec}}, map[string]store.Override{"7": {Target: "other"}}, nil); err != nil {
				t.Fatal(err)
			}
			page, err := s.Scan(ctx, store.ScanParams{Content: store.WithPayload})
			if err != nil || len(page.Events) != 1 || !bytes.Equal(page.Events[0].Record.Payload, rec.Payload) {
				t.Fatalf("scan: %+v, %v", page, err)
			}
			for _, want := range []int{1, 0} {
				cleanUp(t, s, immediately)
				var n int
				if err := db.QueryRow(`select count(*) from outbox_overrides`).Scan(&n); err != nil || n != want {
					t.Fatalf("%d overrides, want %d: %v", n, want, err)
				}
				if _, err := db.Exec(`delete from outbox_exceptions; update outbox_leases set base = pg_current_snapshot()`); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
