package adopt

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// filterQuestions asks which rows the publisher sends, and what else it writes to them.
type filterQuestions struct{ *accounting }

func (f *filterQuestions) ask() {
	f.askForDoubtfulDue()
	f.askForTimes()
	f.askForCondition()
	f.askForMinAge()
	f.askForWrites()
}

// askForMinAge asks whether the publisher leaves new rows to the application, which no table shows.
func (f *filterQuestions) askForMinAge() {
	if created := f.mapping.CreatedAt; created != "" {
		f.draft.ask(Question{Key: "min_age", Text: "Does your publisher send a row only after it has reached a certain age? Enter that age.", routine: true,
			Evidence: []string{"this is usual if the application sends each event itself after the commit, and polls for those that it missed", "the age is measured from " + created},
			Choices:  []Choice{{Answer: None, Label: "send rows at once"}, {Answer: "10s"}, {Answer: "5m"}}})
	}
}

// askForTimes asks about columns that may hold a deadline or a schedule.
func (f *filterQuestions) askForTimes() {
	var deadlines, schedules []rowstore.Column
	for _, c := range f.unmapped {
		if !c.Is("time") && !(f.table.CanHoldTime(c) && nameHas(c.Name, "time", "until")) || c.Touched || nameHas(c.Name, "lock", "claim") || c.Name == f.draft.doubtfulDue.Name {
			continue
		}
		future, _ := f.profile.countFuture(f.profile.pending, c)
		deliveredEarly, _ := f.profile.countFuture(f.profile.delivered, c)
		switch {
		case nameHas(c.Name, "until"), deliveredEarly > 0 && !nameHas(c.Name, "retry", "next"):
			deadlines = append(deadlines, c)
		case future > 0, nameHas(c.Name, "schedule", "after", "available", "next") && !f.profile.empty(c):
			schedules = append(schedules, c)
		}
	}
	if f.mapping.AvailableAt != "" { // only the other key is left
		deadlines, schedules = append(deadlines, filter(schedules, func(c rowstore.Column) bool { return !f.draft.facts.knows("available_at") })...), nil
	}
	f.askForTime("expires_at", "Does your publisher skip rows that are past a deadline?", "send rows however old they are", deadlines)
	f.askForTime("available_at", "Does your publisher wait for a time in the row before it sends it?", "send rows at once", schedules)
}

func (f *filterQuestions) askForTime(key, text, none string, columns []rowstore.Column) {
	if len(columns) == 0 {
		return
	}
	q := Question{Key: key, Text: text, Choices: append(columnChoices(columns), Choice{Answer: None, Label: none})}
	for _, c := range columns {
		future, past := f.profile.countFuture(f.profile.pending, c)
		evidence := f.profile.describeByState(c)
		if future+past > 0 {
			evidence = fmt.Sprintf("%s is in the past in %d and in the future in %d of %d undelivered rows%s", c.Name, past, future, len(f.profile.pending), f.table.Scope())
		}
		q.Evidence = append(q.Evidence, evidence)
	}
	if c := columns[0]; len(columns) == 1 {
		switch {
		case len(f.profile.delivered) > 0 && f.profile.setByPublisher(c):
			q.Default, q.Likely, q.Evidence = None, true, append(q.Evidence, c.Name+" is set only after an attempt, so it may serve cleanup")
		case slices.Contains(f.draft.facts.Partial, "where") && !mentions(f.mapping.Where, c.Name): // the query ignores it
		case nameHas(c.Name, "until", "schedule", "after", "available", "next"):
			q.Default = yamlValue(c.Name)
		}
	}
	f.draft.ask(q, columns...)
}

var flagValue = regexp.MustCompile(`^(?:0|1|true|false)$`)

// isFlag reports whether the rows of a boolean or numeric column have both of its two values.
func (f *filterQuestions) isFlag(c rowstore.Column) bool {
	counts := isNumber(c) && nameHas(c.Name, "id", "count", "attempt", "retry", "version", "partition")
	return (c.Is("truth") || isNumber(c)) && !counts && !c.Unique && f.profile.distinct(c) == 2 && f.table.AllMatch(c, flagValue)
}

// flagConditions returns the conditions that a column is unset and that it is set, if it holds only
// 0, 1 and NULL and divides the undelivered rows. Its name and type do not matter.
func (f *filterQuestions) flagConditions(c rowstore.Column) []string {
	set := f.profile.pending.Where(func(r sample.Row) bool { return r[c.Name] == "1" || r[c.Name] == "true" })
	if len(set) == 0 || len(set) == len(f.profile.pending) || c.Unique || slices.Contains(f.evidence.counters, c.Name) || !f.table.AllMatch(c, flagValue) {
		return nil
	}
	value := set[0][c.Name]
	unset := f.compare(c, "=", map[string]string{"1": "0", "true": "false"}[value])
	if f.table.HasNull(c.Name) {
		unset = f.compare(c, "<>", value)
	}
	return []string{unset, f.compare(c, "=", value)}
}

// isState reports whether a column may hold a second state.
func (f *filterQuestions) isState(c rowstore.Column) bool {
	if f.isFlag(c) {
		return true
	}
	if c.Is("time") || sample.IsJSON(c) || c.Unique || f.profile.distinct(c) > maxStates || nameHas(c.Name, "id", "key", "version", "attempt", "last", "error", "response") {
		return false
	}
	values := slices.Concat(c.Words, f.table.Values(c.Name), []string{f.table.DefaultValue(c.Name)})
	return c.Is("truth") || nameHas(c.Name, "status", "is", "pending") || nameHas(c.Name, "sent") && !nameHas(c.Name, "time", "by", "count") ||
		slices.ContainsFunc(values, func(value string) bool { return stateOf(value) != "" })
}

