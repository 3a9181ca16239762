package adopt

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// Roles that the relay reads.
var (
	eventIDRole       = role{clear: "event id, event uuid; message id; uuid", fillers: "domain"}
	idempotencyRole   = role{clear: "idempotency key, idempotency id"}
	aggregateTypeRole = role{clear: "aggregate type; aggregate name, aggregate kind, aggregate class; resource type, stream type", vague: "aggregate, domain, domain type"}
	aggregateIDRole   = role{clear: "aggregate id, aggregate uuid, aggregate key; stream id, resource id, resource key, resource uuid", vague: "aggregate", fillers: "resource"}
	keyRole           = role{clear: "partition key, broker key; key; group key, message group id", fillers: "broker topic"}
	typeRole          = role{
		clear: "event type; message type; type; event name, message name, payload type, task type, task name; kind; name; class; action",
		vague: "event", fillers: "domain name task type",
	}
	payloadRole     = role{clear: "payload; body, data, content, json; args, envelope", vague: "message, event, value, detail", fillers: "json text data body content domain task broker"}
	contentTypeRole = role{clear: "content type, media type", fillers: "payload data body"}
	headersRole     = role{clear: "header; metadata; properties", fillers: "json bag data payload broker"}
	createdRole     = role{clear: "create; occur; time", fillers: "time"}
	availableRole   = role{
		clear:   "available, schedule, not before, delay until, send after, run after, start after; send time; lock until; enqueue time, run time",
		fillers: "time after to",
	}
	topicRole      = role{clear: "topic; destination; queue", vague: "subject, channel, stream", fillers: "name broker target destination to"}
	exchangeRole   = role{clear: "exchange", fillers: "name broker target destination"}
	routingKeyRole = role{clear: "routing key", fillers: "broker target destination"}
)

// Roles that the relay writes. Their names must not contain unknown words: payment_status and
// order_completed_at belong to the application.
var (
	statusRole      = role{clear: "status", fillers: "name code task broker queue stream send sent sending delivery processing"}
	sentFlagRole    = role{clear: "sent, is send", fillers: "is to broker queue stream"}
	pendingFlagRole = role{clear: "pending, not sent", fillers: "is"}
	sentTimeRole    = role{clear: "sent, completion time", vague: "send time, sending time", fillers: "time to broker queue stream"}
	attemptsRole    = role{
		clear:   "retry count; attempt, retry, fail count, error count; send count, run count",
		fillers: "count current to retry fail send sending delivery processing completion",
	}
	errorRole       = role{clear: "last error; error; fail reason, fail message, last fail", fillers: "last reason text detail attempt send sending delivery processing"}
	nextAttemptRole = role{clear: "next retry, next attempt; retry time, retry after, next send, next run, next available", fillers: "time after send sending delivery schedule"}
	claimedByRole   = role{clear: "lock by, claim by, lock owner, claim owner; processing by, owner, instance id, sent by, attempted by"}
	claimedAtRole   = role{clear: "lock time, claim time; attempted time, processing time; start time", fillers: "start"}
	versionRole     = role{clear: "lock version; version"}
)

var (
	documentValue = regexp.MustCompile(`^\s*[{\[]`)
	labelValue    = regexp.MustCompile(`^\pL[\pL\d_.:/-]*$`)
	topicValue    = regexp.MustCompile(`^[A-Za-z]\w*(?:[.:_-][A-Za-z]\w*)+$`)
)

// asUnnamedStatus accepts a column of any name if its default, values and index all fit a status.
// SENT is not enough, because it also describes invoices and parcels.
func (p *picker) asUnnamedStatus(c rowstore.Column) int {
	if !isText(c) || !p.table.Indexed(c) || stateOf(p.table.DefaultValue(c.Name)) != "pending" {
		return contradicts
	}
	values := slices.Concat(c.Words, p.table.Values(c.Name))
	if slices.ContainsFunc(values, func(value string) bool { return stateOf(value) == "" }) ||
		!slices.ContainsFunc(values, func(value string) bool { return strings.Contains(plain(value), "publish") }) {
		return contradicts
	}
	return proves
}

func (p *picker) asPayload(c rowstore.Column) int {
	switch {
	case !isScalar(c), c.Is("uuid"):
		return contradicts
	case p.evidence.holdsDocuments(c):
		return proves
	case !payloadRole.names(c.Name) && (isLarge(c) || isText(c)) && !p.table.AllMatch(c, labelValue):
		return supports
	}
	return 0
}

