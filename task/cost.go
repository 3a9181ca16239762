package task

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/store"
)

// Cost limits a quantity of which each task uses a different amount, such as the tokens of an AI API:
//
//	task.Cost{Rate: 200_000.0 / 60, Estimate: 1500}
//
// Each start is charged the estimate. If the handler calls ReportCost, the difference moves later starts, by at most
// an hour in all. A deferred or snoozed task that reports nothing costs nothing.
type Cost struct {
	// Rate is the amount per second, across all workers. 0: no limit.
	Rate float64

	// Estimate is required with Rate, and can be at most the amount of one hour. See also Type.CostEstimate.
	Estimate float64
}

func (c Cost) validate() error {
	if c != (Cost{}) && !(c.Rate > 0 && c.Estimate > 0) {
		return errors.New("task: Config.Cost requires a positive Rate and Estimate")
	}
	return nil
}

// chargeOf returns how long each start of a type uses the rate. override is Type.CostEstimate.
func (c Cost) chargeOf(override *float64) (time.Duration, error) {
	estimate := c.Estimate
	if override != nil {
		estimate = *override
	}
	switch {
	case estimate == 0:
		return 0, nil
	case !(estimate > 0) || c.Rate == 0:
		return 0, errors.New("CostEstimate must not be negative, and requires Config.Cost")
	case c.duration(estimate) > store.MaxCostDebt+time.Millisecond:
		return 0, errors.New("the estimate of the cost exceeds what Config.Cost.Rate allows in an hour")
	}
	return max(1, c.duration(estimate)), nil
}

// duration returns how long an amount uses the rate, or at least more than store.MaxCostDebt.
func (c Cost) duration(amount float64) time.Duration {
	return time.Duration(min(amount/c.Rate, 2*store.MaxCostDebt.Seconds()) * float64(time.Second))
}

// ReportCost records what an attempt has really used of Config.Cost, whatever its outcome. ctx is the Handler's; any
// other is an error. Several reports add up. One that is not a number from 0 to 1e15 is ignored and logged.
func ReportCost(ctx context.Context, cost float64) error {
	meter := taskcost.From(ctx)
	if meter == nil {
		return errNoHandler
	}
	meter.Add(cost)
	return nil
}

// settleCost corrects the charge of a task by its report, and returns the reported cost.
func (w *Worker) settleCost(j *job, o store.Outcome, report taskcost.Report) float64 {
	if report.Invalid != "" {
		w.cfg.Logger.Warn("reported cost ignored, because it is not a number from 0 to 1e15", "id", j.ID, "row", j.Row, "cost", report.Invalid)
	}
	switch charge := j.kind.limits.Cost.Every; {
	case charge == 0:
	case report.Valid:
		w.adjustments.add(w.cfg.Cost.duration(report.Cost) - charge)
		w.usage.add(w.usage.cost, j.Type, report.Cost)
	case o.Deferred, o.Unstarted:
		w.adjustments.add(-charge)
	default:
		w.usage.add(w.usage.cost, j.Type, charge.Seconds()*w.cfg.Cost.Rate)
	}
	return report.Cost
}
