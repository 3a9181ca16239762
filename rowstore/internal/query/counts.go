package query

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Limits on the pending rows that are counted without their states.
const (
	countBeforeSampling = 100_000
	countUnsampled      = 1_000_000 // rows that are not in the order of an integer ID cannot be sampled
)

// counter adds up the rows of a destination by state.
type counter struct {
	snap       *snapshot
	orphans    []mapping.SortKey               // sorted
	unheld     store.LaneSet                   // lanes without a live owner
	blocked    map[string]bool                 // ordering keys
	queues     queueCounts                     // empty for events
	unfinished map[mapping.SortKey]store.State // the tasks that were added
	total      store.DestinationStatus
}

// countDestination returns the leases and the counts of the destination. orphans must be sorted.
func countDestination(ctx context.Context, s *snapshot, orphans []mapping.SortKey) (store.DestinationStatus, error) {
	leases, err := readLeases(ctx, s.o)
	c := &counter{snap: s, orphans: orphans, unheld: store.Unheld(leases), blocked: map[string]bool{}, queues: queueCounts{},
		unfinished: map[mapping.SortKey]store.State{},
		total: store.DestinationStatus{Name: s.destination, Leases: leases, FailedByType: map[string]int64{},
			Ages: &store.BacklogAges{ByType: map[string]time.Duration{}}}}
	s.taskColumns.queues = s.o.NativeTasks
	if err == nil && !s.excludesAll {
		err = c.countUnfinished(ctx)
	}
	c.total.Queues, c.total.FirstTasks = c.listQueues(), c.firstTasks()
	if err == nil {
		err = c.countExcluded(ctx)
	}
	if err == nil {
		err = c.countUnselected(ctx)
	}
	return c.total, err
}

// countedRange describes rows that an index returns in order.
type countedRange struct {
	mapping.Range
	order string
	byID  bool // the order is that of the IDs
}

func (r countedRange) from() string { return r.From() + r.order }

func (c *counter) countUnfinished(ctx context.Context) (err error) {
	o, d := c.snap.o, &c.total
	if o.HasWorkers() && o.Status != nil && o.DueKey != nil {
		err = c.countPendingTasks(ctx)
	} else {
		err = c.countPending(ctx)
	}
	if err == nil && o.MarksClaims() {
		err = c.countClaimed(ctx)
	}
	switch {
	case err != nil:
	case o.Builtin:
		err = c.countFailed(ctx)
	case o.HasFailedStatus():
		err = c.countFailedRows(ctx)
	}
	d.BlockedKeys.N = int64(len(c.blocked))
	return err
}

func (c *counter) countClaimed(ctx context.Context) error {
	claimed, err := c.snap.claimed(ctx)
	if err != nil {
		return err
	}
	c.total.Publishing.Estimate = c.snap.located.Partial
	_, err = c.countRows(ctx, claimed.From()+` limit ?`, claimed.Args, &c.total.Publishing)
	return err
}

func (c *counter) countFailedRows(ctx context.Context) error {
	failed, err := c.snap.failed(ctx)
	if err != nil {
		return err
	}
	from := failed.From() + ` limit ?`
	if !c.snap.located.Scanned() {
		from = failed.Table + ` where ` + firstFailed(c.snap.o)
	}
	c.total.Failed.Estimate = c.snap.located.Partial
	c.total.FailedUnknown = c.snap.located.Unknown()
	_, err = c.countRows(ctx, from, failed.Args, &c.total.Failed)
	return err
}

func (c *counter) countPending(ctx context.Context) error {
	o := c.snap.o
	if o.AvailableAt != "" {
		at := o.Qualified(o.AvailableAt)
		for _, where := range o.Where.PendingRanges() {
			if _, err := c.countRows(ctx, o.ByStatus+` where `+where+` and `+at+` is not null order by `+at+indexLimit(o), nil, &c.total.Scheduled); err != nil {
				return err
			}
		}
	}
	sorted, terms := cmp.Or(cmp.Or(o.Order...), o.ID), o.Keys.OrderTerms()
	if o.OldestFirst() && hasRandomIDs(o.Mapping) {
		sorted, terms = o.CreatedAt, []string{o.Times.SortBy(o.CreatedAt)}
	}
	for _, r := range o.Where.PendingByStatus(sorted) {
		r = o.Where.OnlyUndelayed(r, sorted)
		if err := c.countUndelayed(ctx, countedRange{r, ` order by ` + strings.Join(slices.Concat(r.Lead, terms), `, `), canSample(o)}); err != nil {
			return err
		}
	}
	return nil
}

