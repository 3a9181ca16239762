package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

var (
	// handlerName and handlerValue match the columns that assign rows to transports or handlers.
	handlerName  = regexp.MustCompile(`(?i)channel|transport|handler|listener|consumer|sink|broker|provider|medium|protocol|(?:target|dest(?:ination)?|delivery)_?(?:type|kind|method|system)`)
	handlerValue = regexp.MustCompile(`(?i)^(?:kafka|rabbit(?:mq)?|amqp|nats|redis|sqs|sns|pubsub|https?|rest|grpc|webhook|websocket|e?mail|sms|push|slack|search|elastic(?:search)?|local|internal|external)$`)
	disjunction  = regexp.MustCompile(`(?i)\bx?or\b`)
)

// conditionQuestion collects the evidence and the choices for where.
type conditionQuestion struct {
	Question
	known   string // the condition of the publisher's query, or ""
	columns []rowstore.Column
	likely  []string // the most likely condition on each column that has one, or undecided
}

// answer returns the known condition together with further ones.
func (q *conditionQuestion) answer(conditions ...string) string {
	switch {
	case q.known == "" && len(conditions) == 0:
		return None
	case len(conditions) > 0 && disjunction.MatchString(q.known):
		conditions = slices.Concat([]string{"(" + q.known + ")"}, conditions)
	case q.known != "":
		conditions = slices.Concat([]string{q.known}, conditions)
	}
	return yamltext.Quote(strings.Join(conditions, " AND "))
}

// add offers the conditions on a column. best is as in stateConditions.
func (q *conditionQuestion) add(c rowstore.Column, evidence string, conditions []string, best string) {
	q.columns, q.Evidence = append(q.columns, c), append(q.Evidence, evidence)
	for _, condition := range conditions {
		q.offer(Choice{Answer: q.answer(condition)})
	}
	if best != "" {
		q.likely, q.routine = append(q.likely, best), false
	}
}

// askForCondition asks about columns that may decide whether a pending row is sent. A query settles
// only the columns that it tests, because a publisher can test others in code.
func (f *filterQuestions) askForCondition() {
	t, overtaken := f.mapping, f.profile.overtaken()
	q := &conditionQuestion{known: t.Where,
		Question: Question{Key: "where", Text: "Does your publisher send only those undelivered rows that meet a condition? Join several with AND.", routine: true}}
	selected := f.profile.pending // the rows that are known to meet the likely conditions
	planned := f.evidence.plannedRetries(selected)
	var possible []Choice // for the columns that divide the rows but raise no question
	for _, c := range f.table.Columns {
		unmapped := slices.ContainsFunc(f.unmapped, func(x rowstore.Column) bool { return x.Name == c.Name })
		describes := unmapped || slices.Contains([]string{t.Type, t.AggregateType, f.draft.report.Target.Topic}, c.Name)
		skipped, groups := f.skippedValues(c, overtaken), f.groupConditions(c)
		switch {
		case mentions(q.known, c.Name):
		case c.Name == f.draft.doubtfulDue.Name && f.hasPlaceholder():
			q.add(c, f.describeEarly(), []string{f.dueOrPlaceholder(c)}, f.dueOrPlaceholder(c))
		case slices.ContainsFunc(f.draft.doubtful, func(x exclusion) bool { return x.Name == c.Name }):
			conditions, best := f.unsetConditions(c)
			q.add(c, f.profile.describeByState(c)+"; a row is never sent if the condition excludes it and nothing resets this column", conditions, best)
			q.routine = false
		case len(skipped) > 0 && describes:
			conditions, _ := f.stateConditions(c)
			if !f.isState(c) {
				conditions = groups
			}
			q.add(c, f.profile.describeByState(c)+"; newer rows were delivered first", append(conditions, f.compare(c, "<>", skipped...)), undecided)
		case describes && len(groups) > 0 && f.publishes() && (unmapped && handlerName.MatchString(c.Name) || slices.ContainsFunc(f.table.Values(c.Name), handlerValue.MatchString)):
			q.add(c, f.profile.describeByState(c)+"; your publisher may send only some of these rows to the broker, and process the others in another way", groups, undecided)
		case !describes, f.profile.empty(c), t.Status == nil && slices.Contains(f.draft.considered[c.Name], "status.column") && f.draft.report.asksForMarker():
		case unmapped && f.isState(c) && !f.mirrorsMarker(c):
			conditions, best := f.stateConditions(c)
			if f.table.HasNull(c.Name) {
				conditions = append(conditions, f.flagConditions(c)...)
			}
			if best != "" && slices.ContainsFunc(planned, func(r sample.Row) bool { return f.compare(c, "=", r.Status(c.Name)) != best }) {
				best = undecided
			}
			q.add(c, f.profile.describeByState(c), conditions, best)
			q.routine = false
			selected = selected.Where(func(r sample.Row) bool { return best == "" || f.compare(c, "=", r.Status(c.Name)) == best })
		case unmapped && f.table.InPredicate(c) && len(f.draft.considered[c.Name]) == 0 && !f.isState(c) && !f.isBookkeeping(c):
			q.add(c, f.profile.describeByState(c)+"; the condition of a partial index refers to it", groups, undecided)
		case unmapped && len(f.flagConditions(c)) > 0:
			best := undecided
			if f.profile.delivered.CountSet(c.Name) > 0 { // such rows were sent before
				best = ""
			}
			q.add(c, f.profile.describeByState(c), f.flagConditions(c), best)
		case len(groups) > 0:
			possible = append(possible, Choice{Answer: q.answer(groups[0])})
		}
	}
	limit := f.attemptsLimit(overtaken)
	if len(limit.conditions) > 0 {
		if q.add(limit.column, limit.evidence, limit.conditions, limit.best); limit.best != "" {
			selected = f.evidence.unattempted(selected)
		}
		q.routine = q.routine && !limit.retried
	}
	if !slices.Contains(q.likely, undecided) {
		if q.Default = q.answer(); len(q.likely) > 0 && (len(selected) > 0 || len(f.profile.pending) == 0) {
			q.Default, q.Likely = q.answer(q.likely...), f.profile.informative() && !limit.guessed
			q.offer(Choice{Answer: q.Default})
		}
	}
	if slices.Contains(f.draft.facts.Partial, q.Key) && len(q.columns) > 0 {
		q.Evidence = append(q.Evidence, "the query does not test "+alternatives(q.columns)+", but your publisher's code may")
		if q.Default != q.answer() {
			q.Default, q.Likely = "", false // the rows contradict the query
		}
	}
	last := Choice{Answer: None, Label: "send all undelivered rows"}
	if q.known != "" {
		last = Choice{Answer: q.answer(), Label: "send all rows that the query selects"}
	}
	q.offer(append(possible, last)...)
	f.draft.ask(q.Question, q.columns...)
}

// groupConditions returns a condition for each value of a column that divides the rows into a few
// groups, the largest first.
func (f *filterQuestions) groupConditions(c rowstore.Column) (conditions []string) {
	if n := f.profile.distinct(c); n < 2 || n > maxStates || n == len(f.table.Rows) || !isText(c) || !f.table.AllMatch(c, labelValue) || f.isBookkeeping(c) {
		return nil
	}
	for _, x := range countValues(f.table.Rows, c.Name) {
		if isOffered(c, x.value) {
			conditions = append(conditions, f.compare(c, "=", x.value))
		}
	}
	return conditions
}
