package relay

import (
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// early is what became of a message that was given back while the sink had it,
// behind one of its key that was slow. The store hands it out again, and what
// got through by then is not sent once more: its copy would come behind messages
// that followed it, under a sequence that says that it is new.
type early struct {
	key       string
	lane      int
	seq       int64
	pos       int
	delivered bool // in its place; else it may have been, or out of order
	receipt   string
}

// earlyMost is how many of them a worker remembers. Others are sent twice.
const earlyMost = 10_000

// remember notes what became of a record that goes back.
func (w *worker) remember(k *activeClaim, i int, r *sink.Result, inPlace bool) {
	rec := k.record(i)
	if r.Status != sink.Delivered { // what the sink has delivered behind it is out of order
		w.keys.pauseAfterFailure(k, i, w.relay.now())
		w.doubt(rec.Key, k.seq, i)
	}
	if rec.Key == "" || r.Status != sink.Delivered && r.Status != sink.Unknown || len(w.early) >= earlyMost {
		return
	}
	w.early[rec.Row] = early{rec.Key, rec.Lane, k.seq, i, inPlace && r.Status == sink.Delivered, r.Receipt}
}

// doubt has what got through behind a message that failed sent again, in its
// place.
func (w *worker) doubt(key string, seq int64, pos int) {
	for row, e := range w.early {
		if e.key == key && (e.seq > seq || e.seq == seq && e.pos > pos) {
			e.delivered = false
			w.early[row] = e
		}
	}
}

// recall is the way to part with lanes: what got through although it was given back is
// read once more, and settled. Who has the lanes next would send it again, behind what
// followed it.
type recall struct {
	on   bool
	kind store.Kind // what a store hands out again comes as either
	vain bool       // the last claim had none of it
	more bool       // and others were before it: the next one goes on behind them
	pass int        // how often that was so
	left int        // how often more is looked for what is due: its key's head may have to wait a moment
}

// recallMost bounds the claims in which others were before what is looked for.
const recallMost = 100

// mustRecall reports whether there are late acknowledgments, and time to settle them.
func (w *worker) mustRecall() bool {
	for _, e := range w.early {
		if e.delivered {
			return !w.drain.abandoning && w.sendCtx.Err() == nil
		}
	}
	return false
}

// recalls reads the next claim for that, and reports whether it does. Called with nothing
// in hand.
func (w *worker) recalls() bool {
	r := &w.recall
	switch {
	case !w.mustRecall():
		return false
	case !r.on:
		*r = recall{on: true, kind: store.Due, left: 4}
	case r.vain && r.more && r.pass < recallMost:
		r.pass++
	case r.vain && r.left > 0 && w.relay.now() < w.fetches.nextDuePoll():
		w.alarm.set(w.fetches.nextDuePoll())
		return true
	case r.vain && r.left > 0:
		r.left--
	case r.vain && r.kind == store.Due:
		r.kind = store.Fresh
	case r.vain:
		return false
	}
	r.vain = true
	return w.startFetch(r.kind)
}

// endRecalled settles what was read for that, and sends none of it: the first of a key that
// did not get through is somebody else's to send.
func (w *worker) endRecalled() {
	for _, k := range w.claims.all() {
		if k.stage != stageStarted || k.unresolved == 0 {
			continue
		}
		for i, s := range k.state {
			e := w.early[k.record(i).Row]
			switch {
			case s != recUnsent:
			case w.keys.isBlocked(k, i):
				k.returnToStore(i)
			case e.delivered:
				k.setOutcome(i, store.Outcome{State: store.Published})
				k.receipts.add(e.receipt)
				w.recall.vain = false
			default:
				w.end1(k, i, k.waiting(i, 0, sink.ClassStopped, nil))
			}
		}
	}
}

// endEarly settles what is in hand to be sent and has got through already.
func (w *worker) endEarly() {
	if len(w.early) == 0 {
		return
	}
	for _, k := range w.claims.all() {
		if k.stage != stageStarted {
			continue
		}
		for i, s := range k.state {
			if e := w.early[k.record(i).Row]; s == recUnsent && e.delivered && !w.keys.isBlocked(k, i) {
				k.setOutcome(i, store.Outcome{State: store.Published})
				k.receipts.add(e.receipt)
			}
		}
	}
}

// forgetEarly forgets what a settlement has brought to an end.
func (w *worker) forgetEarly(k *activeClaim, outcomes []store.Outcome) {
	if len(w.early) == 0 {
		return
	}
	for i := range outcomes {
		if s := outcomes[i].State; s == store.Published || s == store.Failed {
			delete(w.early, k.record(i).Row)
		}
	}
}
