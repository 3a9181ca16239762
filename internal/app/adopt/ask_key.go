package adopt

import (
	"cmp"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// mayBeKey reports whether a name can denote an entity whose events belong together.
func mayBeKey(name string) bool {
	return keyRole.names(name) || aggregateIDRole.names(name) || nameHas(name, "partition", "group") ||
		keyForm.MatchString(name) && !nameHas(name, "idempotency", "lock", "claim", "error", "schema", "attempt") && !deliveryID.MatchString(name)
}

// keyCandidates returns the unmapped columns that may be the key instead of the current one, if any.
func (m *messageQuestions) keyCandidates(current string) []rowstore.Column {
	unnamed := m.mapping.Key == ""
	return m.candidates("key", func(c rowstore.Column) bool {
		switch {
		case !isNumber(c) && !isID(c), sample.IsJSON(c), m.profile.repeats(c, m.table.Column(current)):
			return false
		case current != "":
			return (keyRole.names(c.Name) || unnamed && isText(c) && nameHas(c.Name, "partition", "group")) && !c.Unique ||
				unnamed && aggregateIDRole.names(c.Name) || mayBeKey(c.Name) && m.profile.constant(m.table.Column(current)) && m.profile.distinct(c) > 1
		}
		unknownName := keyRole.nameScore(c.Name) == 0 && !c.Unique && m.profile.distinct(c) > 1 && !m.evidence.holdsDocuments(c) && !nameHas(c.Name, "event", "message")
		return mayBeKey(c.Name) || unknownName && isText(c) || !nameHas(c.Name, "other", "idempotency") && (c.Is("uuid") || m.table.AllMatch(c, uuidValue)) && !c.Unique
	})
}

// askForKey asks if a column or a member of the payload may be the key instead of the mapped column.
// Publishers also use the event's ID or no key, which the table cannot show.
func (m *messageQuestions) askForKey(members []member) {
	t, r := m.mapping, m.draft.report
	if !m.publishes() || m.draft.facts.Table.Unordered {
		return
	}
	current := cmp.Or(t.Key, t.AggregateID)
	columns := m.keyCandidates(current)
	entities := matchMembers(members, func(x member) bool { return x.isScalar() && (mayBeKey(x.name) || plain(x.name) == "id") })
	members = append(entities, matchMembers(members, func(x member) bool {
		return x.isScalar() && x.depth == 1 && typeRole.names(x.name) && !mayBeKey(x.name)
	})...)
	q := Question{Key: "key", Text: "What does your publisher use as the message key? Events with the same key are delivered in order.",
		routine: len(columns) == 0 && (current != "" || len(entities) == 0 && r.Target.RoutingKey == "")}
	if current != "" {
		if q.Default = yamlValue(current); t.Key == "" {
			columns = append(m.mappedAs(current), columns...)
		}
	}
	for _, c := range m.mappedAs(t.EventID, t.ID) {
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(c.Name), Label: "each message has its own key"})
	}
	for _, c := range m.mappedAs(r.Target.RoutingKey, t.Type, t.AggregateType) {
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(c.Name), Label: "a failing row holds back all later rows with its value"})
	}
	q.offer(columnChoices(slices.Concat(m.mappedAs(t.AggregateID), m.candidates("key", func(c rowstore.Column) bool {
		return (isNumber(c) || isID(c)) && !m.evidence.holdsDocuments(c)
	})))...)
	m.choose(q, columns, members, "no key; the oldest rows go first, but order is not guaranteed")
}