func (c *counter) countUndelayed(ctx context.Context, r countedRange) error {
	o, d := c.snap.o, &c.total
	next, err := c.countRows(ctx, r.from()+` limit ?`, r.Args, &d.Pending)
	if err != nil || next == nil {
		return err
	}
	c.stopAt(next)
	if !r.byID {
		r.order = ``
	}
	rest, err := countBeyond(ctx, o, r, countCap)
	d.Pending = d.Pending.Add(rest)
	return err
}

// countRows adds up to countCap rows. If there are more, it returns the next one, and capped becomes an
// estimate. from ends with a LIMIT clause.
func (c *counter) countRows(ctx context.Context, from string, args []any, capped *store.Count) (next *entryRow, err error) {
	rows, err := c.snap.entries(ctx, c.snap.o.Records.Bare, from, append(slices.Clip(args), countCap+1)...)
	if len(rows) > countCap {
		next, rows = &rows[countCap], rows[:countCap]
		capped.Estimate = true
	}
	for i := range rows {
		c.add(&rows[i])
	}
	return next, err
}

// stopAt records the first pending row of a range that is not examined.
func (c *counter) stopAt(r *entryRow) {
	c.total.Ages.Unexamined = max(c.total.Ages.Unexamined, c.age(&r.entry))
}

func (c *counter) age(e *store.Entry) time.Duration {
	if e.CreatedAt.IsZero() {
		return 0
	}
	return max(0, time.Duration(c.snap.now-e.WaitingSince().UnixMicro())*time.Microsecond)
}

// indexLimit returns the LIMIT clause for rows in the order of an index. It hides the number from
// PostgreSQL, which would read and sort the whole range unless it expects many more rows than that.
func indexLimit(o *state.Outbox) string {
	if o.Kind() == outrider.Postgres {
		return ` limit (select ?::bigint)`
	}
	return ` limit ?`
}

// firstFailed returns the condition and the LIMIT clause for the first failed rows.
func firstFailed(o *state.Outbox) string {
	status, failed := o.Status.Column, o.Status.Failed
	if o.Kind() != outrider.Postgres || !o.LeadsIndex(status) || failed == "NULL" {
		return o.Where.StatusIs(failed) + ` limit ?`
	}
	// With a single value, PostgreSQL ignores the order, and can choose an index that also has the scheduled rows.
	return o.Where.StatusIn([]string{failed, failed}) + o.IndexOrder(status) + indexLimit(o)
}

func (c *counter) add(r *entryRow) {
	e, d := &r.entry, &c.total
	age := c.age(e)
	if c.snap.o.HasWorkers() && (isUndelivered(e.State) || e.State == store.Scheduled) {
		c.unfinished[r.Key] = e.State
	}
	if isUndelivered(e.State) {
		d.OldestPending = max(d.OldestPending, age)
		d.Ages.ByType[e.Type] = max(d.Ages.ByType[e.Type], age)
	}
	switch e.State {
	case store.Pending:
		if d.Pending.N++; c.snap.o.HasWorkers() {
			c.queues.add(r.queue, 1)
			c.addToOrder(r)
		}
		if head := c.snap.live.Heads[e.Key]; e.Reason != reasonNew && (head == nil || !cause.KeyAdvances(head.Is(state.Publishing), head.Class, head.Message)) {
			c.blocked[e.Key] = true
			d.OldestBlocked = max(d.OldestBlocked, age)
		}
	case store.InHand:
		d.Publishing.N++
		if first := d.Ages.FirstPublishing; age > 0 && (first.IsZero() || e.WaitingSince().Before(first)) {
			d.Ages.FirstPublishing = e.WaitingSince()
		}
		if c.stuck(r) {
			d.Stuck.N++
		}
	case store.Waiting:
		d.Waiting.N++
	case store.Scheduled:
		d.Scheduled.N++
	case store.Failed:
		d.Failed.N++
		d.FailedByType[e.Type]++
		d.OldestFailed = max(d.OldestFailed, age)
	}
}

// stuck reports whether a claimed row has no live owner. Tasks have no leases. Without
// claimed_at, an orphan cannot be distinguished from another publisher's current work.
func (c *counter) stuck(r *entryRow) bool {
	_, orphan := slices.BinarySearch(c.orphans, r.Key)
	return orphan && c.snap.o.ClaimedAt != "" || c.unheld.Has(r.Record.Lane) && !c.snap.o.HasWorkers()
}

