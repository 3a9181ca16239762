package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// askForValues asks for the status values that are missing or only assumed, and about rows whose
// value may mean that they are still to be sent.
func (si *statusInference) askForValues(s *rowstore.Status, remarks map[string]string) {
	evidence := []string{s.Column + ": the table has no rows"}
	if len(si.table.Rows) > 0 {
		evidence = []string{s.Column + ": " + summarize(si.table.Rows, si.table.Column(s.Column)) + si.table.Scope()}
	}
	si.askForPending(s, si.onlyAssumed(remarks["pending"]), slices.Clip(evidence))
	si.askForPublished(s, si.onlyAssumed(remarks["published"]), evidence)
	si.askForFailed(s, evidence)
}

// valueChoices returns the proposed value, if there is one, and the unmapped values that fit.
func (si *statusInference) valueChoices(s *rowstore.Status, proposed string, fits func(string) bool) (choices []Choice, likely string) {
	if proposed != "" {
		likely = yamlValue(proposed)
		choices = []Choice{{Answer: likely}}
	}
	for _, value := range si.unmappedValues(s) {
		if fits(value) {
			choices = append(choices, Choice{Answer: yamlValue(value)})
		}
	}
	return choices, likely
}

func mayWait(value string) bool { return mayBePending(value) || stateOf(value) == "pending" }

func (si *statusInference) askForPending(s *rowstore.Status, assumed bool, evidence []string) {
	q := Question{Key: "status.pending", Text: "Which status do rows have while they wait to be sent or retried?", Evidence: evidence}
	if assumed = assumed || s.Pending == ""; assumed {
		q.Choices, q.Default = si.valueChoices(s, s.Pending, mayWait)
	} else {
		q.Default = settingOf(q.Key).format(si.mapping)
		q.Choices = []Choice{{Answer: q.Default}}
	}
	initial := len(q.Choices)
	if !assumed && slices.ContainsFunc(si.mapping.AlsoPending, isRetry) && !si.draft.facts.knows(q.Key) && !si.draft.facts.Exact && !si.draft.report.Tasks {
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(s.Pending), Label: "rows in status " + strings.Join(si.mapping.AlsoPending, " or ") + " are not sent"})
	}
	if s.Pending != "" && s.Published != "" {
		si.offerClaimedRows(&q, s)
		si.offerRetriedRows(&q, s)
		si.offerScheduledRows(&q, s)
	}
	q.routine = !assumed && len(q.Choices) == initial
	q.Likely = q.Likely || !q.routine && q.Default != "" && len(q.Choices) == initial && len(si.table.RowsWith(s.Column, s.Pending)) > 0
	if si.draft.facts.knows(q.Key) && q.Default != settingOf(q.Key).format(&si.draft.facts.Table) {
		q.Default, q.Likely = "", false // the rows contradict the query
	}
	si.offerKnownValues(&q, s)
	if s.Pending != "" && s.Published != "" && s.Failed != "" {
		q.offer(si.retriedChoice(s))
	}
	si.draft.ask(q)
}

// offerKnownValues adds the pending list without the values whose meaning only the rows suggest.
func (si *statusInference) offerKnownValues(q *Question, s *rowstore.Status) {
	known := slices.DeleteFunc(slices.Clone(si.mapping.AlsoPending), func(value string) bool { return mayBePending(value) && !isRetry(value) })
	if s.Pending != "" && len(known) < len(si.mapping.AlsoPending) && !si.draft.facts.knows(q.Key) {
		q.offer(Choice{Answer: settingOf(q.Key).format(&rowstore.Table{Status: s, AlsoPending: known})})
		q.routine = q.routine && !si.draft.report.Tasks // a file for tasks lists no such assumption
	}
}

func (si *statusInference) retriedChoice(s *rowstore.Status) Choice {
	c := Choice{Answer: si.pendingWith(s, s.Failed), Label: "failed rows are retried", inFile: "also remove status.failed"}
	if si.draft.report.Tasks {
		c.inFile = "also set status.failed to another value"
	}
	return c
}

// pendingWith returns the pending list with further values.
func (si *statusInference) pendingWith(s *rowstore.Status, values ...string) string {
	return flowList(slices.Concat([]string{s.Pending}, si.mapping.AlsoPending, values)...)
}

// offerClaimedRows proposes to treat claimed rows as pending if no column holds the time of the
// claim. The relay could otherwise never take over a row that a crashed publisher has left.
func (si *statusInference) offerClaimedRows(q *Question, s *rowstore.Status) {
	facts, r := si.draft.facts, si.draft.report
	timed := slices.ContainsFunc(si.picker.best(claimedAtRole, ofType(si.table.CanHoldTime)), func(c rowstore.Column) bool { return si.evidence.recordsClaim(c, s, true) })
	if s.Publishing == "" || timed || si.mapping.ClaimedAt != "" || r.Tasks || !r.HasMessages() || facts.knows("status.publishing") || !si.draft.open(q.Key) {
		return
	}
	claimed := s.Publishing
	if si.draft.reasons["status.publishing"] == unseenValue {
		return
	}
	q.Default = si.pendingWith(s, claimed)
	q.Choices[0].Label = "rows left in " + claimed + " are not sent, unless you also map status.publishing and claimed_at"
	q.Choices = append(q.Choices, Choice{Answer: q.Default, Label: "rows left in " + claimed + " are sent; stop your publisher first"})
	q.Evidence = append(q.Evidence, "no column was recognized as the time at which a row became "+claimed+", so the relay cannot tell when that claim expires")
	s.Publishing = ""
	if !facts.knows(q.Key) {
		si.mapping.AlsoPending = append(si.mapping.AlsoPending, claimed)
	}
}

