package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// destinationsKey names an assumption that only the configuration file can change.
const destinationsKey = "destinations"

// Assumption is a decision that the table can neither confirm nor refute, and that needs no answer.
type Assumption struct {
	// Key is the mapping key that changes it.
	Key string `json:"key"`
	// Text states what is assumed.
	Text string `json:"text"`
	// Value is the key's current value in YAML, or None.
	Value string `json:"value"`
	// Choices are the usual values of the key.
	Choices []Choice `json:"choices,omitempty"`

	question Question // zero if the key has no routine question
}

// Question returns the question with which a user can change the assumption.
func (a Assumption) Question() Question {
	return Question{Key: a.Key, Text: cmp.Or(a.question.Text, "Enter the value of "+a.Key+" as in a configuration file."),
		Evidence: append([]string{"assumed: " + a.Text}, a.question.Evidence...), Choices: a.Choices, Default: a.Value}
}

func (d *draft) assume(key, text, value string) Assumption {
	q := d.routine[key]
	return Assumption{Key: key, Text: text, Value: value, Choices: q.Choices, question: q}
}

// unmappedCandidates names the columns that a routine question leaves out of the mapping, or returns "".
func (in *inference) unmappedCandidates(key string) string {
	mapped := mappedColumns(in.mapping, in.table.Columns)
	return alternatives(filter(in.table.Columns, func(c rowstore.Column) bool {
		return !mapped[c.Name] && slices.Contains(in.draft.considered[c.Name], key)
	}))
}

// assumptions lists what a publisher decides in code, except for the keys that are known or asked.
func (in *inference) assumptions() (list []Assumption) {
	t := in.mapping
	if in.worker.wanted {
		return append([]Assumption{in.assumedClaimOrder()}, in.assumedRoles()...)
	}
	if !in.report.HasMessages() {
		return nil
	}
	add := func(key, text string) {
		if text != "" && in.draft.open(key) {
			list = append(list, in.draft.assume(key, text, cmp.Or(settingOf(key).format(t), None)))
		}
	}
	if key := cmp.Or(t.Key, t.AggregateID); key != "" && !t.Unordered {
		if in.draft.open("key") { // the aggregate ID is the key, although key has no value
			list = append(list, in.draft.assume("key", "the message key is "+yamlValue(key), yamlValue(key)))
		}
	} else {
		add("key", "messages have no key")
	}
	if format := in.report.likelyKeyFormat(); in.report.keyFormatVaries() && in.draft.open(keyFormatKey) {
		list = append(list, in.draft.assume(keyFormatKey, "a Kafka destination sends the key as "+format, format))
	}
	if names := in.unmappedCandidates(partitionKey); names != "" {
		add(partitionKey, "the Kafka partition does not depend on "+names)
	}
	add("order", in.assumedOrder()+"; the relay sends oldest first, and cannot send newest first or by priority")
	if t.Payload != "" {
		add("payload", "the body is "+t.Payload+", unchanged and without an envelope")
	}
	if t.EventID == "" && isNumber(in.table.Column(t.ID)) {
		add("event_id", "no column holds an event ID, so the relay derives one from "+t.ID)
	}
	headers := "consumers need no headers other than Outrider's own and those in the mapping"
	if names := in.unmappedCandidates("header_columns"); names != "" {
		headers += "; they do not receive " + names
	}
	add("header_columns", headers)
	if s := t.Status; s != nil && s.Failed != "" {
		add("status.pending", "rows in status "+s.Failed+" are not retried")
	}
	add("where", in.assumedCondition())
	for _, key := range []string{"status.publishing", "status.published", "status.failed"} {
		if value := settingOf(key).scalar(t); value != "" && in.draft.reasons[key] == unseenValue {
			add(key, "the application knows the status "+value+", although no sampled row has it")
		}
	}
	if t.CreatedAt != "" {
		add("min_age", "rows are sent at once, because the application does not send them itself after the commit")
	}
	add("on_delivery", in.assumedWrites())
	if in.mayDeleteRows() {
		list = append(list, in.draft.assume("delivered", "sent rows are marked and kept, although no sampled row is marked; if your publisher deletes them, set delivered: delete", "mark"))
	}
	return append(append(list, in.assumedRoles()...),
		in.draft.assume(destinationsKey, "each row is one message to one destination, and your publisher does no other work for it", None))
}

