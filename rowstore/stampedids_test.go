package rowstore_test

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// insertPrices inserts the rows with the IDs from first to last. since is SQL.
func (db *database) insertPrices(t *testing.T, table string, first, last int, item, payload, since string) {
	t.Helper()
	for id := first; id <= last; id++ {
		db.exec(t, fmt.Sprintf(`insert into %s (id, item, payload, since) values (%d, '%s', '%s', %s)`, table, id, item, payload, since))
	}
}

// deliverToInbox sends the pending rows, and returns the event IDs that an inbox has not dropped.
func (db *database) deliverToInbox(t *testing.T, table rowstore.Table) (handled []string) {
	t.Helper()
	s, sk := db.open(t, table), memsink.New(memsink.Config{})
	defer s.Close()
	drain(t, s, sk)
	consumer, err := inbox.NewWithConfig(inbox.Config{Dialect: db.dialect})
	noError(t, err)
	for _, m := range sk.Messages() {
		noError(t, inTx(db.DB, func(tx *sql.Tx) error {
			_, err := consumer.Once(t.Context(), tx, "shop", m.ID, func() error { handled = append(handled, m.ID); return nil })
			return err
		}))
	}
	return handled
}

func TestNewEventNeverGetsADeliveredID(t *testing.T) {
	t.Parallel()
	const before, after = `'2026-01-01 10:00:00'`, `'2026-01-01 10:00:01'`
	// Each case replaces rows 11 to 15, which follow the first rows that the relay remembers.
	cases := map[string]struct{ createdAt, since, item, payload, newSince string }{
		"restore":          {"since", before, "a", "old", after},
		"clone":            {"since", before, "b", "old", before},
		"restore_untimed":  {"", "null", "a", "new", "null"},
		"restore_nulltime": {"since", "null", "a", "new", "null"},
		"truncation":       {"since", before, "a", "old", after},
	}
	onEveryDatabase(t, func(t *testing.T, db *database) {
		_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Inbox})
		noError(t, err)
		for name, c := range cases {
			table := db.createPrices(t, "prices_"+name)
			table.Status, table.CreatedAt = &rowstore.Status{}, c.createdAt
			db.insertPrices(t, table.Name, 1, 15, "a", "old", c.since)
			old := db.deliverToInbox(t, table)
			if db.exec(t, `delete from `+table.Name+` where id > 10`); name == "truncation" {
				db.restartIDs(t, table.Name)
			}
			db.insertPrices(t, table.Name, 11, 15, c.item, c.payload, c.newSince)
			handled := db.deliverToInbox(t, table)
			if len(old) != 15 || len(handled) != 5 {
				t.Fatalf("%s: the inbox handled %d of 15 old events and %d of 5 new ones", name, len(old), len(handled))
			}
			found, err := db.open(t, table).(store.SQLStore).FindRows(t.Context(), []string{old[14], handled[0]})
			if err != nil || fmt.Sprint(found) != "[11]" {
				t.Errorf("%s: a lost event and a new one are found in the rows %v: %v", name, found, err)
			}
			db.exec(t, `update `+table.Name+` set status = 'PENDING'`)
			if again := db.deliverToInbox(t, table); len(again) > 0 {
				t.Errorf("%s: %d events got new IDs when they were sent again", name, len(again))
			}
			db.exec(t, `update `+table.Name+` set payload = null`) // as retention erases it
			if found, err := db.open(t, table).(store.SQLStore).FindRows(t.Context(), handled[:1]); err != nil || fmt.Sprint(found) != "[11]" {
				t.Errorf("%s: an erased event is found in the rows %v: %v", name, found, err)
			}
		}
	}, "Postgres", "MySQL", "SQLite")
}

// The expected values must never change, because consumers have stored IDs like them.
func TestDerivedIDsAreStable(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.Status, table.CreatedAt = &rowstore.Status{}, "since"
		db.insertPrices(t, table.Name, 1, 1, "ü", "1", db.byDialect(`'2026-01-01 10:00:00+00'`, `'2026-01-01 10:00:00'`, `'2026-01-01 10:00:00'`))
		db.insertPrices(t, table.Name, 2, 2, "ü", "2", "null")
		drain(t, db.open(t, table), memsink.New(memsink.Config{}))
		for number, want := range map[int64]string{
			7: rowid.Derive(7, 1) + " " + rowid.Derive(7, 2), // a source that an earlier release has registered
			7 + 1<<59: db.byDialect(
				"4beaf629-dfd4-8bc0-8000-000000000001 8f9b3c47-978b-8960-8000-000000000002",
				"84ead32d-bbad-8960-8000-000000000001 16558c21-2b5f-8e80-8000-000000000002",
				"3c1815c4-b50e-80c0-8000-000000000001 14ad5687-8e64-8be0-8000-000000000002"),
		} {
			db.exec(t, fmt.Sprint(`update outbox_row_sources set number = `, number))
			db.exec(t, `update prices set status = 'PENDING'`)
			sk := memsink.New(memsink.Config{})
			drain(t, db.open(t, table), sk)
			if got := sk.Messages()[0].ID + " " + sk.Messages()[1].ID; got != want {
				t.Errorf("number %d gives the IDs %s, want %s", number, got, want)
			}
		}
	}, "Postgres", "MySQL", "MariaDB", "SQLite")
}
