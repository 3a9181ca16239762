package cli

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

// severalSources returns the sources of a command that covers more than one, and otherwise nil.
// The copies of an adopted table are covered with their source.
func (s *schema) severalSources(t *selectedTable) ([]config.Source, error) {
	if t.Source != "" || s.To != 0 || t.File == "" {
		return nil, nil
	}
	all, err := t.sources()
	if all = slices.DeleteFunc(slices.Clone(all), isCopySource); len(all) < 2 {
		return nil, err
	}
	for _, src := range all { // refuse a flag before any database is changed
		if _, err := s.options(t.forSource(src)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// sqlCommand returns the command that prints the SQL of the current source. It requires a single one.
func (s *schema) sqlCommand(t *selectedTable) string {
	if t.oneOfSeveral {
		return "outrider migrate sql" + s.flags(t) + option("source", t.chosenName())
	}
	return "outrider migrate sql" + s.flags(t)
}

// sourceResults are the outcomes of a migration command on several sources.
type sourceResults struct {
	results []tableResult
	failed  sourceFailures
	code    int
	next    string
}

// eachSource runs a command on each source, even if it fails on some, and returns the results as one.
func eachSource(t *selectedTable, sources []config.Source, run func(*selectedTable) (*result, error)) (*result, error) {
	var all sourceResults
	for _, src := range sources {
		one := t.forSource(src)
		r, err := run(one)
		var labeled tableResult
		if r != nil {
			var labelErr error
			labeled, labelErr = one.label(r)
			all.results, err = append(all.results, labeled), cmp.Or(err, labelErr)
		}
		all.record(src.Name, one.hintFlags, labeled.next, err)
	}
	return all.combine(t)
}

// record adds the outcome of one source.
func (r *sourceResults) record(source, flags, next string, err error) {
	code := exitOK
	end, hasCode := errors.AsType[*ended](err)
	switch {
	case hasCode && end.code != exitOK:
		code = end.code
	case err != nil:
		code = exitFailed
	}
	if err != nil && (!hasCode || end.err != nil) {
		r.failed.add("source "+source, err, flags)
	}
	// The next step of a source that needs no action is outrider status.
	if exitRank(code) > exitRank(r.code) || code == r.code && (r.next == "" || strings.HasPrefix(r.next, "outrider status")) {
		r.code, r.next = code, next
	}
}

// exitRank puts an error first, because the state of that source is unknown, and then what migrate up cannot fix.
func exitRank(code int) int {
	return slices.Index([]int{exitOK, exitMigrate, exitDrift, exitFailed}, code)
}

func (r *sourceResults) combine(t *selectedTable) (combined *result, _ error) {
	failure := r.failed.err()
	if failure != nil {
		r.next = ""
	}
	var view struct {
		Sources []map[string]any `json:"sources"`
	}
	for _, one := range r.results {
		view.Sources = append(view.Sources, one.fields)
	}
	if len(r.results) > 0 {
		combined = t.result(view, func(w io.Writer) { writeResults(w, r.results) }, r.next)
	}
	if r.code == exitOK {
		return combined, nil
	}
	return combined, &ended{failure, r.code}
}
