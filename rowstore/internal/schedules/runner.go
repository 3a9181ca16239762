// Package schedules enqueues the occurrences of recurring tasks in outbox_tasks.
package schedules

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	// schedulePoll is the default of ScheduleParams.MaxWait.
	schedulePoll = 3 * time.Second
	// lockedSchedulePoll applies while another transaction has locked a row that needs a change.
	lockedSchedulePoll = 500 * time.Millisecond
	// deniedSchedulePoll applies to a worker without declarations and privileges, because the server can log each refusal.
	deniedSchedulePoll = time.Minute
	// scheduleBatch limits the application's rows in one call, so that they cannot delay declarations.
	scheduleBatch = 200
)

// Runner finds the schedules that need a change. plan.go decides the change, and
// enqueue.go writes it.
type Runner struct {
	writer scheduleWriter

	mu       sync.Mutex
	checked  bool // Check has succeeded since the last error
	recorded map[state.ScheduleDefinition]bool
}

// New returns the Runner of one worker.
func New(o *state.Outbox) *Runner {
	return &Runner{writer: scheduleWriter{o}, recorded: map[state.ScheduleDefinition]bool{}}
}

// RunSchedules implements store.Tasks.
func (c *Runner) RunSchedules(ctx context.Context, p store.ScheduleParams) (store.ScheduleResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.MaxWait = cmp.Or(p.MaxWait, schedulePoll)
	result := store.ScheduleResult{Wait: p.MaxWait, Problems: map[string]string{}}
	rows, err := c.read(ctx, p)
	polled := err == nil
	if polled {
		err = c.run(ctx, p, rows, &result)
	}
	if err == nil {
		return result, nil
	}
	c.checked, result.Wait = false, min(result.Wait, schedulePoll)
	switch recurs := slices.ContainsFunc(p.Declared, func(s store.Schedule) bool { return !state.DefinitionOf(s).Rule().Off() }); {
	case !recurs && sqldb.IsTableDenied(err):
		result.Wait = deniedSchedulePoll
		return result, nil
	case !recurs && !polled: // claims report an unavailable database
		return result, nil
	}
	return result, fmt.Errorf("rowstore: schedules: %w", err)
}

// read returns the rows that the worker declares, followed by those that need a change before the next poll.
func (c *Runner) read(ctx context.Context, p store.ScheduleParams) (rows []state.ScheduleRow, err error) {
	o := c.writer.o
	if len(p.Declared) > 0 && !c.checked {
		if err := Check(ctx, o); err != nil {
			return nil, err
		}
		c.checked = true
	}
	if !o.NativeTasks {
		return nil, nil
	}
	var names []string
	for _, s := range p.Declared {
		names = append(names, s.Name)
	}
	declared, args := inOr(o, `name`, names, `1 = 0`)
	runs, types := inOr(o, `task_type`, p.Types, `1 = 1`)
	wanted := state.ScheduleRuleChanged
	if !p.Paused {
		wanted += ` or next_at <= ` + o.NowPlus(p.MaxWait)
	}
	wanted = `declared_at is null and (` + wanted + `)`
	if p.Prune {
		wanted += ` or planned_rule <> '' and declared_at < ` + o.NowPlus(-endUndeclaredAfter)
	}
	where := declared + ` or ` + runs + ` and (` + wanted + `)`
	if p.Prune {
		where += ` or declared_at < ` + o.NowPlus(-deleteUndeclaredAfter)
	}
	err = o.Background.Read(ctx, func(t *state.Tx) (err error) {
		rows, err = state.ReadSchedules(t, `where `+where+` order by case when `+declared+` then 0 else 1 end, coalesce(next_at, 0)
			limit `+strconv.Itoa(len(names)+scheduleBatch), slices.Concat(args, types, args)...)
		return err
	})
	return rows, err
}

// run applies a step to each declaration and each other row. A row that fails does not stop the others.
func (c *Runner) run(ctx context.Context, p store.ScheduleParams, rows []state.ScheduleRow, result *store.ScheduleResult) (err error) {
	pass := schedulePass{writer: c.writer, result: result, log: cmp.Or(p.Logger, c.writer.o.Log), readAt: time.Now()}
	for _, s := range p.Declared {
		var found *state.ScheduleRow
		if i := slices.IndexFunc(rows, func(r state.ScheduleRow) bool { return r.Name == s.Name }); i >= 0 {
			found = new(rows[i])
			rows = slices.Delete(rows, i, i+1)
		}
		d := state.DefinitionOf(s)
		applied, failure := pass.visit(ctx, s.Name, found, scheduleStep{declared: &d, fresh: !c.recorded[d], postpone: p.Paused})
		if applied && !c.recorded[d] && result.Problems[s.Name] == "" {
			pass.logDeclaration(ctx, d)
		}
		c.recorded[d], err = c.recorded[d] || applied, cmp.Or(err, failure)
	}
	for _, r := range rows {
		if r.DeclaredAt != 0 {
			err = cmp.Or(err, pass.prune(ctx, r))
			continue
		}
		_, failure := pass.visit(ctx, r.Name, &r, scheduleStep{postpone: p.Paused})
		err = cmp.Or(err, failure)
	}
	if pass.wrote && len(rows) >= scheduleBatch {
		result.Wait = 0
	} else if err == nil {
		result.Wait = max(0, result.Wait-time.Since(pass.readAt))
	}
	return err
}

