package schedules

import (
	"context"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// endUndeclaredAfter is when a worker of a schedule's type clears the next run of a row that is
	// no longer declared, so that it is not overdue. Other workers leave it, because its worker may only be down.
	endUndeclaredAfter = 10 * time.Minute
	// deleteUndeclaredAfter is when any worker deletes that row. Until then, operators can see it.
	deleteUndeclaredAfter = 7 * 24 * time.Hour
)

// prune ends or deletes an undeclared schedule, unless a worker has declared it since it was read.
// A later declaration plans an ended row like a new one.
func (p *schedulePass) prune(ctx context.Context, r state.ScheduleRow) error {
	statement := `update {schedules} set planned_rule = null, next_at = null, problem = null where planned_rule <> '' and `
	message := "no worker declares this recurring task any longer, so it does not run"
	if r.Now-r.DeclaredAt > deleteUndeclaredAfter.Microseconds() {
		statement, message = `delete from {schedules} where `, "deleted a recurring task that no worker has declared for a week"
	}
	var changed bool
	err := p.writer.o.DB.Write(ctx, func(t *state.Tx) error {
		n, err := t.Exec(statement+`name = ? and declared_at = ?`, r.Name, r.DeclaredAt)
		changed = n > 0
		return err
	})
	if err != nil || !changed {
		return err
	}
	level := slog.LevelWarn
	if r.Rule().Off() {
		level = slog.LevelInfo
	}
	p.log.Log(ctx, level, message, "schedule", r.Name, "type", r.Type, "rule", r.Rule().String(), "last_declared", time.UnixMicro(r.DeclaredAt).UTC())
	return nil
}
