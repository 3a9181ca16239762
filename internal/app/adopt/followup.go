package adopt

import (
	"slices"
	"strings"
)

// maxTrials limits the inferences of AddFollowUps.
const maxTrials = 80

// markerKeys together decide which rows count as delivered.
var markerKeys = []string{"status.column", "published_at", "status.pending", "status.published"}

// AddFollowUps adds the questions and assumptions that only an answer would reveal. A written file
// needs them, because its answers do not lead to another inference.
func (r *Report) AddFollowUps() {
	if len(r.questions) == 0 {
		return
	}
	f := followUps{report: r, tried: map[string]bool{}}
	start := *r
	r.questions, r.Assumptions, r.Columns = slices.Clone(r.questions), slices.Clone(r.Assumptions), slices.Clone(r.Columns)
	f.explore(&start, nil, true, false)
	r.Assumptions = slices.DeleteFunc(r.Assumptions, func(a Assumption) bool { return r.asks(a.Key) && !start.asks(a.Key) })
	r.Lines = r.lines()
}

// followUps tries the choices of a report's questions, and adds what they reveal to the report.
type followUps struct {
	report *Report
	tried  map[string]bool
}

// explore tries each choice once. It tries the choices for the marker in every combination.
// marker holds the answers about the marker that led to state. usual means that all answers were defaults,
// and unlikely that one of them replaced a default.
func (f *followUps) explore(state *Report, marker []string, usual, unlikely bool) {
	if len(state.questions) == 0 || state.questions[0].Key == IgnoreKey { // it is the last question
		return
	}
	q := state.questions[0]
	for _, answer := range trialAnswers(q) {
		given := []string{q.Key + ": " + answer}
		nextMarker := marker
		if slices.Contains(markerKeys, q.Key) {
			given = slices.Concat(marker, given)
			nextMarker = given
		}
		condition := strings.Join(given, ", ")
		byDefault := usual && answer == q.Default
		if f.tried[condition] || len(f.tried) >= maxTrials {
			continue
		}
		f.tried[condition] = true
		if next := state.try(q.Key, answer); next != nil {
			if !byDefault {
				next.dropDefaultCondition()
			}
			unlikely := unlikely || q.Default != "" && answer != q.Default
			f.collect(state, next, condition, unlikely || slices.Contains(next.facts.None, "status.column") || slices.Contains(next.facts.None, "published_at"))
			f.explore(next, nextMarker, byDefault, unlikely)
		}
	}
}

// dropDefaultCondition resets the default of where. A condition that was inferred from other answers
// than the defaults can exclude every row that the defaults select.
func (r *Report) dropDefaultCondition() {
	for i, q := range r.questions {
		if q.Key == "where" && q.Default != "" {
			r.questions[i].Default, r.questions[i].Likely = None, false
		}
	}
}

// trialAnswers returns the default, the choices, and None, which skips a question without choices.
func trialAnswers(q Question) (answers []string) {
	if q.Default != "" {
		answers = append(answers, q.Default)
	}
	for _, c := range q.Choices {
		answers = append(answers, c.Answer)
	}
	if len(answers) == 0 {
		return []string{None}
	}
	return answers
}

// try returns the unreviewed report that an answer yields, or nil if the answer is invalid.
func (r *Report) try(key, answer string) *Report {
	facts, err := r.factsWith(key, answer)
	if err != nil {
		return nil
	}
	if s := facts.Table.Status; s != nil && s.Pending != "" && s.Pending == s.Published {
		return nil
	}
	next, _ := infer(r.table, facts)
	return next
}

// collect adds what is new in next. A question becomes an assumption if it follows from rejecting
// a default or the proposed marker, or if the file could not leave its key without a value.
func (f *followUps) collect(previous, next *Report, condition string, rejected bool) {
	r := f.report
	for _, q := range next.questions {
		switch {
		case r.asks(q.Key), previous.asks(q.Key):
		case rejected, !r.canDecline(q):
			text := "with " + condition + ", also answer: " + q.Text
			r.Assumptions = append(slices.DeleteFunc(r.Assumptions, func(a Assumption) bool { return a.Text == text }), Assumption{Key: q.Key, Text: text, Value: None, Choices: q.Choices})
		default:
			r.questions = append(r.questions, q.inferredWith(condition))
			r.markAsked(next.Columns, q.Key)
		}
	}
	for _, a := range next.Assumptions {
		if !r.asks(a.Key) && !slices.ContainsFunc(r.Assumptions, func(known Assumption) bool { return known.Key == a.Key }) {
			a.Text = "with " + condition + ", " + a.Text
			r.Assumptions = append(r.Assumptions, a)
		}
	}
}

func (q Question) inferredWith(condition string) Question {
	q.Evidence, q.Likely = append(slices.Clone(q.Evidence), "this was inferred with "+condition), false
	return q
}

// canDecline reports whether the mapping stays valid if a question does not apply.
func (r *Report) canDecline(q Question) bool {
	switch q.Key {
	case "aggregate_type", "status.publishing": // the file does not accept None for them
		return false
	case IgnoreKey:
		return true
	case "status.failed":
		return r.Table.Status != nil || r.asks("status.column")
	case "key":
		return !r.Table.Unordered
	}
	return !slices.Contains(requiredKeys, q.Key) && !slices.Contains(markerKeys, q.Key)
}

// markAsked records that the unused columns which a follow-up question offers are asked about.
func (r *Report) markAsked(uses []ColumnUse, key string) {
	for i, use := range uses {
		if old := r.Columns[i]; old.Use == "unused" && use.Use == "asked" && slices.Contains(strings.Split(use.Why, ", "), key) {
			r.Columns[i] = ColumnUse{old.Name, "asked", key}
			r.Notes = slices.DeleteFunc(slices.Clone(r.Notes), func(note string) bool { return note == old.note() })
		}
	}
}