func (in *inference) assumedCondition() string {
	text, where := "every pending row is sent", in.mapping.Where
	if where != "" {
		text = "every pending row that meets the query's condition is sent"
	}
	if counters := in.evidence.counters; len(counters) > 0 && !mentions(where, counters[0]) {
		text += ", however high its " + counters[0] + " is"
	}
	if names := in.unmappedCandidates("where"); names != "" {
		text += "; nothing depends on " + names
	}
	return text
}

func (in *inference) assumedOrder() string {
	t := in.mapping
	if t.Unordered {
		return "consumers do not depend on the order of the rows"
	}
	text := "the events of a key are sent in the order of " + cmp.Or(strings.Join(t.Order, ", "), t.ID)
	if c := in.table.Column(t.CreatedAt); in.report.asks("key") && len(t.Order) == 0 && c.Name != "" && c.Name != t.ID && !c.Touched {
		text += "; with key: " + None + ", rows are read in the order of " + c.Name + ", and their order is not guaranteed"
	}
	return text
}

// mayDeleteRows reports whether the table has rows but none is marked as delivered, and no fact or
// question decides whether the publisher marks them.
func (in *inference) mayDeleteRows() bool {
	t, d := in.mapping, in.draft
	if len(in.table.Rows) == 0 || t.Delivered == "delete" || d.facts.Exact || !d.open("delivered") || !d.open("status.published") || in.report.asksForMarker() {
		return false
	}
	if s := t.Status; s != nil {
		return len(in.table.RowsWith(s.Column, s.Published)) == 0
	}
	return t.PublishedAt != "" && in.table.Rows.CountSet(t.PublishedAt) == 0
}

// assumedWrites describes how delivery changes a row, or returns "" if it updates none.
func (in *inference) assumedWrites() string {
	t := in.mapping
	var marks []string
	if s := t.Status; s != nil && s.Published != "" {
		marks = append(marks, s.Column+" to "+s.Published)
	}
	if t.PublishedAt != "" {
		marks = append(marks, t.PublishedAt)
	}
	if in.report.asksForMarker() || in.report.asks("status.published") {
		marks = []string{"the column that records it"}
	}
	if len(marks) == 0 || t.Delivered == "delete" {
		return ""
	}
	text := "delivery sets " + strings.Join(marks, ", and ") + ", and no other column"
	mapped := mappedColumns(t, in.table.Columns)
	if times := filter(in.table.Columns, func(c rowstore.Column) bool {
		return updateName.MatchString(c.Name) && in.table.CanHoldTime(c) && !c.Touched && !mapped[c.Name]
	}); len(times) > 0 {
		text += "; it does not set " + alternatives(times)
	}
	return text
}

// assumedRoles lists the columns that route, describe or hold back a row because of their names.
func (in *inference) assumedRoles() (list []Assumption) {
	t, target := in.mapping, in.report.Target
	for _, x := range []struct{ key, column, text string }{
		{"topic", in.table.Column(target.Topic).Name, "the topic is the value of %s, unchanged"},
		{"header_columns", target.Exchange, "the exchange is the value of %s, unchanged"},
		{"header_columns", target.RoutingKey, "the routing key is the value of %s, unchanged"},
		{"except", strings.Join(t.Except, " or "), "a row is not sent while %s is set"},
		{"available_at", t.AvailableAt, "a row is not sent before its %s"},
		{"next_attempt", t.NextAttempt, "%s is the time of the next attempt"},
		{"event_id", t.EventID, "the event ID is %s"},
		{"type", t.Type, "the event type is %s"},
		{"headers", t.Headers, "the members of %s are sent as headers"},
	} {
		replaced := x.key == "except" && len(in.worker.marks) == len(t.Except) // by a new status column
		if x.column != "" && !replaced && in.draft.open(x.key) && !in.draft.facts.Exact {
			list = append(list, in.draft.assume(x.key, fmt.Sprintf(x.text, x.column), cmp.Or(settingOf(x.key).format(t), yamlValue(x.column))))
		}
	}
	return list
}
