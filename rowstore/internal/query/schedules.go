package query

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// readSchedules returns up to 1,000 schedules, with those that have a problem first. It returns
// none if the table is adopted or the privilege is missing.
func readSchedules(ctx context.Context, o *state.Outbox) (schedules []store.ScheduleStatus, err error) {
	if !o.NativeTasks {
		return nil, nil
	}
	const skips = `coalesce((select k.next_at from {rates} k where k.source = ? and k.name = s.name), 0)`
	lastTask := `s.last_task_id`
	if o.Kind() == outrider.MySQL {
		lastTask = `unhex(replace(s.last_task_id, '-', ''))`
	}
	err = o.DB.Read(ctx, func(t *state.Tx) error {
		schedules = nil
		return t.Rows(func(result *sql.Rows) error {
			var r state.ScheduleRow
			var skipped, firstSkip int64
			var lastStatus string
			err := result.Scan(append(r.Fields(), &skipped, &firstSkip, &lastStatus)...)
			s := scheduleStatus(r)
			s.Skipped, s.LastUnfinished = skipped, lastStatus == o.Status.Pending || lastStatus == o.Status.Publishing
			if s.LastUnfinished && firstSkip > r.LastAt {
				s.SkippingSince = timeOrZero(firstSkip)
			}
			schedules = append(schedules, s)
			return err
		}, `select `+state.ScheduleColumns(t)+`, `+skips+`, `+skips+`,
				coalesce((select x.status from `+o.Quoted+` x where x.task_id = `+lastTask+` limit 1), '')
			from {schedules} s order by problem is null, name limit 1000`, state.SkipCounts, state.FirstSkips)
	})
	if sqldb.IsTableDenied(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return schedules, nil
}

func scheduleStatus(r state.ScheduleRow) store.ScheduleStatus {
	s := store.ScheduleStatus{Name: r.Name, Type: r.Type, Rule: r.Rule().String(), Off: r.Rule().Off(),
		LastAt: timeOrZero(r.LastAt), LastTask: r.LastTask, Undeclared: r.Lapsed()}
	switch {
	case s.Off: // It has no next occurrence, and needs no worker.
	case r.Lapsed() && r.Due():
		s.NextAt = timeOrZero(r.NextAt)
		s.Problem = "no running worker declares this schedule; declare it again, or start its worker; if it is obsolete, delete its row from outbox_task_schedules"
	case r.Lapsed():
	case r.PlannedRule == r.RuleKey():
		s.NextAt, s.Problem = timeOrZero(r.NextAt), r.Problem
	default:
		s.Problem = "no worker has read this rule yet; that needs a running worker of its type, with the privileges that outrider migrate grants --with schedules prints"
	}
	return s
}

func timeOrZero(micros int64) time.Time {
	if micros == 0 {
		return time.Time{}
	}
	return time.UnixMicro(micros).UTC()
}
