package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// tableResult is the result of a command on one of several tables.
type tableResult struct {
	heading, text, next string
	// fields are those of the JSON output.
	fields map[string]any
}

// readAll runs a command on each table, and returns the results as one.
func (s scoped) readAll(c tableCommand, tables, all []*sourceTable) (*result, error) {
	var results []tableResult
	var absent, failed []error
	skipped := map[string]bool{}
	for _, found := range tables {
		if skipped[found.origin()] {
			continue
		}
		t := s.narrow(found, all)
		t.oneOfSeveral = true
		r, err := t.run(c.Run)
		if r != nil {
			labeled, labelErr := t.label(r)
			for name, set := range map[string]bool{"tasks": t.Tasks, "copies": t.Copies} {
				if _, taken := labeled.fields[name]; set && !taken {
					labeled.fields[name] = true
				}
			}
			if s.stored && found.isCopies() {
				labeled.heading += " (with the row IDs of source " + found.Name + ")"
			}
			results, err = append(results, labeled), cmp.Or(err, labelErr)
		}
		switch {
		case err == nil:
		case errors.As(err, new(*usageError)):
			return nil, err
		case errors.As(err, new(absentError)), errors.Is(err, ops.ErrNotFound), errors.Is(err, ops.ErrNoOpsTables):
			absent = append(absent, err)
		default:
			failed = append(failed, fmt.Errorf("%s: %w", found, err))
			// The other tables of a source are in the same database, which would fail or time out again.
			skipped[found.origin()] = r == nil && !found.Secondary() && !s.stored
		}
	}
	for _, err := range failed[min(len(failed), 1):] {
		s.base.say("warning: %s", line(err.Error(), 500))
	}
	if len(results) == 0 {
		return nil, cmp.Or(append(failed, absent...)...)
	}
	return s.combine(results), cmp.Or(failed...)
}

// label adds the name of the table to its result.
func (t *selectedTable) label(r *result) (tableResult, error) {
	labeled := tableResult{t.chosen.String(), r.text, r.next, map[string]any{"source": cmp.Or(t.Source, t.chosen.origin())}}
	if !t.json {
		return labeled, nil
	}
	data, err := json.Marshal(r.value)
	var fields map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(data, &fields)
	}
	for name, value := range fields {
		labeled.fields[name] = value
	}
	return labeled, err
}

// combine keeps the JSON fields of the first result at the top level, because their IDs and cursors belong to one table.
func (s scoped) combine(results []tableResult) *result {
	var others []map[string]any
	for _, r := range results[1:] {
		if others = append(others, r.fields); r.next != "" {
			r.fields["next"] = r.next
		}
		results[0].fields["other_tables"] = others
	}
	// These commands are the next step of a result that needs no action.
	urgent := slices.IndexFunc(results, func(r tableResult) bool {
		return !strings.HasPrefix(r.next, "outrider status") && !strings.HasPrefix(r.next, "outrider trace ")
	})
	return s.base.result(results[0].fields, func(w io.Writer) { writeResults(w, results) }, results[max(urgent, 0)].next)
}

// writeResults writes each result below its heading.
func writeResults(w io.Writer, results []tableResult) {
	for i, r := range results {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%s\n%s", printable(r.heading), r.text)
	}
}
