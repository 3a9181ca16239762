package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// ColumnUse accounts for one column of the table.
type ColumnUse struct {
	// Name is the column's name.
	Name string `json:"name"`
	// Use is mapped, asked or unused.
	Use string `json:"use"`
	// Why lists the keys of the open questions, or explains why the column is unused.
	Why string `json:"why,omitempty"`
}

// note describes an unused column.
func (u ColumnUse) note() string { return "Column " + u.Name + " is not used: " + u.Why + "." }

// accounting gives every column that inference left unmapped a question or a reason.
type accounting struct {
	subject
	evidence *evidence
	profile  *profile
	draft    *draft
	worker   bool // the rows are tasks, whose unused columns get one question together
	mapped   map[string]bool
	unmapped []rowstore.Column // except those that the facts explain
}

// accountForColumns asks the remaining questions and returns the use of each column.
func accountForColumns(e *evidence, d *draft, worker bool) []ColumnUse {
	a := &accounting{subject: e.subject, evidence: e, profile: newProfile(e), draft: d, worker: worker, mapped: mappedColumns(e.mapping, e.table.Columns)}
	a.unmapped = slices.DeleteFunc(slices.Clone(a.table.Columns), func(c rowstore.Column) bool { return a.mapped[c.Name] || d.facts.Ignored[c.Name] != "" })
	(&messageQuestions{a}).askForRequiredTopic()
	if !d.facts.Exact {
		(&messageQuestions{a}).askForPartition()
		(&filterQuestions{a}).ask()
		(&messageQuestions{a}).ask()
	}
	uses := make([]ColumnUse, len(a.table.Columns))
	for i, c := range a.table.Columns {
		if uses[i] = a.use(c); uses[i].Use == "unused" {
			d.report.Notes = append(d.report.Notes, uses[i].note())
		}
	}
	return uses
}

func (a *accounting) use(c rowstore.Column) ColumnUse {
	facts, keys := a.draft.facts, a.draft.considered[c.Name]
	open := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !a.draft.report.asks(key) })
	switch {
	case len(open) > 0:
		return ColumnUse{c.Name, "asked", strings.Join(open, ", ")}
	case a.mapped[c.Name]:
		return ColumnUse{c.Name, "mapped", ""}
	case slices.Contains(a.mapping.IgnoreColumns, c.Name):
		return ColumnUse{c.Name, "unused", "it is listed in " + IgnoreKey}
	case facts.Ignored[c.Name] != "":
		return ColumnUse{c.Name, "unused", facts.Ignored[c.Name]}
	case facts.Exact:
		return ColumnUse{c.Name, "unused", "it is not part of the mapping for " + cmp.Or(facts.Library, "this publisher")}
	}
	why := "the publisher's query does not test it"
	if assumed := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !a.draft.open(key) }); len(assumed) > 0 {
		why = "it is assumed not to matter for " + strings.Join(assumed, " or ")
	}
	if answered := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return facts.Why[key] != yourAnswer }); len(answered) > 0 {
		why = "your publisher does not use it for " + strings.Join(answered, " or ")
	}
	return ColumnUse{c.Name, "unused", cmp.Or(a.notContent(c), why)}
}

// publishes reports whether the rows are messages, whose publisher makes decisions in code.
func (a *accounting) publishes() bool { return a.draft.report.HasMessages() && !a.draft.report.Tasks }

// withoutRole returns the unmapped columns, and those that only the payload's expression or where
// reads. Each can supply another part of the message.
func (a *accounting) withoutRole() []rowstore.Column {
	t := *a.mapping
	if _, isSQL := rowstore.Expression(t.Payload); isSQL {
		t.Payload = ""
	}
	t.Where = ""
	mapped := mappedColumns(&t, a.table.Columns)
	return filter(a.table.Columns, func(c rowstore.Column) bool { return !mapped[c.Name] && a.draft.facts.Ignored[c.Name] == "" })
}

// content returns the unmapped columns that may contribute to a message.
func (a *accounting) content() []rowstore.Column {
	return filter(a.unmapped, func(c rowstore.Column) bool { return a.notContent(c) == "" })
}

// notContent returns why a column adds nothing to the messages, or "".
func (a *accounting) notContent(c rowstore.Column) string {
	p, all := a.profile, fmt.Sprintf("all %d rows%s", len(a.table.Rows), a.table.Scope())
	switch {
	case !a.draft.facts.selects(c.Name):
		return "your publisher does not read it"
	case p.empty(c):
		return "it is NULL or empty in " + all
	case c.Touched:
		return "the database sets it on each update"
	}
	for _, other := range a.table.Columns {
		if a.mapped[other.Name] && p.repeats(c, other) {
			return "it equals " + other.Name + " in " + all
		}
	}
	switch {
	case p.constant(c) && !c.Is("time") && !c.Is("bytes") && !headerName.MatchString(c.Name):
		return "it is " + showValue(c.Name, a.table.Rows[0].Status(c.Name)) + " in " + all
	case a.isBookkeeping(c) && p.setByPublisher(c):
		return "it is set only after an attempt, so it belongs to the previous publisher"
	case a.isBookkeeping(c):
		return "its name denotes the attempts or claims of the previous publisher, and no value contradicts that"
	}
	return ""
}

// isBookkeeping reports whether a column records a publisher's attempts, errors or claims.
func (a *accounting) isBookkeeping(c rowstore.Column) bool {
	named := nameHas(c.Name, "error", "fail", "lock", "claim", "attempt", "attempted", "retry", "sent", "send", "processing", "last") || stoppedValue.MatchString(plain(c.Name)) && nameHas(c.Name, "reason")
	return named && (c.Null || a.table.DefaultValue(c.Name) == "0" || a.profile.setByPublisher(c)) &&
		a.profile.fresh.CountSet(c.Name) == 0 && !a.evidence.neverZero(c.Name)
}

// filter returns the columns that match.
func filter(columns []rowstore.Column, match func(rowstore.Column) bool) []rowstore.Column {
	return slices.DeleteFunc(slices.Clone(columns), func(c rowstore.Column) bool { return !match(c) })
}
