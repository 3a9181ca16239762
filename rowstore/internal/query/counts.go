package query

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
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
	snap    *snapshot
	orphans []mapping.SortKey // sorted
	unheld  store.LaneSet     // lanes without a live owner
	blocked map[string]bool   // ordering keys
	total   store.DestinationStatus
}

// countDestination returns the leases and the counts of the destination. orphans must be sorted.
func countDestination(ctx context.Context, s *snapshot, orphans []mapping.SortKey) (store.DestinationStatus, error) {
	leases, err := readLeases(ctx, s.o)
	c := &counter{snap: s, orphans: orphans, unheld: store.Unheld(leases), blocked: map[string]bool{},
		total: store.DestinationStatus{Name: s.destination, Leases: leases, FailedByType: map[string]int64{}}}
	if err == nil && !s.excludesAll {
		err = c.countUnfinished(ctx)
	}
	if err == nil {
		err = c.countExcluded(ctx)
	}
	if err == nil {
		err = c.countUnselected(ctx)
	}
	return c.total, err
}

func (c *counter) countUnfinished(ctx context.Context) error {
	type part struct {
		where  string
		capped *store.Count // becomes an estimate if the part exceeds countCap
	}
	o, d := c.snap.o, &c.total
	undelayed := o.Where.Pending + o.Where.Undelayed()
	var parts []part
	if o.AvailableAt != "" {
		parts = append(parts, part{o.Where.Pending + ` and ` + o.Quote(o.AvailableAt) + ` is not null order by ` + o.Qualified(o.AvailableAt), &d.Scheduled})
	}
	parts = append(parts, part{undelayed + ` order by ` + o.Keys.OrderBy(), &d.Pending})
	if o.MarksClaims() {
		parts = append(parts, part{o.Where.Claimed, &d.Publishing})
	}
	if o.Builtin {
		if err := c.countFailed(ctx); err != nil {
			return err
		}
	} else if o.HasFailedStatus() {
		parts = append(parts, part{o.Where.StatusIs(o.Status.Failed), &d.Failed})
	}
	for _, p := range parts {
		rows, err := c.snap.entries(ctx, o.Records.Bare, o.ByStatus+` where `+p.where+` limit ?`, countCap+1)
		if err != nil {
			return err
		}
		if len(rows) > countCap {
			rows, p.capped.Estimate = rows[:countCap], true
		}
		for i := range rows {
			c.add(&rows[i])
		}
	}
	if d.Pending.Estimate {
		rest, err := countBeyondCap(ctx, o, undelayed)
		if err != nil {
			return err
		}
		d.Pending = d.Pending.Add(rest)
	}
	d.BlockedKeys.N = int64(len(c.blocked))
	return nil
}

func (c *counter) add(r *entryRow) {
	e, d := &r.entry, &c.total
	var age time.Duration
	if !e.CreatedAt.IsZero() {
		age = max(0, time.Duration(c.snap.now-e.CreatedAt.UnixMicro())*time.Microsecond)
	}
	switch e.State {
	case store.Pending:
		d.Pending.N++
		d.OldestPending = max(d.OldestPending, age)
		if head := c.snap.live.Heads[e.Key]; e.Reason != reasonNew && (head == nil || !cause.IsRelease(head.Class, head.Message)) {
			c.blocked[e.Key] = true
			d.OldestBlocked = max(d.OldestBlocked, age)
		}
	case store.InHand:
		d.Publishing.N++
		d.OldestPending = max(d.OldestPending, age)
		if c.stuck(r) {
			d.Stuck.N++
		}
	case store.Waiting:
		d.Waiting.N++
		d.OldestPending = max(d.OldestPending, age)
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
	return o.DB.Rows(ctx, func(r *sql.Rows) error {
		if d.Failed.Estimate = d.Failed.N >= countCap; d.Failed.Estimate {
			return nil
		}
		err := r.Scan(&eventType, &created)
		d.Failed.N++
		d.FailedByType[eventType.String]++
		if created.Valid {
			d.OldestFailed = max(d.OldestFailed, mapping.Duration(c.snap.now-created.Int64))
		}
		return err
	}, `select `+o.Text(o.Type)+`, `+o.Times.Micros(o.CreatedAt)+` from `+o.ByStatus+` where `+o.Where.StatusIs(o.Status.Failed)+` limit ?`, countCap+1)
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

// countBeyondCap estimates the number of rows that satisfy a condition, less the first countCap.
func countBeyondCap(ctx context.Context, o *state.Outbox, where string) (store.Count, error) {
	id, order, limit := `0`, ``, int64(countUnsampled)
	if o.IDColumn.Class == sqldb.Integer && len(o.OrderColumns) == 0 {
		id, order, limit = o.Quote(o.ID), ` order by `+o.Keys.OrderBy(), countBeforeSampling
	}
	var n int64
	var highest sql.NullString
	err := o.DB.Row(ctx, []any{&n, &highest}, `select count(*), max(outrider_id)
		from (select `+id+` as outrider_id from `+o.ByStatus+` where `+where+order+` limit ?) counted`, limit)
	count := store.Count{N: max(0, n-countCap), Estimate: true, Approximate: n < limit}
	last, unsigned := strconv.ParseInt(highest.String, 10, 64)
	if err != nil || n < limit || order == `` || unsigned != nil {
		return count, err
	}
	rows := ` from ` + o.ByID + ` where ` + id + ` between ` + o.Placeholder(o.IDColumn) + ` and ` + o.Placeholder(o.IDColumn)
	n, err = streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (sample streamscan.Sample, err error) {
		err = o.DB.Row(ctx, []any{&sample.Rows, &sample.Matches, &sample.First, &sample.Last, &sample.Highest}, `
			select count(*), count(outrider_match), coalesce(min(outrider_id), 0), coalesce(max(outrider_id), 0), coalesce((select max(`+id+`)`+rows+`), 0)
			from (select `+id+` as outrider_id, case when `+where+` then 1 end as outrider_match`+rows+order+` limit ?) sample`, from, to, from, to, limit)
		return sample, err
	}, last+1)
	return count.Add(store.Count{N: n, Approximate: true}), err
}