// countFailed counts the FAILED rows of a table whose status column alone identifies them.
func (c *counter) countFailed(ctx context.Context) error {
	o, d := c.snap.o, &c.total
	var eventType sql.NullString
	var created sql.NullInt64
	var unique int64
	hasUniqueKey := `0`
	if o.NativeTasks {
		hasUniqueKey = `case when unique_key is null then 0 else 1 end`
	}
	return o.DB.Rows(ctx, func(r *sql.Rows) error {
		if d.Failed.Estimate = d.Failed.N >= countCap; d.Failed.Estimate {
			return nil
		}
		err := r.Scan(&eventType, &created, &unique)
		d.Failed.N++
		d.FailedUnique += unique
		d.FailedByType[eventType.String]++
		if created.Valid {
			d.OldestFailed = max(d.OldestFailed, mapping.Duration(c.snap.now-created.Int64))
		}
		return err
	}, `select `+o.Text(o.Type)+`, `+o.Times.Micros(o.CreatedAt)+`, `+hasUniqueKey+` from `+o.ByStatus+` where `+firstFailed(o), countCap+1)
}

// countUnselected sets Expired. It also adds the rows that are FAILED only in their delivery state,
// and that countUnfinished has missed because they have expired or do not match.
func (c *counter) countUnselected(ctx context.Context) error {
	o := c.snap.o
	if o.Where.Selected() == `` {
		return nil
	}
	failed, err := state.ReadKeys(o.DB.With(ctx), `select row_id from `+o.States.ByLive()+` where source = ? and live = 1 and state = ? limit ?`,
		o.Source, state.Failed, mapping.MaxBatch)
	if err != nil {
		return err
	}
	expired, args := o.Where.Expired, []any(nil)
	if len(failed) > 0 {
		var in string
		in, args = o.Keys.In(failed)
		rows, err := c.snap.entries(ctx, o.Records.Bare, o.ByID+` where `+o.Narrow(in, o.Where.Open+` and `+mapping.Unless(o.Where.Selected())), args...)
		if err != nil {
			return err
		}
		for i := range rows {
			c.add(&rows[i])
		}
		expired += ` and not (` + in + `)`
	}
	if o.ExpiresAt == "" {
		return nil
	}
	var n int64
	err = o.DB.Row(ctx, []any{&n}, `select count(*) from (select 1 as one from `+o.ByStatus+` where `+expired+` limit ?) x`, append(args, countCap+1)...)
	c.total.Expired = store.Count{N: min(n, countCap), Estimate: n > countCap}
	return err
}

// countExcluded sets Excluded and IncludeSQL.
func (c *counter) countExcluded(ctx context.Context) error {
	o := c.snap.o
	if o.Delivered != mapping.ByNote {
		return nil
	}
	const from = `from {done} where done_at = ` + mapping.ExcludedAt + ` and source = `
	var n int64
	err := o.DB.Row(ctx, []any{&n}, `select count(*) from (select 1 as one `+from+`? limit ?) x`, o.Source, countCap+1)
	if n > 0 {
		c.total.Excluded = store.Count{N: min(n, countCap), Estimate: n > countCap}
		c.total.IncludeSQL = o.DB.Bind(`delete `+from) + o.Literal(o.Source)
	}
	return err
}

func canSample(o *state.Outbox) bool {
	return o.IDColumn.Class == sqldb.Integer && len(o.OrderColumns) == 0
}

// countBeyond estimates the number of rows in a range, less those that were counted.
func countBeyond(ctx context.Context, o *state.Outbox, r countedRange, counted int64) (store.Count, error) {
	id, edge, limit := `0`, `min`, int64(countUnsampled)
	if canSample(o) {
		id, limit = o.Quote(o.ID), countBeforeSampling
	}
	if r.byID {
		edge = `max`
	}
	var n int64
	var start sql.NullString
	err := o.DB.Row(ctx, []any{&n, &start}, `select count(*), `+edge+`(outrider_id)
		from (select `+id+` as outrider_id from `+r.from()+` limit ?) counted`, r.With(limit)...)
	count := store.Count{N: max(0, n-counted), Estimate: true, Approximate: n < limit}
	last, unsigned := strconv.ParseInt(start.String, 10, 64)
	if err != nil || n < limit || !canSample(o) || unsigned != nil {
		return count, err
	}
	rows := ` from ` + o.ByID + ` where ` + id + ` between ` + o.Placeholder(o.IDColumn) + ` and ` + o.Placeholder(o.IDColumn)
	n, err = streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (sample streamscan.Sample, err error) {
		err = o.DB.Row(ctx, []any{&sample.Rows, &sample.Matches, &sample.First, &sample.Last, &sample.Highest}, `
			select count(*), count(outrider_match), coalesce(min(outrider_id), 0), coalesce(max(outrider_id), 0), coalesce((select max(`+id+`)`+rows+`), 0)
			from (select `+id+` as outrider_id, case when `+r.Where+` then 1 end as outrider_match`+rows+` order by `+o.Keys.OrderBy()+` limit ?) sample`,
			append([]any{from, to}, r.With(from, to, limit)...)...)
		return sample, err
	}, last+1)
	if !r.byID { // the samples include the rows that were counted
		n = max(0, n-limit)
	}
	return count.Add(store.Count{N: n, Approximate: true}), err
}
