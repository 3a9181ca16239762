package pollquery

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt"
)

// translateClaim maps a SET clause that marks rows as claimed to status.publishing, claimed_at and claimed_by.
func (tr *translation) translateClaim() {
	t, g := &tr.facts.Table, tr.guess
	i := slices.Index(tr.assigned, statusColumn(*t))
	if i < 0 || t.Status.Pending == "" {
		return
	}
	values, ok := literals(tr.values[i : i+1])
	if !ok || !tr.isClaim(values[0]) || reads(tr.where, t.Status.Column) {
		return
	}
	t.Status.Publishing = values[0]
	tr.explainAssignment("status.publishing", i)

	var times, owners []int
	others := append(tr.contentColumns(), t.Status.Column, g.CreatedAt, g.PublishedAt, g.NextAttempt, g.AvailableAt, g.Error)
	for i, name := range tr.assigned {
		column, value := tr.table.column(tokens{{kind: quotedName, value: name}}), uncast(tr.values[i])
		switch {
		case slices.Contains(others, name), slices.Contains(t.Except, name), reads(tr.where, name):
		case isNow(value): // a parameter could be the end of a lease instead
			times = append(times, i)
		case column.Is("text") && len(value) == 1 && (value[0].kind == text || value[0].isPlaceholder()):
			owners = append(owners, i)
		}
	}
	if len(times) > 1 {
		times = slices.DeleteFunc(times, func(i int) bool { return isUpdateTime(tr.assigned[i]) })
	}
	if len(times) == 1 && t.ClaimedAt == "" {
		t.ClaimedAt = tr.assigned[times[0]]
		tr.explainAssignment("claimed_at", times[0])
	}
	if len(owners) == 1 {
		t.ClaimedBy = tr.assigned[owners[0]]
		tr.explainAssignment("claimed_by", owners[0])
	}
}

// isClaim reports whether an assigned status is that of a claimed row. A statement can also mark
// its rows as sent at once.
func (tr *translation) isClaim(value string) bool {
	t, guessed := tr.facts.Table, tr.guess.Status
	switch {
	case value == t.Status.Pending, value == t.Status.Published, slices.Contains(t.AlsoPending, value):
		return false
	case t.Status.Publishing != "":
		return value == t.Status.Publishing
	}
	return adopt.IsClaimedStatus(value) || guessed != nil && value == guessed.Publishing
}

func (tr *translation) explainAssignment(key string, i int) {
	tr.facts.Why[key] = fromQuery + "set " + tr.assigned[i] + " = " + tr.values[i].String()
}

// isUpdateTime reports whether a column is named like the time of a row's last change.
func isUpdateTime(column string) bool {
	name := strings.ToLower(column)
	return strings.Contains(name, "updated") || strings.Contains(name, "modified")
}
