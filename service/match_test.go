package service_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/sink"
)

// instances are services that share a PostgreSQL database. Their methods use the newest one. Their
// stored matches are erased, so they exclude events like a relay that has not seen the other one yet.
type instances struct {
	*testing.T
	config service.Config
	db     *sql.DB
	outbox *outrider.Outbox
	client *admin.Client
}

func newInstances(t *testing.T) *instances {
	t.Helper()
	url := testdb.Postgres(t)
	db, err := sql.Open("pgx", url)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	check(t, errorOf(migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres})))
	check(t, errorOf(migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops, To: 7})))
	return &instances{T: t, db: db, config: service.Config{Database: url, AdminToken: adminToken, SkipMigrations: true}}
}

func (in *instances) start(name string, d service.Destination) (stop func()) {
	in.config.Destinations, in.config.YAML = []service.Destination{d}, []byte("relay: {name: "+name+"}")
	svc := open(in.T, in.config)
	stop = run(in.T, svc)
	server := httptest.NewServer(svc.Handler())
	in.Cleanup(server.Close)
	client, err := admin.NewClient(admin.ClientConfig{URL: server.URL, Token: adminToken})
	check(in.T, err)
	in.client, in.outbox = client, svc.Outbox()
	awaitTrue(in.T, in.db, `select count(*) > 0 from outbox_relays where relay = '`+name+`'`)
	in.exec(`update outbox_relays set matches = ''`)
	in.await(name+" has a lease", func(d ops.DestinationStatus) bool {
		return slices.ContainsFunc(d.Leases, func(l ops.LeaseStatus) bool { return l.Owner == name })
	})
	return stop
}

func (in *instances) await(what string, holds func(ops.DestinationStatus) bool) {
	testkit.Until(in.T, what, func() bool {
		status, err := in.client.Status(in.Context(), ops.StatusRequest{})
		return err == nil && slices.ContainsFunc(status.Destinations, holds)
	})
}

// add enqueues one event for each of n keys.
func (in *instances) add(eventType string, n int) {
	events := slices.Repeat([]outrider.Event{newEvent(eventType)}, n)
	for i := range events {
		events[i].AggregateID = fmt.Sprint(i)
	}
	check(in.T, in.outbox.Add(in.Context(), outrider.WithoutTransaction(in.db), events...))
}

func (in *instances) drain() {
	in.await("the backlog is empty", func(d ops.DestinationStatus) bool { return d.Pending.N+d.Publishing.N+d.Waiting.N == 0 })
}

// wantReport compares the finding about matches in status and doctor with a text. An empty text expects none.
func (in *instances) wantReport(text string) (found ops.Finding) {
	in.Helper()
	status, err := in.client.Status(in.Context(), ops.StatusRequest{})
	check(in.T, err)
	doctor, err := in.client.Diagnose(in.Context(), ops.DoctorRequest{})
	check(in.T, err)
	for _, findings := range [][]ops.Finding{doctor.Findings, status.Conditions} {
		findings = slices.DeleteFunc(findings, func(f ops.Finding) bool { return f.Code != "events-missed" && f.Code != "matches-differed" })
		if found = append(findings, ops.Finding{})[0]; len(findings) != min(len(text), 1) || !strings.Contains(found.Message, text) {
			in.Fatalf("want %q, got %+v", text, findings)
		}
	}
	return found
}

func (in *instances) exec(query string) {
	_, err := in.db.Exec(query)
	check(in.T, err)
}

const periodClosed = `select count(*) > 0 from outbox_samples where tier = 3 and measurements like '%"until"%'`

func TestWiderMatchReportsExcludedEvents(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"replayed", "deleted"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			in := newInstances(t)
			var handled atomic.Int64
			count := func(context.Context, sink.Message) error {
				handled.Add(1)
				return nil
			}
			stop := in.start("old", service.Destination{Name: "search", Match: "type:Placed", Func: count})
			in.add("Canceled", 5) // before the period
			in.drain()
			in.exec(`update outbox_deliveries set settled_at = settled_at - 3600e6`)
			in.start("new", service.Destination{Name: "search", Match: "type:Placed,Canceled", Func: count})
			in.wantReport("")
			in.add("Canceled", 100)
			in.drain()
			missed := fmt.Sprint(100-handled.Load(), " events for search were excluded while relays had different matches")
			in.wantReport(missed)
			in.add("Other", 2500)
			in.drain()
			in.wantReport("not counted")
			stop()
			awaitTrue(t, in.db, periodClosed)
			finding := in.wantReport(missed)
			if ending == "deleted" {
				in.exec(`delete from outbox_events`)
				in.wantReport(missed + ", and later deleted")
				in.exec(`update outbox_samples set sampled_at = sampled_at - 7 * 86400e6 where tier = 3`)
			} else {
				preview, err := in.client.Preview(t.Context(), ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbReplay, Where: strings.Split(finding.Next, "'")[1]})
				check(t, err)
				_, err = in.client.StartOperation(t.Context(), ops.Actor{}, ops.StartRequest{Token: preview.Token, Reason: "deployment"})
				check(t, err)
				awaitTrue(t, in.db, `select state = 'done' from outbox_operations`)
				if n := handled.Load(); n != 100 {
					t.Errorf("%d events were handled, want 100", n)
				}
				in.wantReport("")
				in.exec(`delete from outbox_events`)
			}
			in.wantReport("")
		})
	}
}

func TestChangedMatchWithoutStoredExcludedEvents(t *testing.T) {
	t.Parallel()
	for retention, want := range map[time.Duration]string{time.Hour: "", time.Second: "may already be deleted"} {
		in := newInstances(t)
		in.config.Retention = retention
		stop := in.start("old", service.Destination{Name: "search", Match: "header.tenant:a", Func: ignoreEvent})
		in.start("new", service.Destination{Name: "search", Func: ignoreEvent})
		stop()
		awaitTrue(t, in.db, periodClosed)
		in.wantReport(want)
	}
}
