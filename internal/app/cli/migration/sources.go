package migration

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// severalSources returns the sources of a command that covers more than one, and otherwise nil.
// The copies of an adopted table are covered with their source.
func (s *schema) severalSources(t *selection.Table) ([]config.Source, error) {
	if t.Source != "" || s.To != 0 || t.File == "" {
		return nil, nil
	}
	all, err := t.Sources()
	if all = slices.DeleteFunc(slices.Clone(all), selection.IsCopySource); len(all) < 2 {
		return nil, err
	}
	for _, src := range all { // refuse a flag before any database is changed
		if _, err := s.options(t.ForSource(src)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// eachTable returns a selection for each source that a command covers.
func (s *schema) eachTable(t *selection.Table) (tables []*selection.Table, _ error) {
	sources, err := s.severalSources(t)
	if sources == nil {
		return []*selection.Table{t}, err
	}
	for _, src := range sources {
		tables = append(tables, t.ForSource(src))
	}
	return tables, nil
}

// sqlCommand returns the command that prints the SQL of the current source. It requires a single one.
func (s *schema) sqlCommand(t *selection.Table) string {
	if t.OneOfSeveral {
		return "outrider migrate sql" + s.flags(t) + output.Option("source", t.ChosenName())
	}
	return "outrider migrate sql" + s.flags(t)
}

// sourceResults are the outcomes of a migration command on several sources.
type sourceResults struct {
	results []selection.TableResult
	failed  selection.SourceFailures
	code    int
	next    string
}

// eachSource runs a command on each source, even if it fails on some, and returns the results as one.
func eachSource(t *selection.Table, sources []config.Source, run func(*selection.Table) (*output.Result, error)) (*output.Result, error) {
	var all sourceResults
	for _, src := range sources {
		one := t.ForSource(src)
		r, err := run(one)
		var labeled selection.TableResult
		if r != nil {
			var labelErr error
			labeled, labelErr = one.Label(r)
			all.results, err = append(all.results, labeled), cmp.Or(err, labelErr)
		}
		all.record(src.Name, one.HintFlags, labeled.Next, err)
	}
	return all.combine(t)
}

// record adds the outcome of one source.
func (r *sourceResults) record(source, flags, next string, err error) {
	code := command.ExitOK
	end, hasCode := errors.AsType[*command.ExitError](err)
	switch {
	case hasCode && end.Code != command.ExitOK:
		code = end.Code
	case err != nil:
		code = command.ExitFailed
	}
	if err != nil && (!hasCode || end.Err != nil) {
		r.failed.Add("source "+source, err, flags)
	}
	// The next step of a source that needs no action is outrider status.
	if exitRank(code) > exitRank(r.code) || code == r.code && (r.next == "" || strings.HasPrefix(r.next, "outrider status")) {
		r.code, r.next = code, next
	}
}

// exitRank puts an error first, because the state of that source is unknown, and then what migrate up cannot fix.
func exitRank(code int) int {
	return slices.Index([]int{command.ExitOK, exitMigrate, exitDrift, command.ExitFailed}, code)
}

func (r *sourceResults) combine(t *selection.Table) (combined *output.Result, _ error) {
	failure := r.failed.Err()
	if failure != nil {
		r.next = ""
	}
	var view struct {
		Sources []map[string]any `json:"sources"`
	}
	for _, one := range r.results {
		view.Sources = append(view.Sources, one.Fields)
	}
	if len(r.results) > 0 {
		combined = t.Result(view, func(w io.Writer) { selection.WriteResults(w, r.results) }, r.next)
	}
	if r.code == command.ExitOK {
		return combined, nil
	}
	return combined, &command.ExitError{Err: failure, Code: r.code}
}
