package relay

import (
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// storeErrors tracks the store operations that are currently failing. It logs each cause once
// when it begins and once when it ends, however many operations it affects. Errors with the
// same hint have the same cause.
type storeErrors struct {
	log *logger
	now func() time.Duration

	mu  sync.Mutex
	all map[string]*storeFailure // by operation ID
}

// storeFailure is one failing operation.
type storeFailure struct {
	dest, op string
	err      error
	since    time.Duration
	causes   map[string]bool // logged since then, for this or another operation
}

func newStoreErrors(log *logger, now func() time.Duration) *storeErrors {
	return &storeErrors{log: log, now: now, all: map[string]*storeFailure{}}
}

// record takes the result of an operation.
func (t *storeErrors) record(id, dest, op string, err error) {
	if err != nil {
		t.begin(id, dest, op, err)
	} else {
		t.end(id)
	}
}

func (t *storeErrors) begin(id, dest, op string, err error) {
	cause := hint(err)
	if cause == "" {
		cause = id // errors without a hint cannot be compared
	}
	t.mu.Lock()
	x := t.all[id]
	if x == nil {
		x = &storeFailure{dest: dest, op: op, since: t.now(), causes: map[string]bool{}}
		t.all[id] = x
	}
	x.err = err
	logged := x.causes[cause] || t.hasCause(cause)
	x.causes[cause] = true
	t.mu.Unlock()
	if !logged {
		t.log.Warn("store operation failed; retrying", "op", op, "destination", dest,
			"error", err, "hint", hint(err))
	}
}

func (t *storeErrors) end(id string) {
	t.mu.Lock()
	x := t.all[id]
	delete(t.all, id)
	over := x != nil
	if over {
		for c := range x.causes {
			over = over && !t.hasCause(c) // the last operation with this cause logs the recovery
		}
	}
	t.mu.Unlock()
	if over {
		t.log.Info("store recovered", "op", x.op, "destination", x.dest)
	}
}

// hasCause reports whether a failing operation has a cause. It requires mu.
func (t *storeErrors) hasCause(cause string) bool {
	for _, x := range t.all {
		if x.causes[cause] {
			return true
		}
	}
	return false
}

// logged reports whether the cause of an error was logged and has not ended.
func (t *storeErrors) logged(err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return hint(err) != "" && t.hasCause(hint(err))
}

// forget removes operations that are no longer attempted.
func (t *storeErrors) forget(ids ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		delete(t.all, id)
	}
}

// report adds the oldest of the most severe failures to h.
func (t *storeErrors) report(h *Health, stale time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var worst *storeFailure
	for _, x := range t.all {
		h.Stuck = h.Stuck || x.severity() > 0 && t.now()-x.since >= stale
		if worst == nil || x.severity() > worst.severity() || x.severity() == worst.severity() && x.since < worst.since {
			worst = x
		}
	}
	if worst != nil {
		h.StoreError, h.StoreHint, h.StoreFailing = worst.err.Error(), hint(worst.err), t.now()-worst.since
	}
}

// severity is positive if delivery depends on the operation. Renewal ranks highest: a relay
// that cannot renew attempts nothing else, so its other errors are outdated.
func (x *storeFailure) severity() int {
	switch x.op {
	case "renew":
		return 2
	case "acquire", "claim", "settle":
		return 1
	}
	return 0
}

// storeError records the result of a store operation. A nil error ends a failure.
func (r *Relay) storeError(dest, op string, err error) {
	r.recordStoreError(op+" "+dest, dest, op, err)
}

// claimError is storeError for one kind of claim, which can fail while the other succeeds.
func (r *Relay) claimError(dest string, kind store.Kind, err error) {
	r.recordStoreError(claimID(dest, kind), dest, "claim", err)
}

// forgetErrors removes the errors of a worker that has exited.
func (r *Relay) forgetErrors(dest string) {
	r.storeErrors.forget("settle "+dest, claimID(dest, store.Fresh), claimID(dest, store.Due))
}

func claimID(dest string, kind store.Kind) string { return fmt.Sprintf("claim %d %s", kind, dest) }

func (r *Relay) recordStoreError(id, dest, op string, err error) {
	if err != nil && r.cfg.Hooks.StoreError != nil {
		r.cfg.Hooks.StoreError(dest, op)
	}
	r.storeErrors.record(id, dest, op, err)
}
