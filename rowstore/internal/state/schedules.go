package state

import (
	"database/sql"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/recurrence"
	"github.com/outrider-dev/outrider/internal/sqldb"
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

// DefinitionOf converts a declaration. An invalid rule stays invalid.
func DefinitionOf(s store.Schedule) ScheduleDefinition {
	return ScheduleDefinition{s.Name, s.Type, s.Cron, s.Zone, s.Payload, int64(recurrence.Interval(s.Every.Seconds()) / time.Second)}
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

// ReadSchedules returns rows of {schedules}. clauses is the part of the query after the table.
func ReadSchedules(t *Tx, clauses string, args ...any) (rows []ScheduleRow, err error) {
	text := ``
	if t.Kind() == outrider.Postgres {
		text = `::text`
	}
	err = t.Rows(func(result *sql.Rows) error {
		var r ScheduleRow
		err := result.Scan(&r.Name, &r.Type, &r.Cron, &r.Zone, &r.EverySeconds, &r.Payload,
			&r.DeclaredAt, &r.PlannedRule, &r.NextAt, &r.LastAt, &r.LastTask, &r.Problem, &r.Now)
		rows = append(rows, r)
		return err
	}, `select name, task_type, coalesce(cron, ''), coalesce(zone, ''), coalesce(every_seconds, 0), coalesce(payload`+text+`, ''),
			coalesce(declared_at, 0), coalesce(planned_rule, ''), coalesce(next_at, 0), coalesce(last_at, 0),
			coalesce(last_task_id`+text+`, ''), coalesce(problem, ''), `+t.Now()+`
		from {schedules} `+clauses, args...)
	return rows, err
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
