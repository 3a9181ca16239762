package rowstore_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func onEveryDatabase(t *testing.T, f func(t *testing.T, db *database), required ...string) {
	t.Helper()
	onKinds(t, append([]string{"SQLite"}, serverKinds...), f, required...)
}

// createPrices creates a table with an auto-increment ID, and returns a mapping without delivery state.
func (db *database) createPrices(t testing.TB, name string) rowstore.Table {
	t.Helper()
	id, instant := "integer primary key autoincrement", "text"
	switch db.dialect {
	case outrider.Postgres:
		id, instant = "serial primary key", "timestamptz"
	case outrider.MySQL:
		id, instant = "int auto_increment primary key", "datetime(6)"
	}
	db.exec(t, `create table `+name+` (id `+id+`, item varchar(20), payload text, status varchar(20) not null default 'PENDING',
		version int not null default 0, tries int not null default 0, why varchar(200), since `+instant+`, sent_at `+instant+`)`)
	return rowstore.Table{Name: name, AggregateID: "item", Payload: "payload"}
}

var deliveryModes = map[string]func(*rowstore.Table){
	"status":     func(m *rowstore.Table) { m.Status = &rowstore.Status{} },
	"time":       func(m *rowstore.Table) { m.PublishedAt = "sent_at" },
	"version":    func(m *rowstore.Table) { m.Status, m.Version = &rowstore.Status{}, "version" },
	"publishing": func(m *rowstore.Table) { m.Status, m.Version = &rowstore.Status{Publishing: "PUBLISHING"}, "version" },
	"delete":     func(m *rowstore.Table) { m.Delivered = "delete" },
	"note":       func(m *rowstore.Table) { m.Delivered = "note" },
}

func awaitSettled(t *testing.T, s store.Store) {
	t.Helper()
	unsettled := store.ScanParams{States: []store.State{store.Pending, store.InHand, store.Waiting, store.Failed}}
	testkit.Eventually(t, func() error {
		for range 2 { // one scan can miss an event that changes its state
			page, err := s.(store.SQLStore).Scan(t.Context(), unsettled)
			if err != nil {
				t.Fatal(err)
			}
			if len(page.Events) > 0 {
				return fmt.Errorf("unsettled: %+v", page.Events)
			}
		}
		return nil
	})
}

func TestRowChangedDuringDeliveryIsSentAgain(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for mode, configure := range deliveryModes {
			table := db.createPrices(t, "prices_"+mode)
			configure(&table)
			table.CreatedAt, table.Zone = "since", "UTC" // without it, the row's event ID follows its content
			db.exec(t, `insert into `+table.Name+` (item, payload, since) values ('a', '10', '2026-01-01 00:00:00'), ('b', '20', '2026-01-01 00:00:00')`)
			sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
				if next := map[string]string{"10": "12", "12": "14"}[string(m.Payload)]; next != "" {
					db.exec(t, `update `+table.Name+` set payload = '`+next+`' where id = 1`)
				}
				return memsink.Deliver
			}})
			s := db.open(t, table)
			stop := relays(t, s, sk)
			awaitSettled(t, s)
			stop()
			var sent []string
			ids, first := map[string]bool{}, ""
			for _, m := range sk.Messages() {
				if ids[m.ID] = true; m.Key != "a" {
					continue
				}
				sent = append(sent, string(m.Payload))
				if got := m.Headers["original_id"]; got != first {
					t.Errorf("%s: payload %s has original_id %q, want %q", mode, m.Payload, got, first)
				}
				if first == "" {
					first = m.ID
				}
			}
			if fmt.Sprint(sent) != "[10 12 14]" || len(ids) != 4 || sk.Len() != 4 {
				t.Errorf("%s: sent %s with %d distinct IDs", mode, payloads(sk), len(ids))
			}
		}
	})
}

// The relay's own claim changes these header columns, which is no reason to send the row again.
func TestHeaderChangedByClaimIsNotAChange(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	table := db.createPrices(t, "prices")
	db.exec(t, `create function count_update() returns trigger language plpgsql as 'begin new.version = old.version + 1; return new; end';
		create trigger count_update before update on prices for each row execute function count_update();
		insert into prices (item, payload) values ('a', '10')`)
	table.Status, table.HeaderColumns = &rowstore.Status{Publishing: "PUBLISHING"}, []string{"version", "status"}
	sk := memsink.New(memsink.Config{})
	relays(t, db.open(t, table), sk)
	db.until(t, "it is published", `select status = 'PUBLISHED' from prices`)
	if sk.Len() != 1 {
		t.Errorf("sent %s", payloads(sk))
	}
}

