package query

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// readSchedules returns up to 1,000 schedules, with those that have a problem first. It returns
// none if the migration or the privilege is missing.
func readSchedules(ctx context.Context, o *state.Outbox) (schedules []store.ScheduleStatus, err error) {
	if present, err := o.Steering.Present(ctx); !present {
		return nil, err
	}
	var rows []state.ScheduleRow
	err = o.DB.Read(ctx, func(t *state.Tx) (err error) {
		rows, err = state.ReadSchedules(t, `order by problem is null, name limit 1000`)
		return err
	})
	if sqldb.IsTableDenied(err) {
		return nil, nil
	} else if err != nil {
		o.Steering.Forget()
		return nil, err
	}
	for _, r := range rows {
		s := store.ScheduleStatus{Name: r.Name, Type: r.Type, Rule: r.Rule().String(), LastAt: timeOrZero(r.LastAt), LastTask: r.LastTask}
		switch {
		case r.Lapsed() && r.Due():
			s.NextAt = timeOrZero(r.NextAt)
			s.Problem = "no running worker declares this schedule; start its worker, or delete the row from outbox_task_schedules"
		case r.Lapsed():
		case r.PlannedRule == r.RuleKey():
			s.NextAt, s.Problem = timeOrZero(r.NextAt), r.Problem
		default:
			s.Problem = "no worker has read this rule yet; that needs a running worker of its type, with the privileges that outrider migrate grants --with schedules prints"
		}
		s.Undeclared = r.Lapsed()
		schedules = append(schedules, s)
	}
	return schedules, nil
}

func timeOrZero(micros int64) time.Time {
	if micros == 0 {
		return time.Time{}
	}
	return time.UnixMicro(micros).UTC()
}
