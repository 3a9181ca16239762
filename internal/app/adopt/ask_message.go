package adopt

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// messageQuestions asks where the parts of a message come from.
type messageQuestions struct{ *accounting }

func (m *messageQuestions) ask() {
	members := m.payloadMembers()
	m.askForEnvelope(members)
	m.askForType(members)
	m.askForTopic()
	m.askForKey(members)
	m.askForKeyFormat()
	m.askForEventID()
	m.askForRival("aggregate_type", "Which column holds the type of the entity?", aggregateTypeRole, m.isLabel)
	m.askForCreationTime()
	m.askForHeaderObject()
	if !m.worker {
		m.askForHeaders()
	}
}

func (m *messageQuestions) payloadMembers() (members []member) {
	for _, c := range columnsOf(m.mapping.Payload, m.table.Columns) {
		members = append(members, readMembers(m.table, c)...)
	}
	return members
}

// mappedAs returns the distinct columns that some values of the mapping name.
func (m *messageQuestions) mappedAs(values ...string) (columns []rowstore.Column) {
	for i, value := range values {
		if c := m.table.Column(value); c.Name != "" && !slices.Contains(values[:i], value) {
			columns = append(columns, c)
		}
	}
	return columns
}

// choose asks for a key. The choices are the mapped column if any, other columns, members of the
// payload, and none.
func (m *messageQuestions) choose(q Question, columns []rowstore.Column, members []member, none string) {
	columns = append(m.mappedAs(settingOf(q.Key).scalar(m.mapping)), columns...)
	m.draft.ask(m.withChoices(q, columns, members, none), columns...)
}

func (m *messageQuestions) withChoices(q Question, columns []rowstore.Column, members []member, none string) Question {
	for _, c := range columns {
		q.Evidence = append(q.Evidence, m.profile.describe(c))
	}
	further := q.Choices
	q.Choices = nil
	q.offer(append(columnChoices(columns), further...)...)
	for _, x := range members[:min(len(members), shownValues)] {
		q.Evidence = append(q.Evidence, x.describe())
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(rowstore.SQL(x.sql))})
	}
	if none != "" {
		q.Choices = append(q.Choices, Choice{Answer: None, Label: none})
	}
	return q
}

// candidates returns the columns without a role that match and have values of their own.
func (m *messageQuestions) candidates(key string, match func(rowstore.Column) bool) []rowstore.Column {
	current := m.table.Column(settingOf(key).scalar(m.mapping))
	return filter(m.withoutRole(), func(c rowstore.Column) bool {
		return m.draft.facts.selects(c.Name) && !m.profile.empty(c) && !m.isBookkeeping(c) && !m.profile.repeats(c, current) && match(c)
	})
}

// askForRival asks for a mapped role if another column has a fitting name and fitting values.
func (m *messageQuestions) askForRival(key, text string, r role, fits func(rowstore.Column) bool) {
	current := settingOf(key).scalar(m.mapping)
	if rivals := m.candidates(key, func(c rowstore.Column) bool { return r.names(c.Name) && fits(c) }); current != "" && len(rivals) > 0 {
		m.choose(Question{Key: key, Text: text, Default: yamlValue(current)}, rivals, nil, "")
	}
}

// askForEventID asks if a column has the name of an event ID, or is unique in a table without one.
func (m *messageQuestions) askForEventID() {
	t := m.mapping
	fitting := m.candidates("event_id", func(c rowstore.Column) bool {
		return isID(c) && !m.evidence.holdsDocuments(c) && m.profile.distinct(c) == m.table.Rows.CountPresent(c.Name)
	})
	derived := t.EventID == "" && isNumber(m.table.Column(t.ID)) && m.publishes()
	rivals := filter(fitting, func(c rowstore.Column) bool {
		return t.EventID != "" && eventIDRole.names(c.Name) || derived && c.Unique
	})
	q := Question{Key: "event_id", Text: "Which column holds the ID by which consumers detect duplicates?", Choices: columnChoices(fitting), routine: len(rivals) == 0}
	none := ""
	if t.EventID != "" {
		q.Default = yamlValue(t.EventID)
	} else if none = "derive it from " + t.ID; len(rivals) == 1 {
		q.Default = yamlValue(rivals[0].Name)
	}
	m.choose(q, rivals, nil, none)
}

// isLabel reports whether a column may hold a name such as an event type.
func (m *messageQuestions) isLabel(c rowstore.Column) bool {
	return isText(c) && !sample.IsJSON(c) && !c.Unique && !nameHas(c.Name, "id", "uuid", "status", "time") && !privateName.MatchString(c.Name) &&
		(m.profile.distinct(c) == 0 || m.table.AllMatch(c, labelValue) && !m.table.AllMatch(c, uuidValue))
}

