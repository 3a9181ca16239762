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

// absentError reports that a table lacks what a command names, which another table may have.
type absentError struct{ error }

func (e absentError) Unwrap() error { return e.error }

// tableResult is what a command has printed for one table.
type tableResult struct {
	heading, text, next string
	fields              map[string]any
}

// tableError is the error of one table, with the flags for its hint.
type tableError struct {
	err   error
	flags string
}

// readAll runs a command on each table, and prints the results as one.
func (s scope) readAll(a *app, tables, all []*sourceTable, run func() error) error {
	var results []tableResult
	var absent, failed []tableError
	given, skipped := *s.selection, map[string]bool{}
	for _, t := range tables {
		if skipped[t.origin()] {
			continue
		}
		*s.selection = given
		s.use(a, t, all)
		before := len(results)
		a.collect = func(v any, text func(io.Writer), next string) error {
			r, err := s.result(a, v, text, next)
			results = append(results, r)
			return err
		}
		err := run()
		a.collect = nil
		switch {
		case err == nil:
		case errors.As(err, new(*usageError)):
			return err
		case errors.As(err, new(absentError)), errors.Is(err, ops.ErrNotFound), errors.Is(err, ops.ErrNoOpsTables):
			absent = append(absent, tableError{err, a.flags})
		default:
			failed = append(failed, tableError{fmt.Errorf("%s: %w", t, err), a.flags})
			// The other tables of a source are in the same database, which would fail or time out again.
			skipped[t.origin()] = len(results) == before && !t.Secondary() && !s.stored
		}
	}
	if len(results) == 0 {
		failed = append(failed, absent[:min(len(absent), 1)]...)
	} else if err := printResults(a, results); err != nil {
		return err
	}
	if len(failed) == 0 {
		return nil
	}
	for _, f := range failed[1:] {
		a.say("warning: %s", line(f.err.Error(), 500))
	}
	a.flags = failed[0].flags
	return failed[0].err
}

func (s scope) result(a *app, v any, text func(io.Writer), next string) (r tableResult, err error) {
	r = tableResult{heading: a.table.String(), next: next, fields: map[string]any{"source": cmp.Or(s.Source, a.table.origin())}}
	if s.stored && a.table.isCopies() {
		r.heading += " (with the row IDs of source " + a.table.Name + ")"
	}
	if !a.json {
		var b strings.Builder
		text(&b)
		r.text = b.String()
		return r, nil
	}
	for name, set := range map[string]bool{"tasks": s.Tasks, "copies": s.Copies} {
		if set {
			r.fields[name] = true
		}
	}
	data, err := json.Marshal(v)
	var fields map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(data, &fields)
	}
	for name, value := range fields {
		r.fields[name] = value
	}
	return r, err
}

// printResults keeps the JSON fields of the first result at the top level, because their IDs and cursors belong to one table.
func printResults(a *app, results []tableResult) error {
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
	return a.print(results[0].fields, func(w io.Writer) { writeResults(w, results) }, results[max(urgent, 0)].next)
}

func writeResults(w io.Writer, results []tableResult) {
	for i, r := range results {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%s\n%s", printable(r.heading), r.text)
	}
}
