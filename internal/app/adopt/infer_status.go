package adopt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

const unseenValue = "assumed: no sampled row has this value"

// retryValues returns the status values, other than s.Pending, whose rows wait for a retry.
func (si *statusInference) retryValues(s *rowstore.Status, values []string) (retries []string) {
	for _, value := range values {
		if !slices.Contains([]string{s.Pending, s.Publishing, s.Published, s.Failed}, value) && (isRetry(value) || mayBePending(value) && si.evidence.retryScheduled(si.table.RowsWith(s.Column, value))) {
			retries = append(retries, value)
		}
	}
	return retries
}

// proposeRetriedFailures maps a value such as FAILED as pending if its rows wait for a retry and
// another value marks permanent failures, or if the index of pending rows includes it.
func (si *statusInference) proposeRetriedFailures(s *rowstore.Status, values []string) {
	dead := ""
	if i := slices.IndexFunc(values, isDead); i >= 0 {
		dead = values[i]
	}
	for _, value := range values {
		if value == s.Pending || !isFailure(value) {
			continue
		}
		rows := si.table.RowsWith(s.Column, value)
		polled := slices.ContainsFunc(si.table.Indexes, func(x sample.Index) bool {
			return !x.Unique && strings.Contains(x.Where, si.db.Literal(s.Pending)) && strings.Contains(x.Where, si.db.Literal(value)) && sqldb.Selects(x.Where, s.Column, value)
		})
		if polled || dead != "" && (si.evidence.retryScheduled(rows) || si.evidence.fewerAttempts(rows, si.table.RowsWith(s.Column, dead))) {
			si.mapping.AlsoPending = append(si.mapping.AlsoPending, value)
			s.Failed = dead
		}
	}
}

// proposePending considers the one status value that has no other meaning, and returns a comment
// for the pending line. It sets s.Pending only if the rows with that value look like a backlog.
func (si *statusInference) proposePending(s *rowstore.Status, values []string, times []rowstore.Column) string {
	remaining := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		return value == s.Published || !mayBePending(value) || slices.Contains(si.mapping.AlsoPending, value)
	})
	if s.Published == "" || len(remaining) != 1 {
		return ""
	}
	value := remaining[0]
	if value == `"NULL"` {
		value = "NULL"
	}
	if !si.evidence.isBacklog(si.table.RowsWith(s.Column, value), si.table.RowsWith(s.Column, s.Published), times) {
		return ""
	}
	s.Pending = value
	return "the only remaining value, found only in the newest rows; verify that these rows should be sent"
}

