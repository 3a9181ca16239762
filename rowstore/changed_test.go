package rowstore_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func onEveryDatabase(t *testing.T, f func(t *testing.T, db *database)) {
	t.Helper()
	for name, create := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL, "MariaDB": onMariaDB, "SQLite": onSQLite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, create(t))
		})
	}
}

// createPrices creates a table with an auto-increment ID, and returns a mapping without delivery state.
func (db *database) createPrices(t *testing.T, name string) rowstore.Table {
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
	for end, calm := time.Now().Add(time.Minute), 0; calm < 2; time.Sleep(5 * time.Millisecond) {
		page, err := s.(store.Scanner).Scan(t.Context(), unsettled)
		if err != nil || time.Now().After(end) {
			t.Fatalf("unsettled: %+v, error %v", page.Events, err)
		}
		if calm++; len(page.Events) > 0 {
			calm = 0
		}
	}
}

func TestRowChangedDuringDeliveryIsSentAgain(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		for mode, configure := range deliveryModes {
			table := db.createPrices(t, "prices_"+mode)
			configure(&table)
			db.exec(t, `insert into `+table.Name+` (item, payload) values ('a', '10'), ('b', '20')`)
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
