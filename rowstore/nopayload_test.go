package rowstore_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestUnmappedPayloadIsRefused(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.Payload, table.PublishedAt = "", "sent_at"
		join := func() (store.Session, error) {
			ses, err := db.open(t, table).Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Minute, Grace: time.Second,
				Destinations: []store.Destination{{Name: "main"}}})
			if err == nil {
				t.Cleanup(func() { _ = ses.Leave(context.Background()) })
			}
			return ses, err
		}
		refused := func(err error) bool { return strings.Contains(outrider.Hint(err), "`payload: payload`") }

		db.exec(t, `insert into prices (item) values ('a')`)
		ses, err := join()
		if err != nil {
			t.Fatalf("an empty column is refused: %v", err)
		}
		leases, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
		if err != nil {
			t.Fatal(err)
		}
		db.exec(t, `insert into prices (item, payload) values ('b', '{"x":1}')`)
		if _, err := ses.Claim(t.Context(), store.ClaimParams{Lease: leases[0], Kind: store.Fresh, MaxRecords: 10, MaxBytes: 1 << 20}); !refused(err) {
			t.Errorf("a claim of a row with content returned %v", err)
		}
		if _, err := join(); !refused(err) {
			t.Errorf("a new relay got %v", err)
		}
		table.NoPayload = true
		if _, err := join(); err != nil {
			t.Errorf("with NoPayload, a new relay got %v", err)
		}
	})
}
