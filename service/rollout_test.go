package service_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/sink"
)

// rollout is a database with instances whose matches differ.
type rollout struct {
	*testing.T
	config service.Config
	db     *sql.DB
	// tables is the set that stores the matches in the table relays, from its newest version on.
	tables migrate.Options
	relays string

	mu         sync.Mutex
	sent, want map[string][]string // the types of each key, in order
}

func newRollout(t *testing.T, dialect outrider.Dialect, layout string) *rollout {
	t.Helper()
	r := &rollout{T: t, tables: migrate.Options{Dialect: dialect}, relays: "outbox_relays", sent: map[string][]string{}, want: map[string][]string{}}
	var err error
	id := "integer"
	switch dialect {
	case outrider.SQLite:
		r.config.Database, r.db = newSQLite(t)
	case outrider.Postgres:
		r.config.Database, id = testdb.Postgres(t), "bigserial"
		r.db, err = sql.Open("pgx", r.config.Database)
	default:
		r.config.Database, id = testdb.MySQL(t), "bigint auto_increment"
		r.db, err = sql.Open("mysql", testdb.MySQLDriverDSN(t, r.config.Database))
	}
	check(t, err)
	t.Cleanup(func() { r.db.Close() })
	switch layout {
	case "adopted":
		r.tables.Set, r.relays = migrate.Rows, "outbox_row_relays"
		r.config.Table = &rowstore.Table{Name: "orders_outbox", AggregateID: "aggregate_id", Type: "event_type", Payload: "payload", Status: &rowstore.Status{}}
		check(t, errorOf(r.db.Exec(`create table orders_outbox (id `+id+` primary key, aggregate_type text, aggregate_id varchar(9),
			event_type text, payload text, status varchar(20) not null default 'PENDING')`)))
	case "positions":
		r.tables.Set, r.relays = migrate.Positions, "outbox_stream_relays"
	}
	check(t, errorOf(migrate.Up(t.Context(), r.db, r.tables)))
	r.config.SkipMigrations = true // so there are no ops tables
	return r
}

// start returns as soon as the instance is ready.
func (r *rollout) start(types ...string) (stop func()) {
	c := r.config
	c.YAML = []byte("relay: {grace: 300ms}")
	c.Destinations = []service.Destination{{Name: "search", Match: "type:" + strings.Join(types, ","), Func: func(_ context.Context, m sink.Message) error {
		if !slices.Contains(types, m.Type) {
			r.Errorf("the instance for %v got %s", types, m.Type)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if sent := r.sent[m.Key]; len(sent) == 0 || sent[len(sent)-1] != m.Type { // delivery is at least once
			r.sent[m.Key] = append(sent, m.Type)
		}
		return nil
	}}}
	svc := open(r.T, c)
	stop = run(r.T, svc)
	testkit.Until(r.T, "the instance is ready", func() bool { return get(svc.ProbeHandler(), "/readyz", "").Code == http.StatusOK })
	return stop
}

// deliver adds an event of each type to 30 keys, and waits for them. No instance selects the type Other.
func (r *rollout) deliver(types ...string) {
	r.Helper()
	table, rows := "outbox_events", []string(nil)
	if r.config.Table != nil {
		table = r.config.Table.Name
	}
	for _, eventType := range types {
		for i := range 30 {
			key := fmt.Sprint(i)
			rows = append(rows, fmt.Sprintf(`('order', '%s', '%s', '{}')`, key, eventType))
			if eventType != "Other" {
				r.want[key] = append(r.want[key], eventType)
			}
		}
	}
	check(r.T, errorOf(r.db.Exec(`insert into `+table+` (aggregate_type, aggregate_id, event_type, payload) values `+strings.Join(rows, ", "))))
	testkit.Until(r.T, fmt.Sprint("the events arrive: ", types), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		for key, sent := range r.sent {
			if want := r.want[key]; len(sent) > len(want) || !slices.Equal(sent, want[:len(sent)]) {
				r.Fatalf("key %s got %v, want %v", key, sent, want)
			}
		}
		return fmt.Sprint(r.sent) == fmt.Sprint(r.want)
	})
}

func TestRolloutOfAMatchLosesNoEvent(t *testing.T) {
	t.Parallel()
	for dialect, layouts := range map[outrider.Dialect][]string{
		outrider.Postgres: {"native", "adopted"}, outrider.SQLite: {"native", "adopted"}, outrider.MySQL: {"native", "adopted", "positions"},
	} {
		for _, layout := range layouts {
			t.Run(dialect.String()+"/"+layout, func(t *testing.T) {
				t.Parallel()
				r := newRollout(t, dialect, layout)
				stopOld := r.start("Placed")
				r.deliver("Placed")

				stopNew := r.start("Placed", "Paid")
				r.deliver("Paid", "Other", "Placed")
				stopOld()
				stopOld = r.start("Placed")
				r.deliver("Paid", "Placed")

				stopNew() // a rollback, and then a release whose match contains only its own type
				r.start("Shipped")
				r.deliver("Shipped", "Placed", "Other", "Shipped")
				stopOld()
			})
		}
	}
}
