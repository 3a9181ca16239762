package sqldb

import (
	"context"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// mysqlNoSuchIndex is also the error for an invisible index.
const mysqlNoSuchIndex = 1176

// indexHints replaces the index hints that were chosen before a table's indexes changed.
type indexHints struct {
	choose  func(context.Context) (*strings.Replacer, error) // can be nil
	current atomic.Pointer[strings.Replacer]                 // nil until an index is missing
	omitted atomic.Pointer[omittedHints]
}

// ownIndex finds an index of Outrider's migrations in an error. Statements have its name as a constant.
var ownIndex = regexp.MustCompile(`'(outbox_\w+_idx)'`)

// omittedHints has the missing indexes of Outrider's migrations. It expires, because they can be restored.
type omittedHints struct {
	indexes []string
	since   time.Time
}

func (o *omittedHints) active() bool { return o != nil && time.Since(o.since) < time.Minute }

// OnMissingIndex sets the function that d and its siblings call after MySQL has refused a hint. Its result applies
// to all later statements. It must not use d. Call OnMissingIndex before they are used concurrently.
func (d *DB) OnMissingIndex(choose func(context.Context) (*strings.Replacer, error)) {
	d.hints.choose = choose
}

// CurrentHints replaces or removes the hints that MySQL has refused. Bind includes it.
func (d *DB) CurrentHints(query string) string {
	if current := d.hints.current.Load(); current != nil {
		query = current.Replace(query)
	}
	if omitted := d.hints.omitted.Load(); omitted.active() {
		for _, index := range omitted.indexes {
			query = strings.ReplaceAll(query, d.ForceIndex(``, index), ``)
		}
	}
	return query
}

// ObserveHints takes the result of a transaction that has ended. The methods of d call it for their own.
func (d *DB) ObserveHints(ctx context.Context, result error) {
	if !IsMySQLError(result, mysqlNoSuchIndex) {
		return
	}
	h := d.hints
	if match := ownIndex.FindStringSubmatch(result.Error()); match != nil {
		h.omit(match[1])
	}
	if h.choose == nil {
		return
	}
	if chosen, err := h.choose(ctx); err == nil { // otherwise the next statement fails too, and tries again
		h.current.Store(chosen)
	}
}

// omit can lose the index of a concurrent call, whose statement then fails and adds it again.
func (h *indexHints) omit(index string) {
	next := &omittedHints{[]string{index}, time.Now()}
	if old := h.omitted.Load(); old.active() {
		next.indexes = append(next.indexes, old.indexes...)
		next.since = old.since
	}
	h.omitted.Store(next)
}
