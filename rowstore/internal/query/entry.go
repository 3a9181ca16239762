package query

import (
	"cmp"
	"database/sql"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// reasonNew is the reason of a pending row that nothing blocks.
const reasonNew = "new"

// rowStatus is what the event table records about the delivery of a row.
type rowStatus struct {
	state             string // a value of mapping.Conditions.ShownState
	lastError, result sql.NullString
	claimedBy         sql.NullString
	claimedAt         sql.NullInt64 // in microseconds; a worker also writes it after a failure
	task              taskRow
}

// statusColumns returns the select list of a rowStatus. A list of many rows reads only the start of each result.
func statusColumns(m *mapping.Mapping, wholeResult bool) string {
	result := m.Text(m.Result)
	if !wholeResult && m.Result != "" && !m.Columns[m.Result].IsJSON() {
		result = fmt.Sprintf(`substr(%s, 1, %d)`, result, store.MaxMessage+1)
	}
	return m.Where.ShownState + `, ` + m.Text(m.Error) + `, ` + result + `, ` + m.Text(m.ClaimedBy) + `, ` + m.Times.WaitMicros(m.ClaimedAt)
}

// result returns the stored result of a task.
func (s *snapshot) result(status *rowStatus) string {
	text := state.StoredText(s.o.Mapping, s.o.Result, cmp.Or(status.task.longResult.String, status.result.String))
	if s.taskColumns.wholeResult {
		return text
	}
	return state.CutResult(text, store.MaxMessage, math.MaxInt)
}

// splitError splits a stored error of the form "class: message". An error that another program
// wrote has no class.
func splitError(stored string) (class, message string) {
	class, message, ok := strings.Cut(stored, ": ")
	if !ok || strings.Trim(class, "abcdefghijklmnopqrstuvwxyz_") != "" {
		return "", stored
	}
	return class, message
}

// entry describes a row. x is its delivery state row, or nil.
func (s *snapshot) entry(r *mapping.Row, status *rowStatus, x *state.DeliveryState) store.Entry {
	rec, shown := &r.Record, status.state
	e := store.Entry{
		Destination: s.destination, Row: rec.Row, EventID: rec.ID, Type: rec.Type,
		AggregateType: rec.AggregateType, AggregateID: rec.AggregateID,
		Key: rec.Key, Unordered: rec.Unordered, CreatedAt: rec.CreatedAt, Attempts: rec.Attempts,
	}
	if x != nil {
		e.Attempts, e.Class, e.Message = x.Attempts, x.Class, x.Message
		if x.LastFailure != 0 {
			e.LastFailure = time.UnixMicro(x.LastFailure).UTC()
		}
	}
	if x == nil && shown != mapping.Published || x.Is(state.Discarded) && x.LastFailure == 0 {
		if e.Message = state.StoredText(s.o.Mapping, s.o.Error, status.lastError.String); s.o.Builtin || !isForeign(status.claimedBy.String) {
			e.Class, e.Message = splitError(e.Message)
		}
	}
	failed := shown == mapping.Failed || shown == mapping.Pending && e.Message != "" && s.o.HasWorkers() && cause.Interruption(e.Class, e.Message) == ""
	if x == nil && failed && status.claimedAt.Valid && (s.o.NativeTasks || status.claimedAt.Int64 <= s.now+time.Second.Microseconds()) { // a later time stores a delay
		e.LastFailure = timeOf(status.claimedAt)
	}
	if !s.o.Builtin && !s.o.HasWorkers() {
		e.ClaimedBy = status.claimedBy.String
	}
	if e.Attempts > 0 && s.o.CountsClaims() && (shown == mapping.Published || shown == mapping.Publishing) {
		e.Attempts-- // the attempt that succeeded or is in flight
	}
	s.setState(&e, r, status, x)
	e.Interrupted = x != nil && x.Redeliver && e.State != store.InHand && e.State != store.Published
	return e
}

// setState sets State, Reason and DueIn. The first case that applies takes precedence.
func (s *snapshot) setState(e *store.Entry, r *mapping.Row, status *rowStatus, x *state.DeliveryState) {
	rec, shown := &r.Record, status.state
	open := shown == mapping.Pending || mapping.IsUnselected(shown)
	young, next := s.o.Where.UntilAged(r, s.now), r.NextAttempt
	if s.o.DelaysInClaimedAt() && status.claimedAt.Valid {
		next = status.claimedAt.Int64 + s.o.RetryDelay(rec.Type).Microseconds()
	}
	switch head := s.live.Heads[rec.Key]; {
	case x.Is(state.Discarded) && !open, shown == mapping.Discarded:
		e.State = store.Discarded
	case shown == mapping.Excluded, s.excludesAll && open:
		e.State, e.Reason = store.Excluded, store.ReasonBeforeStart
	case shown == mapping.Published:
		e.State, e.Reason = store.Published, s.result(status)
	case shown == mapping.Failed, x.Is(state.Failed) && open, x.Isolated():
		e.State = store.Failed
	case shown == mapping.Held:
		e.Reason = "kept back by " + strings.Join(s.o.Except, " or ")
	case shown == mapping.Unmapped:
		e.Reason = store.ReasonUnmappedStatus
	case s.inFlight[r.Key], x.Is(state.Publishing) && x.Slow, shown == mapping.Publishing && !x.Is(state.Publishing) && !x.InPlace():
		e.State = store.InHand
	case shown == mapping.Unmatched:
		e.Reason = store.ReasonWhere
	case shown == mapping.Expired:
		e.Reason = store.ReasonExpired
	case x.Is(state.Waiting), x.Is(state.Publishing):
		e.State, e.Reason, e.DueIn = store.Waiting, "retry", max(0, mapping.Duration(x.Due-s.now))
	case next > s.now && rec.Attempts == 0 && e.Class != state.ClassDeferred:
		e.State, e.Reason, e.DueIn = store.Scheduled, "due later", mapping.Duration(next-s.now)
	case next > s.now:
		e.State, e.Reason, e.DueIn = store.Waiting, "retry", mapping.Duration(next-s.now)
	case rec.AvailableAt.UnixMicro() > s.now:
		e.State, e.Reason, e.DueIn = store.Scheduled, "due later", max(young, mapping.Duration(rec.AvailableAt.UnixMicro()-s.now))
	case young > 0:
		e.State, e.Reason, e.DueIn = store.Scheduled, store.ReasonMinAge, young
	case s.live.Blocks(rec.Key, r.Key) && head.Key != r.Key:
		e.State, e.Reason = store.Pending, "held behind "+s.o.Keys.RowID(head.Key)
	case s.unmapped != nil && s.unmapped.Blocks(rec.Key, r.Key):
		e.State, e.Reason = store.Pending, "held behind "+s.o.Keys.RowID(s.unmapped.Blockers[rec.Key])
	default:
		e.State, e.Reason = store.Pending, reasonNew
	}
}
