package pollquery

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

// translateMarker maps the condition on the column that records delivery, and returns the others.
func (tr *translation) translateMarker(questions []adopt.Question) (rest []tokens) {
	marker := tr.chooseMarker(questions)
	if marker == nil {
		tr.askForMarker()
		return tr.conditions
	}
	t, isStatus := &tr.facts.Table, !tr.isTime(marker)
	if isStatus {
		t.Status, tr.facts.Why["status.column"] = &rowstore.Status{Column: marker.Name}, "the query tests it"
	} else {
		t.PublishedAt, tr.facts.None = marker.Name, append(tr.facts.None, "status.column")
		tr.noteUntestedStatus()
	}
	conditions := slices.Clone(tr.conditions)
	for len(conditions) > 0 {
		condition := conditions[0]
		conditions = conditions[1:]
		test, ok := tr.table.valueTest(condition)
		switch ok = ok && test.column == marker; {
		case ok && !isStatus && test.isNull():
			tr.explain("published_at", condition)
			continue
		case !isStatus || t.Status.Pending != "":
		case ok && tr.translateStatus(test, condition):
			continue
		case !ok && len(condition.disjuncts()) > 1:
			if remaining, ok := tr.translateBranches(marker, condition); ok {
				conditions = append(remaining, conditions...)
				continue
			}
		}
		rest = append(rest, condition)
	}
	return rest
}

func (tr *translation) isTime(c *rowstore.Column) bool {
	return c.Is("time") || c.Name == tr.guess.PublishedAt
}

// testedColumns returns the columns that the query compares with constants, and that can record delivery.
func (tr *translation) testedColumns() (columns []*rowstore.Column) {
	for _, condition := range tr.conditions {
		for _, comparison := range condition.comparisons() {
			test, ok := tr.table.valueTest(comparison)
			if ok && !slices.Contains(columns, test.column) && !slices.Contains(slices.Concat(tr.contentColumns(), tr.guess.Except), test.column.Name) &&
				(!tr.isTime(test.column) || test.isNull() && len(condition.disjuncts()) == 1) {
				columns = append(columns, test.column)
			}
		}
	}
	return columns
}

// chooseMarker returns the column that records delivery, or nil. The relay writes that column, so
// a test in the query is not enough: the inference or the query's SET clause must point to it too.
func (tr *translation) chooseMarker(questions []adopt.Question) *rowstore.Column {
	var offered []string
	for _, q := range questions {
		for _, choice := range q.Choices {
			if q.Key == "status.column" || q.Key == "published_at" {
				offered = append(offered, strings.Trim(choice.Answer, `"`))
			}
		}
	}
	status := statusColumn(tr.guess)
	if len(offered) == 0 && status != "" && reads(tr.conditions, status) {
		return tr.table.column(tokens{{kind: quotedName, value: status}})
	}
	assigned := slices.DeleteFunc(slices.Clone(tr.assigned), func(name string) bool { return name == tr.guess.ClaimedAt || name == tr.guess.ClaimedBy })
	for _, names := range [][]string{offered, {tr.guess.PublishedAt}, assigned} {
		if columns := slices.DeleteFunc(tr.testedColumns(), func(c *rowstore.Column) bool { return !slices.Contains(names, c.Name) }); len(columns) == 1 {
			return columns[0]
		}
	}
	return nil
}

// askForMarker handles a query that tests no column which is known to record delivery.
func (tr *translation) askForMarker() {
	if tr.guess.PublishedAt != "" && reads(tr.conditions, tr.guess.PublishedAt) {
		return
	}
	tr.noteUntestedStatus()
	questions := map[string]*adopt.Question{"status.column": {}, "published_at": {}}
	for _, column := range tr.testedColumns() {
		key := "status.column"
		if tr.isTime(column) {
			key = "published_at"
		}
		questions[key].Choices = append(questions[key].Choices, adopt.Choice{Answer: yamltext.Quote(column.Name)})
	}
	for _, key := range []string{"status.column", "published_at"} {
		if choices := questions[key].Choices; len(choices) > 0 && !tr.deletes {
			tr.facts.Questions = append(tr.facts.Questions, adopt.Question{Key: key, Text: "Which column does your publisher update when it has sent a row?",
				Evidence: []string{"the query selects rows where " + tr.Condition()}, Choices: append(choices, adopt.Choice{Answer: adopt.None, Label: "none of these"})})
		} else {
			tr.facts.None = append(tr.facts.None, key)
		}
	}
}

