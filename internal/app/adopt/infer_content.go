package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

var (
	// entityID matches the ID of another entity: order_id, websiteId.
	entityID = regexp.MustCompile(`^(.+?)(?:_id|_ID|Id)$`)
	// keyForm matches other references to an entity: shipment_ref, invoiceNo.
	keyForm = regexp.MustCompile(`_(?i:id|uuid|ref|reference|no|nr|num|number|key|code)$|[a-z](?:Id|ID|Uuid|UUID|Ref|Reference|No|Nr|Num|Number|Key|Code)$`)
	// contextID matches IDs that describe an event's context instead of its entity.
	contextID = regexp.MustCompile(`(?i)event|message|correlation|causation|conversation|trace|span|transaction|request|session|tenant|schema|parent|process|instance|worker|workflow|job|batch|lock|claim`)
	// deliveryID matches the IDs of an event or of its delivery, which cannot group events.
	deliveryID = regexp.MustCompile(`(?i)event|message|causation|trace|span|request|instance|worker|owner|status|http`)
	// traceparentValue matches a W3C trace context.
	traceparentValue = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
	// outboxName matches the names of tables whose rows are messages, whatever their columns are.
	outboxName = regexp.MustCompile(`(?i)outbox|event|message`)
	// outcome matches the names of columns that record the outcome of an attempt.
	outcome = regexp.MustCompile(`(?i)err|fail|result|reason|note|comment|log|trace`)
)

// neverWritten reports whether a column is NULL in all rows. A few such rows may be tombstones.
func (in *inference) neverWritten(c rowstore.Column) bool {
	const minRows = 5
	return c.Null && len(in.table.Rows) >= minRows && len(in.table.RowsWith(c.Name, "NULL")) == len(in.table.Rows)
}

// inferBinaryContent keeps binary payloads from being labeled as JSON.
func (in *inference) inferBinaryContent() {
	t := in.mapping
	binary := func(r sample.Row) bool {
		return strings.ContainsFunc(r[t.Payload], func(c rune) bool { return c < ' ' && !strings.ContainsRune("\t\r\n", c) })
	}
	if c := in.table.Column(t.Payload); t.ContentType == "" && c.Is("bytes") && 2*len(in.table.Rows.Where(binary)) > len(in.table.Rows) {
		in.set("content_type", "=application/octet-stream", "the payloads are not text")
	}
}

func (in *inference) inferLargeObjects() {
	if column, allRows := in.evidence.largeObjectColumn(); allRows && in.draft.open("large_objects") {
		in.mapping.LargeObjects = "read"
		in.draft.explain("large_objects", column+" refers to large objects; the relay sends their content and needs SELECT on them")
	}
}

// inferEntity maps the only column that refers to another entity as the subject of a task.
func (in *inference) inferEntity() {
	t := in.mapping
	if t.AggregateID != "" || t.Key != "" || t.Unordered || !in.draft.open("aggregate_id") {
		return
	}
	var found []rowstore.Column
	for _, c := range in.table.Columns {
		if entityID.MatchString(c.Name) && !contextID.MatchString(c.Name) && !in.picker.used[c.Name] && (isNumber(c) || isID(c)) {
			found = append(found, c)
		}
	}
	why := "the only column that refers to another entity"
	if named := prefer(found, func(c rowstore.Column) bool {
		return strings.HasPrefix(plain(in.table.BareName), strings.TrimSuffix(plain(c.Name), "id"))
	}); len(found) > 1 && len(named) == 1 {
		found, why = named, "refers to the entity that the table is named after"
	}
	if len(found) > 1 {
		why = "the only unique column that refers to another entity"
		found = slices.DeleteFunc(found, func(c rowstore.Column) bool { return !c.Unique })
	}
	// Only the publisher knows its message key. Beside a task's payload, the column can have any meaning.
	if len(found) != 1 || in.report.HasMessages() && (!in.report.Tasks || t.Payload != "") {
		return
	}
	in.set("aggregate_id", found[0].Name, why)
	if t.AggregateType == "" {
		in.set("aggregate_type", "="+strings.ToLower(entityID.FindStringSubmatch(t.AggregateID)[1]), "a constant, derived from the name "+t.AggregateID)
	}
}

const keyComment = "events with the same key are delivered in order"

