package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// The parts of a step's query.
const (
	samePriority  = iota // the next rows of the index
	lowerPriority        // those that follow them
	listedGroup          // a new task, or one of a group that is due
	otherWork            // a task to promote or to recover
)

// surveyStep has the statements of one step of a groupSurvey.
type surveyStep struct {
	survey  *groupSurvey
	tasks   readyTasks
	finder  *finder
	every   time.Duration
	due     []groupKey
	from    surveyPosition
	records bool // the claim records an outcome of this type, so it cannot omit the type

	at        surveyPosition         // where run has ended
	starts    map[groupKey]time.Time // of the groups that run has read
	claimable bool                   // one of these is due, or there is other work
}

// query selects the groups of each part, in the order of the index, with the number of their rows.
func (s *surveyStep) query(limit int) (query string, args []any) {
	var parts []string
	add := func(part int, from string, fromArgs ...any) {
		parts = append(parts, fmt.Sprintf(`select %d as part, priority, group_key from (select priority, group_key from %s) found`, part, from))
		args = append(args, fromArgs...)
	}
	r, o, after := s.tasks, s.tasks.o, s.at.after
	add(samePriority, fmt.Sprintf(`%s and priority = %d and group_key < ? order by group_key desc limit %d`, r.from, after.priority, limit), r.with(after.group)...)
	add(lowerPriority, fmt.Sprintf(`%s and priority < %d order by priority desc, group_key desc limit %d`, r.from, after.priority, limit), r.args...)
	for _, key := range s.due {
		add(listedGroup, r.from+` and priority = ? and group_key = ? order by `+r.inGroup+` limit 1`, r.with(key.priority, key.group)...)
	}
	newest := `(select max(id) from ` + o.Quoted + `)`
	if !s.at.began.IsZero() {
		// COALESCE keeps the database from using an index on the status.
		add(listedGroup, o.ByID+` where id > ? and id <= `+newest+` and coalesce(status = 'PENDING' and task_type = ? and available_at is null, false)`,
			s.at.newest-lateRows, r.taskType)
		add(listedGroup, o.ByDue+` where status = 'PENDING' and task_type = ? and available_at > `+o.Times.NowPlus(o.NextAttempt, `?`)+` and `+o.Times.Compare(o.NextAttempt, `<=`, 0)+o.IndexOrder(o.NextAttempt),
			r.taskType, -(time.Since(s.at.began) + time.Second).Microseconds())
	}
	expired := s.finder.expiredRange(filter{onlyType: r.taskType})
	add(otherWork, s.finder.inOrder(expired)+` limit 1`, expired.args...)
	add(otherWork, r.dueWithin(0, ``)+` limit 1`)
	return `select part, priority, group_key, count(*), ` + o.Now() + `, ` + newest + `, coalesce((select changes from {sources} where source = ` + o.Literal(o.Source) + `), 0)
		from (` + strings.Join(parts, ` union all `) + `) parts group by part, priority, group_key order by part, priority desc, group_key desc`, args
}

// readSteps runs the steps of some types together. Only PostgreSQL needs a transaction, for forbidSorting.
func readSteps(ctx context.Context, o *state.Outbox, steps []*surveyStep) error {
	if len(steps) == 0 {
		return nil
	}
	run := func(tx *state.Tx) error {
		t := newClaimTx(tx, o)
		return t.together(len(steps), func(i int) error { return steps[i].run(t) })
	}
	if o.Kind() == outrider.Postgres {
		err := o.DB.WritePipelined(ctx, func(t *state.Tx) error { return errors.Join(forbidSorting(t, o.Mapping), run(t)) })
		if !errors.Is(err, sqldb.ErrNotPipelined) {
			return err
		}
	}
	return o.DB.Read(ctx, run)
}

// run reads the groups, and then their next starts.
func (s *surveyStep) run(t *claimTx) error {
	s.at = s.from
	limit, next := surveyRows, s.at
	if next.laps > 0 {
		limit = hurriedRows
	}
	query, args := s.query(limit)
	next.began, next.after = time.Now(), indexStart
	var now int64
	var rows [otherWork + 1]int
	names := map[groupKey]string{}
	err := t.Queue(func(r *sql.Rows) error {
		var part, n int
		var key groupKey
		if err := r.Scan(&part, &key.priority, &key.group, &n, &now, &next.newest, &next.changes); err != nil {
			return err
		}
		if rows[part] += n; part <= lowerPriority && rows[part] == limit && next.after == indexStart {
			next.after = key
		}
		if part != otherWork {
			names[key] = state.GroupName(s.tasks.taskType, key.group)
		}
		return nil
	}, query, args...)
	if err == nil {
		err = t.receive()
	}
	if next.after == indexStart {
		next.laps = max(0, next.laps-1)
	}
	if !s.at.began.IsZero() && next.changes != s.at.changes { // a retried task can be anywhere in the index
		next.laps = 2
	}
	s.at, s.claimable = next, rows[otherWork] > 0
	if err != nil {
		return err
	}
	return s.readStarts(t, names, now)
}

// readStarts reads the rows of some groups. now is the database's time.
func (s *surveyStep) readStarts(t *claimTx, names map[groupKey]string, now int64) (err error) {
	readAt, times := time.Now(), map[string]int64{}
	for chunk := range slices.Chunk(slices.Collect(maps.Values(names)), maxBatch) {
		if err == nil {
			err = s.tasks.o.GroupRates.QueueTimes(t.Tx, chunk, times)
		}
	}
	if err == nil {
		err = t.receive()
	}
	s.starts = map[groupKey]time.Time{}
	for key, name := range names {
		wait := time.Duration(times[name]-now) * time.Microsecond
		if wait <= 0 || wait > s.every+time.Duration(claimAhead)*time.Microsecond { // a claim lowers a time that a slower rate has left
			wait, s.claimable = 0, true
		}
		s.starts[key] = readAt.Add(wait)
	}
	return err
}
