package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/app/cli/operate"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// mass is how many events fail: more than two lots, and no whole number of them.
const mass = 2*operate.BulkRows + 137

// refusing takes nothing.
func refusing(context.Context, sink.Message) sink.Result {
	return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New("the schema does not fit")}
}

// relayOver runs a relay with two destinations until done says so: orders and
// audit, whose messages decide judges. A third of those to audit have no place.
func relayOver(t *testing.T, dsn string, decide func(context.Context, sink.Message) sink.Result, lost bool, done func(orders, audit *memsink.Sink) bool) {
	t.Helper()
	var st store.Store
	var err error
	if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		st, err = sqlitestore.OpenStream(t.Context(), sqlitestore.Config{Path: path})
	} else {
		st, err = pgstore.Open(t.Context(), pgstore.Config{DSN: dsn})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close() // what is looked at was settled before
	orders, audit := memsink.New(memsink.Config{Decide: decide}), memsink.New(memsink.Config{Decide: decide})
	to := func(r *outrider.Record) (string, error) {
		if lost && strings.HasSuffix(r.Key, "0") {
			return "", errors.New("there is no rule for it")
		}
		return "events", nil
	}
	r, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{
		{Name: "orders", Sink: orders}, {Name: "audit", Sink: audit, To: to},
	}}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	testkit.Until(t, "the relay to finish", func() bool { return done(orders, audit) })
}

// failed is how many FAILED events there are, by destination.
func failed(t *testing.T, dsn string) map[string]int64 {
	t.Helper()
	var v inspect.StatusView
	if err := json.Unmarshal([]byte(mustRun(t, "status", "--db", dsn, "-o", "json")), &v); err != nil {
		t.Fatal(err)
	}
	out := map[string]int64{}
	for _, d := range v.Sources[0].Destinations {
		out[d.Name] = d.Failed.N
	}
	return out
}

// massFailure is a database with so many events, each with a key of its own, all
// of which have FAILED with both destinations.
func massFailure(t *testing.T, dsn string, n int) {
	t.Helper()
	mustRun(t, "migrate", "up", "--db", dsn)
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	if err != nil {
		t.Fatal(err)
	}
	db, dialect, err := drivers.OpenDB(c.Sources[0])
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	o, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		t.Fatal(err)
	}
	for part := range slices.Chunk(make([]struct{}, n), 100) {
		events := make([]outrider.Event, len(part))
		for i := range events {
			n--
			events[i] = outrider.Event{AggregateType: "order", AggregateID: fmt.Sprint("key-", n), Type: "OrderPlaced", Payload: []byte("{}")}
		}
		tx, err := db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(o.Add(t.Context(), tx, events...), tx.Commit()); err != nil {
			t.Fatal(err)
		}
	}
}

// mishap is a store in which something happens after so many retries.
type mishap struct {
	store.SQLStore
	calls int
	after func(call int) error
}

func (m *mishap) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	changed, err := m.SQLStore.Apply(ctx, p, record)
	return changed, m.count(err)
}

func (m *mishap) Retry(ctx context.Context, t store.Target) (int, error) {
	n, err := m.SQLStore.Retry(ctx, t)
	return n, m.count(err)
}

func (m *mishap) count(err error) error {
	if err == nil {
		m.calls++
		err = m.after(m.calls)
	}
	return err
}

// withMishap runs a command on a store to which something happens.
func withMishap(t *testing.T, after func(call int) error, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var out, errs strings.Builder
	a := &command.Invocation{Ctx: ctx, In: strings.NewReader(""), Printer: output.Printer{Out: &out, Err: &errs}}
	a.Open = func(ctx context.Context, src config.Source, log *slog.Logger) (store.SQLStore, error) {
		st, err := drivers.OpenInspector(ctx, src, log)
		if err != nil {
			return nil, err
		}
		return &mishap{SQLStore: st, after: after}, nil
	}
	code := run(a, args)
	return fmt.Sprintf("%s%s--- exit %d\n", out.String(), errs.String(), code)
}

// What failed by the hundreds is decided by one command: asked first, by
// destination and class, by two operators at once, and again after half of it.
func TestBulk(t *testing.T) {
	t.Parallel()
	onKinds(t, testkit.Variants(t, "sqlite", "postgres"), func(t *testing.T, kind string) { testBulk(t, emptyDatabases[kind](t)) })
}

