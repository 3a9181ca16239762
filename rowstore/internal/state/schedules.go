package state

import (
	"database/sql"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/store"
)

// declarationTTL is how long a declaration stays in force unless a worker renews it.
const declarationTTL = time.Minute

// ScheduleRuleChanged is the condition that the rule of a row has changed since next_at was computed.
// It corresponds to ScheduleDefinition.RuleKey.
const ScheduleRuleChanged = `coalesce(planned_rule, '') <> concat(coalesce(cron, ''), '|', coalesce(zone, ''), '|', coalesce(every_seconds, 0))`

// ScheduleRow is a row of {schedules}. Times are microseconds since 1970, and zero values stand for NULL.
type ScheduleRow struct {
	ScheduleDefinition
	DeclaredAt, NextAt, LastAt     int64
	PlannedRule, LastTask, Problem string
	// Now is the database's time when the row was read.
	Now int64
}

// ScheduleDefinition has the columns of {schedules} that a declaration or the application sets.
type ScheduleDefinition struct {
	Name, Type, Cron, Zone, Payload string
	EverySeconds                    int64
}

// DefinitionOf converts a declaration. An invalid rule stays invalid, and a valid one gets the spelling
// of stored declarations, so that the two can be compared.
func DefinitionOf(s store.Schedule) ScheduleDefinition {
	return ScheduleDefinition{s.Name, s.Type, recurrence.Portable(s.Cron), s.Zone, s.Payload, int64(recurrence.Interval(s.Every.Seconds()) / time.Second)}
}

// Rule returns the rule, which can be invalid.
func (d ScheduleDefinition) Rule() recurrence.Rule {
	return recurrence.Rule{Cron: d.Cron, Zone: d.Zone, Every: recurrence.Interval(float64(d.EverySeconds))}
}

// RuleKey is the value of planned_rule once next_at has been computed for the current rule.
func (d ScheduleDefinition) RuleKey() string {
	return fmt.Sprintf("%s|%s|%d", d.Cron, d.Zone, d.EverySeconds)
}

// Due reports whether the next occurrence has been reached.
func (r ScheduleRow) Due() bool { return r.NextAt != 0 && r.NextAt <= r.Now }

// Inserted reports whether the application wrote the row. One that a worker is creating has no rule yet.
func (r ScheduleRow) Inserted() bool {
	return r.DeclaredAt == 0 && (r.Cron != "" || r.EverySeconds != 0)
}

// Lapsed reports whether the row was declared, and no worker renews that declaration.
func (r ScheduleRow) Lapsed() bool {
	return r.DeclaredAt != 0 && r.Now-r.DeclaredAt > declarationTTL.Microseconds()
}

// ScheduleColumns returns the select list for ScheduleRow.Fields.
func ScheduleColumns(t *Tx) string {
	text := ``
	if t.Kind() == outrider.Postgres {
		text = `::text`
	}
	return `name, task_type, coalesce(cron, ''), coalesce(zone, ''), coalesce(every_seconds, 0), coalesce(payload` + text + `, ''),
		coalesce(declared_at, 0), coalesce(planned_rule, ''), coalesce(next_at, 0), coalesce(last_at, 0),
		coalesce(last_task_id` + text + `, ''), coalesce(problem, ''), ` + t.Now()
}

// Fields returns the destinations for ScheduleColumns.
func (r *ScheduleRow) Fields() []any {
	return []any{&r.Name, &r.Type, &r.Cron, &r.Zone, &r.EverySeconds, &r.Payload,
		&r.DeclaredAt, &r.PlannedRule, &r.NextAt, &r.LastAt, &r.LastTask, &r.Problem, &r.Now}
}

// ReadSchedules returns rows of {schedules}. clauses is the part of the query after the table.
func ReadSchedules(t *Tx, clauses string, args ...any) (rows []ScheduleRow, err error) {
	err = t.Rows(func(result *sql.Rows) error {
		var r ScheduleRow
		err := result.Scan(r.Fields()...)
		rows = append(rows, r)
		return err
	}, `select `+ScheduleColumns(t)+` from {schedules} `+clauses, args...)
	return rows, err
}

// Like holds, skipped occurrences are rows of {rates} under other sources, which need no migration.
// The name is that of the schedule, and next_at has the value.
const (
	// SkipCounts has the number of skipped occurrences.
	SkipCounts = "skips of schedules"
	// FirstSkips has the first occurrence that was skipped after a run, for the latest such run.
	FirstSkips = "first skips of schedules"
)

// RecordSkip counts a skipped occurrence, and reports whether it is the first since the last run.
func RecordSkip(t *Tx, r ScheduleRow, occurrence int64) (first bool, err error) {
	_, err = t.Exec(`insert into {rates} (source, name, next_at) values (?, ?, 0), (?, ?, 0)`+t.Upsert(`source, name`, `source`), SkipCounts, r.Name, FirstSkips, r.Name)
	if err != nil {
		return false, err
	}
	if _, err := t.Exec(`update {rates} set next_at = next_at + 1 where source = ? and name = ?`, SkipCounts, r.Name); err != nil {
		return false, err
	}
	n, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ? and next_at <= ?`, occurrence, FirstSkips, r.Name, r.LastAt)
	return n > 0, err
}

// SaveSchedule writes the changes to a row that the transaction has locked.
func SaveSchedule(t *Tx, old, r ScheduleRow) error {
	if r.ScheduleDefinition != old.ScheduleDefinition {
		_, err := t.Exec(`update {schedules} set task_type = ?, cron = ?, zone = ?, every_seconds = ?, payload = `+TextAs(t.Dialect, "json")+` where name = ?`,
			r.Type, nullIfZero(r.Cron), nullIfZero(r.Zone), nullIfZero(r.EverySeconds), nullIfZero(r.Payload), r.Name)
		if err != nil {
			return err
		}
	}
	_, err := t.Exec(`update {schedules} set declared_at = ?, planned_rule = ?, next_at = ?, last_at = ?, last_task_id = `+TextAs(t.Dialect, "uuid")+`, problem = ? where name = ?`,
		nullIfZero(r.DeclaredAt), r.PlannedRule, nullIfZero(r.NextAt), nullIfZero(r.LastAt), nullIfZero(r.LastTask), nullIfZero(r.Problem), r.Name)
	return err
}

// TextAs returns the placeholder for a string that PostgreSQL stores as another type.
func TextAs(d sqldb.Dialect, postgresType string) string {
	if d.Kind() == outrider.Postgres {
		return `cast(cast(? as text) as ` + postgresType + `)`
	}
	return `?`
}

func nullIfZero[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}