// inferTarget exposes the target columns as headers, which a to template can refer to.
func (in *inference) inferTarget() {
	t := in.mapping
	header := func(name string, r role, weigh weigher) string {
		for _, known := range t.HeaderColumns {
			if before, _, _ := strings.Cut(known, "="); before == name {
				column := known[strings.IndexByte(known, '=')+1:]
				in.picker.used[column] = true
				return column
			}
		}
		if in.draft.facts.Exact || in.report.Tasks { // a worker does not select tasks by their queue
			return ""
		}
		c := in.picker.pick(r, weigh)
		if c == nil {
			return ""
		}
		if name == "topic" && in.draft.open(name) && in.evidence.mayBeRenamed(*c) {
			return c.Name // askForTopic maps it
		}
		if c.Name != name {
			name += "=" + c.Name
		}
		t.HeaderColumns = append(t.HeaderColumns, name)
		return c.Name
	}
	target := &in.report.Target
	if t.Topic != "" {
		t.HeaderColumns = slices.DeleteFunc(t.HeaderColumns, func(header string) bool { return isHeader(header, "topic") })
	}
	if target.Topic = t.Topic; t.Topic == "" && !slices.Contains(in.draft.facts.None, "topic") {
		target.Topic = header("topic", topicRole, in.picker.asTopic)
	}
	target.Exchange = header("exchange", exchangeRole, ofType(isText))
	target.RoutingKey = header("routing_key", routingKeyRole, ofType(isText))
	if target.Template() != "" && len(t.HeaderColumns) > 0 && !in.report.Tasks {
		in.draft.explain("header_columns", `each row names its target; in the destination, use to: "`+target.Template()+`"`)
	}
}

// inferSubject maps the aggregate, the event type and the ordering key.
func (in *inference) inferSubject() {
	const typeComment, idComment = "type of the entity that the event describes", "id of the entity; the default ordering key"
	t := in.mapping
	if in.take("aggregate_type", typeComment, aggregateTypeRole, in.picker.asLabel); t.AggregateType == "" && t.Topic == "" {
		in.set("aggregate_type", in.report.Target.Topic, "the table has no entity type, so events are grouped by their topic")
	}
	if t.AggregateType == "" {
		if c := in.picker.find(isText, "listenerid"); c != nil {
			in.set("aggregate_type", c.Name, typeComment)
		}
	}
	if in.take("aggregate_id", idComment, aggregateIDRole, in.picker.asEntityID); t.AggregateID == "" && in.draft.open("aggregate_id") {
		if c := in.picker.find(func(c rowstore.Column) bool { return !c.Unique }, "partitionkey", "outboxid"); c != nil {
			in.set("aggregate_id", c.Name, idComment)
		}
	}
	in.take("type", "event type", typeRole, in.picker.asLabel)
	if !in.report.Tasks { // a worker does not order the tasks of a key
		in.take("key", keyComment, keyRole, in.picker.asKey)
	}
}

// inferUnordered disables ordering in a mapping without a key.
func (in *inference) inferUnordered() {
	t, r := in.mapping, in.report
	if (t.AggregateID != "" || t.Key != "") && !slices.Contains(in.draft.facts.None, "key") || r.asks("key") {
		return
	}
	if t.Unordered = true; in.worker.wanted { // a worker follows order or the ID, and not the creation time
		in.draft.explain("unordered", "tasks do not wait for each other")
		return
	}
	t.Order = slices.Clone(in.draft.facts.Table.Order)
	in.draft.explain("unordered", "messages have no key; the oldest rows go first, but order is not guaranteed")
	if r.HasMessages() && in.draft.open("key") && !in.draft.facts.Table.Unordered {
		r.Finding = append(r.Finding, Finding{"no-key", "messages are sent without a key, and their order is not guaranteed", "no column or payload member looks like a key",
			`if your publisher sets a key, replace unordered with key: COLUMN or key: {sql: "..."}`})
	}
}

