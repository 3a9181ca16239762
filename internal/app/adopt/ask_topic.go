package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

var targetName = regexp.MustCompile(`(?i)topic|queue|dest|target|rout|channel|subject|stream|exchange`)

// topicSources returns the columns and payload members that may name a target, and the likely one.
func (m *messageQuestions) topicSources() (columns []rowstore.Column, members []member, likely string) {
	columns = m.candidates("topic", func(c rowstore.Column) bool {
		return isText(c) && !sample.IsJSON(c) && targetName.MatchString(c.Name) && !nameHas(c.Name, "id", "type", "version")
	})
	members = matchMembers(m.payloadMembers(), func(x member) bool { return x.isScalar() && x.depth == 1 && topicRole.names(x.name) })
	if named := filter(columns, func(c rowstore.Column) bool {
		return m.table.AllMatch(c, topicValue) || nameHas(c.Name, "topic", "queue", "destination")
	}); len(named) > 0 {
		likely = yamlValue(named[0].Name)
	}
	return columns, members, likely
}

var (
	// plainTarget matches the names of columns that have no other common meaning than a target.
	plainTarget = regexp.MustCompile(`(?i)topic|destination|exchange|routing_?key`)
	// symbolValue matches enum constants and class names: TICKET_EVENT, com.shop.OrderPlaced.
	symbolValue = regexp.MustCompile(`^[A-Z][A-Z\d_]*$|(?:^|[.$+\\])[A-Z][A-Za-z\d]*(?:,.*)?$`)
)

// mayBeRenamed reports whether a publisher may translate a column's values into the names of targets.
func (e *evidence) mayBeRenamed(c rowstore.Column) bool {
	return !plainTarget.MatchString(c.Name) || slices.ContainsFunc(slices.Concat(e.table.Values(c.Name), c.Words), symbolValue.MatchString)
}

// isHeader reports whether an item of header_columns sets the named header.
func isHeader(item, name string) bool { return item == name || strings.HasPrefix(item, name+"=") }

// topicChoices offers a column as it is, and a template that translates its values.
func (m *messageQuestions) topicChoices(c rowstore.Column) []Choice {
	choices := []Choice{{Answer: yamlValue(c.Name), Label: "its value is the topic"}}
	if template := m.topicByValue(c); template != "" {
		choices = append(choices, Choice{Answer: yamlValue(template), Label: "a template: replace the topic after each then"})
	}
	return choices
}

// confirmTopic asks whether the values of the inferred target column are the names of the topics.
func (m *messageQuestions) confirmTopic(c rowstore.Column) {
	q := Question{Key: "topic", Text: "To which topic does your publisher send a row? It may translate the values of " + c.Name + " into other names.",
		Evidence: []string{m.profile.describe(c)}, Choices: m.topicChoices(c), Default: yamlValue(c.Name)}
	if !m.draft.facts.needsTopic {
		q.Choices = append(q.Choices, Choice{Answer: None, Label: "the destination names the target"})
	}
	m.draft.ask(q, c)
}

// renamedTargets adds a header list with a template for each exchange or routing key that may be translated.
func (m *messageQuestions) renamedTargets(q *Question) {
	target := m.draft.report.Target
	for _, x := range [][2]string{{"exchange", target.Exchange}, {"routing_key", target.RoutingKey}} {
		name, c := x[0], m.table.Column(x[1])
		if c.Name == "" || m.draft.report.Tasks || !m.evidence.mayBeRenamed(c) {
			continue
		}
		q.Evidence = append(q.Evidence, m.profile.describe(c)+"; your publisher may translate these values into other names")
		if template := m.topicByValue(c); template != "" {
			headers := slices.DeleteFunc(slices.Clone(m.mapping.HeaderColumns), func(item string) bool { return isHeader(item, name) })
			answer := settingOf(q.Key).format(&rowstore.Table{HeaderColumns: append(headers, name+"="+template)})
			q.Choices = append(q.Choices, Choice{Answer: answer, Label: "a template: replace the name after each then"})
		}
	}
}

func (m *messageQuestions) askForTopic() {
	c := m.table.Column(m.draft.report.Target.Topic)
	if c.Name != "" && m.mapping.Topic == "" && !slices.ContainsFunc(m.mapping.HeaderColumns, func(item string) bool { return isHeader(item, "topic") }) {
		m.confirmTopic(c)
	}
	if m.draft.report.Target.Template() != "" || m.draft.report.Tasks {
		return
	}
	columns, members, likely := m.topicSources()
	if likely == "" {
		likely = None
		// The condition explains the columns that it tests.
		columns = filter(columns, func(c rowstore.Column) bool { return !mentions(m.mapping.Where, c.Name) })
	}
	if len(columns)+len(members) > 0 {
		m.choose(Question{Key: "topic", Text: `Does each row name its topic or queue? If so, also use to: "{header.topic}" in the destination.`, Default: likely},
			columns, members, "the destination names the target")
	}
}

// askForRequiredTopic asks for the topic that the destination refers to. Publishers that have no
// column for it usually choose it by the event type.
func (m *messageQuestions) askForRequiredTopic() {
	t, r := m.mapping, m.draft.report
	inHeaders := slices.ContainsFunc(m.table.Documents(m.table.Column(t.Headers)), func(d sample.Document) bool { return d.Text("topic") != "" })
	if !m.draft.facts.needsTopic || r.Target.Topic != "" {
		return
	}
	if r.Target.Topic = "topic"; inHeaders {
		return
	}
	columns, members, likely := m.topicSources()
	q := Question{Key: "topic", Text: "To which topic does your publisher send a row? Write one topic for all rows as =NAME.", Default: likely}
	for _, c := range m.mappedAs(t.Type, t.AggregateType) {
		q.Evidence = append(q.Evidence, m.profile.describe(c))
		q.Choices = append(q.Choices, m.topicChoices(c)...)
	}
	m.draft.consider(q.Key, columns...)
	m.draft.add(m.withChoices(q, columns, members, "")) // also for a library, whose mapping is otherwise complete
}

// topicByValue returns an expression that has a branch for each observed value of a column, or "".
func (m *messageQuestions) topicByValue(c rowstore.Column) string {
	const maxBranches = 20
	values := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.table.Values(c.Name), c.Words))))
	if !isText(c) || len(values) == 0 || len(values) > maxBranches || slices.ContainsFunc(values, func(value string) bool { return !isOffered(c, value) }) {
		return ""
	}
	for i, value := range values {
		values[i] = "when '" + value + "' then '" + value + "'" // isOffered allows no special characters
	}
	return rowstore.SQL("case " + m.db.Identifier(c.Name) + " " + strings.Join(values, " ") + " end")
}
