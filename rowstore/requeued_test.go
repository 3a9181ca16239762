package rowstore_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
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

// upserts is a table with one row per item, whose rows the application replaces after their delivery.
type upserts struct {
	t     *testing.T
	db    *database
	table rowstore.Table
	sink  *memsink.Sink
}

func newUpserts(t *testing.T, db *database, name string, rows int) *upserts {
	t.Helper()
	table := db.createPrices(t, name)
	table.PublishedAt, table.CreatedAt = "sent_at", "since"
	for i := range rows {
		db.exec(t, fmt.Sprintf(`insert into %s (item, payload, why, since) values ('item %d', 'first', 'event %[2]d', '2026-01-01 00:00:00')`, name, i))
	}
	return &upserts{t, db, table, memsink.New(memsink.Config{})}
}

// requeue makes rows pending with some assignments, and returns what a new relay then sends.
func (u *upserts) requeue(set, where string) []sink.Message {
	u.t.Helper()
	u.db.exec(u.t, `update `+u.table.Name+` set sent_at = null, `+set+` where `+where)
	return u.drain()
}

func (u *upserts) drain() []sink.Message {
	u.t.Helper()
	before := u.sink.Len()
	s := u.db.open(u.t, u.table)
	drain(u.t, s, u.sink)
	noError(u.t, s.(store.Maintainer).Maintain(u.t.Context()))
	noError(u.t, s.Close())
	return u.sink.Messages()[before:]
}

// expect checks the number of messages, the number that an inbox accepts, and the rows that status reports.
func (u *upserts) expect(messages, accepted int, reported string) {
	u.t.Helper()
	ids := map[string]bool{}
	for _, m := range u.sink.Messages() {
		ids[m.ID] = true
	}
	if u.sink.Len() != messages || len(ids) != accepted {
		u.t.Errorf("%s: %d messages have %d IDs, want %d with %d", u.table.Name, u.sink.Len(), len(ids), messages, accepted)
	}
	s := u.db.open(u.t, u.table)
	defer s.Close()
	status, err := s.(store.Inspector).Status(u.t.Context())
	noError(u.t, err)
	var got string
	for _, f := range status.Findings {
		if f.Code == "rows-requeued" {
			got, _, _ = strings.Cut(strings.TrimPrefix(f.Message, "table "+u.table.Name+", "), ":")
		}
	}
	if got != reported {
		u.t.Errorf("%s: status reports %q, want %q", u.table.Name, got, reported)
	}
}

func TestRequeuedRowWithOtherContentGetsNewEventID(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		u := newUpserts(t, db, "prices", 40)
		original := map[string]string{}
		for _, m := range u.drain() {
			original[m.Key] = m.ID
		}
		// The second change includes the first rows, which could be mistaken for restarted row IDs.
		for _, change := range [][2]string{{`payload = 'second'`, `id > 20`}, {`payload = 'third'`, `id > 0`}, {`payload = 'first'`, `id = 40`}} {
			for _, m := range u.requeue(change[0], change[1]) {
				if got := m.Headers["original_id"]; got != original[m.Key] {
					t.Fatalf("%s: %s has original_id %q, want %q", change[0], m.Key, got, original[m.Key])
				}
			}
		}
		u.expect(101, 101, "")
		u.requeue(`version = 7`, `id > 0`)
		u.expect(141, 101, "")
	}, "Postgres", "MySQL", "MariaDB", "SQLite")
}

func TestRunningRelayGivesRequeuedRowNewEventID(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for _, mode := range []string{"status", "publishing"} {
			u := newUpserts(t, db, "prices_"+mode, 10)
			deliveryModes[mode](&u.table)
			s := db.open(t, u.table)
			stop := relays(t, s, u.sink)
			awaitSettled(t, s)
			db.exec(t, `update `+u.table.Name+` set status = 'PENDING', sent_at = null, payload = 'second' where id = 10`)
			awaitSettled(t, s)
			stop()
			u.expect(11, 11, "")
		}
	})
}

func TestRequeuedRowUnderEachDerivation(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		u := newUpserts(t, db, "by_row_id", 10)
		db.registerAsBefore(t, u.table.Name)
		u.drain()
		u.requeue(`payload = 'second', since = '2026-02-01 00:00:00'`, `id = 10`)
		u.expect(11, 11, "")

		u = newUpserts(t, db, "by_content", 10)
		u.table.CreatedAt = ""
		u.drain()
		if sent := u.requeue(`payload = 'second'`, `id = 10`); sent[0].Headers["original_id"] != "" {
			t.Errorf("an ID that follows the content was replaced: %v", sent[0].Headers)
		}
		u.requeue(`payload = 'first'`, `id = 10`)
		u.expect(12, 12, "")
	})
}

func TestNewEventIDSurvivesCrashRedriveAndReplay(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		u := newUpserts(t, db, "prices", 10)
		u.drain()
		db.exec(t, `update prices set sent_at = null, payload = 'second' where id = 10`)
		ids := map[string]bool{}
		for _, outcome := range []store.State{store.InHand, store.Failed} {
			r := newManualRelay(t, db.open(t, u.table))
			c, err := r.session.Claim(t.Context(), store.ClaimParams{Lease: r.lease, Kind: store.Fresh, MaxRecords: 50, MaxBytes: 1 << 20})
			noError(t, err)
			ids[c.Records[0].ID] = true
			noError(t, r.session.Commit(t.Context(), store.CommitParams{Lease: r.lease, Start: []*store.Claim{c}}))
			if outcome == store.Failed {
				settlement := store.Settlement{Claim: c, Outcomes: []store.Outcome{{State: outcome, Attempts: 1, Class: "invalid"}}}
				noError(t, r.session.Commit(t.Context(), store.CommitParams{Lease: r.lease, Settle: []store.Settlement{settlement}}))
			}
			noError(t, r.session.Leave(t.Context())) // the first relay leaves its claim as a crash does
		}
		operator := rowOperator{db.open(t, u.table), t, "main"}
		for _, action := range []store.Action{store.Redrive, store.Replay} {
			operator.apply(action, "10")
			ids[u.drain()[0].ID] = true
		}
		if len(ids) != 1 {
			t.Errorf("the changed row had the IDs %v", ids)
		}
		u.expect(12, 11, "")
	}, "Postgres", "MySQL", "SQLite")
}

