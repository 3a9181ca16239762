package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// findTaskChecks reports the check constraints that relate a column that a claim or a retry writes to
// another column. Those on one column are covered by the findings about its values.
func (rv *review) findTaskChecks() {
	t := rv.mapping
	if !rv.report.Tasks || t.Status == nil {
		return
	}
	var seen []string
	for _, name := range []string{t.Attempts, t.Status.Column, t.ClaimedAt, t.ClaimedBy, t.NextAttempt, t.Error} {
		if name == "" {
			continue
		}
		for _, check := range rv.table.Checks(name) {
			others := filter(rv.table.Columns, func(c rowstore.Column) bool { return c.Name != name && mentions(check.Definition, c.Name) })
			if len(others) == 0 || slices.Contains(seen, check.Definition) {
				continue
			}
			seen = append(seen, check.Definition)
			rv.addTaskCheck(name, others, oneLine(check.Name+" "+check.Definition))
		}
	}
}

func (rv *review) addTaskCheck(column string, others []rowstore.Column, evidence string) {
	t, limit := rv.mapping, others[0]
	switch {
	case column != t.Attempts || len(others) > 1 || !isNumber(limit):
		rv.add("task-check", "a check constraint can reject a claim or a retry; the task is then isolated as FAILED, and keeps its status in the table until the constraint accepts the update",
			evidence, "verify that the constraint holds when the worker writes "+column+", or drop it")
	case limit.Name == t.MaxAttempts && t.AttemptsCount == "claims":
		rv.add("task-check", "a check constraint limits the attempts, so a task whose worker crashes during its last attempt becomes FAILED without its extra run", evidence, "")
	default:
		rv.add("task-check", "a check constraint limits the attempts; a task whose count would exceed "+limit.Name+" is isolated as FAILED, and keeps its status in the table",
			evidence, "if "+limit.Name+" is the task's limit, set max_attempts: "+yamlValue(limit.Name)+" and attempts_count: claims; otherwise drop the constraint")
	}
}

// findTaskConflicts reports whether a claim or a retry can violate a unique index, and adds the findings for that.
func (rv *review) findTaskConflicts(x sample.Index) bool {
	s := rv.mapping.Status
	if !rv.report.Tasks || s == nil || s.Publishing == "" || slices.Contains(x.Key, rv.mapping.ID) {
		return false
	}
	has := func(value string) bool {
		return !mentions(x.Where, s.Column) || sqldb.Selects(x.Where, s.Column, value)
	}
	byStatus, running := slices.Contains(x.Key, s.Column), has(s.Publishing)
	key := strings.Join(slices.DeleteFunc(slices.Clone(x.Key), func(name string) bool { return name == s.Column }), ", ")
	claim := running && (byStatus || slices.ContainsFunc(append([]string{s.Pending}, rv.mapping.AlsoPending...), func(value string) bool { return !has(value) }))
	retry := has(s.Pending) && (byStatus || !running)
	if claim {
		rv.add("task-unique", "a unique index rejects a claim while another task with the same "+key+" is in it; the task is then logged as an error and isolated as FAILED, and runs after the other has ended",
			"index "+x.String(), "drop the index if such tasks may run concurrently")
	}
	if retry {
		rv.add("task-unique", "a unique index rejects a retry while another task with the same "+key+" is pending; the task is then logged as an error and isolated as FAILED, and its retry is recorded after the other has started",
			"index "+x.String(), "drop the index if such tasks may wait together")
	}
	return claim || retry
}
