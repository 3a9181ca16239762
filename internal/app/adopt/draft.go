package adopt

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

// draft records the decisions of an inference in a report: reasons, questions and notes.
type draft struct {
	report      *Report
	facts       *Facts
	reasons     map[string]string   // the comment for each key
	considered  map[string][]string // by column, the keys for which it is a candidate
	routine     map[string]Question // by key, the questions that nothing raises
	doubtful    []exclusion         // columns that exclude rows only if the user confirms it
	doubtfulDue rowstore.Column     // is named like a due time, but rows were finished before it
	mayRetry    bool                // an open question can make the failed rows pending
}

// open reports whether a key is still to be inferred.
func (d *draft) open(key string) bool {
	return (!d.facts.knows(key) || slices.Contains(d.facts.Partial, key)) && !d.report.asks(key)
}

// explain sets the comment for a key that was inferred.
func (d *draft) explain(key, why string) {
	if !d.facts.knows(key) {
		d.reasons[key] = why
	}
}

// ask adds a question about some columns, unless its key is known or already asked for. A routine
// question only supplies the choices of the key's assumption.
func (d *draft) ask(q Question, columns ...rowstore.Column) {
	d.consider(q.Key, columns...)
	switch {
	case !d.open(q.Key):
	case q.routine:
		d.routine[q.Key] = q.withMappings()
	default:
		d.add(q)
	}
}

// consider records that some columns are candidates for a key.
func (d *draft) consider(key string, columns ...rowstore.Column) {
	for _, c := range columns {
		if !slices.Contains(d.considered[c.Name], key) {
			d.considered[c.Name] = append(d.considered[c.Name], key)
		}
	}
}

func (d *draft) add(q Question) { d.report.questions = append(d.report.questions, q.withMappings()) }

func (q Question) withMappings() Question {
	q.Choices = slices.Clone(q.Choices)
	for i, c := range q.Choices {
		q.Choices[i].Mapping = cmp.Or(c.Mapping, q.Key+": "+c.Answer)
	}
	return q
}

// omit records why a candidate for a written role is not mapped.
func (d *draft) omit(role, column, reason string) {
	d.report.Notes = append(d.report.Notes, fmt.Sprintf("Column %s is not mapped as %s: %s. Map it only if the relay may overwrite it.", column, role, reason))
}

// offer adds the choices whose answers the question does not have yet.
func (q *Question) offer(choices ...Choice) {
	for _, c := range choices {
		if !slices.ContainsFunc(q.Choices, func(other Choice) bool { return other.Answer == c.Answer }) {
			q.Choices = append(q.Choices, c)
		}
	}
}

func columnChoices(columns []rowstore.Column) (choices []Choice) {
	for _, c := range columns {
		choices = append(choices, Choice{Answer: yamlValue(c.Name)})
	}
	return choices
}

// firstQuestions are asked before all others, whose evidence depends on their answers. The written
// columns precede the payload, which cannot read them.
var firstQuestions = []string{"status.column", "published_at", "delivered", "zone", "timestamp_zone", "status.pending", "status.published", "where", "on_delivery", "payload"}

func (d *draft) sortQuestions() {
	rank := func(q Question) int {
		if i := slices.Index(firstQuestions, q.Key); i >= 0 {
			return i
		}
		return len(firstQuestions)
	}
	slices.SortStableFunc(d.report.questions, func(a, b Question) int { return rank(a) - rank(b) })
}
