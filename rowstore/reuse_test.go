package rowstore_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) restartIDs(t *testing.T, table string) {
	t.Helper()
	switch db.dialect {
	case outrider.Postgres:
		db.exec(t, `truncate `+table+` restart identity`)
	case outrider.MySQL:
		db.exec(t, `truncate `+table)
	default:
		db.exec(t, `delete from `+table)
		db.exec(t, `delete from sqlite_sequence`)
	}
}

// registerAsBefore gives a table the event IDs of a source that release 0.9.0 has registered, which depend only on the row ID.
func (db *database) registerAsBefore(t *testing.T, table string) {
	t.Helper()
	db.exec(t, `insert into outbox_row_sources (source, destination, number) values ('`+table+`', 'main', 7)`)
}

func TestRestartedRowIDsGetNewEventIDs(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for _, mode := range []string{"time", "delete", "note"} {
			table := db.createPrices(t, "prices_"+mode)
			deliveryModes[mode](&table)
			db.registerAsBefore(t, table.Name)
			sk := memsink.New(memsink.Config{})
			for _, rows := range []string{`('a', '1')`, `('b', '2'), ('c', '3')`, `('d', '4'), ('e', '5'), ('f', '6')`} {
				db.restartIDs(t, table.Name)
				db.exec(t, `delete from outbox_row_exceptions`)
				db.exec(t, `delete from outbox_row_done`)
				db.exec(t, `insert into `+table.Name+` (item, payload) values `+rows)
				s := db.open(t, table)
				stop := relays(t, s, sk)
				awaitSettled(t, s)
				stop()
				last := sk.Messages()[sk.Len()-1]
				if found, err := s.(store.Inspector).Show(t.Context(), last.ID); mode != "delete" && (err != nil || len(found) != 1) {
					t.Errorf("%s: Show finds %d events with the delivered ID, error %v", mode, len(found), err)
				}
				records, err := s.(store.SQLStore).DeliveryRecords(t.Context(), []store.Entry{{Row: "1", State: store.Published}})
				if mode != "delete" && (err != nil || len(records[0]) != 1) {
					t.Errorf("%s: row 1 has the records %+v, error %v", mode, records, err)
				}
				_ = s.Close()
			}
			ids := map[string]bool{}
			for _, m := range sk.Messages() {
				ids[m.ID] = true
			}
			if len(ids) != 6 || sk.Len() != 6 {
				t.Errorf("%s: sent %s with %d distinct IDs", mode, payloads(sk), len(ids))
			}
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestRowSentAgainKeepsItsEventID(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	table := db.createPrices(t, "prices")
	table.PublishedAt = "sent_at"
	db.registerAsBefore(t, "prices")
	db.exec(t, `insert into prices (item, payload) values ('a', '1'), ('a', '2')`)
	sk := memsink.New(memsink.Config{})
	for _, change := range []func(){
		func() {},
		func() { db.exec(t, `update prices set sent_at = null`) },
		func() { db.exec(t, `update prices set sent_at = null`); table.Type = "status" },
	} {
		change()
		s := db.open(t, table)
		stop := relays(t, s, sk)
		awaitSettled(t, s)
		stop()
	}
	ids := map[string]bool{}
	for _, m := range sk.Messages() {
		ids[m.ID] = true
	}
	if len(ids) != 2 || sk.Len() != 6 {
		t.Errorf("sent %s with %d distinct IDs", payloads(sk), len(ids))
	}
}

func TestReusedRowIDsThatCountAsDeliveredAreReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.Delivered, table.EventID = "note", "why"
		s, sk := db.open(t, table), memsink.New(memsink.Config{})
		expect := func(reported bool, sent int) {
			t.Helper()
			stop := relays(t, s, sk)
			awaitSettled(t, s)
			stop()
			d, err := s.(store.SQLStore).Diagnose(t.Context())
			found := slices.ContainsFunc(d.Findings, func(f store.Finding) bool { return f.Code == "row-ids-reused" })
			if err != nil || found != reported || sk.Len() != sent {
				t.Errorf("sent %s with the findings %+v, error %v", payloads(sk), d.Findings, err)
			}
		}
		db.exec(t, `insert into prices (item, payload, why) values ('a', '1', 'old')`)
		expect(false, 1)
		db.restartIDs(t, "prices")
		db.exec(t, `insert into prices (item, payload, why) values ('a', '2', 'new')`)
		expect(true, 1)
		db.exec(t, `delete from outbox_row_done`)
		db.exec(t, `update outbox_row_sources set number = number + 1 where source not like 'first rows%'`)
		expect(false, 2)
	})
}

