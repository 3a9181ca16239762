package query

import (
	"context"
	"database/sql"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

const (
	// backlogRows is how many rows all long ranges together count one by one. Each counts at least minBacklogRows.
	backlogRows, minBacklogRows = 50_000, 1000
	// minSampled is how many sampled rows a queue needs for an estimate of its own.
	minSampled = 50
)

// taskBacklog divides a long backlog of outbox_tasks into its queues, with a bounded number of reads.
//
// It counts the first rows by queue. If there are more, a sample of the table gives the size of each type and of its large groups.
// A sample misses or inflates a small group, so groupWalk counts those in an index, where it can skip the large ones.
type taskBacklog struct {
	snap   *snapshot
	ranges []countedRange

	cut     []countedRange  // the ranges that have more rows than were counted
	types   map[string]bool // of their rows
	firstID int64           // the lowest that was counted in them
	counted queueCounts     // in them
	sampled map[queueKey]sampledQueue
}

type sampledQueue struct {
	rows     int64
	estimate float64
}

func newTaskBacklog(s *snapshot) *taskBacklog {
	return &taskBacklog{snap: s, types: map[string]bool{}, firstID: math.MaxInt64, counted: queueCounts{}, sampled: map[queueKey]sampledQueue{}}
}

// complete adds the ranges to queues, which has the tasks of all other ranges.
func (b *taskBacklog) complete(ctx context.Context, queues queueCounts) error {
	left := int64(backlogRows)
	for _, r := range b.ranges {
		n, err := b.count(ctx, r, max(left, minBacklogRows), queues)
		if left -= n; err != nil {
			return err
		}
	}
	if len(b.cut) == 0 {
		return nil
	}
	if _, err := streamscan.Estimate(ctx, b.sample, b.firstID); err != nil {
		return err
	}
	totals := b.estimate(queues)
	if b.snap.taskColumns.queues && b.snap.freshness != tablecheck.Available {
		if err := walkGroups(ctx, b.snap.o, slices.Sorted(maps.Keys(b.types)), queues, totals); err != nil {
			return err
		}
	}
	addRests(queues, totals)
	return nil
}

// columns returns the select list of a queueKey.
func (b *taskBacklog) columns() string {
	if b.snap.taskColumns.queues {
		return `task_type, group_key, priority`
	}
	return `task_type, '' as group_key, 0 as priority`
}

// count adds up to limit rows of a range to queues, and returns their number.
func (b *taskBacklog) count(ctx context.Context, r countedRange, limit int64, queues queueCounts) (total int64, err error) {
	found, firstID := queueCounts{}, b.firstID
	err = b.snap.o.DB.Rows(ctx, func(rows *sql.Rows) error {
		var key queueKey
		var n, id int64
		err := rows.Scan(&key.taskType, &key.group, &key.priority, &n, &id)
		found.add(newQueueKey(key.taskType, key.group, key.priority), n)
		firstID = min(firstID, id)
		return err
	}, `select task_type, group_key, priority, count(*), min(id) from (select id, `+b.columns()+` from `+r.from()+indexLimit(b.snap.o)+`) counted
		group by task_type, group_key, priority`, r.With(limit)...)
	if total = found.total().N; total == limit {
		b.cut, b.firstID = append(b.cut, r), firstID
	}
	for key, n := range found {
		if queues.add(key, n.N); total == limit {
			b.counted.add(key, n.N)
			b.types[key.taskType] = true
		}
	}
	return total, err
}

// sample is a streamscan.ReadSample that records the matches by queue.
func (b *taskBacklog) sample(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
	o := b.snap.o
	var conditions []string
	args := []any{from, to}
	for _, r := range b.cut {
		conditions, args = append(conditions, `(`+r.Where+`)`), append(args, r.Args...)
	}
	found := queueCounts{}
	between := ` from ` + o.ByID + ` where id between ` + o.Placeholder(o.IDColumn) + ` and ` + o.Placeholder(o.IDColumn)
	s.First = math.MaxInt64
	err = o.DB.Rows(ctx, func(rows *sql.Rows) error {
		var key queueKey
		var part streamscan.Sample
		err := rows.Scan(&key.taskType, &key.group, &key.priority, &part.Rows, &part.Matches, &part.First, &part.Last, &s.Highest)
		s.Rows, s.First, s.Last = s.Rows+part.Rows, min(s.First, part.First), max(s.Last, part.Last)
		found.add(newQueueKey(key.taskType, key.group, key.priority), part.Matches)
		return err
	}, `select task_type, group_key, priority, count(*), count(outrider_match), min(id), max(id), (select max(id)`+between+`)
		from (select id, `+b.columns()+`, case when `+strings.Join(conditions, ` or `)+` then 1 end as outrider_match`+between+` order by id limit ?) sample
		group by task_type, group_key, priority`, append(args, from, to, limit)...)
	for key, n := range found {
		if q := b.sampled[key]; n.N > 0 && limit > 1 { // the first call only finds the bounds
			b.sampled[key] = sampledQueue{q.rows + n.N, q.estimate + float64(n.N)*float64(s.Highest-s.First+1)/float64(s.Last-s.First+1)}
			b.types[key.taskType] = true
		}
	}
	return s, err
}

// estimate marks the counts of the types that were cut, and extends those of large queues. It returns the size of each such type.
func (b *taskBacklog) estimate(queues queueCounts) map[string]store.Count {
	totals, beyond := map[string]store.Count{}, map[string]float64{}
	for key, n := range queues {
		if b.types[key.taskType] {
			queues[key] = store.Count{N: n.N, Estimate: true}
			totals[key.taskType] = totals[key.taskType].Add(queues[key])
			beyond[key.taskType] -= float64(b.counted[key].N)
		}
	}
	for key, q := range b.sampled {
		beyond[key.taskType] += q.estimate
		if more := int64(q.estimate) - b.counted[key].N; more > 0 && q.rows >= minSampled {
			queues[key] = queues[key].Add(about(more))
		}
	}
	for taskType, more := range beyond {
		if more >= 1 {
			totals[taskType] = totals[taskType].Add(about(int64(more)))
		}
	}
	return totals
}

func about(n int64) store.Count { return store.Count{N: n, Estimate: true, Approximate: true} }

// addRests accounts for the tasks of each type that are in none of its queues.
func addRests(queues queueCounts, totals map[string]store.Count) {
	for key, n := range queues {
		if total, ok := totals[key.taskType]; ok {
			total.N -= n.N
			totals[key.taskType] = total
		}
	}
	for taskType, rest := range totals {
		if rest.N > 0 {
			queues[queueKey{taskType: taskType, rest: true}] = about(rest.N)
		}
	}
}