// unsetConditions returns the conditions that a lock or failure mark is unset, and that it is unset
// or old. best is as in stateConditions.
func (f *filterQuestions) unsetConditions(c rowstore.Column) (conditions []string, best string) {
	name := f.db.Identifier(c.Name)
	if slices.ContainsFunc(f.profile.pending, func(r sample.Row) bool { return r.Has(c.Name) && r[c.Name] != "false" }) {
		best = undecided
	}
	unset := name + " IS NULL"
	switch {
	case c.Is("truth"):
		return []string{name + " IS NOT TRUE"}, best
	case !c.Is("time"):
		return []string{unset}, best
	case f.db.Dialect == outrider.SQLite:
		return []string{unset, "(" + unset + " OR datetime(" + name + ") < datetime('now', '-5 minutes'))"}, best
	}
	return []string{unset, "(" + unset + " OR " + name + " < " + cmp.Or(f.localNow(c), "current_timestamp") + " - interval '5' minute)"}, best
}

// undecided stands for the most likely condition on a column if the evidence favors none.
const undecided = "?"

// skippedValues returns the values of overtaken rows that no delivered row has.
func (f *filterQuestions) skippedValues(c rowstore.Column, overtaken sample.Rows) (values []string) {
	if len(overtaken) == 0 || len(f.profile.delivered) < minEvidence || c.Is("time") || !f.profile.comparable(c) || f.isBookkeeping(c) ||
		f.profile.distinct(c) > min(maxStates, len(f.table.Rows)/2) || f.isState(c) && f.profile.changesOnDelivery(c) {
		return nil
	}
	delivered := countValues(f.profile.delivered, c.Name)
	for _, x := range countValues(f.evidence.unattempted(overtaken), c.Name) {
		if isOffered(c, x.value) && x.value != "NULL" && !slices.ContainsFunc(delivered, func(d valueCount) bool { return d.value == x.value }) {
			values = append(values, x.value)
		}
	}
	return values
}

// isOffered reports whether a choice can contain a value of a column.
func isOffered(c rowstore.Column, value string) bool {
	return simpleValue.MatchString(value) && !privateName.MatchString(c.Name)
}

// mirrorsMarker reports whether a column has one value in pending rows and another in all others.
func (f *filterQuestions) mirrorsMarker(c rowstore.Column) bool {
	p := f.profile
	return p.informative() && c.Is("truth") && len(countValues(p.pending, c.Name)) == 1 && len(countValues(p.delivered, c.Name)) == 1 && p.changesOnDelivery(c)
}

// stateConditions returns a condition for each value of a state column, and the most likely one,
// which is "" if the column does not appear to matter.
func (f *filterQuestions) stateConditions(c rowstore.Column) (conditions []string, best string) {
	values := []string{"true", "false"}
	pending := countValues(f.profile.pending, c.Name)
	if isNumber(c) && f.isFlag(c) {
		values = []string{"0", "1"}
	} else if !c.Is("truth") {
		values = nil
		for _, x := range pending {
			values = append(values, x.value)
		}
		if len(values) == 0 {
			values = slices.Concat([]string{f.table.DefaultValue(c.Name)}, c.Words)
		}
	}
	var waiting []string
	for _, value := range values {
		if condition := f.compare(c, "=", value); isOffered(c, value) && !slices.Contains(conditions, condition) {
			if conditions = append(conditions, condition); stateOf(value) == "pending" {
				waiting = append(waiting, condition)
			}
		}
	}
	switch delivered := countValues(f.profile.delivered, c.Name); {
	case len(pending) > 1 && len(delivered) == 1 && len(f.profile.delivered) >= minEvidence && !f.profile.changesOnDelivery(c) && isOffered(c, delivered[0].value):
		return conditions, f.compare(c, "=", delivered[0].value)
	case len(pending) == 1 && f.profile.informative(), len(pending) > 1 && !slices.ContainsFunc(pending, func(x valueCount) bool {
		return !slices.ContainsFunc(delivered, func(d valueCount) bool { return d.value == x.value })
	}):
		return conditions, ""
	case len(pending) > 1 && len(waiting) == 1:
		return conditions, waiting[0]
	}
	return conditions, undecided
}

// compare returns the SQL condition that a column has one of the values (=), or none of them (<>).
func (f *filterQuestions) compare(c rowstore.Column, operator string, values ...string) string {
	name, literals := f.db.Identifier(c.Name), slices.Clone(values)
	for i, value := range values {
		if !isNumber(c) && !c.Is("truth") {
			literals[i] = "'" + value + "'" // isOffered allows no special characters
		}
	}
	condition := name + " " + operator + " " + literals[0]
	switch {
	case values[0] == "NULL":
		return name + " IS NULL"
	case len(values) > 1:
		condition = name + " NOT IN (" + strings.Join(literals, ", ") + ")"
	}
	if operator == "<>" && f.table.HasNull(c.Name) {
		return "(" + name + " IS NULL OR " + condition + ")"
	}
	return condition
}
