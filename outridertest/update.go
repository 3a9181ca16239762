package outridertest

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

var updateStatement = regexp.MustCompile(`^UPDATE .+? SET ((\w+) = .+) WHERE task_type = \S+ AND (unique_key|unique_now) = `)

var stopStatement = regexp.MustCompile(`^UPDATE .+? SET cancel_requested_at = .+ WHERE id = \(SELECT id FROM `)

// updateArguments maps the first column of an UPDATE to the columns of its arguments.
var updateArguments = map[string][]string{
	"cancel_requested_at": {"task_type", "unique_key"},
	"available_at":        {"available_at", "task_type", "unique_key"},
	"task_id":             {"task_id", "payload", "content_type", "headers", "available_at", "group_key", "priority", "task_type", "unique_key"},
}

// update applies the UPDATE of CancelTask, StopTask, StopTaskByKey, MoveTask or ReplaceTask.
func (r *Recorder) update(query string, args []any) (sql.Result, error) {
	if stopStatement.MatchString(query) && len(args) > 0 {
		return r.stop(args[0]), nil
	}
	first, given, err := parseUpdate(query, args)
	if err != nil {
		return nil, fmt.Errorf("outridertest: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.tasks, func(t outrider.Task) bool { return t.Type == given.messageType && t.Unique == given.unique })
	switch {
	case i < 0:
		return driver.RowsAffected(0), nil
	case first == "task_id":
		given.once = r.tasks[i].Once
		r.tasks[i] = given.task()
	case first == "available_at":
		r.tasks[i].AvailableAt, r.tasks[i].Delay = given.availableAt, given.delay
	default:
		r.cancel(i)
	}
	return driver.RowsAffected(1), nil
}

// stop cancels the newest task with an ID.
func (r *Recorder) stop(id any) sql.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, t := range slices.Backward(r.tasks) {
		if t.ID == id {
			r.cancel(i)
			return driver.RowsAffected(1)
		}
	}
	return driver.RowsAffected(0)
}

func (r *Recorder) cancel(i int) {
	r.canceled = append(r.canceled, r.tasks[i])
	r.tasks = slices.Delete(r.tasks, i, i+1)
}

// parseUpdate returns the first column that an UPDATE assigns, and its arguments.
func parseUpdate(query string, args []any) (first string, given row, err error) {
	m := updateStatement.FindStringSubmatch(query)
	if m == nil || len(updateArguments[m[2]]) != len(args) {
		return "", row{}, foreignStatement(query)
	}
	isDelay := slices.ContainsFunc(placeholder.FindAllString(m[1], -1), func(p string) bool { return p[0] == '+' })
	for i, column := range updateArguments[m[2]] {
		if err := given.set(column, args[i], isDelay); err != nil {
			return "", row{}, err
		}
	}
	if m[3] == "unique_now" {
		given.unique = strings.TrimSuffix(given.unique, ".")
	}
	return m[2], given, nil
}
