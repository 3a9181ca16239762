package relay

import (
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/store"
)

// startSelecting starts a relay that must not send an event that it does not select, and waits for its first renewal.
func (w *world) startSelecting(text string) *running {
	w.t.Helper()
	match, err := route.ParseMatch(text)
	if err != nil {
		w.t.Fatal(err)
	}
	r := w.start(func(c *Config) {
		c.Destinations[0].Select = match
		c.Destinations[0].To = func(rec *outrider.Record) (string, error) {
			if !match.Match(rec) {
				w.t.Errorf("the relay with %q sends %s", text, rec.Type)
			}
			return "", nil
		}
	})
	time.Sleep(time.Millisecond)
	return r
}

// stream adds events for a time, and returns the keys and IDs. Each key gets the types in turn.
func (w *world) stream(d time.Duration, types ...string) (keys, ids []string) {
	for i := range int(d / (time.Second / 2)) {
		batch := many(100, 100)
		keys, ids = append(keys, batch...), append(ids, w.addOfType(types[i%len(types)], batch)...)
		time.Sleep(time.Second / 2)
	}
	return keys, ids
}

func (w *world) addOfType(eventType string, keys []string) []string {
	return w.addTyped(func() string { return eventType }, keys...)
}

func TestRivalsLoseNoEvent(t *testing.T) {
	const narrow, wide = "type:A", "type:A,B"
	// Each case starts the first relay, and then acts once before each of several bursts of events.
	for name, c := range map[string]struct {
		first string
		act   func(w *world, step int)
	}{
		"rollout": {narrow, func(w *world, step int) {
			if step < 2 {
				w.startSelecting(wide)
			} else {
				w.relays[0].end()
			}
		}},
		"an old instance keeps restarting": {narrow, func(w *world, step int) {
			if step == 0 {
				w.startSelecting("")
				return
			}
			w.relays[(step-1)*2].end()
			w.startSelecting(narrow)
		}},
		"rollback": {wide, func(w *world, step int) {
			w.startSelecting(narrow)
			if step == 1 { // the new wide relay finds that the narrow ones have taken every lane
				w.relays[0].end()
				w.startSelecting(wide)
			}
		}},
		"neither contains the other": {"type:A", func(w *world, step int) {
			w.startSelecting([]string{"type:B", "type:A", "type:C"}[step])
		}},
		"one among many": {"type:A", func(w *world, step int) {
			for range 4 {
				w.startSelecting([]string{"type:A", "type:C", "type:A"}[step])
			}
			if step == 0 {
				w.startSelecting("type:B")
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, memsink.Config{}, func(w *world) {
				w.startSelecting(c.first)
				time.Sleep(1100 * time.Millisecond)
				var keys, ids []string
				for step := range 3 {
					c.act(w, step)
					k, i := w.stream(2*time.Second, "B", "A")
					keys, ids = append(keys, k...), append(ids, i...)
				}
				unwanted := w.addOfType("D", many(100, 100))
				if name == "an old instance keeps restarting" { // its new relay selects every event
					keys, ids = append(keys, many(100, 100)...), append(ids, unwanted...)
				}
				w.wait(len(ids), 5*time.Minute)
				time.Sleep(10 * time.Second)
				w.mustArriveInOrder(keys, ids, 0)
				w.mustBe(store.Published, slices.Concat(ids, unwanted)...)
			})
		})
	}
}

func TestNarrowedSelectionExcludesOnceTheRivalHasStopped(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		w.startSelecting("type:A")
		time.Sleep(time.Second)
		wide := w.startSelecting("type:A,B")
		wide.SetPaused([]string{"out"})
		unwanted := w.addOfType("B", many(100, 100))
		wanted := w.addOfType("A", many(100, 100))
		time.Sleep(time.Second / 2)
		w.mustHaveCostNothing()
		wide.end()
		w.wait(len(wanted), 5*time.Second)
		w.mustArriveInOrder(many(100, 100), wanted, 0)
		w.mustBe(store.Published, unwanted...)
	})
}

func TestExclusionDoesNotWaitForTheNextScheduledRenewal(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		r := w.startSelecting("type:A")
		for i := range 5 {
			w.addOfType("B", []string{"k"})
			w.addOfType("A", []string{"k"})
			r.Wake()
			w.wait(i+1, 20*time.Millisecond)
		}
	})
}

func TestRivalThatHasDisappearedLingers(t *testing.T) {
	var r rivals
	d, event := &Destination{Name: "out"}, &outrider.Record{Event: outrider.Event{Type: "B"}}
	serving := r.update(d, []store.RelayMatch{{Destination: "out", Match: "type:B", Serving: true}, {Destination: "out", Match: "type:B"},
		{Destination: "out", Serving: true}, {Destination: "other", Match: "type:C", Serving: true}}, 1, 10)
	if serving != 1 || !r.present() {
		t.Errorf("%d rivals serve, want 1", serving)
	}
	for _, now := range []time.Duration{100, 109, 110} {
		if r.update(d, nil, now, 10); r.selects(event) != (now < 110) || r.present() {
			t.Errorf("at %d: %+v", now, r.all())
		}
	}
}