// offerRetriedRows adds the pending lists that include unmapped values or the failed status.
func (si *statusInference) offerRetriedRows(q *Question, s *rowstore.Status) {
	others := slices.DeleteFunc(si.unmappedValues(s), func(value string) bool { return !mayWait(value) && !isFailure(value) })
	for _, value := range others {
		q.Choices = append(q.Choices, Choice{Answer: si.pendingWith(s, value)})
	}
	if len(others) > 1 {
		q.Choices = append(q.Choices, Choice{Answer: si.pendingWith(s, others...)})
	}
	if !isFailure(s.Failed) { // none, a code, or a word such as DEAD
		return
	}
	failed := si.table.RowsWith(s.Column, s.Failed)
	retried := si.retriedChoice(s)
	switch n := len(si.evidence.awaitingRetry(failed)); {
	case n > 0:
		q.Default, q.Likely = retried.Answer, true
		q.Evidence = append(q.Evidence, si.evidence.retryTimeColumn()+" is in the future in "+countRows(int64(n))+" in status "+s.Failed)
	case len(failed) > 0 && !si.retriesHaveAnotherStatus(s) && si.mayRetry(failed):
		q.Default = ""
	case len(failed) == 0, si.retriesHaveAnotherStatus(s), !si.evidence.needsConfirmation():
		return
	}
	q.Choices = append(q.Choices, retried)
	si.draft.mayRetry = si.draft.open(q.Key)
}

// offerScheduledRows proposes the status in which delayed tasks wait, if a column holds their due time.
// No worker would change it to the pending one.
func (si *statusInference) offerScheduledRows(q *Question, s *rowstore.Status) {
	values := slices.Concat(si.table.Values(s.Column), si.table.ListedValues(s.Column))
	i := slices.IndexFunc(values, func(value string) bool { return plainStatus(value) == "scheduled" && !si.namesStatus(s, value) })
	if i < 0 || !si.draft.report.Tasks || len(si.picker.best(availableRole, si.picker.asSchedule)) == 0 {
		return
	}
	with := Choice{Answer: si.pendingWith(s, values[i])}
	if q.offer(with); q.Default == settingOf(q.Key).format(si.mapping) {
		q.Default = with.Answer
	}
}

// retriesHaveAnotherStatus reports whether rows wait for a retry in a status other than the failed one.
func (si *statusInference) retriesHaveAnotherStatus(s *rowstore.Status) bool {
	pollsOnlyPending := func(x sample.Index) bool {
		return sqldb.Selects(x.Where, s.Column, s.Pending) && !sqldb.Selects(x.Where, s.Column, s.Failed)
	}
	pending := si.table.RowsWith(s.Column, s.Pending)
	return slices.ContainsFunc(si.table.Indexes, pollsOnlyPending) || len(si.evidence.unattempted(pending)) < len(pending) ||
		slices.ContainsFunc(si.mapping.AlsoPending, func(value string) bool { return !IsClaimedStatus(value) })
}

// mayRetry reports whether nothing shows that failed rows have used up their attempts.
func (si *statusInference) mayRetry(failed sample.Rows) bool {
	e := si.evidence
	if len(e.counters) == 0 {
		return e.retryTimeColumn() == "" || failed.CountPresent(e.retryTimeColumn()) > 0
	}
	return len(e.mayHaveAttemptsLeft(failed, e.counters[0])) > 0
}

// sentValue matches status values outside the vocabulary that a sent row can have.
var sentValue = regexp.MustCompile(`publish|send|dispatch|^ack|confirm|consumed|received`)

func mayBeSent(value string) bool {
	return stateOf(value) == "published" || mayBePending(value) && !isRetry(value) && sentValue.MatchString(plain(value))
}

// askForPublished asks for the value unless exactly one can mean that a row was sent. It also asks
// if no row has that value, because the publisher may delete sent rows.
func (si *statusInference) askForPublished(s *rowstore.Status, assumed bool, evidence []string) {
	if si.mapping.Delivered == "delete" {
		return
	}
	q := Question{Key: "status.published", Text: "Which status does your publisher set when it has sent a row?", Evidence: evidence}
	q.Choices, q.Default = si.valueChoices(s, s.Published, func(value string) bool { return mayBePending(value) || stateOf(value) == "published" })
	for _, value := range slices.Concat(si.unmappedValues(s), si.table.Column(s.Column).Words, si.table.CheckValues(s.Column)) {
		if !mayBeSent(value) || si.namesStatus(s, value) || si.draft.facts.Exact {
			continue
		}
		if assumed, q.Default = true, ""; !slices.Contains(q.Choices, Choice{Answer: yamlValue(value)}) {
			q.Choices = append(q.Choices, Choice{Answer: yamlValue(value)})
		}
	}
	if len(si.table.RowsWith(s.Column, s.Published)) == 0 {
		q.Choices = append(q.Choices, Choice{Answer: None, Label: "it deletes the row"})
		assumed = assumed || si.evidence.needsConfirmation() && !si.draft.report.Tasks && !si.draft.facts.Exact
	} else {
		q.Likely = q.Default != ""
	}
	if assumed || s.Published == "" {
		si.draft.ask(q)
	}
}