func isScalar(c rowstore.Column) bool { return !c.Is("time") && !c.Is("truth") }

// asEventID rejects repeated values, because consumers would drop those events as duplicates.
func (p *picker) asEventID(c rowstore.Column) int {
	if !isID(c) {
		return contradicts
	}
	rows := p.table.Rows.Where(func(r sample.Row) bool { _, ok := r[c.Name]; return ok })
	if len(rows.GroupBy(c.Name)) < len(rows) {
		return contradicts
	}
	return 0
}

// asLabel weighs a column as the name of a type.
func (p *picker) asLabel(c rowstore.Column) int {
	switch {
	case isNumber(c): // an enumeration stored by position
		return -tieBreak
	case !isText(c), p.evidence.holdsDocuments(c), p.table.AllMatch(c, uuidValue):
		return contradicts
	case !c.Unique && !strings.HasSuffix(plain(c.Name), "name") && (len(c.Words) > 0 || p.table.AllMatch(c, labelValue)):
		return supports
	}
	return 0
}

func (p *picker) asTopic(c rowstore.Column) int {
	switch {
	case !isText(c), p.evidence.holdsDocuments(c):
		return contradicts
	case !c.Unique && p.table.AllMatch(c, topicValue):
		return supports
	}
	return 0
}

func (p *picker) asHeaders(c rowstore.Column) int {
	if isText(c) || c.Is("bytes") && p.evidence.holdsDocuments(c) {
		return 0
	}
	return contradicts
}

func (p *picker) asCreationTime(c rowstore.Column) int {
	switch {
	case !p.table.CanHoldTime(c):
		return contradicts
	case c.Touched:
		return 0
	case currentTime.MatchString(p.table.Default(c.Name)):
		return proves
	}
	return 0
}

// asSchedule rejects names such as due_date, which usually belong to the aggregate.
func (p *picker) asSchedule(c rowstore.Column) int {
	if name := plain(c.Name); !p.table.CanHoldTime(c) || strings.HasSuffix(name, "date") && !strings.Contains(name, "available") {
		return contradicts
	}
	return 0
}

// asDeliveryTime distinguishes a send_time that records delivery from one that schedules it.
func (p *picker) asDeliveryTime(c rowstore.Column) int {
	tokens := tokenize(c.Name, vocabulary)
	if !p.table.CanHoldTime(c) || !c.Is("time") && !slices.Contains(tokens, "time") || slices.Contains(tokens, unknownToken) {
		return contradicts
	}
	set := p.table.Rows.Where(func(r sample.Row) bool { return r.Has(c.Name) })
	unset := p.table.Rows.Where(func(r sample.Row) bool { return !r.Has(c.Name) })
	prompt := set.Where(func(r sample.Row) bool {
		at, _ := r.Seconds(c.Name)
		created, ok := r.Seconds(p.mapping.CreatedAt)
		return ok && at >= created && at-created < time.Minute.Seconds()
	})
	if 2*len(prompt) > len(set) && p.evidence.isBacklog(p.evidence.unattempted(unset), set, nil) {
		return supports
	}
	return 0
}

// isRetryTime reports whether a column such as available_at only ever delays retries.
func (p *picker) isRetryTime(c rowstore.Column) bool {
	fresh := p.evidence.unattempted(p.table.Rows)
	return p.table.CanHoldTime(c) && len(fresh) > 0 && !slices.ContainsFunc(fresh, func(r sample.Row) bool {
		at, set := r.Seconds(c.Name)
		created, _ := r.Seconds(p.mapping.CreatedAt)
		return !set || at > created+1 || at < created-1
	})
}

// asKey rejects a unique key if there is an aggregate, whose events it would leave unordered.
func (p *picker) asKey(c rowstore.Column) int {
	if !isScalar(c) || c.Unique && p.mapping.AggregateID != "" || p.evidence.holdsDocuments(c) {
		return contradicts
	}
	return 0
}

// asEntityID lets UUIDs confirm a name such as aggregate_root.
func (p *picker) asEntityID(c rowstore.Column) int {
	switch {
	case !isScalar(c), p.evidence.holdsDocuments(c):
		return contradicts
	case c.Is("uuid"), p.table.AllMatch(c, uuidValue):
		return supports
	}
	return 0
}
