package selection

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
)

// TableResult is the result of a command on one of several tables.
type TableResult struct {
	heading, text, Next string
	// Fields are those of the JSON output.
	Fields map[string]any
}

// readAll runs a command on each table, and returns the results as one.
func (s scoped) readAll(c Command, tables, all []*sourceTable) (*output.Result, error) {
	var results []TableResult
	var absent, failed []error
	skipped := map[string]bool{}
	for _, found := range tables {
		if skipped[found.origin()] {
			continue
		}
		t := s.narrow(found, all)
		t.OneOfSeveral = true
		r, err := t.run(c.Run)
		if r != nil {
			labeled, labelErr := t.Label(r)
			for name, set := range map[string]bool{"tasks": t.Tasks, "copies": t.Copies} {
				if _, taken := labeled.Fields[name]; set && !taken {
					labeled.Fields[name] = true
				}
			}
			if s.Stored && found.isCopies() {
				labeled.heading += " (with the row IDs of source " + found.Name + ")"
			}
			results, err = append(results, labeled), cmp.Or(err, labelErr)
		}
		switch {
		case err == nil:
		case errors.As(err, new(*command.UsageError)):
			return nil, err
		case errors.As(err, new(AbsentError)), errors.Is(err, ops.ErrNotFound), errors.Is(err, ops.ErrNoOpsTables):
			absent = append(absent, err)
		default:
			failed = append(failed, fmt.Errorf("%s: %w", found, err))
			// The other tables of a source are in the same database, which would fail or time out again.
			skipped[found.origin()] = r == nil && !found.Secondary() && !s.Stored
		}
	}
	for _, err := range failed[min(len(failed), 1):] {
		s.base.Say("warning: %s", output.Line(err.Error(), 500))
	}
	if len(results) == 0 {
		return nil, cmp.Or(append(failed, absent...)...)
	}
	return s.combine(results), cmp.Or(failed...)
}

// Label adds the name of the table to its result.
func (t *Table) Label(r *output.Result) (TableResult, error) {
	labeled := TableResult{t.chosen.String(), r.Text, r.Next, map[string]any{"source": cmp.Or(t.Source, t.chosen.origin())}}
	if !t.JSON {
		return labeled, nil
	}
	data, err := json.Marshal(r.Value)
	var fields map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(data, &fields)
	}
	for name, value := range fields {
		labeled.Fields[name] = value
	}
	return labeled, err
}

// combine keeps the JSON fields of the first result at the top level, because their IDs and cursors belong to one table.
func (s scoped) combine(results []TableResult) *output.Result {
	var others []map[string]any
	for _, r := range results[1:] {
		if others = append(others, r.Fields); r.Next != "" {
			r.Fields["next"] = r.Next
		}
		results[0].Fields["other_tables"] = others
	}
	// These commands are the next step of a result that needs no action.
	urgent := slices.IndexFunc(results, func(r TableResult) bool {
		return !strings.HasPrefix(r.Next, "outrider status") && !strings.HasPrefix(r.Next, "outrider trace ")
	})
	return s.base.Result(results[0].Fields, func(w io.Writer) { WriteResults(w, results) }, results[max(urgent, 0)].Next)
}

// WriteResults writes each result below its heading.
func WriteResults(w io.Writer, results []TableResult) {
	for i, r := range results {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%s\n%s", output.Printable(r.heading), r.text)
	}
}