// inferTraceContext sends the columns that hold a W3C trace context as its headers.
func (in *inference) inferTraceContext() {
	t := in.mapping
	if !in.draft.open("header_columns") {
		return
	}
	for _, c := range in.picker.unused() {
		name := plain(c.Name)
		switch {
		case !isText(c), !in.draft.facts.selects(c.Name):
			continue
		case in.table.AllMatch(c, traceparentValue):
			name = "traceparent"
		case (strings.Contains(name, "trac") || strings.Contains(name, "otel")) && slices.ContainsFunc(in.table.Documents(c), func(d sample.Document) bool { return d.Text("traceparent") != "" }):
			if t.Headers == "" {
				in.set("headers", c.Name, "JSON object with the trace context")
			} else {
				t.HeaderColumns, in.picker.used[c.Name] = append(t.HeaderColumns, "traceparent="+rowstore.SQL(in.table.MemberSQL(c, "traceparent"))), true
			}
			continue
		case name != "traceparent" && name != "tracestate" && name != "baggage":
			continue
		}
		if slices.ContainsFunc(t.HeaderColumns, func(header string) bool { return isHeader(header, name) }) {
			continue
		}
		if name == "traceparent" { // a plain column would arrive as header.traceparent
			name += "=" + rowstore.SQL(in.db.Identifier(c.Name))
		} else if c.Name != name {
			name += "=" + c.Name
		}
		t.HeaderColumns, in.picker.used[c.Name] = append(t.HeaderColumns, name), true
	}
}

// inferPayload maps the message body, or asks for it if several columns are equally likely.
func (in *inference) inferPayload() {
	in.mapping.NoPayload = in.mapping.NoPayload || slices.Contains(in.draft.facts.None, "payload")
	switch columns := in.picker.best(payloadRole, in.picker.asPayload); {
	case in.mapping.NoPayload:
	case len(columns) > 1:
		in.askForPayload(alternatives(columns)+" could hold the message body", columns)
	case len(columns) == 1 && in.neverWritten(columns[0]) && !in.report.Tasks:
		in.askForPayload(columns[0].Name+" is NULL in every row, so the messages would be empty", columns)
	default:
		in.take("payload", "message body", payloadRole, in.picker.asPayload)
	}
}

func (in *inference) askForPayload(doubt string, columns []rowstore.Column) {
	q := Question{Key: "payload", Text: "What does your publisher send as the message body?", Evidence: []string{doubt}, Choices: columnChoices(columns)}
	mapped := mappedColumns(in.mapping, in.table.Columns)
	if in.report.asks("status.column") { // the proposed column may be the application's
		delete(mapped, settingOf("status.column").scalar(in.mapping))
	}
	unmarked := in.mapping.Status == nil && in.mapping.PublishedAt == "" && !in.report.asksForMarker()
	data := filter(in.table.Columns, func(c rowstore.Column) bool {
		if unmarked && nameHas(c.Name, "status") { // it can still become the status, which a payload cannot read
			return false
		}
		return (!mapped[c.Name] || c.Name == in.mapping.AggregateID) && (isText(c) || isNumber(c) || c.Is("uuid")) && !in.neverWritten(c) &&
			!nameHas(c.Name, "sent", "time", "error", "retry", "attempt")
	})
	q.offer(columnChoices(filter(data, in.evidence.holdsDocuments))...)
	if object := in.evidence.objectSQL(data); object != "" {
		q.Choices = append(q.Choices, Choice{Answer: yamlValue(object), Label: "an object of the remaining columns"})
	}
	q.Choices = append(q.Choices, Choice{Answer: None, Label: "send empty messages"})
	in.draft.ask(q, columns...)
}

// inferRemainingPayload runs after the other roles are assigned, if no payload was recognized.
func (in *inference) inferRemainingPayload() {
	t := in.mapping
	if t.Payload != "" || t.NoPayload || !in.draft.open("payload") {
		return
	}
	large := slices.DeleteFunc(in.picker.unused(), func(c rowstore.Column) bool {
		return !isLarge(c) || outcome.MatchString(c.Name) || !sample.IsJSON(c) && in.table.AllMatch(c, labelValue)
	})
	switch {
	case len(large) == 1 && !in.report.Tasks && (t.Status != nil || t.PublishedAt != "") && (keyForm.MatchString(large[0].Name) || in.table.AllMatch(large[0], uuidValue)):
		in.askForPayload("no column appears to hold the message body", large)
	case len(large) == 1 && (t.Status != nil || t.PublishedAt != ""): // askForEnvelope asks for confirmation
		in.set("payload", large[0].Name, "assumed: the only remaining text, JSON or binary column")
	case in.report.Tasks:
	case t.Type != "", (in.draft.facts.HasDestination || outboxName.MatchString(in.table.BareName)) && !in.report.holdsTasks():
		in.askForPayload("no column appears to hold the message body", large)
	}
}