// askForType lets a column whose values vary challenge one that only has the better name.
func (m *messageQuestions) askForType(members []member) {
	p, current := m.profile, m.table.Column(m.mapping.Type)
	varies := func(c rowstore.Column) bool { return p.distinct(c) > 1 }
	weak := current.Name == "" || p.constant(current)
	rivals := m.candidates("type", func(c rowstore.Column) bool {
		switch {
		case !m.isLabel(c), len(m.draft.considered[c.Name]) > 0 && !typeRole.names(c.Name):
			return false
		case typeRole.names(c.Name):
			return !varies(current) || !p.constant(c)
		case current.Name == "" && !p.informative():
			return typeRole.nameScore(c.Name) >= 0 && !m.table.AllMatch(c, topicValue)
		}
		return weak && varies(c) && 2*p.distinct(c) <= len(m.table.Rows) && typeRole.nameScore(c.Name) >= 0
	})
	members = matchMembers(members, func(x member) bool {
		return current.Name == "" && x.isScalar() && x.depth == 1 && typeRole.names(x.name) && x.name != "name"
	})
	if len(rivals)+len(members) == 0 || m.draft.report.Tasks && current.Name == "" && !m.draft.report.HasMessages() {
		return
	}
	q, none := Question{Key: "type", Text: "What does your publisher send as the event type?"}, ""
	if varying := filter(rivals, varies); weak && len(varying) == 1 && (current.Name == "" || typeRole.names(varying[0].Name)) {
		q.Default, q.Likely = yamlValue(varying[0].Name), true
	} else if current.Name != "" {
		q.Default = yamlValue(current.Name)
	}
	if current.Name == "" {
		none = "messages have no type"
	}
	q.offer(columnChoices(m.candidates("type", m.isLabel))...)
	m.choose(q, rivals, members, none)
}

// askForEnvelope asks for the payload if its documents are empty or appear to wrap the message
// body, or if another column may hold the body.
func (m *messageQuestions) askForEnvelope(members []member) {
	bodies := matchMembers(members, func(x member) bool {
		return x.depth == 1 && x.nested && x.universal && payloadRole.nameScore(x.name) >= vagueName
	})
	fitting := m.candidates("payload", func(c rowstore.Column) bool {
		return m.evidence.holdsDocuments(c) || isLarge(c) && !m.table.AllMatch(c, labelValue) && !m.table.AllMatch(c, uuidValue)
	})
	rivals := filter(fitting, func(c rowstore.Column) bool { return payloadRole.names(c.Name) })
	t := m.mapping
	q := Question{Key: "payload", Text: "What does your publisher send as the message body?", Default: yamlValue(t.Payload)}
	c := m.table.Column(t.Payload)
	if m.worker && c.Name != "" && len(m.profile.pending) > 0 && m.profile.pending.CountPresent(c.Name) == 0 {
		m.choose(Question{Key: q.Key, Text: "Which column holds a task's arguments?", Evidence: []string{c.Name + " is empty in all pending rows"}}, fitting, nil, "tasks have no arguments")
	}
	if t.Payload == "" || m.draft.report.Tasks {
		return
	}
	filled := filter(fitting, func(other rowstore.Column) bool {
		return m.evidence.holdsDocuments(other) && !m.evidence.holdsEmptyDocuments(other)
	})
	parts := m.mappedAs(cmp.Or(t.EventID, t.ID), t.Type, t.AggregateType, t.AggregateID, t.CreatedAt, t.Payload)
	switch {
	case len(filled) > 0 && m.evidence.holdsEmptyDocuments(c):
		q.Default, q.Likely, q.Evidence = yamlValue(filled[0].Name), len(filled) == 1, []string{"the documents in " + c.Name + " are empty"}
		q.Choices = columnChoices(slices.Concat(fitting, []rowstore.Column{c}))
		m.draft.ask(m.withChoices(q, filled, nil, ""), append(filled, c)...)
		return
	case c.Name != "" && !m.evidence.isBody(c):
		q.Evidence = []string{"the name and the values of " + c.Name + " do not both indicate a message body"}
		if object := m.evidence.objectSQL(append(parts, m.content()...)); object != "" {
			q.Choices = []Choice{{Answer: yamlValue(object), Label: "a template for an object of the columns: edit its members"}}
		}
	case len(members) > 0 && len(bodies) == 0 && memberName.MatchString(c.Name) && !c.Is("bytes"):
		q.Choices = []Choice{{Answer: yamlValue(m.evidence.objectSQL(parts)), Label: "a template for an envelope: edit its members"}}
	}
	q.routine = len(bodies)+len(rivals)+len(q.Evidence) == 0
	q.offer(columnChoices(fitting)...)
	m.choose(q, rivals, bodies, "")
}

var emptyDocument = regexp.MustCompile(`^\s*(?:\{\s*\}|\[\s*\]|null)\s*$`)

// holdsEmptyDocuments reports whether a column has documents, and none of them has content.
func (e *evidence) holdsEmptyDocuments(c rowstore.Column) bool {
	if !sample.IsJSON(c) {
		return e.table.AllMatch(c, emptyDocument)
	}
	documents := e.table.Documents(c)
	return len(documents) > 0 && !slices.ContainsFunc(documents, func(d sample.Document) bool { return d == nil || len(d) > 0 })
}

