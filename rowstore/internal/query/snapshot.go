package query

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// snapshot has what one call needs, besides a row itself, to determine the row's state. Its parts
// are read by separate queries, not in one transaction.
type snapshot struct {
	o         *state.Outbox
	survey    *tablecheck.Survey
	freshness tablecheck.Freshness

	now         int64 // the database's time, in microseconds
	number      int64 // of the outbox, or 0 before it is registered
	destination string
	known       bool // the destination is registered or expected
	excludesAll bool // the first relay will exclude the existing rows
	deletions   state.DeletionCount
	inFlight    map[mapping.SortKey]bool
	live        *state.StateSet      // only the rows that loadLive has read
	unmapped    *tablecheck.Unmapped // nil before loadUnmapped
	located     *tablecheck.Located  // nil before locate
	taskColumns taskColumns          // zero if the entries need no details
}

// entryRow is a row with the entry that operators see.
type entryRow struct {
	mapping.Row
	entry store.Entry
	queue queueKey // of a task

	behindNewFor time.Duration // see store.TaskDetails
}

func (in *Inspector) snapshot(ctx context.Context) (*snapshot, error) {
	o := in.o
	s := &snapshot{o: o, survey: in.survey, live: state.NewStateSet(o.Keys)}
	err := o.DB.Row(ctx, []any{&s.now, &s.number, &s.destination, &s.deletions.Rows, &s.deletions.First, &s.deletions.Last}, `
		select `+o.Now()+`, coalesce(max(number), 0), coalesce(max(destination), ''), `+o.Deletions.Columns()+` from {sources} where source = ?`, o.Source)
	if err != nil {
		return nil, err
	}
	if expected := o.Sources.Expected; s.destination == "" && expected.Name != "" {
		s.destination, s.excludesAll = expected.Name, o.Delivered == mapping.ByNote && expected.FromNow
	}
	if s.known = s.destination != ""; !s.known && o.HasWorkers() {
		s.destination = state.DefaultTaskDestination
	}
	s.inFlight, err = o.Claims.InFlight(o.DB.With(ctx))
	return s, err
}

// loadLive adds the live delivery state rows that satisfy a condition.
func (s *snapshot) loadLive(ctx context.Context, where string, args ...any) error {
	return s.o.States.EachLive(s.o.DB.With(ctx), s.live.Add, ` and `+where, args...)
}

// loadUnmapped searches for rows with an unmapped status, unless it has done so.
func (s *snapshot) loadUnmapped(ctx context.Context) (err error) {
	if s.unmapped == nil {
		s.unmapped, err = s.survey.Find(ctx, s.freshness)
	}
	return err
}

// locate sets s.located, unless it has done so.
func (s *snapshot) locate(ctx context.Context) error {
	if s.located != nil {
		return nil
	}
	located, err := s.survey.Scans.Locate(ctx, s.freshness)
	if err == nil {
		s.located = &located
	}
	return err
}

// claimed returns the rows with the claimed status, including those that relays have claimed since a scan.
func (s *snapshot) claimed(ctx context.Context) (mapping.Range, error) {
	if err := s.locate(ctx); err != nil {
		return mapping.Range{}, err
	}
	known, err := s.changedSinceScan(ctx, `live = 1 and state in ('PUBLISHING', 'WAITING')`)
	return s.located.Claimed(slices.AppendSeq(known, maps.Keys(s.inFlight))...), err
}

// failed is like claimed for the failed status.
func (s *snapshot) failed(ctx context.Context) (mapping.Range, error) {
	if err := s.locate(ctx); err != nil {
		return mapping.Range{}, err
	}
	known, err := s.changedSinceScan(ctx, `live in (0, 1) and state = 'FAILED'`)
	return s.located.Failed(known...), err
}

// changedSinceScan returns the rows that failed last among those whose delivery state satisfies a condition.
func (s *snapshot) changedSinceScan(ctx context.Context, where string) ([]mapping.SortKey, error) {
	if !s.located.Scanned() {
		return nil, nil
	}
	o := s.o
	return state.ReadKeys(o.DB.With(ctx), `select row_id from `+o.States.ByLive()+` where source = ? and `+where+` order by last_failed desc limit ?`, o.Source, countCap+1)
}

// loadBlockers reads what can block the pending rows of some ordering keys.
func (s *snapshot) loadBlockers(ctx context.Context, eventKeys map[string]bool) error {
	if len(eventKeys) == 0 {
		return nil
	}
	where, args := `1 = 1`, []any(nil)
	if len(eventKeys) <= stepRows { // a longer list costs more than reading all blockers
		var values []any
		for key := range eventKeys {
			values = append(values, []byte(key))
		}
		where, args = s.o.InList(`event_key`, `bytea`, values)
	}
	if err := s.loadLive(ctx, `holds = 1 and `+where, args...); err != nil {
		return err
	}
	return s.loadUnmapped(ctx)
}