func testBulk(t *testing.T, dsn string) { //nolint:thelper // the body of a test: its own lines tell more
	massFailure(t, dsn, mass)
	relayOver(t, dsn, refusing, true, func(_, _ *memsink.Sink) bool {
		f := failed(t, dsn)
		return f["orders"] == mass && f["audit"] == mass
	})
	lost := (mass + 9) / 10 // keys that end in 0
	stand := func(orders, audit int) {
		t.Helper()
		if f := failed(t, dsn); f["orders"] != int64(orders) || f["audit"] != int64(audit) {
			t.Errorf("FAILED are %v, want %d and %d", f, orders, audit)
		}
	}
	said := func(want string, args ...string) {
		t.Helper()
		if got := call(t, nil, append(args, "--db", dsn)...); !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}

	// Without --yes it is only counted.
	said(fmt.Sprintf("error: %d FAILED events would be retried\nhint: outrider retry --all --db ", 2*mass), "retry", "--all")
	said(fmt.Sprintf("error: %d FAILED events would be discarded\nhint: outrider skip --all --class no_target --db ", lost), "skip", "--all", "--class", "no_target")
	said("hint: error classes of the FAILED events: no_target, refused\n--- exit 1", "retry", "--all", "--class", "refusd", "--yes")
	said(`destination "order" not found`, "retry", "--all", "--destination", "order", "--yes")
	stand(mass, mass)

	// By class, and for good.
	said(fmt.Sprintf("%d events: discarded; their keys are unblocked\n", lost), "skip", "--all", "--class", "no_target", "--yes")
	stand(mass, mass-lost)

	// Two at once: each event is changed by one.
	var both sync.WaitGroup
	changed := [2]int{}
	for i := range changed {
		both.Go(func() {
			var out strings.Builder
			code := Run(t.Context(), []string{"retry", "--all", "--destination", "orders", "--yes", "--db", dsn, "-o", "json"}, strings.NewReader(""), &out, io.Discard)
			var v operate.OperatedAll
			if err := json.Unmarshal([]byte(out.String()), &v); err != nil && code == exitOK || v.Destinations["orders"] != v.Changed {
				t.Errorf("exit %d, %v:\n%s", code, err, out.String())
			}
			changed[i] = v.Changed
		})
	}
	both.Wait()
	if changed[0]+changed[1] != mass {
		t.Errorf("two at once have changed %v, which is not %d", changed, mass)
	}
	stand(0, mass-lost)

	// It breaks off after two lots, and the next goes on with the rest.
	broken := func(call int) error {
		if call == 2 {
			return errors.New("the connection is gone")
		}
		return nil
	}
	got := withMishap(t, broken, "retry", "--all", "--yes", "--db", dsn)
	if want := fmt.Sprintf("error: stopped after changing %d events: the connection is gone\nhint: completed batches are committed; to continue: outrider retry --all --db ", 2*operate.BulkRows); !strings.Contains(got, want) {
		t.Errorf("want %q in\n%s", want, got)
	}
	stand(0, mass-lost-2*operate.BulkRows)
	said(fmt.Sprintf("%d events: due now; no relay is running", mass-lost-2*operate.BulkRows), "retry", "--all", "--yes")
	said("error: no FAILED events\nhint: outrider status --db ", "retry", "--all", "--yes")

	// What fails anew meanwhile is met once, as is what does not.
	anew := func(int) error {
		execute(t, dsn, "update outbox_exceptions set state = 'FAILED', due_at = null where state = 'WAITING'")
		return nil
	}
	_ = anew(0)
	stand(mass, mass-lost)
	got = withMishap(t, anew, "retry", "--all", "--yes", "--db", dsn)
	if want := fmt.Sprintf("%d events: due now; no relay is running, start one to send them\naudit: %d events\norders: %d events\n", 2*mass-lost, mass-lost, mass); !strings.Contains(got, want) {
		t.Errorf("want %q in\n%s", want, got)
	}
	stand(mass, mass-lost)
	mustRun(t, "retry", "--all", "--yes", "--db", dsn)
	relayOver(t, dsn, nil, false, func(orders, audit *memsink.Sink) bool { return orders.Len() >= mass && audit.Len() >= mass-lost })
	stand(0, 0)
}

// execute runs a statement.
func execute(t *testing.T, dsn, statement string) {
	t.Helper()
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	if err != nil {
		t.Fatal(err)
	}
	db, _, err := drivers.OpenDB(c.Sources[0])
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), statement); err != nil {
		t.Fatal(err)
	}
}
