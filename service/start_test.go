package service_test

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/sink"
)

// releases are the successive versions of an application, with what their functions have received.
type releases struct {
	*testing.T
	url string
	db  *sql.DB

	mu       sync.Mutex
	received map[string][]string
}

func eachDatabase(t *testing.T, test func(*releases)) {
	t.Helper()
	for _, dialect := range testkit.Variants(t, "sqlite", "postgres") {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			r := &releases{T: t, received: map[string][]string{}}
			options := migrate.Options{Dialect: outrider.SQLite}
			if dialect == "sqlite" {
				r.url, r.db = newSQLite(t)
			} else {
				r.url, options.Dialect = testdb.Postgres(t), outrider.Postgres
				db, err := sql.Open("pgx", r.url)
				check(t, err)
				t.Cleanup(func() { db.Close() })
				r.db = db
			}
			check(t, errorOf(migrate.Up(t.Context(), r.db, options)))
			test(r)
		})
	}
}

func (r *releases) config(destinations ...service.Destination) service.Config {
	for i, d := range destinations {
		destinations[i].Func = func(_ context.Context, m sink.Message) error {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.received[d.Name] = append(r.received[d.Name], m.Type)
			return nil
		}
	}
	return service.Config{Database: r.url, Destinations: destinations}
}

// deploy returns once all destinations are registered.
func (r *releases) deploy(destinations ...service.Destination) (stop func()) {
	r.Helper()
	stop = run(r.T, open(r.T, r.config(destinations...)))
	for _, d := range destinations {
		awaitTrue(r.T, r.db, "select count(*) > 0 from outbox_leases where epoch > 0 and destination = '"+d.Name+"'")
	}
	return stop
}

func (r *releases) refuses(d service.Destination, phrases ...string) {
	r.Helper()
	c := r.config(d)
	c.Drivers, c.YAML = []service.Driver{all.Driver{}}, []byte(patient.YAML(""))
	svc, err := service.New(r.Context(), c)
	if err == nil {
		check(r.T, svc.Close())
		r.Fatalf("%s has started", d.Name)
	}
	for _, phrase := range phrases {
		if text := err.Error() + "; " + outrider.Hint(err); !strings.Contains(text, phrase) {
			r.Errorf("%q lacks %q", text, phrase)
		}
	}
}

func (r *releases) publish(types ...string) {
	r.Helper()
	for _, name := range types {
		_, err := r.db.ExecContext(r.Context(), "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', '"+name+"', '{}')")
		check(r.T, err)
	}
}

func (r *releases) await(destination string, want ...string) {
	r.Helper()
	testkit.Eventually(r.T, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if got := r.received[destination]; !slices.Equal(got, want) {
			return fmt.Errorf("%s has %v, want %v", destination, got, want)
		}
		return nil
	})
}

func TestRenamedFunctionSaysWhereItBegins(t *testing.T) {
	t.Parallel()
	eachDatabase(t, func(r *releases) {
		r.publish("Placed")
		stop := r.deploy(service.Destination{Name: "mail"}, service.Destination{Name: "view"})
		r.await("mail", "Placed")
		r.await("view", "Placed")
		stop()

		r.refuses(service.Destination{Name: "customer-mail"}, "customer-mail is new beside mail, view", "From: service.Earliest", "From: service.Now")
		r.refuses(service.Destination{Name: "customer-mail", From: "latest"}, "expected service.Earliest")
		r.deploy(service.Destination{Name: "customer-mail", From: service.Now}, service.Destination{Name: "search", From: service.Earliest})
		r.publish("Paid")
		r.await("customer-mail", "Paid")
		r.await("search", "Placed", "Paid")
	})
}

func TestLaterFunctionNeedsNoStartWithoutStoredEvents(t *testing.T) {
	t.Parallel()
	eachDatabase(t, func(r *releases) {
		r.deploy(service.Destination{Name: "mail"})
		r.deploy(service.Destination{Name: "view"})
		r.publish("Placed")
		r.await("view", "Placed")
	})
}

// A relay registers its destinations one by one, and another instance can look in between.
func TestInstanceStartsWhileAnotherRegistersTheFirstDestinations(t *testing.T) {
	t.Parallel()
	eachDatabase(t, func(r *releases) {
		r.deploy(service.Destination{Name: "mail"})()
		_, err := r.db.ExecContext(r.Context(), "update outbox_leases set epoch = 0")
		check(r.T, err)
		r.publish("Placed")
		r.deploy(service.Destination{Name: "mail"}, service.Destination{Name: "view"})
		r.await("view", "Placed")
	})
}

func TestTypeThatIsAddedToAFunctionSaysWhereItBegins(t *testing.T) {
	t.Parallel()
	eachDatabase(t, func(r *releases) {
		stop := r.deploy(service.Destination{Name: "view", Match: "type:Placed"})
		r.publish("Paid", "Refunded", "InvoiceSent", "Placed")
		r.await("view", "Placed")
		stop()

		wider := service.Destination{Name: "view", Match: "type:Placed,Paid,Refunded,Invoice*", From: service.Earliest}
		r.refuses(wider, "the types Paid, Refunded, Invoice* are new", `TypeFrom: map[string]service.Start{"Paid": service.Earliest}`)
		wider.TypeFrom = map[string]service.Start{"Settled": service.Earliest}
		r.refuses(wider, `TypeFrom has the type "Settled"`)
		wider.TypeFrom = map[string]service.Start{"Paid": service.Earliest, "Refunded": service.Now, "Invoice*": service.Earliest}
		r.deploy(wider)
		awaitTrue(r.T, r.db, `select record like '%Paid%' and record not like '%"gap"%' from outbox_listeners`)
		r.await("view", "Placed", "Paid", "InvoiceSent")
	})
}
