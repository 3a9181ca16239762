package state

import (
	"database/sql"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Values of DeliveryState.State.
const (
	Pending    = mapping.Pending    // released by a relay or recovered after a crash; sent like a new row
	Waiting    = "WAITING"          // waits for a retry
	Publishing = mapping.Publishing // claimed for a retry, or in a slow delivery
	Failed     = mapping.Failed
	Discarded  = mapping.Discarded
)

// DeliveryState is a row of {exceptions}. It holds what the event table cannot, and only events
// that were not delivered at the first attempt have one. Times are in microseconds.
type DeliveryState struct {
	Key      mapping.SortKey
	EventKey string // the ordering key
	Lane     int
	State    string

	Live      bool // every claim reads it
	BlocksKey bool // later events of its key wait for it
	Slow      bool // its delivery continues after the claim was settled
	Redeliver bool // it may have been sent already

	Due, Waited, LastFailure int64
	Attempts                 int
	Starts                   int // crashes while it was the only event in flight
	RecoveryBatch            int // after a crash, the largest claim that may contain it
	Class, Message           string

	// An isolated row can save what the database has refused: an outcome, or the result of a task.
	refused       *refusedOutcome
	refusedResult string
}

// NewState returns a DeliveryState for a row, with an empty State.
func NewState(r *mapping.Row) *DeliveryState {
	return &DeliveryState{Key: r.Key, EventKey: r.Record.Key, Lane: r.Record.Lane, Attempts: r.Record.Attempts}
}

// SetBlocking sets Live and BlocksKey from State. unblock lets the key continue after a FAILED event.
func (x *DeliveryState) SetBlocking(spec *mapping.Spec, unblock bool) {
	x.Live, x.BlocksKey = true, x.EventKey != ""
	switch x.State {
	case Pending:
		x.BlocksKey = false
	case Failed:
		x.BlocksKey = x.BlocksKey && !unblock
		x.Live = x.BlocksKey || !spec.HasFailedStatus() // otherwise its status keeps it out of claims
	case Discarded:
		x.Live, x.BlocksKey = false, false
	}
}

// Is reports whether x has a state. x may be nil.
func (x *DeliveryState) Is(state string) bool { return x != nil && x.State == state }

// Category separates pending rows that must not share a claim. Higher categories are sent first.
type Category int

// The categories.
const (
	New      Category = iota
	Released          // its relay released it after it may have been sent
	Crashed           // it was in flight when its relay crashed
)

// Category returns the category of x's row. x may be nil.
func (x *DeliveryState) Category() Category {
	switch {
	case x == nil:
		return New
	case x.RecoveryBatch > 0:
		return Crashed
	case x.Redeliver && x.State == Pending:
		return Released
	}
	return New
}

// StateSet indexes live delivery state rows in memory.
type StateSet struct {
	Rows map[mapping.SortKey]*DeliveryState
	// Heads has the first row that blocks each ordering key.
	Heads map[string]*DeliveryState
	// Count is the number of rows that count toward store.ClaimParams.MaxExceptions.
	Count int
	// Last has, for each category, the last pending row of that or a higher category.
	Last [Crashed + 1]mapping.SortKey
	// Checksum is set by LiveStates.Read. Add does not update it.
	Checksum int64

	keys *mapping.Keys
}

// NewStateSet returns an empty set.
func NewStateSet(keys *mapping.Keys) *StateSet {
	return &StateSet{keys: keys, Rows: map[mapping.SortKey]*DeliveryState{}, Heads: map[string]*DeliveryState{}}
}

// Add adds a row.
func (s *StateSet) Add(x *DeliveryState) {
	s.Rows[x.Key] = x
	switch {
	case x.State == Pending:
		for c := New; c <= x.Category(); c++ {
			s.Last[c] = max(s.Last[c], x.Key)
		}
		return
	case x.State == Waiting, x.State == Publishing, x.BlocksKey, x.Isolated():
		s.Count++
	}
	if head := s.Heads[x.EventKey]; x.BlocksKey && (head == nil || s.keys.Precedes(x.Key, head.Key)) {
		s.Heads[x.EventKey] = x
	}
}

// Blocks reports whether a row must wait for another row of its ordering key. An isolated row does
// not block earlier rows, because it may conflict with them.
func (s *StateSet) Blocks(eventKey string, key mapping.SortKey) bool {
	head := s.Heads[eventKey]
	return head != nil && (!head.Isolated() || s.keys.Precedes(head.Key, key))
}

// DeliveryStates reads and writes the delivery state rows of one table.
type DeliveryStates struct{ recordTable[*DeliveryState] }

// Put inserts or replaces rows. An existing row keeps its EventKey and Lane.
func (s *DeliveryStates) Put(t *Tx, states []*DeliveryState) error {
	return s.put(t, states, `state`, `live`, `holds`, `slow`, `due_at`, `attempts`, `waited`, `starts`, `together`, `again`, `class`, `message`, `last_failed`)
}

// ByLive returns {exceptions} with the hint for its index on source and live. MySQL otherwise
// tends to use the primary key, which reads every FAILED row.
func (s *DeliveryStates) ByLive() string {
	return s.m.ForceIndex(`{exceptions}`, `{exceptions_live_idx}`)
}

// EachLive calls f for each live row. more is empty, or further conditions beginning with " and ".
func (s *DeliveryStates) EachLive(q sqldb.Querier, f func(*DeliveryState), more string, args ...any) error {
	return s.each(q, func(r record) { f(decodeState(r)) }, s.ByLive()+` where source = ? and live = 1`+more, args)
}

// LockedRow is a row without its content.
type LockedRow struct {
	Row
	Shown string // a value of mapping.Conditions.ShownState
}

// Lock locks some event rows after their delivery state rows, as claims do, and reads both.
func (s *DeliveryStates) Lock(t *Tx, keys []mapping.SortKey) (rows []*LockedRow, err error) {
	states, err := s.Read(t, keys, ` order by row_id`+t.ForUpdate())
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	m := s.m
	var shown string
	reader := m.Records.Reader(0, &shown)
	in, args := m.Keys.In(keys)
	err = t.Rows(func(result *sql.Rows) error {
		r := &LockedRow{}
		err := reader.Scan(result, &r.Row.Row)
		if r.State, r.Shown = states[r.Key], shown; r.State.Is(Discarded) && shown == mapping.Published {
			r.Shown = mapping.Discarded
		}
		rows = append(rows, r)
		return err
	}, `select `+m.Records.Bare+`, `+m.Where.ShownState+` from `+m.ByID+` where `+in+` order by `+m.Qualified(m.ID)+eventLock(m), args...)
	if err != nil {
		return nil, err
	}
	read := make([]*mapping.Row, len(rows))
	for i, r := range rows {
		read[i] = &r.Row.Row
	}
	return rows, m.Records.Evaluate(t, read...)
}

// eventLock is the locking clause for event rows. A ByNote table can be read-only, so it has none.
func eventLock(m *mapping.Mapping) string {
	if m.Delivered == mapping.ByNote {
		return ``
	}
	return m.ForUpdate()
}