// A changed row that cannot become pending again must not be completed by the next recheck.
func TestChangedRowThatCannotBeReleasedIsFailed(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	table := db.createPrices(t, "prices")
	db.exec(t, `create unique index on prices (item) where status = 'PENDING'; insert into prices (item, payload) values ('a', '10')`)
	table.Status = &rowstore.Status{Publishing: "PUBLISHING"}
	change := sync.OnceFunc(func() {
		db.exec(t, `update prices set payload = '12';
			alter table prices add constraint stays check (id <> 1 or status <> 'PENDING')`)
	})
	relays(t, db.open(t, table), memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		change()
		return memsink.Deliver
	}}))
	db.until(t, "it is settled", `select status = 'PUBLISHED' or exists (select from outbox_row_exceptions where state = 'FAILED') from prices`)
	if got := db.text(t, `select coalesce(max(class), '') from outbox_row_exceptions where state = 'FAILED'`); got != "update_rejected" {
		t.Errorf("the row is isolated with class %q", got)
	}
}

// stampOnUpdate creates a trigger that changes the payload during every update of prices.
func (db *database) stampOnUpdate(t *testing.T) {
	t.Helper()
	switch db.dialect {
	case outrider.Postgres:
		db.exec(t, `create function stamp() returns trigger language plpgsql as 'begin new.payload = new.payload || 1; return new; end';
			create trigger stamp before update on prices for each row execute function stamp()`)
	case outrider.MySQL:
		db.exec(t, `create trigger stamp before update on prices for each row set new.payload = concat(new.payload, '1')`)
	default:
		db.exec(t, `create trigger stamp after update on prices begin update prices set payload = payload || '1' where id = new.id; end`)
	}
}

func TestPayloadChangedByClaimIsNotAChange(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.Status, table.ClaimedAt = &rowstore.Status{Publishing: "PUBLISHING"}, "since"
		db.stampOnUpdate(t)
		db.exec(t, `insert into prices (item, payload) values ('a', '10'), ('a', '20')`)
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, table), sk)
		db.until(t, "they are published", `select count(*) = 2 from prices where status = 'PUBLISHED'`)
		if sk.Len() != 2 {
			t.Errorf("sent %s", payloads(sk))
		}
	})
}

func TestRowThatChangesDuringEveryDeliveryFails(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for mode, configure := range deliveryModes {
			table := db.createPrices(t, "prices_"+mode)
			configure(&table)
			db.exec(t, `insert into `+table.Name+` (item, payload) values ('a', '0')`)
			var calls atomic.Int64
			sk := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
				if n := calls.Add(1); n <= 6 {
					db.exec(t, fmt.Sprintf(`update %s set payload = '%d', version = version + 1`, table.Name, n))
				}
				return memsink.Deliver
			}})
			s := db.open(t, table)
			stop := relays(t, s, sk)
			db.until(t, mode+" is FAILED", `select count(*) = 1 from outbox_row_exceptions where class = 'row_changed'`)
			operator := rowOperator{s, t, "main"}
			if e := operator.only(store.Failed); e.Class != "row_changed" || calls.Load() != 5 {
				t.Errorf("%s: class %q after %d deliveries", mode, e.Class, calls.Load())
			}
			operator.apply(store.Redrive, "1")
			awaitSettled(t, s)
			stop()
			if calls.Load() != 7 {
				t.Errorf("%s: %d deliveries after the redrive, want 7", mode, calls.Load())
			}
		}
	})
}

func TestSeparateChangesDoNotFailARow(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	table := db.createPrices(t, "prices")
	table.PublishedAt = "sent_at"
	db.exec(t, `insert into prices (item, payload) values ('a', '0')`)
	// Without a later finished row, the second round looks like a restart of the IDs, which deletes the counts.
	db.exec(t, `insert into prices (item, payload, sent_at) values ('b', '0', now())`)
	var calls atomic.Int64
	sk := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if calls.Add(1)%4 != 0 {
			db.exec(t, `update prices set payload = payload || '1' where item = 'a'`)
		}
		return memsink.Deliver
	}})
	for range 2 {
		db.exec(t, `update prices set sent_at = null where item = 'a'`)
		stop := relays(t, db.open(t, table), sk)
		db.until(t, "it is published", `select sent_at is not null from prices where item = 'a'`)
		stop()
	}
	if sk.Len() != 8 {
		t.Errorf("sent %s", payloads(sk))
	}
}

func TestRequeuedRowIsNotConfirmed(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.createPrices(t, "prices")
		table.PublishedAt = "sent_at"
		db.exec(t, `insert into prices (item, payload) values ('a', '0')`)
		s := db.open(t, table)
		operator := rowOperator{s, t, "main"}
		deliver := func() {
			stop := relays(t, s, memsink.New(memsink.Config{}))
			awaitSettled(t, s)
			stop()
		}
		expect := func(want store.Delivery) {
			t.Helper()
			records, err := s.(store.SQLStore).DeliveryRecords(t.Context(), []store.Entry{operator.only(store.Pending).Entry})
			if err != nil || len(records[0]) == 0 || slices.ContainsFunc(records[0], func(r store.DeliveryRecord) bool { return r.Delivery != want }) {
				t.Errorf("records are %+v, want %s: %v", records, want, err)
			}
		}
		deliver()
		operator.apply(store.Replay, "1")
		expect(store.DeliveryConfirmed)
		deliver()
		db.exec(t, `update prices set sent_at = null, payload = '1'`)
		expect(store.DeliveryUnknown)
	})
}