// entries reads rows with their entries. columns is Records.Full or Records.Bare, and from is the
// part of the query that follows FROM.
func (s *snapshot) entries(ctx context.Context, columns, from string, args ...any) ([]entryRow, error) {
	o := s.o
	var rows []entryRow
	var statuses []rowStatus
	var status rowStatus
	var lastFlag []byte
	reader := o.Records.Reader(s.number, &lastFlag, &status.state, &status.lastError, &status.result, &status.claimedBy, &status.claimedAt)
	taskList, taskDest := s.taskColumns.selectInto(o.Mapping, &status.task)
	reader.Also(taskDest...)
	scan := func(r *sql.Rows) error {
		if len(rows) == cap(rows) { // append would grow by a quarter, and copy each large element five times
			rows = append(make([]entryRow, 0, nextCapacity(len(rows))), rows...)
		}
		rows = append(rows, entryRow{})
		err := reader.Scan(r, &rows[len(rows)-1].Row)
		if key := status.task.failedKey; key.Valid {
			rows[len(rows)-1].Record.AggregateID = key.String
		}
		statuses = append(statuses, status)
		return err
	}
	err := sqldb.Repeat(func() error {
		rows, statuses = nil, nil
		return o.DB.Rows(ctx, scan, `select `+columns+`, `+o.Flags.Last()+`, `+statusColumns(o.Mapping, s.taskColumns.wholeResult)+taskList+` from `+from, args...)
	})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	read := make([]*mapping.Row, len(rows))
	for i := range rows {
		read[i] = &rows[i].Row
	}
	if err := o.Records.Evaluate(o.DB.With(ctx), read...); err != nil {
		return nil, err
	}
	pendingKeys := map[string]bool{}
	for i := range rows {
		if key := rows[i].Record.Key; statuses[i].state == mapping.Pending && key != "" {
			pendingKeys[key] = true
		}
	}
	var states map[mapping.SortKey]*state.DeliveryState
	err = o.DB.Read(ctx, func(t *state.Tx) (err error) {
		states, err = o.States.Read(t, keysOf(rows), ``)
		return err
	})
	if err == nil {
		err = s.loadBlockers(ctx, pendingKeys)
	}
	if err != nil {
		return nil, err
	}
	for i := range rows {
		rows[i].entry = s.entry(&rows[i].Row, &statuses[i], states[rows[i].Key])
		rows[i].queue = newQueueKey(rows[i].entry.Type, statuses[i].task.group.String, int(statuses[i].task.priority.Int64))
		rows[i].behindNewFor = s.behindNewFor(&rows[i], &statuses[i])
		if s.taskColumns.tasks {
			rows[i].entry.Task = s.taskDetails(&rows[i], &statuses[i])
		}
	}
	if err := s.setFailureTasks(ctx, rows); err != nil {
		return nil, err
	}
	err = s.setReplayTimes(ctx, rows, mapping.SortKey(lastFlag))
	for i := range rows {
		if s.taskColumns.tasks && o.NativeTasks {
			setSnooze(&rows[i].entry, &statuses[i])
		}
	}
	return rows, err
}

// setReplayTimes sets Entry.ReplayedAt of the undelivered rows. Rows after lastFlag need no query.
func (s *snapshot) setReplayTimes(ctx context.Context, rows []entryRow, lastFlag mapping.SortKey) error {
	var keys []mapping.SortKey
	for i := range rows {
		if rows[i].Key <= lastFlag && isUndelivered(rows[i].entry.State) {
			keys = append(keys, rows[i].Key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return s.o.DB.Read(ctx, func(t *state.Tx) error {
		flags, err := s.o.Flags.Read(t, keys)
		for i := range rows {
			if at := flags[rows[i].Key].ReplayedAt; at != 0 {
				rows[i].entry.ReplayedAt = time.UnixMicro(at).UTC()
			}
		}
		return err
	})
}

func isUndelivered(s store.State) bool {
	return s == store.Pending || s == store.InHand || s == store.Waiting
}

func keysOf(rows []entryRow) []mapping.SortKey {
	keys := make([]mapping.SortKey, len(rows))
	for i := range rows {
		keys[i] = rows[i].Key
	}
	return keys
}

// nextCapacity doubles a capacity. From a tenth of countCap, it allows for exactly the rows of a capped
// count, which a relay reads periodically while it drains a backlog.
func nextCapacity(n int) int {
	if n > countCap/10 && n <= countCap {
		return countCap + 1
	}
	return 2*n + 1
}