// isBody reports whether both the name and the values of a column indicate a message body.
func (e *evidence) isBody(c rowstore.Column) bool {
	if e.holdsDocuments(c) {
		return payloadRole.nameScore(c.Name) >= vagueName
	}
	identifiers := isNumber(c) || e.table.AllMatch(c, uuidValue) || len(e.table.Rows) >= minEvidence && e.table.AllMatch(c, labelValue)
	return payloadRole.names(c.Name) && (c.Is("bytes") || !identifiers)
}

// askForCreationTime asks for a time by which the oldest rows can go first, if none was recognized.
func (m *messageQuestions) askForCreationTime() {
	columns := m.candidates("created_at", func(c rowstore.Column) bool {
		return c.Is("time") && !c.Touched && !updateName.MatchString(c.Name) && len(m.draft.considered[c.Name]) == 0 && m.table.Rows.CountPresent(c.Name) == len(m.table.Rows)
	})
	if m.mapping.CreatedAt == "" && len(columns) > 0 {
		m.choose(Question{Key: "created_at", Text: "Which column holds the time at which a row was inserted?", Default: yamlValue(columns[0].Name)}, columns, nil, "none of these")
	}
}

// askForHeaderObject asks for headers if the mapped column does not hold JSON objects, or has a rival.
func (m *messageQuestions) askForHeaderObject() {
	c := m.table.Column(m.mapping.Headers)
	if slices.ContainsFunc(m.table.Documents(c), func(d sample.Document) bool { return d == nil }) {
		m.choose(Question{Key: "headers", Text: "Which JSON object holds the message headers? Other text is sent as one header named headers.",
			Evidence: []string{"some values of " + c.Name + " are not JSON objects"}}, nil, nil, "send no headers from it")
	}
	m.askForRival("headers", "Which column holds the message headers?", headersRole, isLarge)
}

// askForHeaders offers every remaining column that has data of its own. It asks if a name is usual
// for a header, or if the publisher may translate a target.
func (m *messageQuestions) askForHeaders() {
	columns := filter(m.content(), func(c rowstore.Column) bool {
		return !slices.ContainsFunc(m.draft.considered[c.Name], func(key string) bool {
			return slices.Contains(stateKeys, key) || m.draft.report.asks(key) && m.isLikelyAnswer(key, c)
		})
	})
	t, known := m.mapping, m.mapping.HeaderColumns
	var described []string // mapped columns, which a publisher may send under its own header names
	if m.publishes() && t.Headers == "" {
		for _, c := range m.mappedAs(t.Type, cmp.Or(t.EventID, t.ID)) {
			described = append(described, c.Name)
		}
	}
	q := Question{Key: "header_columns", Text: "Which columns does your publisher send as headers? Rename one with HEADER=COLUMN."}
	m.renamedTargets(&q)
	q.routine = len(q.Evidence) == 0 && (m.publishes() || len(columns) == 0) // only messages have assumptions
	var all, context []string
	for _, c := range columns {
		q.Evidence, all = append(q.Evidence, m.profile.describe(c)), append(all, c.Name)
		if headerName.MatchString(c.Name) {
			context, q.routine = append(context, c.Name), false
		}
	}
	none := Choice{Answer: None, Label: "only Outrider's own headers"}
	if len(known) > 0 {
		none = Choice{Answer: flowList(known...), Label: "no further headers"}
	}
	if q.Default = none.Answer; len(context) > 0 {
		q.Default = flowList(slices.Concat(known, context)...)
	}
	lists := [][]string{context, all, described}
	for _, c := range m.content() {
		lists = append(lists, []string{c.Name})
	}
	for _, names := range lists {
		if len(names) > 0 {
			q.offer(Choice{Answer: flowList(slices.Concat(known, names)...)})
		}
	}
	if q.Choices = append(q.Choices, none); len(described) > 0 {
		q.Evidence = append(q.Evidence, "Outrider sends the event's ID and type under its own header names; consumers may expect others")
	}
	q.Evidence = append(q.Evidence, renamedHeaders(slices.Concat(known, all, described))...)
	m.draft.ask(q, columns...)
}

var (
	// stateKeys are the keys whose candidates describe delivery, not the message.
	stateKeys = []string{"status.column", "published_at", "where", "expires_at", "available_at", "on_delivery"}
	// headerName matches the columns that publishers usually send as headers.
	headerName = regexp.MustCompile(`(?i)trace|span|baggage|correlation|causation|tenant|(?:schema|event|payload)_?version`)
)

// isLikelyAnswer reports whether a column is the default or the only column that a question offers.
func (m *messageQuestions) isLikelyAnswer(key string, c rowstore.Column) bool {
	return slices.ContainsFunc(m.draft.report.questions, func(q Question) bool {
		return q.Key == key && (q.Default == yamlValue(c.Name) || key == "payload" || q.Default == "" && len(q.Evidence) == 1)
	})
}
