package relay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// logLines keeps what is logged.
type logLines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logLines) logger() *slog.Logger { return slog.New(slog.NewJSONHandler(l, nil)) }

// take gives the lines since the last call that tell of a class.
func (l *logLines) take(t *testing.T, class sink.Class) []map[string]any {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []map[string]any
	for _, line := range bytes.Split(bytes.TrimSpace(l.buf.Bytes()), []byte("\n")) {
		var m map[string]any
		if len(line) > 0 {
			if err := json.Unmarshal(line, &m); err != nil {
				t.Fatal(err)
			}
		}
		if m["class"] == string(class) {
			out = append(out, m)
		}
	}
	return out
}

// Each event that is given up is named in the log, up to a number per class and
// minute; of what is beyond it the number is told, at the latest at the stop.
func TestFailuresAreNamed(t *testing.T) {
	const many = failuresLogged + 12
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if m.Key == "odd" {
			return answer(sink.Reject, sink.ClassOversize)
		}
		return answer(sink.Reject, sink.ClassInvalid)
	}}, func(w *world) {
		lines := &logLines{}
		r := w.start(func(c *Config) { c.Logger = lines.logger() })
		w.add("odd", "odd")
		for i := range many {
			w.add(fmt.Sprint("key-", i))
		}
		synctest.Wait()
		time.Sleep(time.Second)
		synctest.Wait()
		named := lines.take(t, sink.ClassInvalid)
		if len(named) != failuresLogged {
			t.Errorf("%d lines name events, want %d", len(named), failuresLogged)
		}
		ids := map[any]bool{}
		for _, m := range named {
			ids[m["event"]] = true
			if m["destination"] != "out" || m["event"] == "" || m["key"] == "" || m["error"] != "[masked]" || m["attempts"] != 1.0 {
				t.Errorf("a line says %v", m)
			}
		}
		if len(ids) != failuresLogged {
			t.Errorf("%d events are named, want %d", len(ids), failuresLogged)
		}
		if odd := lines.take(t, sink.ClassOversize); len(odd) != 1 {
			t.Errorf("of another class: %v", odd)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if all := lines.take(t, sink.ClassInvalid); len(all) != failuresLogged+1 || all[failuresLogged]["events"] != float64(many-failuresLogged) {
			t.Errorf("after a minute: %v", all[failuresLogged:])
		}
		for i := range many {
			w.add(fmt.Sprint("other-", i))
		}
		time.Sleep(time.Second)
		r.end()
		if all := lines.take(t, sink.ClassInvalid); len(all) != 2*failuresLogged+2 || all[2*failuresLogged+1]["events"] != float64(many-failuresLogged) {
			t.Errorf("at the stop: %d lines, want %d", len(all), 2*failuresLogged+2)
		}
	})
}

// Unordered events that are refused for good, however many, stop nobody, nor do
// those that are scheduled: nothing but a person or time would make them fewer.
// Those that wait for another try do bound the lease.
func TestWhatHoldsNoKeyDoesNotStopTheLease(t *testing.T) {
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		switch {
		case strings.HasPrefix(m.Key, "good"):
			return memsink.Deliver
		case m.Key == "":
			return answer(sink.Reject, sink.ClassNoTarget)
		}
		return answer(sink.Retry, sink.ClassRefused)
	}}, func(w *world) {
		r := w.start(func(c *Config) {
			c.MaxExceptions, c.MaxRecords = 10, 5
			c.Destinations[0].Retry = Retry{Base: time.Hour, Cap: time.Hour}
		})
		bad := w.add(make([]string, 100)...)
		tx := w.store.Begin()
		for range 100 {
			e := outrider.Event{AggregateType: "order", AggregateID: "1", Type: "OrderPlaced", Unordered: true, Delay: time.Hour, Payload: []byte("{}")}
			if _, err := tx.Add(e); err != nil {
				t.Fatal(err)
			}
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		w.add("good")
		w.wait(1, time.Minute)
		w.mustBe(store.Failed, bad...)
		var keys []string
		for i := range 100 {
			keys = append(keys, fmt.Sprint("bad", i))
		}
		w.add(append(keys, "good-behind")...)
		time.Sleep(10 * time.Minute)
		waiting := 0
		for _, e := range w.entries() {
			if e.State == store.Waiting {
				waiting++
			}
		}
		if waiting < 10 || waiting > 10+6*5 { // claims that have been read ahead
			t.Errorf("%d wait, of 10 and what was in hand", waiting)
		}
		if n := w.sink.Len(); n != 1 {
			t.Errorf("%d arrived, though the lease is full", n)
		}
		r.end()
	})
}