// inferValues maps the status values, from the column's type, its checks and the sample.
func (si *statusInference) inferValues(c rowstore.Column, times []rowstore.Column) {
	values, all := slices.Clone(c.Words), true // all: the definition allows no other values
	if len(values) == 0 {
		checked := si.table.CheckValues(c.Name)
		values, all = si.table.FrequentValues(c.Name), len(checked) > 0
		for _, value := range checked {
			if !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
	}
	first := si.table.DefaultValue(c.Name)
	waits := func(value string) bool { return value == "0" || value == "false" || stateOf(value) == "pending" }
	if first == "" && !slices.ContainsFunc(values, waits) && si.table.HasNull(c.Name) {
		values = append(values, `"NULL"`) // as a mapping spells it
	}
	if c.Is("truth") || c.Is("number") {
		si.inferCodes(c, first, values, times)
		return
	}
	if si.inferFlag(c, first, values, times, false) {
		return
	}
	s := si.knownStatus(c.Name)
	assignValues(s, first, values)
	remarks := map[string]string{}
	if s.Pending != "" && !slices.Contains(values, s.Pending) {
		remarks["pending"] = "the column default"
	}
	if s.Published == "" {
		si.decode(s, times, remarks)
	}
	si.mapping.AlsoPending = si.retryValues(s, values)
	si.proposeRetriedFailures(s, values)
	if s.Pending == "" {
		remarks["pending"] = si.proposePending(s, values, times)
	}
	why := "values found: " + showValues(values)
	if len(values) == 0 {
		why = "no values found; verify the values below against the application"
	}
	if !all {
		si.assumeValues(s, c.Length, values, remarks)
		if s.Failed == "" {
			why += "; add failed if the application has a status for permanent failures"
		}
	}
	if n := len(si.table.RowsWith(c.Name, s.Failed)); n > 0 && isFailure(s.Failed) {
		remarks["failed"] = countRows(int64(n)) + " will not be sent; if your publisher retries this value, move it to the pending list"
	}
	si.setStatus(s, why, remarks)
}

// assumeValues uses the usual values for states that no row has yet. It assumes no required value
// if rows have an unrecognized one, which may be the real value.
func (si *statusInference) assumeValues(s *rowstore.Status, length int, values []string, remarks map[string]string) {
	like := cmp.Or(s.Published, s.Pending, s.Publishing, s.Failed)
	guess := func(to *string, state string) {
		if *to != "" {
			return
		}
		if *to = usualValue(state, like, length); *to != "" {
			remarks[state] = unseenValue
		}
	}
	strange := func(value string) bool {
		return stateOf(value) == "" && value != s.Pending && !slices.Contains(si.mapping.AlsoPending, value) && !slices.Contains(heldBack, plain(value))
	}
	if !slices.ContainsFunc(values, strange) {
		guess(&s.Pending, "pending")
		guess(&s.Published, "published")
		if si.failsByStatus() && !slices.ContainsFunc(si.mapping.AlsoPending, isFailure) {
			guess(&s.Failed, "failed")
			si.failedAssumed = remarks["failed"] != "" && !si.draft.facts.knows("status.failed")
		}
	}
	if si.recordsClaims(s, len(values) == 0) && !slices.ContainsFunc(si.draft.facts.Table.AlsoPending, IsClaimedStatus) {
		guess(&s.Publishing, "publishing")
	}
}

// failsByStatus reports whether failures may have a status value instead of a boolean column.
func (si *statusInference) failsByStatus() bool {
	return !slices.ContainsFunc(si.table.Columns, func(c rowstore.Column) bool {
		return c.Is("truth") && slices.Contains(givenUp, strings.TrimPrefix(plain(c.Name), "is"))
	})
}

// recordsClaims reports whether the publisher claims rows, and thus has a status value for that.
// A claim time alone counts only if no status values are known.
func (si *statusInference) recordsClaims(s *rowstore.Status, empty bool) bool {
	return slices.ContainsFunc(si.table.Columns, func(c rowstore.Column) bool {
		name := plain(c.Name)
		return claimedByRole.names(c.Name) && si.evidence.recordsClaim(c, s, false) || empty && (name == "lockedat" || name == "claimedat")
	})
}

// setStatus completes the inferred status with the known values, records it, and asks for the
// values that a relay cannot work without.
func (si *statusInference) setStatus(s *rowstore.Status, why string, remarks map[string]string) {
	facts := si.draft.facts
	known := facts.Table.AlsoPending
	for _, x := range settings {
		if x.status != nil && x.key != "status.column" && x.key != "status.discarded" && facts.knows(x.key) { // that can equal the published value
			known = append(slices.Clone(known), x.scalar(&facts.Table))
		}
	}
	for _, x := range settings {
		switch {
		case x.status == nil, x.key == "status.column":
		case facts.knows(x.key):
			*x.status(s) = x.scalar(&facts.Table)
		case slices.Contains(known, *x.status(s)):
			*x.status(s) = ""
		default:
			si.draft.explain(x.key, remarks[strings.TrimPrefix(x.key, "status.")])
		}
	}
	if facts.knows("status.pending") {
		si.mapping.AlsoPending = slices.Clone(facts.Table.AlsoPending)
	} else if retries := si.mapping.AlsoPending; len(retries) > 0 {
		si.draft.explain("status.pending", strings.TrimPrefix(remarks["pending"]+"; rows with status "+strings.Join(retries, " or ")+" are waiting for a retry", "; "))
	}
	if !facts.knows("status.pending") || !facts.knows("status.published") {
		si.draft.explain("status", why)
	}
	si.mapping.Status = s
	si.askForValues(s, remarks)
}

// knownStatus returns a copy of the status values among the facts.
func (si *statusInference) knownStatus(column string) *rowstore.Status {
	s := *cmp.Or(si.draft.facts.Table.Status, &rowstore.Status{})
	s.Column = column
	return &s
}
