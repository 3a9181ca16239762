package myconvert_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myconvert"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func (o *outbox) open() (s store.SQLStore) {
	if cfg := (mystore.Config{DSN: o.dsn}); o.layout() == migrate.RowLayout {
		s = must(mystore.Open(o.t.Context(), cfg))
	} else {
		s = must(mystore.OpenStream(o.t.Context(), cfg))
	}
	o.t.Cleanup(func() { s.Close() })
	return s
}

// run relays until stop is called. A retry is an hour away.
func (o *outbox) run(s store.Store, sinks map[string]*memsink.Sink) (stop func()) {
	cfg := relay.Config{Store: s, Logger: slog.New(slog.DiscardHandler), DuePoll: 20 * time.Millisecond}
	for name, to := range sinks {
		cfg.Destinations = append(cfg.Destinations, relay.Destination{Name: name, Sink: to, FromNow: name == "first",
			Retry: relay.Retry{Immediate: -1, Base: time.Hour, Cap: time.Hour}})
	}
	r := must(relay.New(patient.Relay(cfg)))
	ctx, cancel := context.WithCancel(o.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.Run(ctx); err != nil {
			o.t.Logf("relay: %v", err) // a relay of the row layout cannot release its leases after the conversion
		}
	})
	stop = func() { cancel(); running.Wait() }
	o.t.Cleanup(stop)
	return stop
}

// state is what a conversion must preserve of an event.
type state struct {
	State, EventID, Class, Message string
	Attempts                       int
}

func (o *outbox) states(s store.SQLStore) map[string]state {
	states := map[string]state{}
	for _, e := range must(s.List(o.t.Context(), store.ListParams{Destination: "first", Limit: 100})).Entries {
		states[e.Type] = state{e.State.String(), e.EventID, e.Class, e.Message, e.Attempts}
	}
	return states
}

func (o *outbox) row(name string) string {
	return o.value(`select id from outbox_events where event_type = '` + name + `'`)
}

// faulty rejects the events whose type ends in "bad", and defers those that end in "retry".
func faulty(_ context.Context, m sink.Message) sink.Result {
	switch {
	case strings.HasSuffix(m.Type, "bad"):
		return sink.Result{Status: sink.Reject, Class: sink.ClassOversize, Err: errors.New("too large")}
	case strings.HasSuffix(m.Type, "retry"):
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: errors.New("no topic")}
	}
	return memsink.Deliver
}

func typesByKey(s *memsink.Sink) map[string][]string {
	byKey := map[string][]string{}
	for _, m := range s.Messages() {
		byKey[m.Key] = append(byKey[m.Key], m.Type)
	}
	slices.Sort(byKey[""]) // unordered
	return byKey
}

func (o *outbox) awaitTypes(s *memsink.Sink, want map[string][]string) {
	o.t.Helper()
	n := len(slices.Concat(slices.Collect(maps.Values(want))...))
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	err := s.Wait(ctx, n)
	if diff := cmp.Diff(want, typesByKey(s)); diff != "" || err != nil {
		o.t.Fatalf("deliveries differ (-want +got):\n%s%v", diff, err)
	}
}