// msgs are the texts of all lines that were logged since the last call.
func (l *logLines) msgs(t *testing.T) []string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for _, line := range bytes.Split(bytes.TrimSpace(l.buf.Bytes()), []byte("\n")) {
		if len(line) == 0 {
			continue
		}
		var m struct{ Msg, Destination, Hint string }
		if err := json.Unmarshal(line, &m); err != nil {
			t.Fatal(err)
		}
		out = append(out, strings.TrimSpace(m.Destination+" "+m.Msg+" "+m.Hint))
	}
	l.buf.Reset()
	return out
}

// A reason for which events are refused is told when it first comes up, long
// before they are given up, and then not again until it has been away.
func TestRefusalsAreToldAtOnce(t *testing.T) {
	long(t)
	var class atomic.Value
	class.Store(sink.ClassNoTarget)
	inWorld(t, memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if m.Key == "good" {
			return memsink.Deliver
		}
		r := answer(sink.Retry, class.Load().(sink.Class))
		r.Err = outrider.WithHint(errors.New("no such topic"), "make it")
		return r
	}}, func(w *world) {
		lines := &logLines{}
		r := w.start(func(c *Config) {
			c.Logger = lines.logger()
			c.Destinations[0].Retry = Retry{Base: time.Second, Cap: time.Minute, MaxAttempts: -1}
		}, unhurried)
		told := func(when string, want ...string) {
			t.Helper()
			synctest.Wait()
			if got := lines.msgs(t); !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", when, got, want)
			}
		}
		const line = "out event delivery failed and will be retried; similar failures are not logged make it"
		w.add(append(many(50, 50), "good")...)
		time.Sleep(10 * time.Second)
		told("at first", line)
		time.Sleep(2 * time.Hour)
		told("again and again")
		class.Store(sink.ClassAuth)
		time.Sleep(time.Hour)
		told("for another reason", line)
		class.Store(sink.ClassNoTarget)
		time.Sleep(2 * time.Minute)
		told("for the first one, after an hour", line)
		r.end()
	})
}

// It is no news at each try where tries are hours apart.
func TestSeldomRefusalsAreToldOnce(t *testing.T) {
	inWorld(t, memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		return answer(sink.Retry, sink.ClassRefused)
	}}, func(w *world) {
		lines := &logLines{}
		r := w.start(func(c *Config) {
			c.Logger = lines.logger()
			c.Destinations[0].Retry = Retry{Base: time.Hour, Cap: time.Hour, MaxAttempts: -1}
		}, unhurried)
		w.add("a")
		time.Sleep(10 * time.Hour)
		if got := lines.msgs(t); len(got) != 1 {
			t.Errorf("%q", got)
		}
		r.end()
	})
}

// The log tells of each outage that lasts, and of its end; of a destination that
// comes and goes once a minute at most, and never of an end alone.
func TestOutagesAreTold(t *testing.T) {
	long(t)
	inWorld(t, memsink.Config{}, func(w *world) {
		lines := &logLines{}
		r := w.start(func(c *Config) { c.Logger = lines.logger() })
		const down, back = "out destination unavailable; events wait without using retry attempts", "out destination recovered"
		outage := func(d time.Duration, want ...string) {
			t.Helper()
			w.sink.Break(nil)
			w.add("a")
			time.Sleep(d)
			w.sink.Mend()
			for r.Health().Destinations[0].Circuit != "closed" {
				w.add("a")
				time.Sleep(200 * time.Millisecond)
			}
			if got := lines.msgs(t); !slices.Equal(got, want) {
				t.Errorf("an outage of %v: %q, want %q", d, got, want)
			}
		}
		time.Sleep(time.Hour)
		outage(2*time.Second, down, back)
		outage(2 * time.Second)
		outage(2 * time.Second)
		outage(2*time.Minute, down, back)
		time.Sleep(2 * time.Minute)
		outage(2*time.Second, down, back)
		r.end()
	})
}
