package tasksink_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
	"github.com/outrider-dev/outrider/task"
	"github.com/outrider-dev/outrider/tasksink"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// application handles events and remembers them; it can be away, and fall silent.
type application struct {
	mu      sync.Mutex
	handled map[string][]sinktest.Arrived
	away    bool
	silent  chan struct{}
	left    chan struct{}
}

func (a *application) handle(ctx context.Context, m sink.Message) error {
	a.mu.Lock()
	away, silent, left := a.away, a.silent, a.left
	a.mu.Unlock()
	if away {
		return task.Postpone(errors.New("the application is away"), 0)
	}
	if string(m.Payload) == "poison" {
		return task.Reject(errors.New("nobody can do that"))
	}
	if silent != nil {
		select {
		case left <- struct{}{}:
		default:
		}
		select {
		case <-silent:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.handled[m.To] = append(a.handled[m.To], sinktest.Arrived{
		Place: m.To, ID: m.ID, Key: m.Key, HasKey: m.Key != "", Headers: sinktest.Headers(m), Payload: append([]byte(nil), m.Payload...),
	})
	return nil
}

func (a *application) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func open(t *testing.T, cfg tasksink.Config) *tasksink.Sink {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	s, err := tasksink.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSuite(t *testing.T) {
	sinktest.Run(t, sinktest.Harness{ChecksLease: true, New: func(*testing.T) sinktest.Env {
		a := &application{handled: map[string][]sinktest.Arrived{}, left: make(chan struct{}, 1)}
		return sinktest.Env{
			Open:  func(t *testing.T) sink.Sink { return open(t, tasksink.Config{Do: a.handle}) },
			Place: "here", OtherPlace: "there",
			Poison: func(m *sink.Message) { m.Payload = []byte("poison") },
			Stall: func(*testing.T) func() {
				silent := make(chan struct{})
				a.change(func() { a.silent = silent })
				return func() { a.change(func() { a.silent = nil }); close(silent) }
			},
			Left: func(*testing.T) { <-a.left },
			Break: func(*testing.T) func() {
				a.change(func() { a.away = true })
				return func() { a.change(func() { a.away = false }) }
			},
			Read: func(t *testing.T, place string, n int) []sinktest.Arrived {
				var got []sinktest.Arrived
				testkit.Until(t, fmt.Sprintf("%d messages in %s", n, place), func() bool {
					a.mu.Lock()
					defer a.mu.Unlock()
					got = append([]sinktest.Arrived(nil), a.handled[place]...)
					return len(got) >= n
				})
				return got
			},
		}
	}})
}

func message(id, key string) sink.Message {
	return sink.Message{Record: &outrider.Record{Event: outrider.Event{ID: id, Key: key}}}
}

func publish(s sink.Sink, ms ...sink.Message) []sink.Result {
	out := make([]sink.Result, len(ms))
	s.Publish(context.Background(), sink.Batch{Messages: ms, Report: func(i int, r sink.Result) { out[i] = r }})
	return out
}

// What a handler returns decides what becomes of the event.
func TestResults(t *testing.T) {
	why := errors.New("why")
	for _, test := range []struct {
		do   func() error
		want sink.Result
	}{
		{func() error { return nil }, sink.Result{Status: sink.Delivered}},
		{func() error { return why }, sink.Result{Status: sink.Retry, Class: sink.ClassOther, RetryAfter: 1}},
		{func() error { panic("oh") }, sink.Result{Status: sink.Retry, Class: sink.ClassOther, RetryAfter: 1}},
		{func() error { return fmt.Errorf("look: %w", task.Reject(why)) }, sink.Result{Status: sink.Reject, Class: sink.ClassRefused}},
		{func() error { return task.RetryAfter(why, time.Minute) }, sink.Result{Status: sink.Retry, Class: sink.ClassOther, RetryAfter: time.Minute}},
		{func() error { return task.Postpone(why, time.Minute) }, sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, RetryAfter: time.Minute}},
		{func() error { return task.Snooze(time.Minute) }, sink.Result{Status: sink.Retry, Class: sink.ClassOther, RetryAfter: time.Minute}},
	} {
		r := publish(open(t, tasksink.Config{Do: func(context.Context, sink.Message) error { return test.do() }}), message("1", "a"))[0]
		if (r.Err == nil) != (test.want.Status == sink.Delivered) {
			t.Errorf("%+v has no reason", r)
		}
		if r.Err = nil; r != test.want {
			t.Errorf("%+v, want %+v", r, test.want)
		}
	}
	if _, err := tasksink.New(tasksink.Config{}); err == nil {
		t.Error("a sink without a handler is made")
	}
}

func TestRejectAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, tasksink.Config{Do: func(ctx context.Context, _ sink.Message) error {
			<-ctx.Done()
			return task.Reject(ctx.Err())
		}})
		if r := publish(s, message("1", "a"))[0]; r.Status != sink.Reject || !r.MayHaveArrived {
			t.Errorf("the result is %+v", r)
		}
	})
}

// A handler that does not heed its context is not overtaken by the next event of its key.
func TestHandlerThatIsLate(t *testing.T) { synctest.Test(t, testHandlerThatIsLate) }

func testHandlerThatIsLate(t *testing.T) {
	release := make(chan struct{})
	var mu sync.Mutex
	var order []string
	s := open(t, tasksink.Config{Timeout: 50 * time.Millisecond, Do: func(_ context.Context, m sink.Message) error {
		if m.ID == "1" {
			<-release
		}
		mu.Lock()
		defer mu.Unlock()
		order = append(order, m.ID)
		return nil
	}})
	if r := publish(s, message("1", "a"), message("2", "b"))[0]; r.Status != sink.Unknown {
		t.Errorf("one that does not return ends as %+v", r)
	}
	if r := publish(s, message("3", "a"))[0]; r.Status != sink.NotSent {
		t.Errorf("the next of its key ends as %+v", r)
	}
	close(release)
	if r := publish(s, message("4", "a"))[0]; r.Status != sink.Delivered {
		t.Errorf("once it has returned, the next one ends as %+v", r)
	}
	if got := fmt.Sprint(order); got != "[2 1 4]" {
		t.Errorf("handled as %s", got)
	}
}

// Example has a relay in the application's own process hand its events to a function.
func Example() {
	st := memstore.New(memstore.Config{}) // stands for the application's database
	done := make(chan struct{})
	handler, err := tasksink.New(tasksink.Config{Do: func(_ context.Context, m sink.Message) error {
		fmt.Println("a mail for", m.AggregateID)
		close(done)
		return nil
	}})
	if err != nil {
		panic(err)
	}
	r, err := relay.New(relay.Config{Store: st, Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{{Name: "mails", Sink: handler}}})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- r.Run(ctx) }()
	tx := st.Begin()
	if _, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: "42", Type: "OrderPlaced"}); err != nil {
		panic(err)
	}
	if err := tx.Commit(); err != nil {
		panic(err)
	}
	<-done
	stop()
	fmt.Println(<-ended)
	// Output:
	// a mail for 42
	// <nil>
}
