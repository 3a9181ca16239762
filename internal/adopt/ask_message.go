package adopt

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider/internal/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// messageQuestions asks where the parts of a message come from.
type messageQuestions struct{ *accounting }

func (m *messageQuestions) ask() {
	var members []member
	for _, c := range columnsOf(m.mapping.Payload, m.table.Columns) {
		members = append(members, readMembers(m.table, c)...)
	}
	m.askForEnvelope(members)
	m.askForType(members)
	m.askForTopic(members)
	m.askForKey(members)
	m.askForRival("event_id", "Which column holds the ID by which consumers detect duplicates?", eventIDRole, func(c rowstore.Column) bool {
		return isID(c) && m.profile.distinct(c) == m.table.Rows.CountPresent(c.Name)
	})
	m.askForRival("aggregate_type", "Which column holds the type of the entity?", aggregateTypeRole, m.isLabel)
	m.askForCreationTime()
	m.askForHeaderObject()
	m.askForHeaders()
}

// choose asks for a key. The choices are the mapped column if any, other columns, members of the
// payload, and none.
func (m *messageQuestions) choose(q Question, columns []rowstore.Column, members []member, none string) {
	if current := m.table.Column(settingOf(q.Key).scalar(m.mapping)); current.Name != "" {
		columns = append([]rowstore.Column{current}, columns...)
	}
	for _, c := range columns {
		q.Evidence = append(q.Evidence, m.profile.describe(c))
	}
	q.Choices = slices.Concat(columnChoices(columns), q.Choices)
	for _, x := range members[:min(len(members), shownValues)] {
		q.Evidence = append(q.Evidence, x.describe())
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(rowstore.SQL(x.sql))})
	}
	if none != "" {
		q.Choices = append(q.Choices, Choice{Answer: None, Label: none})
	}
	m.draft.ask(q, columns...)
}

