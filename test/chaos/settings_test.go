//go:build linux

package chaos_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// settings are a relay's, drawn at random: small pages, few exceptions, several
// destinations that refuse, hang and are away now and then. What they deliver is
// written to a file for each destination, in Dir.
type settings struct {
	Dir                            string
	MaxRecords, MaxBytes, KeyShare int
	InFlightClaims, MaxExceptions  int
	Destinations                   []trial
}

// trial is a destination.
type trial struct {
	Name                string
	Half                bool // it wants events of even numbers only
	Skip                bool // relay.Skip
	NoOrder, NoInFlight bool
	Immediate           int
	Fails, Slow         int // of a thousand messages
	SlowFor, SlowAfter  time.Duration
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func drawSettings(r *rand.Rand, dir string) *settings {
	s := &settings{Dir: dir, MaxRecords: pick(r, 2, 3, 7, 50, 500), MaxBytes: pick(r, 200, 5000, 1<<16, 16<<20),
		KeyShare: pick(r, 0, 1, 2, -1, 10), InFlightClaims: pick(r, 2, 3, 5), MaxExceptions: pick(r, 1, 2, 20, 0, -1)}
	for i := range 1 + r.IntN(3) {
		none := r.IntN(4) == 0
		s.Destinations = append(s.Destinations, trial{Name: "d" + strconv.Itoa(i), Half: r.IntN(3) == 0, Skip: r.IntN(3) == 0,
			NoOrder: none, NoInFlight: none || r.IntN(3) == 0, Immediate: pick(r, -1, 0, 1),
			Fails: pick(r, 0, 2, 10, 50), Slow: pick(r, 0, 1, 5), SlowFor: pick(r, 50*time.Millisecond, 800*time.Millisecond),
			SlowAfter: pick(r, 10*time.Millisecond, 100*time.Millisecond, time.Second)})
	}
	return s
}

// healed is the file by which messages that are refused for themselves are not
// any more.
func (s *settings) healed() string { return filepath.Join(s.Dir, "healed") }

func (s *settings) run(ctx context.Context, name string, st store.Store, ttl, grace time.Duration, log *slog.Logger) error {
	c := relay.Config{Name: name, Store: st, Logger: log, LeaseTTL: ttl, Grace: grace, MaxStarts: aimed, SettleTimeout: patience / 2,
		MaxRecords: s.MaxRecords, MaxBytes: s.MaxBytes, KeyShare: s.KeyShare, InFlightClaims: s.InFlightClaims,
		MaxExceptions: s.MaxExceptions, MaintainEvery: 300 * time.Millisecond, SweepEvery: time.Second}
	for _, d := range s.Destinations {
		sk, err := s.sink(d)
		if err != nil {
			return err
		}
		out := relay.Destination{Name: d.Name, Sink: sk, SlowAfter: d.SlowAfter, PublishTimeout: 3 * time.Second,
			Retry:   relay.Retry{Immediate: d.Immediate, Base: 20 * time.Millisecond, Cap: 200 * time.Millisecond},
			Breaker: relay.Breaker{Base: 10 * time.Millisecond, Cap: 50 * time.Millisecond},
			Match:   func(r *outrider.Record) bool { return !d.Half || numberOf(r.Payload)%2 == 0 }}
		if d.Skip {
			out.Order = relay.Skip
		}
		c.Destinations = append(c.Destinations, out)
	}
	r, err := relay.New(c)
	if err != nil {
		return err
	}
	return r.Run(ctx)
}

// sink appends what it delivers to the destination's file, a line at once. A kill can cut one
// where a page of the file ends: what comes behind it begins a new one.
func (s *settings) sink(d trial) (sink.Sink, error) {
	f, err := os.OpenFile(filepath.Join(s.Dir, d.Name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	fail := func(st sink.Status, c sink.Class) sink.Result {
		return sink.Result{Status: st, Class: c, Err: errors.New("as drawn")}
	}
	return memsink.New(memsink.Config{Discard: true, NoOrder: d.NoOrder, NoOrderInFlight: d.NoInFlight,
		Decide: func(ctx context.Context, m sink.Message) sink.Result {
			if rand.IntN(1000) < d.Slow {
				select {
				case <-time.After(time.Duration(rand.Int64N(int64(d.SlowFor)))):
				case <-ctx.Done():
					return fail(sink.Unknown, sink.ClassTimeout)
				}
			}
			if refusedUntilHealed(m.ID) {
				if _, err := os.Stat(s.healed()); err != nil {
					return fail(sink.Reject, sink.ClassInvalid)
				}
			}
			what := 0
			if rand.IntN(1000) < d.Fails {
				what = 1 + rand.IntN(5)
			}
			if what <= 1 {
				sequence := ""
				if !m.Sequence.IsZero() {
					sequence = m.Sequence.String()
				}
				if _, err := fmt.Fprintf(f, "\n%s\t%s\t%s\t%s\n", m.ID, m.Key, sequence, m.Payload); err != nil {
					return fail(sink.NotSent, sink.ClassUnreachable)
				}
			}
			switch what {
			case 0:
				return memsink.Deliver
			case 1, 2: // with and without having arrived
				return fail(sink.Unknown, sink.ClassTimeout)
			case 3:
				return fail(sink.Retry, sink.ClassOther)
			case 4:
				r := fail(sink.NotSent, sink.ClassThrottled)
				r.RetryAfter = 20 * time.Millisecond
				return r
			default:
				return fail(sink.NotSent, sink.ClassUnreachable)
			}
		}}), nil
}

// refusedUntilHealed picks one message in about a hundred.
func refusedUntilHealed(id string) bool {
	h := fnv.New32a()
	_, _ = h.Write([]byte(id)) // never fails
	return h.Sum32()%97 == 0
}

// numberOf is that of an event within its key.
func numberOf(payload []byte) int {
	var e event
	_ = json.Unmarshal(payload, &e) // what is no event has number 0
	return e.N
}

// arrived is what a destination has got, and the events that it should, each with
// its place among those that it wants.
func (s *settings) arrived(d trial, all map[string]event) (want map[string]event, got []delivery, err error) {
	place := func(e event) event {
		if d.Half {
			e.N /= 2
		}
		return e
	}
	want = map[string]event{}
	for id, e := range all {
		if !d.Half || e.N%2 == 0 {
			want[id] = place(e)
		}
	}
	text, err := os.ReadFile(filepath.Join(s.Dir, d.Name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, err
	}
	whole := text[:bytes.LastIndexByte(text, '\n')+1] // the last line may be being written
	for line := range strings.Lines(string(whole)) {
		p := strings.SplitN(line, "\t", 4)
		var e event
		if len(p) != 4 || json.Unmarshal([]byte(p[3]), &e) != nil {
			continue // it was cut, and its event not delivered
		}
		got = append(got, delivery{id: p[0], key: p[1], sequence: p[2], payload: place(e)})
	}
	return want, got, nil
}

// TestSettings kills relays with settings that are drawn at random, at random
// moments: nothing is lost or stands still, and each key's order is kept where it
// is promised. The long form draws many, on PostgreSQL and MariaDB too.
func TestSettings(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for some seconds")
	}
	p := size(plan{kills: 1, events: 500}, plan{kills: 10, events: 4000}) // kills: of runs
	seed := crashSeed(t)
	kinds := testkit.Form([]string{"SQLite"}, []string{"SQLite", "MySQLStream"})
	if isLong() {
		kinds = append(kinds, "Postgres", "MariaDBStream")
	}
	for i := range p.kills {
		for _, kind := range kinds {
			if strings.HasSuffix(kind, "Stream") && i >= 3 {
				continue // three runs on each of the two servers
			}
			t.Run(fmt.Sprintf("%s/%d", kind, seed+uint64(i)), func(t *testing.T) { settingsRun(t, kind, seed+uint64(i), p.events) })
		}
	}
}

func settingsRun(t *testing.T, kind string, seed uint64, events int) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 7))
	s := drawSettings(r, t.TempDir())
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(string(text))
	spec := relaySpec{Settings: s, TTL: pick(r, 1500*time.Millisecond, 5*time.Second), Grace: time.Second}
	if seed%2 == 0 {
		spec.IdlePoll = time.Second
	}
	var db *sql.DB
	dialect := outrider.MySQL
	switch kind {
	case "SQLite":
		dialect, spec.SQLite = outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db")
		db = openDB(t, dialect, spec.SQLite)
	case "Postgres":
		dialect, spec.Postgres = outrider.Postgres, testdb.Postgres(t)
		db = openDB(t, dialect, spec.Postgres)
	case "MySQLStream":
		spec.MySQL, spec.Stream = testdb.MySQL(t), true
		db = openMySQLStream(t, spec.MySQL)
	case "MariaDBStream":
		spec.MySQL, spec.Stream = testdb.MariaDB(t), true
		db = openMySQLStream(t, spec.MySQL)
	}
	w := newWriters(t, db, dialect, 4, 20, seed)
	w.pause = 20 * time.Millisecond // so that there are kills while they write
	w.late = true
	sup := supervise(t, spec, 2)
	st, err := spec.openStore(t.Context(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close() // the test ends

	w.allow(events)
	await(t, 2*patience, "all events to be committed", func() bool {
		time.Sleep(time.Duration(300+r.IntN(1200)) * time.Millisecond)
		sup.get(r.IntN(2)).kill()
		if r.IntN(3) == 0 {
			retryFailed(t, st)
		}
		_, all := w.written()
		return all
	})
	w.close()
	if err := os.WriteFile(s.healed(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	all := w.truth(t)
	missing := func() (n int) {
		for _, d := range s.Destinations {
			want, got, err := s.arrived(d, all)
			if err != nil {
				t.Fatal(err)
			}
			for i := range got {
				delete(want, got[i].id)
			}
			n += len(want)
		}
		return n
	}
	// However slow it is, it goes on: what is waited for is the next event.
	for last := missing(); last > 0; {
		now := last
		if !awaited(patience/4, func() bool {
			retryFailed(t, st)
			time.Sleep(200 * time.Millisecond)
			now = missing()
			return now < last
		}) {
			t.Errorf("it stands still: %d events are missing", now)
			sup.logs()
			break
		}
		last = now
	}
	sup.stop()
	for _, d := range s.Destinations {
		want, got, err := s.arrived(d, all)
		if err != nil {
			t.Fatal(err)
		}
		w.mu.Lock()
		f := audit(want, w.rolled, got, true)
		w.mu.Unlock()
		if d.Skip { // what has failed comes behind its successors
			maps.DeleteFunc(f.faults, func(kind string, _ int) bool {
				return kind == "out of order" || kind == "gap by sequence" || kind == "without a sequence"
			})
		}
		t.Logf("%s: %d events, %d delivered, %d duplicates, %d kills", d.Name, len(want), f.delivered, f.duplicates, sup.deaths())
		if len(f.faults) > 0 {
			t.Errorf("%s: %v", d.Name, f)
		}
	}
}

// retryFailed has all tried again that was given up, as an operator does. Another
// may be at work on the database: then it is for the next time.
func retryFailed(t testing.TB, st nativeStore) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for after := ""; ; {
		page, err := st.(store.Inspector).List(ctx, store.ListParams{State: store.Failed, AfterRow: after, Limit: 100})
		if err != nil {
			t.Logf("list: %v", err)
			return
		}
		for _, e := range page.Entries {
			if _, err := st.(store.Operator).Retry(ctx, store.Target{ID: e.Row, Destination: e.Destination}); err != nil {
				t.Logf("retry %s: %v", e.Row, err)
			}
		}
		if after = page.Next; after == "" {
			return
		}
	}
}
