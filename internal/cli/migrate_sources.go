package cli

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

// severalSources returns the sources of a command that covers more than one, and otherwise nil.
// The copies of an adopted table are covered with their source.
func (s *schema) severalSources(a *app) ([]config.Source, error) {
	if s.Source != "" || s.To != 0 || s.File == "" {
		return nil, nil
	}
	all, err := s.sources(a)
	if all = slices.DeleteFunc(slices.Clone(all), isCopySource); len(all) < 2 {
		return nil, err
	}
	defer func() { a.table = nil }()
	for _, src := range all { // refuse a flag before any database is changed
		a.table = &sourceTable{Source: src}
		if _, err := s.options(a); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// sourceResults are the outcomes of a migration command on several sources.
type sourceResults struct {
	results []tableResult
	failed  sourceFailures
	code    int
	next    string
}

// eachSource runs a command on each source, even if it fails on some, and prints the results as one.
func (s *schema) eachSource(a *app, sources []config.Source, run func(*app) error) error {
	var all sourceResults
	for _, src := range sources {
		one, result := *a, tableResult{}
		one.table = &sourceTable{Source: src}
		one.collect = func(v any, text func(io.Writer), next string) (err error) {
			result, err = scope{selection: &selection{}}.result(&one, v, text, next)
			return err
		}
		one.flags = s.of(src.Name, true).flags()
		all.record(src.Name, one.flags, run(&one), &result)
	}
	return all.print(a)
}

// record adds the outcome of one source. The result is empty if the command has printed nothing.
func (r *sourceResults) record(source, flags string, err error, result *tableResult) {
	code := exitOK
	end, hasCode := errors.AsType[*ended](err)
	switch {
	case hasCode && end.code != exitOK:
		code = end.code
	case err != nil:
		code = exitFailed
	}
	if err != nil && (!hasCode || end.error != nil) {
		r.failed.add("source "+source, err, flags)
	}
	if result.fields != nil {
		r.results = append(r.results, *result)
	}
	// The next step of a source that needs no action is outrider status.
	if exitRank(code) > exitRank(r.code) || code == r.code && (r.next == "" || strings.HasPrefix(r.next, "outrider status")) {
		r.code, r.next = code, result.next
	}
}

// exitRank puts an error first, because the state of that source is unknown, and then what migrate up cannot fix.
func exitRank(code int) int {
	return slices.Index([]int{exitOK, exitMigrate, exitDrift, exitFailed}, code)
}

func (r *sourceResults) print(a *app) error {
	failure := r.failed.err()
	if failure != nil {
		r.next = ""
	}
	var view struct {
		Sources []map[string]any `json:"sources"`
	}
	for _, result := range r.results {
		view.Sources = append(view.Sources, result.fields)
	}
	if len(r.results) > 0 {
		if err := a.print(view, func(w io.Writer) { writeResults(w, r.results) }, r.next); err != nil {
			return errors.Join(failure, err)
		}
	}
	if r.code == exitOK {
		return nil
	}
	return &ended{failure, r.code}
}

// sqlCommand returns the command that prints the SQL of the current source. It requires a single one.
func (s *schema) sqlCommand(a *app) string {
	if a.table != nil {
		return "outrider migrate sql" + s.flags() + option("source", a.table.Name)
	}
	return "outrider migrate sql" + s.flags()
}