// candidates returns the unmapped columns that match and have values of their own.
func (m *messageQuestions) candidates(key string, match func(rowstore.Column) bool) []rowstore.Column {
	current := m.table.Column(settingOf(key).scalar(m.mapping))
	return filter(m.unmapped, func(c rowstore.Column) bool {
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
		q.Default = yamlValue(varying[0].Name)
	} else if current.Name != "" {
		q.Default = yamlValue(current.Name)
	}
	if current.Name == "" {
		none = "messages have no type"
	}
	m.choose(q, rivals, members, none)
}

var targetName = regexp.MustCompile(`(?i)topic|queue|dest|target|rout|channel|subject|stream|exchange`)

func (m *messageQuestions) askForTopic(members []member) {
	if m.draft.report.Target.Template() != "" || m.draft.report.Tasks {
		return
	}
	columns := m.candidates("topic", func(c rowstore.Column) bool {
		return isText(c) && !sample.IsJSON(c) && targetName.MatchString(c.Name) && !nameHas(c.Name, "id", "type", "version")
	})
	members = matchMembers(members, func(x member) bool { return x.isScalar() && x.depth == 1 && topicRole.names(x.name) })
	q := Question{Key: "topic", Text: `Does each row name its topic or queue? If so, also use to: "{header.topic}" in the destination.`, Default: None}
	if named := filter(columns, func(c rowstore.Column) bool {
		return m.table.AllMatch(c, topicValue) || nameHas(c.Name, "topic", "queue", "destination")
	}); len(named) > 0 {
		q.Default = yamlValue(named[0].Name)
	}
	if len(columns)+len(members) > 0 {
		m.choose(q, columns, members, "the destination names the target")
	}
}

// mayBeKey reports whether a name can denote an entity whose events belong together.
func mayBeKey(name string) bool {
	return keyRole.names(name) || aggregateIDRole.names(name) || nameHas(name, "partition", "group") ||
		keyForm.MatchString(name) && !nameHas(name, "idempotency", "lock", "claim", "error", "schema", "attempt") && !deliveryID.MatchString(name)
}

// askForKey asks unless the key is mapped and has no rival, or nothing in the rows could be one.
func (m *messageQuestions) askForKey(members []member) {
	t, r := m.mapping, m.draft.report
	if r.Tasks || !r.HasMessages() || m.draft.facts.Table.Unordered {
		return
	}
	current := cmp.Or(t.Key, t.AggregateID)
	columns := m.candidates("key", func(c rowstore.Column) bool {
		switch {
		case !isNumber(c) && !isID(c), sample.IsJSON(c), m.profile.repeats(c, m.table.Column(current)):
			return false
		case current != "":
			return (keyRole.names(c.Name) || t.Key == "" && isText(c) && nameHas(c.Name, "partition", "group")) && !c.Unique ||
				t.Key == "" && aggregateIDRole.names(c.Name) || mayBeKey(c.Name) && m.profile.constant(m.table.Column(current)) && m.profile.distinct(c) > 1
		}
		unknownName := keyRole.nameScore(c.Name) == 0 && !c.Unique && m.profile.distinct(c) > 1 && !m.evidence.holdsDocuments(c) && !nameHas(c.Name, "event", "message")
		return mayBeKey(c.Name) || unknownName && isText(c) || !nameHas(c.Name, "other", "idempotency") && (c.Is("uuid") || m.table.AllMatch(c, uuidValue)) && !c.Unique
	})
	members = matchMembers(members, func(x member) bool {
		return current == "" && x.isScalar() && (mayBeKey(x.name) || plain(x.name) == "id")
	})
	if len(columns)+len(members) == 0 && (current != "" || len(m.table.Rows) > 0) {
		return
	}
	q := Question{Key: "key", Text: "What does your publisher use as the message key? Events with the same key are delivered in order."}
	switch entities := filter(columns, func(c rowstore.Column) bool {
		return !contextID.MatchString(c.Name) && (mayBeKey(c.Name) || c.Is("uuid"))
	}); {
	case current != "":
		if q.Default = yamlValue(current); t.Key == "" {
			columns = append(filter(m.table.Columns, func(c rowstore.Column) bool { return c.Name == current }), columns...)
		}
	case len(entities) == 1:
		q.Default = yamlValue(entities[0].Name)
	case len(entities)+len(members) == 0:
		q.Default = None
	}
	if len(m.table.Rows) == 0 && len(columns) == 0 {
		q.Evidence = []string{"the table has no rows, so the key may be a member of the payload"}
	}
	if current == "" && t.ID != "" {
		q.Choices = []Choice{{Answer: yamlValue(t.ID), Label: "each message has its own key"}}
	}
	m.choose(q, columns, members, "no key; the oldest rows go first, but order is not guaranteed")
}

// askForEnvelope asks for the payload if its documents appear to wrap the message body.
func (m *messageQuestions) askForEnvelope(members []member) {
	bodies := matchMembers(members, func(x member) bool {
		return x.depth == 1 && x.nested && x.universal && payloadRole.nameScore(x.name) >= vagueName
	})
	rivals := m.candidates("payload", func(c rowstore.Column) bool {
		return payloadRole.names(c.Name) && isLarge(c) && !m.table.AllMatch(c, labelValue)
	})
	if m.mapping.Payload == "" || len(bodies)+len(rivals) == 0 || m.draft.report.Tasks {
		return
	}
	m.choose(Question{Key: "payload", Text: "What does your publisher send as the message body?", Default: yamlValue(m.mapping.Payload)}, rivals, bodies, "")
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

// askForHeaders asks about every remaining column that has data of its own, which consumers would
// no longer receive if the publisher sends it.
func (m *messageQuestions) askForHeaders() {
	columns := filter(m.content(), func(c rowstore.Column) bool {
		return !slices.ContainsFunc(m.draft.considered[c.Name], func(key string) bool {
			return slices.Contains(stateKeys, key) || m.draft.report.asks(key) && m.isLikelyAnswer(key, c)
		})
	})
	if len(columns) == 0 {
		return
	}
	known := m.mapping.HeaderColumns
	q := Question{Key: "header_columns", Text: "Which of these columns does your publisher send as headers? Rename one with HEADER=COLUMN. Consumers do not receive the others."}
	var all, context []string
	for _, c := range columns {
		q.Evidence, all = append(q.Evidence, m.profile.describe(c)), append(all, c.Name)
		if headerName.MatchString(c.Name) {
			context = append(context, c.Name)
		}
	}
	none := Choice{Answer: None, Label: "none of them"}
	if len(known) > 0 {
		none.Answer = flowList(known...)
	}
	q.Default, q.Choices = none.Answer, []Choice{{Answer: flowList(slices.Concat(known, all)...)}, none}
	if len(context) > 0 {
		q.Default = flowList(slices.Concat(known, context)...)
	}
	if len(context) > 0 && len(context) < len(all) {
		q.Choices = slices.Insert(q.Choices, 0, Choice{Answer: q.Default})
	}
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