func (tr *translation) noteUntestedStatus() {
	if name := statusColumn(tr.guess); name != "" && !reads(tr.conditions, name) {
		tr.facts.Notes = append(tr.facts.Notes, "Column "+name+" is not mapped as the status, because the query does not test it. If the publisher writes it, add it to on_delivery.")
	}
}

// translateStatus sets the pending values. It reports false if it cannot list them.
func (tr *translation) translateStatus(test valueTest, condition tokens) bool {
	status, guessed := tr.facts.Table.Status, rowstore.Status{}
	if statusColumn(tr.guess) == status.Column {
		guessed = *tr.guess.Status
	}
	tr.explain("status.pending", condition)
	values := test.values
	if test.negated {
		known := slices.Concat([]string{guessed.Pending}, tr.guess.AlsoPending, []string{guessed.Publishing, guessed.Failed}, test.column.Words)
		values = slices.DeleteFunc(appendNew(nil, known...), func(v string) bool { return v == "" || v == null || slices.Contains(test.values, v) })
		if guessed.Pending == "" || len(values) == 0 || !slices.Contains(test.values, guessed.Published) {
			delete(tr.facts.Why, "status.pending")
			return false
		}
		tr.facts.Why["status.pending"] += "; add any other value that the application writes"
	}
	if i := slices.Index(values, guessed.Pending); i > 0 { // the relay writes the first value
		values = appendNew([]string{guessed.Pending}, values...)
	}
	status.Pending, tr.facts.Table.AlsoPending = values[0], values[1:]
	if set, err := strconv.ParseBool(status.Pending); err == nil && isFlag(test.column) {
		status.Published, tr.facts.Why["status.published"] = strconv.FormatBool(!set), "the opposite of the pending value"
	}
	return true
}

// translateBranches maps an OR whose operands each test the status, such as "pending, or claimed
// long ago". It returns the conditions that remain to be translated.
func (tr *translation) translateBranches(marker *rowstore.Column, condition tokens) (remaining []tokens, ok bool) {
	var branches []branch
	for _, operand := range condition.disjuncts() {
		b, ok := tr.readBranch(marker, operand)
		if !ok {
			return nil, false
		}
		branches = append(branches, b)
	}
	if i := slices.IndexFunc(branches, tr.translateClaimExpiry); i >= 0 {
		branches = slices.Delete(branches, i, i+1)
	}
	if len(branches) == 1 {
		return append(branches[0].others, branches[0].status), true
	}
	pending, exact := valueTest{column: marker}, true
	var operands []string
	for _, b := range branches {
		pending.values = appendNew(pending.values, b.values...)
		b.others = slices.DeleteFunc(b.others, func(c tokens) bool {
			test, ok := tr.table.timeTest(c)
			return ok && test.past && test.column.Name == tr.guess.NextAttempt && tr.translateTime(c) || tr.translateLimit(c)
		})
		exact = exact && len(b.others) == 0
		operands = append(operands, joinConditions(append([]tokens{b.status}, b.others...)))
	}
	if tr.translateStatus(pending, condition); exact {
		return nil, true
	}
	either, _ := tokenize(strings.Join(operands, " or "), tr.table.Dialect) // it consists of tokens
	return []tokens{either}, true
}

// branch is an operand of OR that requires some status values.
type branch struct {
	status tokens
	values []string
	others []tokens
}

func (tr *translation) readBranch(marker *rowstore.Column, operand tokens) (b branch, ok bool) {
	for _, condition := range operand.conjuncts() {
		if test, ok := tr.table.valueTest(condition); ok && test.column == marker && !test.negated && b.status == nil {
			b.status, b.values = condition, test.values
		} else {
			b.others = append(b.others, condition)
		}
	}
	return b, b.status != nil
}

// translateClaimExpiry maps "status = 'PROCESSING' and locked_at < now() - interval '5 minutes'".
func (tr *translation) translateClaimExpiry(b branch) bool {
	if len(b.values) != 1 || len(b.others) != 1 || !adopt.IsClaimedStatus(b.values[0]) && (tr.guess.Status == nil || b.values[0] != tr.guess.Status.Publishing) {
		return false
	}
	test, ok := tr.table.timeTest(b.others[0])
	if !ok || !test.past || test.age < time.Second || test.age > maxAge || test.column.Name == tr.guess.CreatedAt {
		return false
	}
	t := &tr.facts.Table
	t.Status.Publishing, t.ClaimedAt, t.StuckAfter = b.values[0], test.column.Name, test.age
	tr.explain("status.publishing", b.status)
	tr.explain("claimed_at", b.others[0])
	tr.explain("stuck_after", b.others[0])
	return true
}