func mayBeFailed(value string) bool {
	return value != "NULL" && !slices.Contains(heldBack, plain(value)) && !mayBeSent(value)
}

func (si *statusInference) askForFailed(s *rowstore.Status, evidence []string) {
	q := Question{Key: "status.failed", Text: "Which status do rows have that your publisher has given up on?", Evidence: evidence}
	q.Choices, _ = si.valueChoices(s, "", mayBeFailed)
	if s.Failed != "" || s.Pending == "" || s.Published == "" || len(q.Choices) == 0 {
		return
	}
	if len(q.Choices) == 1 {
		q.Default = q.Choices[0].Answer
	}
	q.Choices = append(q.Choices, Choice{Answer: None, Label: "the relay records failures in its own table"})
	si.draft.ask(q)
}

// askForValuesOf asks for the values of whichever column the user chooses as the status.
func (si *statusInference) askForValuesOf(columns []rowstore.Column) {
	var choices []Choice
	for _, c := range columns {
		values := slices.Concat(si.table.Values(c.Name), c.Words)
		if c.Is("truth") {
			values = []string{"false", "true"}
		}
		for _, value := range values[:min(len(values), maxStates)] {
			if choice := (Choice{Answer: yamlValue(value), Label: "a value of " + c.Name}); isOffered(c, value) && !slices.Contains(choices, choice) {
				choices = append(choices, choice)
			}
		}
	}
	r := si.draft.report
	r.questions = slices.DeleteFunc(r.questions, func(q Question) bool { return q.Key == "status.pending" || q.Key == "status.published" })
	si.draft.ask(Question{Key: "status.pending", Text: "Which value does that column have while a row waits to be sent? List several as [A, B].", Choices: choices})
	si.draft.ask(Question{Key: "status.published", Text: "Which value does your publisher set in that column when it has sent a row?", Choices: choices})
}

// namesStatus reports whether the mapping gives a status value a meaning.
func (s subject) namesStatus(status *rowstore.Status, value string) bool {
	return slices.Contains(slices.Concat([]string{status.Pending, status.Publishing, status.Published, status.Failed, status.Discarded}, s.mapping.AlsoPending, s.mapping.IgnoreStatus), value)
}

// onlyAssumed reports whether a remark marks a value that needs confirmation. The usual values need
// none beside a column named published_at, which uses the same vocabulary.
func (si *statusInference) onlyAssumed(remark string) bool {
	usual := remark == unseenValue && slices.ContainsFunc(si.table.Columns, func(c rowstore.Column) bool { return plain(c.Name) == "publishedat" })
	return strings.HasPrefix(remark, "assumed") && !usual
}

// unmappedValues returns the values that rows have and the status does not name. If a required
// value is missing, it adds those that the column's definition allows.
func (si *statusInference) unmappedValues(s *rowstore.Status) (values []string) {
	for _, x := range countValues(si.table.Rows, s.Column) {
		values = append(values, x.value)
	}
	if s.Pending == "" || s.Published == "" {
		values = slices.Concat(values, si.table.Column(s.Column).Words, si.table.CheckValues(s.Column))
	}
	var others []string
	for _, value := range values {
		if simpleValue.MatchString(value) && !si.namesStatus(s, value) && !slices.Contains(others, value) && len(others) < maxStates {
			others = append(others, value)
		}
	}
	return others
}

// askForDelivered asks how to record delivery in a table that has no column for it.
func (in *inference) askForDelivered() {
	t := in.mapping
	if t.Status != nil || t.PublishedAt != "" || in.report.asksForMarker() || !in.draft.open("delivered") {
		return
	}
	t.Delivered = "note"
	likely := "delete"
	if len(in.table.Rows) >= sample.MaxRows { // a publisher that deletes keeps the table small
		likely = ""
	}
	q := Question{Key: "delivered", Text: "What happens to a row once it is sent?", Default: likely,
		Evidence: []string{"no column records delivery, and the table has " + countRows(int64(len(in.table.Rows))) + in.table.Scope()},
		Choices:  []Choice{{Answer: "delete", Label: "the relay deletes it"}, {Answer: "note", Label: "it stays, and the relay stores its id in its own table"}}}
	if in.worker.wanted {
		q.Evidence, q.Choices = append(q.Evidence, "every row that is in the table will run"), q.Choices[:1]
	}
	in.draft.ask(q)
}
