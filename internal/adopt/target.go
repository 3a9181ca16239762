package adopt

import (
	"cmp"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// Target names the columns that say where each row is sent. Any of them can be empty.
type Target struct{ Topic, Exchange, RoutingKey string }

// Template returns the destination's to setting for these columns, or "".
func (t Target) Template() string {
	var exchange, name string
	if t.Exchange != "" {
		exchange = "{header.exchange}/"
	}
	switch {
	case t.RoutingKey != "" && (t.Exchange != "" || t.Topic == ""):
		name = "{header.routing_key}"
	case t.Topic != "":
		name = "{header.topic}"
	}
	return exchange + name
}

// Complete appends the template to a broker URL that names no target.
func (t Target) Complete(url string) string {
	scheme, rest, ok := strings.Cut(url, "://")
	hosts, target, _ := strings.Cut(rest, "/")
	switch {
	case !ok, scheme == "log", strings.HasPrefix(scheme, "http"), t.Template() == "":
		return url
	case scheme == "amqp" && t.Exchange == "": // the URL must name the exchange
		if target == "" || strings.Contains(strings.TrimSuffix(target, "/"), "/") {
			return url
		}
		return strings.TrimSuffix(url, "/") + "/" + t.Template()
	case target == "":
		return scheme + "://" + hosts + "/" + t.Template()
	}
	return url
}

// inferTarget exposes the target columns as headers, which a to template can refer to.
func (l *look) inferTarget() {
	t := &l.Table
	header := func(name string, c *rowstore.Column) string {
		if c == nil {
			return ""
		}
		if c.Name != name {
			name += "=" + c.Name
		}
		t.HeaderColumns = append(t.HeaderColumns, name)
		return c.Name
	}
	l.Target = Target{
		Topic:      header("topic", l.pick(topicRole, l.asTopic)),
		Exchange:   header("exchange", l.pick(exchangeRole, ofType(isText))),
		RoutingKey: header("routing_key", l.pick(routingKeyRole, ofType(isText))),
	}
	if len(t.HeaderColumns) > 0 {
		l.Lines = append(l.Lines, Line{Key: "header_columns", Value: flowList(t.HeaderColumns...), list: true,
			Why: `each row names its target; in the destination, use to: "` + l.Target.Template() + `"`})
	}
}

// inferSubject maps the aggregate, the event type and the ordering key.
func (l *look) inferSubject() {
	t := &l.Table
	name := func(c *rowstore.Column) string {
		if c == nil {
			return ""
		}
		return c.Name
	}
	if t.AggregateType = name(l.pick(aggregateTypeRole, l.asLabel)); t.AggregateType == "" {
		t.AggregateType = cmp.Or(l.Target.Topic, name(l.find(isText, "listenerid")))
	}
	l.note("aggregate_type", t.AggregateType, "type of the entity that the event describes")
	if t.AggregateID = name(l.pick(aggregateIDRole, ofType(isScalar))); t.AggregateID == "" {
		t.AggregateID = name(l.find(func(c rowstore.Column) bool { return !c.Unique }, "partitionkey", "outboxid"))
	}
	l.note("aggregate_id", t.AggregateID, "id of the entity; the default ordering key")
	l.take(&t.Type, "type", "event type", typeRole, l.asLabel)
	l.take(&t.Key, "key", "events with the same key are delivered in order", keyRole, l.asKey)
}

// findNoKey reports an inferred mapping without a key. In a configured one, that is the user's choice.
func (l *look) findNoKey() {
	if l.HasMessages() && !l.Tasks {
		l.found("no-key", "messages are sent without a key and in any order", "no column was recognized as the ordering key",
			"if your publisher sets a key, replace unordered with key: COLUMN; for a field of the payload, add a generated column")
	}
}

// asKey rejects a unique key if there is an aggregate, whose events it would leave unordered.
func (l *look) asKey(c rowstore.Column) int {
	if !isScalar(c) || c.Unique && l.Table.AggregateID != "" {
		return contradicts
	}
	return 0
}
