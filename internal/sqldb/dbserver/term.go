package dbserver

import (
	"context"
	"sync"
)

// A Term is a period in which all connections lead to the same run of one server. What a process has
// read during a term can be wrong in the next one. A nil Term never ends.
type Term struct {
	mu    sync.Mutex
	ended bool
	bound map[context.Context]context.CancelCauseFunc
}

func newTerm() *Term { return &Term{bound: map[context.Context]context.CancelCauseFunc{}} }

// Ended reports whether another server has been admitted.
func (t *Term) Ended() bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ended
}

// Run calls f with a context under which statements reach only the server of t: the context is
// canceled before a connection of a later term can be used. If t has ended, Run returns ErrChanged
// instead of calling f, or instead of the error of f. A commit of f then has an unknown result.
func (t *Term) Run(ctx context.Context, f func(context.Context) error) error {
	if t == nil {
		return f(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !t.bind(ctx, cancel) {
		return ErrChanged
	}
	defer t.unbind(ctx)
	err := f(ctx)
	if err != nil && t.Ended() {
		return ErrChanged
	}
	return err
}

func (t *Term) bind(ctx context.Context, cancel context.CancelCauseFunc) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		t.bound[ctx] = cancel
	}
	return !t.ended
}

func (t *Term) unbind(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.bound, ctx)
}

// end cancels the contexts before it returns, which context.AfterFunc would not.
func (t *Term) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	for _, cancel := range t.bound {
		cancel(ErrChanged)
	}
}
