package storekit

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const testEpoch = 3

var (
	errLostResponse = fmt.Errorf("%w: connection reset", ErrAmbiguous)
	errUnavailable  = errors.New("connection refused")
)

// trackedWrite is a pending Commit under a lease whose counter is 10.
type trackedWrite struct {
	tracker WriteTracker
	write   Write
	applied int
}

func beginWrite() *trackedWrite {
	w := &trackedWrite{}
	w.write = Write{Params: store.CommitParams{Start: []*store.Claim{{}}}, Apply: func() { w.applied++ }}
	w.tracker.SetCount(10)
	w.tracker.Begin(&w.write)
	return w
}

func (w *trackedWrite) expect(t *testing.T, count int64, applied int, pending bool) {
	t.Helper()
	if got := w.tracker.Pending() != nil; w.tracker.Count() != count || w.applied != applied || got != pending {
		t.Errorf("count %d, applied %d times, pending %v; want %d, %d, %v", w.tracker.Count(), w.applied, got, count, applied, pending)
	}
}

func leaseRow(count, epoch int64, err error) ReadBack {
	return func(context.Context) (int64, int64, error) { return count, epoch, err }
}

func TestFinish(t *testing.T) {
	for name, c := range map[string]struct {
		err     error
		count   int64
		applied int
		pending bool
	}{
		"committed":   {nil, 11, 1, false},
		"rolled back": {errUnavailable, 10, 0, false},
		"fenced":      {store.ErrFenced, 10, 0, false},
		"ambiguous":   {errLostResponse, 10, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := beginWrite()
			w.tracker.Finish(c.err)
			w.expect(t, c.count, c.applied, c.pending)
			if w.write.Recovered() || w.tracker.AlreadyCommitted(w.write.Params) {
				t.Error("the write counts as recovered")
			}
		})
	}
}

func TestResolve(t *testing.T) {
	for name, c := range map[string]struct {
		read    ReadBack
		err     error
		count   int64
		applied int
	}{
		"committed":         {leaseRow(11, testEpoch, nil), nil, 11, 1},
		"rolled back":       {leaseRow(10, testEpoch, nil), nil, 10, 0},
		"fenced in transit": {leaseRow(12, testEpoch, nil), nil, 12, 0},
		"taken over":        {leaseRow(11, testEpoch+1, nil), store.ErrFenced, 10, 0},
		"unavailable":       {leaseRow(0, 0, errUnavailable), errUnavailable, 10, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := beginWrite()
			for range 2 {
				if err := w.tracker.Resolve(t.Context(), testEpoch, c.read); !errors.Is(err, c.err) {
					t.Errorf("got %v, want %v", err, c.err)
				}
				w.expect(t, c.count, c.applied, c.err != nil)
				if got := w.tracker.AlreadyCommitted(w.write.Params); got != (c.applied == 1) || w.write.Recovered() != got {
					t.Errorf("already committed: %v, recovered: %v", got, w.write.Recovered())
				}
			}
		})
	}
}

func TestRecoveredCommitIsRememberedUntilTheNextCommit(t *testing.T) {
	w := beginWrite()
	if err := w.tracker.Resolve(t.Context(), testEpoch, leaseRow(11, testEpoch, nil)); err != nil {
		t.Fatal(err)
	}
	w.tracker.Begin(&Write{Apply: func() {}}) // a claim
	if err := w.tracker.Resolve(t.Context(), testEpoch, leaseRow(12, testEpoch, nil)); err != nil {
		t.Fatal(err)
	}
	if !w.tracker.AlreadyCommitted(w.write.Params) {
		t.Error("the commit was forgotten after a claim")
	}
	if w.tracker.AlreadyCommitted(store.CommitParams{Start: []*store.Claim{{}}}) {
		t.Error("another commit counts as a repetition")
	}
	if w.tracker.AlreadyCommitted(w.write.Params) {
		t.Error("the commit is remembered after another commit")
	}
}

func TestRolledBackCommitIsRepeatedOnce(t *testing.T) {
	w := beginWrite()
	if err := w.tracker.Resolve(t.Context(), testEpoch, leaseRow(10, testEpoch, nil)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if !w.tracker.AlreadyCommitted(w.write.Params) {
			w.tracker.Begin(&w.write)
			w.tracker.Confirm()
		}
	}
	w.expect(t, 11, 1, false)
}

func TestResolveMove(t *testing.T) {
	for name, c := range map[string]struct {
		err, want error
		read      ReadBack
		dropped   bool
	}{
		"acknowledged": {nil, nil, nil, false},
		"rejected":     {errUnavailable, errUnavailable, nil, false},
		"committed":    {errLostResponse, nil, leaseRow(11, testEpoch, nil), false},
		"rolled back":  {errLostResponse, errLostResponse, leaseRow(10, testEpoch, nil), false},
		"taken over":   {errLostResponse, store.ErrFenced, leaseRow(11, testEpoch+1, nil), true},
		"unresolved":   {errLostResponse, errLostResponse, leaseRow(0, 0, errUnavailable), true},
	} {
		t.Run(name, func(t *testing.T) {
			canceled, cancel := context.WithCancel(t.Context())
			cancel()
			w, dropped := beginWrite(), false
			resolve := func(ctx context.Context) error {
				if _, limited := ctx.Deadline(); !limited || ctx.Err() != nil {
					t.Errorf("context has a deadline: %v, error: %v", limited, ctx.Err())
				}
				return w.tracker.Resolve(ctx, testEpoch, c.read)
			}
			err := w.write.ResolveMove(canceled, c.err, time.Hour, resolve, func() { dropped = true })
			if !errors.Is(err, c.want) || dropped != c.dropped {
				t.Errorf("got %v, dropped %v; want %v, %v", err, dropped, c.want, c.dropped)
			}
		})
	}
}
