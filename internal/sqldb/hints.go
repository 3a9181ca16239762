package sqldb

import (
	"context"
	"strings"
	"sync/atomic"
)

// mysqlNoSuchIndex is also the error for an invisible index.
const mysqlNoSuchIndex = 1176

// indexHints replaces the index hints that were chosen before a table's indexes changed.
type indexHints struct {
	choose  func(context.Context) (*strings.Replacer, error) // can be nil
	current atomic.Pointer[strings.Replacer]                 // nil until an index is missing
}

// OnMissingIndex sets the function that d and its siblings call after MySQL has refused a hint. Its result applies
// to all later statements. It must not use d. Call OnMissingIndex before they are used concurrently.
func (d *DB) OnMissingIndex(choose func(context.Context) (*strings.Replacer, error)) {
	d.hints.choose = choose
}

func (h *indexHints) apply(query string) string {
	if current := h.current.Load(); current != nil {
		return current.Replace(query)
	}
	return query
}

// observe takes the result of a statement.
func (h *indexHints) observe(ctx context.Context, result error) {
	if h.choose == nil || !IsMySQLError(result, mysqlNoSuchIndex) {
		return
	}
	if chosen, err := h.choose(ctx); err == nil { // otherwise the next statement fails too, and tries again
		h.current.Store(chosen)
	}
}