// populate uses a relay and operator actions to leave events in every state. It returns an open transaction.
func (o *outbox) populate(s store.SQLStore) (commit func() error) {
	ctx := o.t.Context()
	tx := must(o.BeginTx(ctx, nil))
	o.t.Cleanup(func() { tx.Rollback() })
	must(tx.Exec(insertSQL, "open", "open-1"))
	o.add("replay-1", "replay-2", "edit-1", "-replay", "fail-1", "fail-bad", "fail-2", "fail-3", "wait-retry", "wait-2",
		"skip-bad", "skip-2", "-bad", "-retry")
	o.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, available_at) values ('a', 'later', 'later-1', (unix_timestamp() + 3600) * 1000000)`)
	o.add("later-2", "done-1")
	stop := o.run(s, map[string]*memsink.Sink{"first": memsink.New(memsink.Config{Decide: faulty})})
	testkit.Until(o.t, "the events have failed", func() bool { return o.value(`select count(*) from outbox_exceptions where attempts > 0`) == "5" })
	must(s.Skip(ctx, store.Target{Key: "skip"}))
	testkit.Until(o.t, "the others are delivered", func() bool { return o.value(`select count(*) from outbox_events where state = 'PUBLISHED'`) == "8" })
	stop()
	edit := o.row("edit-1")
	must(s.Apply(ctx, store.ApplyParams{Action: store.Replay, Destination: "first", Rows: []string{o.row("replay-1"), o.row("-replay"), edit},
		Overrides: map[string]store.Override{edit: {Payload: []byte("edited")}}}, nil))
	o.add("replay-3", "new-1")
	return tx.Commit
}

func TestEveryStateSurvives(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) { checkEveryState(t, o, false) })
}

// With too many pending events below the last delivered one, the lease starts below delivery state rows.
func TestEveryStateSurvivesAboveTheLease(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) { checkEveryState(t, o, true) })
}

func checkEveryState(t *testing.T, o *outbox, startEarly bool) {
	t.Helper()
	ctx := t.Context()
	must(migrate.Up(ctx, o.DB, options(migrate.Ops)))
	rows := o.open()
	commit := o.populate(rows)
	before := o.states(rows)
	base := o.row("done-1")
	if startEarly {
		base = o.row("edit-1") // the second straggler follows it
		o.convertWithLimit(1)
	}
	must(o.convert("first", "second"))
	if got := o.value(fmt.Sprintf(`select base >> %d from outbox_stream_leases`, myorder.Shift)); got != base {
		t.Errorf("the lease starts after row %s, want %s", got, base)
	}
	if _, err := rows.Retry(ctx, store.Target{Key: "fail"}); err == nil {
		t.Error("an open store of the row layout can still change events")
	}
	if _, err := mystore.Open(ctx, mystore.Config{DSN: o.dsn}); !errors.Is(err, migrate.ErrLayout) {
		t.Errorf("Open: %v", err)
	}
	stream := o.open()
	if diff := cmp.Diff(before, o.states(stream)); diff != "" {
		t.Errorf("states differ (-row +stream):\n%s", diff)
	}
	delivered := must(stream.Show(ctx, before["done-1"].EventID))[0].Entries
	if records := must(stream.DeliveryRecords(ctx, delivered)); len(records[0]) != 1 {
		t.Errorf("delivery records: %+v", records)
	}

	first, second := memsink.New(memsink.Config{}), memsink.New(memsink.Config{})
	o.run(stream, map[string]*memsink.Sink{"first": first, "second": second})
	if err := commit(); err != nil {
		t.Fatal(err)
	}
	o.add("fail-4", "new-2")
	want := map[string][]string{"open": {"open-1"}, "replay": {"replay-1", "replay-3"}, "edit": {"edit-1"}, "": {"-replay"}, "new": {"new-1", "new-2"}}
	o.awaitTypes(first, want)

	for _, name := range []string{"fail-bad", "wait-retry", "-bad", "-retry"} {
		must(stream.Retry(ctx, store.Target{Destination: "first", ID: before[name].EventID}))
	}
	want["fail"], want["wait"], want[""] = []string{"fail-bad", "fail-2", "fail-3", "fail-4"}, []string{"wait-retry", "wait-2"}, []string{"-bad", "-replay", "-retry"}
	o.awaitTypes(first, want)
	for _, m := range first.Messages() {
		if was, old := before[m.Type]; old && m.ID != was.EventID || m.Type == "edit-1" && string(m.Payload) != "edited" {
			t.Errorf("%s has the ID %s, was %s, and the payload %q", m.Type, m.ID, was.EventID, m.Payload)
		}
	}
	want["replay"], want["fail"] = []string{"replay-1", "replay-2", "replay-3"}, append([]string{"fail-1"}, want["fail"]...)
	want["skip"], want["later"], want["done"] = []string{"skip-bad", "skip-2"}, []string{"later-2"}, []string{"done-1"}
	o.awaitTypes(second, want)
}

// write inserts numbered events of one key until stopped is set. Every tenth transaction rolls back.
func (o *outbox) write(key string, stopped *atomic.Bool) (n int) {
	for attempt := 1; !stopped.Load(); attempt++ {
		tx := must(o.Begin())
		must(tx.Exec(insertSQL, key, strconv.Itoa(n)))
		if attempt%10 == 0 {
			tx.Rollback()
		} else if err := tx.Commit(); err != nil {
			o.t.Error(err)
		} else {
			n++
		}
	}
	return n
}

func TestConversionUnderLoad(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		var stopped atomic.Bool
		var written atomic.Int64
		var writers sync.WaitGroup
		defer writers.Wait()
		defer stopped.Store(true)
		for i := range 4 {
			writers.Go(func() { written.Add(int64(o.write("key-"+strconv.Itoa(i), &stopped))) })
		}
		to := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			time.Sleep(time.Millisecond) // keeps a claim in flight
			return memsink.Deliver
		}})
		sinks := map[string]*memsink.Sink{"first": to}
		o.run(o.open(), sinks)
		o.run(o.open(), sinks)
		testkit.Until(t, "the row layout delivers", func() bool { return to.Len() > 200 })
		if got := must(o.convert("first")); got.Unsettled != 0 {
			t.Errorf("conversion: %+v", got)
		}
		converted := to.Len()
		o.run(o.open(), sinks) // the other relays keep running
		testkit.Until(t, "the stream layout delivers", func() bool { return to.Len() > converted+200 })
		stopped.Store(true)
		writers.Wait()
		testkit.Until(t, "all events are delivered", func() bool { return to.Len() >= int(written.Load()) })

		next, last := map[string]int{}, map[string]outrider.Sequence{}
		for i, m := range to.Messages() {
			if m.Type != strconv.Itoa(next[m.Key]) {
				t.Fatalf("key %s: got event %s, want %d", m.Key, m.Type, next[m.Key])
			}
			if i >= converted && m.Sequence.String() <= last[m.Key].String() {
				t.Fatalf("key %s: sequence %s follows %s", m.Key, m.Sequence, last[m.Key])
			}
			next[m.Key], last[m.Key] = next[m.Key]+1, m.Sequence
		}
	})
}

func TestAnUnsettledEventIsReportedAndSentAgain(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		o.add("k-1")
		sent, converted := make(chan string, 1), make(chan struct{})
		defer close(converted)
		o.run(o.open(), map[string]*memsink.Sink{"first": memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			sent <- m.ID
			<-converted
			return memsink.Deliver
		}})})
		id := <-sent
		if got := must(migrate.Convert(t.Context(), o.DB, migrate.ConvertOptions{SettleTimeout: time.Millisecond})); got.Unsettled != 1 {
			t.Errorf("conversion: %+v", got)
		}
		to := memsink.New(memsink.Config{})
		o.run(o.open(), map[string]*memsink.Sink{"first": to})
		if o.awaitTypes(to, map[string][]string{"k": {"k-1"}}); to.Messages()[0].ID != id {
			t.Errorf("the ID changed from %s to %s", id, to.Messages()[0].ID)
		}
	})
}

// convertWithLimit runs the steps of migrate.Convert with a lower limit of stragglers.
func (o *outbox) convertWithLimit(stragglers int) {
	ctx := o.t.Context()
	o.createTables()
	conn := must(o.Conn(ctx))
	defer conn.Close()
	c := myconvert.New(o.DB, conn, myconvert.Config{MaxStragglers: stragglers})
	defer c.Close()
	if err := c.Prepare(ctx); err != nil {
		o.t.Fatal(err)
	}
	o.exec(`alter table outbox_exceptions change source ` + myconvert.FencedColumn + ` varchar(190) not null`)
	must(c.Move(ctx, `insert into outbox_migrations (set_name, version, name, checksum, fingerprint) values ('stream', 1000, 'stream', '', '')`))
}
