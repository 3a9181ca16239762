package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// codeCheckFailed is doctor's code for a check that could not run.
const codeCheckFailed = "check-failed"

// mappingSQL compares a table block with its table, if the block has SQL and no other problem.
//
// A missing table or privilege is only a warning, because migrations can precede those of the
// application, and run as another role than relays. A relay repeats the check when it opens the source.
func (k startupChecker) mappingSQL(path string, s Source, check func(Source) error) {
	reported := func(p Problem) bool { return within(p.Path, path) }
	_, copied := k.CopiesOf(s)
	if s.Table == nil || !s.Table.HasSQL() && !copied || slices.ContainsFunc(k.problems, reported) {
		return
	}
	err := check(s)
	if err == nil {
		return
	}
	path += ".table"
	if mismatch, ok := errors.AsType[*rowstore.MismatchError](err); ok {
		for _, mistake := range mismatch.Mistakes {
			k.driverError(path, mistake)
		}
		return
	}
	if mistake, ok := errors.AsType[*rowstore.SQLError](err); ok {
		if path, err = join(path, mistake.Key), mistake.Err; !strings.Contains(err.Error(), "denied") {
			k.bad(path, "%v", err)
			return
		}
	}
	k.advice.warn(codeCheckFailed, path, "the mapping was not fully checked: "+err.Error(),
		"run outrider config validate with the relay's role, on a host that reaches the table")
}
