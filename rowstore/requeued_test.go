package rowstore_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// drainLog delivers the pending rows with a new Store, and returns what the Store logged.
func (db *database) drainLog(t *testing.T, table rowstore.Table) string {
	t.Helper()
	var log bytes.Buffer
	var s store.Store
	var err error
	table = db.answered(t, table)
	switch logger := slog.New(slog.NewTextHandler(&log, nil)); db.dialect {
	case outrider.Postgres:
		s, err = pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn, Logger: logger}, table)
	case outrider.MySQL:
		s, err = mystore.OpenTable(t.Context(), mystore.Config{DSN: db.dsn, Logger: logger}, table)
	default:
		s, err = sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: db.dsn, Logger: logger}, table)
	}
	noError(t, err)
	drain(t, s, memsink.New(memsink.Config{}))
	noError(t, s.Close())
	return log.String()
}

func TestRequeuedRowIsReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.PublishedAt = "sent_at"
		db.exec(t, `insert into prices (item, payload) values ('a', '1')`+strings.Repeat(`, ('a', '1')`, 11))
		if log := db.drainLog(t, table); strings.Contains(log, "pending again") {
			t.Errorf("new rows were reported: %s", log)
		}
		rowOperator{db.open(t, table), t, "main"}.apply(store.Replay, "10")
		db.exec(t, `update prices set sent_at = null, payload = '2' where id = 11`)
		if log := db.drainLog(t, table); !strings.Contains(log, "pending again") || !strings.Contains(log, "rows=11 ") {
			t.Errorf("row 11 alone must be reported: %s", log)
		}
	})
}

func TestRequeuedRowThatIsFilteredOutIsNotConfirmed(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.PublishedAt = "sent_at"
		db.exec(t, `insert into prices (item, payload) values ('a', '1'), ('b', '1')`)
		s, sk := db.open(t, table), memsink.New(memsink.Config{})
		drain(t, s, sk)
		db.exec(t, `update prices set sent_at = null, payload = '2' where id = 1`)
		rowOperator{s, t, "main"}.apply(store.Replay, "2")
		relays(t, s, sk, func(c *relay.Config) { c.Destinations[0].Match = func(*outrider.Record) bool { return false } })
		awaitSettled(t, s)
		for row, want := range map[string]store.Delivery{"1": store.DeliveryUnknown, "2": store.DeliveryConfirmed} {
			records, err := s.(store.SQLStore).DeliveryRecords(t.Context(), []store.Entry{{Row: row, State: store.Published}})
			if err != nil || len(records[0]) != 2 || records[0][0].Delivery != want {
				t.Errorf("row %s has the records %+v, want %s first: %v", row, records, want, err)
			}
		}
	})
}