// drain runs a relay until no event is pending.
func drain(t *testing.T, s store.Store, sk *memsink.Sink) {
	t.Helper()
	stop := relays(t, s, sk)
	awaitSettled(t, s)
	stop()
}

func TestChangedFirstRowIsNotARestart(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.migrateOps(t)
		for _, name := range []string{"later_rows", "replayed", "reinserted"} {
			table := db.createPrices(t, name)
			db.registerAsBefore(t, name)
			table.PublishedAt = "sent_at"
			s, sk := db.open(t, table), memsink.New(memsink.Config{})
			operator := rowOperator{s, t, "main"}
			db.exec(t, `insert into `+name+` (item, payload) values ('a', '1')`)
			drain(t, s, sk)
			switch name {
			case "later_rows":
				db.exec(t, `insert into `+name+` (item, payload) values ('a', '2')`+strings.Repeat(`, ('a', '2')`, 8))
				drain(t, s, sk)
				db.exec(t, `delete from `+name+` where id between 2 and 8`)
				db.exec(t, `update `+name+` set sent_at = null where id = 1`)
			case "replayed":
				operator.apply(store.Replay, "1")
			default:
				operator.archiveAndReinsert(db)
			}
			db.exec(t, `update `+name+` set payload = 'edited' where id = 1`)
			drain(t, s, sk)
			if first, last := sk.Messages()[0], sk.Messages()[sk.Len()-1]; first.ID != cmp.Or(last.Headers["original_id"], last.ID) || string(last.Payload) != "edited" {
				t.Errorf("%s: event %s was sent again as %s with payload %s", name, first.ID, last.ID, last.Payload)
			}
		}
	})
}

func TestRestartedRowIDsDoNotInheritDeliveryState(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.migrateOps(t)
		table := db.createPrices(t, "prices")
		table.PublishedAt = "sent_at"
		r := newManualRelay(t, db.open(t, table))
		insert := func(rows string) { db.exec(t, `insert into prices (item, payload) values `+rows) }

		// No row was delivered, so only the key shows that the row is another one.
		insert(`('z', 'failed')`)
		r.deliver(store.Failed, "failed")
		db.restartIDs(t, "prices")
		insert(`('a', 'old')`)
		noError(t, r.Store.(store.Maintainer).Maintain(t.Context()))
		r.deliver(store.Published, "old")

		insert(`('b', 'failed'), ('c', 'discarded'), ('d', 'overridden')`)
		r.deliver(store.Failed, "failed", "discarded", "overridden")
		r.apply(store.Discard, "3")
		r.apply(store.Redrive, "4", "edited")
		r.deliver(store.Published, "edited")
		db.restartIDs(t, "prices")
		insert(`('a', '1'), ('b', '2'), ('c', '3'), ('d', '4'), ('b', '5')`)
		r.deliver(store.Published, "1", "2", "3", "4", "5")
		db.expectColumn(t, `select count(*) from outbox_row_exceptions`, "0")
		db.expectColumn(t, `select count(*) from outbox_overrides`, "0")
	})
}

func TestRowIDsBelowTheFirstRowsAreReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.PublishedAt = "sent_at"
		db.registerAsBefore(t, "prices")
		for _, id := range []string{"100", "99"} { // the second is a late commit
			db.exec(t, `insert into prices (id, item, payload) values (`+id+`, 'a', 'old')`)
			if log := db.drainLog(t, table); strings.Contains(log, "gone backward") {
				t.Errorf("row %s was reported: %s", id, log)
			}
		}
		db.restartIDs(t, "prices")
		db.exec(t, `insert into prices (item, payload) values ('a', 'new')`)
		if log := db.drainLog(t, table); !strings.Contains(log, "gone backward") {
			t.Errorf("the restart was not reported: %s", log)
		}
	})
}