// schedulePass collects the result of one call. Until its end, result.Wait counts from readAt.
type schedulePass struct {
	writer scheduleWriter
	result *store.ScheduleResult
	log    *slog.Logger
	readAt time.Time
	wrote  bool
	paused map[string]bool // nil until it has been read
}

// visit applies a step to a row, which is nil if it does not exist. It starts a transaction only
// if the row needs a change.
func (p *schedulePass) visit(ctx context.Context, name string, found *state.ScheduleRow, step scheduleStep) (applied bool, err error) {
	var out scheduleOutcome
	var elapsed time.Duration
	if found != nil {
		out.row, _ = step.apply(*found)
	}
	if found == nil || out.row != *found {
		if out, err = p.write(ctx, name, found, step); err != nil {
			return false, err
		}
		elapsed, p.wrote = time.Since(p.readAt), p.wrote || !out.missed
	}
	if out.missed {
		p.result.Wait = min(p.result.Wait, elapsed+lockedSchedulePoll)
	} else if out.row.NextAt != 0 && !step.postpone {
		p.result.Wait = min(p.result.Wait, elapsed+mapping.Duration(out.row.NextAt-out.row.Now))
	}
	if out.enqueued {
		p.result.Enqueued++
	}
	if out.row.Problem != "" {
		p.result.Problems[name] = out.row.Problem
	} else if step.declared != nil && out.row.Inserted() {
		p.result.Problems[name] = "the declaration is ignored, because the application has inserted a schedule of this name; rename or delete one of them"
	}
	return !out.missed, nil
}

// write applies a step in a transaction. It reads the pauses only for an occurrence that is due.
func (p *schedulePass) write(ctx context.Context, name string, found *state.ScheduleRow, step scheduleStep) (out scheduleOutcome, err error) {
	if found == nil || !found.Due() {
		step.postpone = true // one that becomes due meanwhile is left for the next call
	}
	if !step.postpone {
		if step.drop, err = p.isPaused(ctx, name); err != nil {
			return out, err
		}
	}
	if out, err = p.writer.write(ctx, name, step, found == nil); err == nil && out.skipped != 0 {
		p.countSkip(ctx, out)
	}
	return out, err
}

// isPaused is false for a role that cannot read the pauses. The worker's report shows that to operators.
func (p *schedulePass) isPaused(ctx context.Context, name string) (bool, error) {
	if o := p.writer.o; p.paused == nil {
		list, err := pauses.Table{DB: o.Background.Pool, Dialect: o.Kind(), Name: pauses.Schedules}.List(ctx)
		if err != nil && !sqldb.IsTableDenied(err) {
			return false, fmt.Errorf("read outbox_pauses: %w", err)
		}
		p.paused = map[string]bool{}
		for _, pause := range list {
			p.paused[pause.Destination] = true
		}
	}
	return p.paused[name], nil
}

// countSkip has its own transaction, so that a missing privilege cannot stop the schedule. It logs
// the first skip that each task causes.
func (p *schedulePass) countSkip(ctx context.Context, out scheduleOutcome) {
	var first bool
	err := p.writer.o.DB.Write(ctx, func(t *state.Tx) (err error) {
		first, err = state.RecordSkip(t, out.row, out.skipped)
		return err
	})
	log := p.log.With("schedule", out.row.Name, "occurrence", time.UnixMicro(out.skipped).UTC(), "task", out.row.LastTask)
	if err != nil {
		log.Warn("an occurrence of a recurring task was skipped, and cannot be counted", "error", err)
	} else if first {
		log.Warn("occurrences of a recurring task are skipped until its last task has finished")
	}
}

func (p *schedulePass) logDeclaration(ctx context.Context, d state.ScheduleDefinition) {
	rule := d.Rule()
	log := p.log.With("schedule", d.Name, "rule", rule.String())
	switch paused, _ := p.isPaused(ctx, d.Name); { // an occurrence reports the error
	case rule.Off():
		log.Info("recurring task is off")
	case paused:
		log.Info("recurring task is paused")
	default:
		log.Info("recurring task declared", "next_runs", strings.Join(rule.NextRuns(time.Now()), ", "))
	}
	if a := rule.Ambiguity(); a != nil {
		log.Warn("the cron expression "+a.Message, "hint", a.Fix)
	}
}

// inOr returns the condition that a text column has one of the values, or otherwise if there are none.
func inOr(o *state.Outbox, column string, values []string, otherwise string) (condition string, args []any) {
	if len(values) == 0 {
		return otherwise, nil
	}
	for _, v := range values {
		args = append(args, v)
	}
	return o.InList(column, "text", args)
}
