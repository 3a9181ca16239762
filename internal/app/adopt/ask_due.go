package adopt

import (
	"fmt"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// farFuture is the date from which a due time is a placeholder. Some schedulers store one, such as
// 1 January 9999, for a row without a delay.
const farFuture = "2200-01-01"

// dueSeconds is Row.Seconds, which would take a timestamp in the year 9999 for milliseconds.
func dueSeconds(r sample.Row, c rowstore.Column) (float64, bool) {
	if !c.Is("time") {
		return r.Seconds(c.Name)
	}
	seconds, err := strconv.ParseFloat(r[c.Name], 64)
	return seconds, err == nil
}

// countPlaceholders counts the rows in which a timestamp is not before farFuture.
func countPlaceholders(rows sample.Rows, c rowstore.Column) int {
	limit, _ := time.Parse(time.DateOnly, farFuture)
	return len(rows.Where(func(r sample.Row) bool {
		at, ok := dueSeconds(r, c)
		return ok && c.Is("time") && at >= float64(limit.Unix())
	}))
}

// finishedEarly returns the rows that were finished before the time in a column, whatever its time zone is.
func (e *evidence) finishedEarly(c rowstore.Column) sample.Rows {
	return e.deliveredRows().Where(func(r sample.Row) bool {
		finished, ok := r.Seconds(e.mapping.PublishedAt)
		if !ok || finished <= 0 {
			finished = float64(time.Now().Unix())
		}
		due, ok := dueSeconds(r, c)
		return ok && due > finished+2*farthest
	})
}

// inferDueTime maps available_at, unless finished rows contradict the column's name.
func (in *inference) inferDueTime() {
	in.take("available_at", "earliest delivery time", availableRole, in.picker.asSchedule)
	t := in.mapping
	if c := in.table.Column(t.AvailableAt); c.Name != "" && !in.draft.facts.knows("available_at") && len(in.evidence.finishedEarly(c)) > 0 {
		t.AvailableAt, in.draft.doubtfulDue = "", c
		delete(in.draft.reasons, "available_at")
	}
}

// describeEarly returns the evidence against the doubtful due time.
func (f *filterQuestions) describeEarly() string {
	c := f.draft.doubtfulDue
	early := f.evidence.finishedEarly(c)
	text := fmt.Sprintf("%d of %d finished rows%s were finished before their %s", len(early), len(f.profile.delivered), f.table.Scope(), c.Name)
	if n := countPlaceholders(early, c); n > 0 {
		text += fmt.Sprintf("; in %d of them, it is a date after %s, which seems to mean no delay", n, farFuture)
	}
	return text
}

// hasPlaceholder reports whether the question for where offers a condition on the doubtful due time.
func (f *filterQuestions) hasPlaceholder() bool {
	return f.draft.open("where") && countPlaceholders(f.profile.delivered, f.draft.doubtfulDue) > 0
}

// askForDoubtfulDue asks whether rows wait for the doubtful due time, unless a condition decides that.
func (f *filterQuestions) askForDoubtfulDue() {
	if c := f.draft.doubtfulDue; c.Name != "" && !f.hasPlaceholder() && !mentions(f.mapping.Where, c.Name) {
		f.draft.ask(Question{Key: "available_at", Text: "Does your publisher wait for a time in the row before it sends it?", Evidence: []string{f.describeEarly()},
			Choices: []Choice{{Answer: yamlValue(c.Name)}, {Answer: None, Label: "send rows at once"}}}, c)
	}
}

// dueOrPlaceholder returns the condition that a time has passed, or is a placeholder.
func (s subject) dueOrPlaceholder(c rowstore.Column) string {
	name := s.db.Identifier(c.Name)
	condition, value := "", name
	if c.Null {
		condition = name + " IS NULL OR "
	}
	if s.db.Dialect == outrider.SQLite {
		value = "datetime(" + name + ")"
	}
	return "(" + condition + value + " <= " + s.currentTimeSQL(c) + " OR " + name + " >= '" + farFuture + "')"
}

// findPlaceholders reports pending rows whose due time never comes.
func (rv *review) findPlaceholders() {
	t := rv.mapping
	for _, due := range [][2]string{{"available_at", t.AvailableAt}, {"next_attempt", t.NextAttempt}} {
		c := rv.table.Column(due[1])
		n := countPlaceholders(rv.evidence.pendingRows(), c)
		if n == 0 {
			continue
		}
		rv.add("due-never", "pending rows are due centuries from now, so they never run", c.Name+" is after "+farFuture+" in "+countRows(int64(n))+rv.table.Scope(),
			"if that date means no delay, remove "+due[0]+" and set where: "+yamlValue(bothConditions(t.Where, rv.dueOrPlaceholder(c))))
	}
}