func TestRequeuedRowDropsEditOfItsOldContent(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.migrateOps(t)
		u := newUpserts(t, db, "prices", 10)
		u.drain()
		rowOperator{db.open(t, u.table), t, "main"}.apply(store.Replay, "10", "edited")
		u.drain()
		if sent := u.requeue(`payload = 'second'`, `id = 10`); string(sent[0].Payload) != "second" {
			t.Errorf("sent %q", sent[0].Payload)
		}
		u.expect(12, 11, "")
	})
}

func TestRequeuedRowThatKeepsItsEventIDIsReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for name, change := range map[string]func(*upserts){
			"stored_id": func(u *upserts) { u.requeue(`payload = 'second'`, `id = 10`) },
			"erased":    func(u *upserts) { u.requeue(`payload = null`, `id = 10`) },
			"remapped": func(u *upserts) {
				u.table.Type = "why"
				u.requeue(`version = 1`, `id = 10`)
			},
			"earlier_release": func(u *upserts) {
				db.exec(t, `update outbox_row_deliveries set fingerprints = null`)
				u.requeue(`payload = 'second'`, `id = 10`)
			},
			"replayed": func(u *upserts) {
				db.exec(t, `update replayed set payload = 'second' where id = 10`)
				rowOperator{db.open(t, u.table), t, "main"}.apply(store.Replay, "10")
				u.drain()
			},
		} {
			u := newUpserts(t, db, name, 10)
			if name == "stored_id" {
				u.table.EventID = "why"
			}
			u.drain()
			change(u)
			u.expect(11, 10, "row 10")
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestRequeuedRowWithNewStoredIDIsNotReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		u := newUpserts(t, db, "prices", 10)
		u.table.EventID = "why"
		u.drain()
		u.requeue(`payload = 'second', why = 'another event'`, `id = 10`)
		u.expect(11, 11, "")
	})
}

func TestRequeuedRowWithTextIDIsReported(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, `create table prices (id varchar(20) primary key, payload text, sent_at bigint)`)
		db.exec(t, `insert into prices (id, payload) values ('a', 'first'), ('b', 'first')`)
		u := &upserts{t, db, rowstore.Table{Name: "prices", Payload: "payload", PublishedAt: "sent_at"}, memsink.New(memsink.Config{})}
		u.drain()
		u.requeue(`payload = 'first'`, `id = 'a'`)
		u.expect(3, 2, "")
		u.requeue(`payload = 'second'`, `id = 'b'`)
		u.expect(4, 2, "row b")
	}, "Postgres", "MySQL", "SQLite")
}

// withoutFingerprints reverts the migration that adds them.
func (db *database) withoutFingerprints(t testing.TB) {
	t.Helper()
	_, err := migrate.Down(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Rows, To: 3})
	noError(t, err)
}

func TestRequeuedRowIsLoggedWithoutFingerprints(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.withoutFingerprints(t)
		u := newUpserts(t, db, "prices", 12)
		if log := db.drainLog(t, u.table); strings.Contains(log, "pending again") {
			t.Errorf("new rows were reported: %s", log)
		}
		rowOperator{db.open(t, u.table), t, "main"}.apply(store.Replay, "10")
		db.exec(t, `update prices set sent_at = null, payload = 'second' where id = 11`)
		if log := db.drainLog(t, u.table); !strings.Contains(log, "pending again") || !strings.Contains(log, `rows="row 11"`) {
			t.Errorf("only row 11 must be reported: %s", log)
		}
		u.expect(0, 0, "")
	}, "Postgres", "MySQL", "SQLite")
}

func TestRunningRelayFollowsTheFingerprintMigration(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		u := newUpserts(t, db, "prices", 2)
		s := db.open(t, u.table)
		relays(t, s, u.sink)
		awaitSettled(t, s)
		// Each round requeues a row too, which makes the relay read the earlier fingerprints.
		deliver := func(item string) {
			t.Helper()
			db.exec(t, `update prices set sent_at = null, payload = '`+item+`' where id = 1`)
			db.exec(t, `insert into prices (item, payload, since) values ('`+item+`', 'first', '2026-01-01 00:00:00')`)
			awaitSettled(t, s)
			noError(t, s.(store.Maintainer).Maintain(t.Context()))
			if unsent := db.text(t, `select count(*) from prices where sent_at is null`); unsent != "0" {
				t.Fatalf("%s: %s rows were not delivered", item, unsent)
			}
		}

		db.withoutFingerprints(t)
		deliver("reverted")
		_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Rows})
		noError(t, err)
		deliver("applied")
		deliver("noticed")
		if db.text(t, `select count(fingerprints) from outbox_row_deliveries`) == "0" {
			t.Error("the relay has stored no fingerprints since the migration")
		}
	}, "Postgres", "MySQL", "SQLite")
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
