package adopt

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

// Roles that the relay reads.
var (
	eventIDRole       = role{clear: "event id, event uuid; message id; uuid", fillers: "domain"}
	idempotencyRole   = role{clear: "idempotency key, idempotency id"}
	aggregateTypeRole = role{clear: "aggregate type; aggregate name, aggregate kind, aggregate class; resource type, stream type", vague: "aggregate, domain, domain type"}
	aggregateIDRole   = role{clear: "aggregate id, aggregate uuid, aggregate key; stream id, resource id, resource key, resource uuid", fillers: "resource"}
	keyRole           = role{clear: "partition key, broker key; key; group key, message group id", fillers: "broker topic"}
	typeRole          = role{
		clear: "event type; message type; type; event name, message name, payload type, task type, task name; kind; name; class; action",
		vague: "event", fillers: "domain name task type",
	}
	payloadRole     = role{clear: "payload; body, data, content, json; args, envelope", vague: "message, event, value, detail", fillers: "json text data body content domain task broker"}
	contentTypeRole = role{clear: "content type, media type", fillers: "payload data body"}
	headersRole     = role{clear: "header; metadata; properties", fillers: "json bag data broker"}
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

// allValues reports whether a column has sampled values and all of them match.
func (l *look) allValues(c rowstore.Column, pattern *regexp.Regexp) bool {
	rows := l.sampled.where(func(r sampleRow) bool { return r.has(c.Name) })
	return len(rows) > 0 && !slices.ContainsFunc(rows, func(r sampleRow) bool { return !pattern.MatchString(r[c.Name]) })
}

func (l *look) holdsDocuments(c rowstore.Column) bool {
	return isJSON(c) || l.allValues(c, documentValue)
}

func (l *look) indexed(c rowstore.Column) bool {
	return slices.ContainsFunc(l.indexes, func(x index) bool { return slices.Contains(x.columns, c.Name) }) || l.inPredicate(c)
}

// inPredicate reports whether the condition of a partial index refers to a column.
func (l *look) inPredicate(c rowstore.Column) bool {
	name := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.Name) + `\b`)
	return slices.ContainsFunc(l.indexes, func(x index) bool { return name.MatchString(x.where) })
}

func isScalar(c rowstore.Column) bool { return !c.Is("time") && !c.Is("truth") }

// asEventID rejects repeated values, because consumers would drop those events as duplicates.
func (l *look) asEventID(c rowstore.Column) int {
	if !isID(c) {
		return contradicts
	}
	rows := l.sampled.where(func(r sampleRow) bool { _, ok := r[c.Name]; return ok })
	if len(rows.groupBy(c.Name)) < len(rows) {
		return contradicts
	}
	return 0
}

// asLabel weighs a column as the name of a type.
func (l *look) asLabel(c rowstore.Column) int {
	switch {
	case isNumber(c): // an enumeration stored by position
		return -tieBreak
	case !isText(c), l.holdsDocuments(c):
		return contradicts
	case !c.Unique && !strings.HasSuffix(plain(c.Name), "name") && (len(c.Words) > 0 || l.allValues(c, labelValue)):
		return supports
	}
	return 0
}

func (l *look) asTopic(c rowstore.Column) int {
	switch {
	case !isText(c), l.holdsDocuments(c):
		return contradicts
	case !c.Unique && l.allValues(c, topicValue):
		return supports
	}
	return 0
}

func (l *look) asHeaders(c rowstore.Column) int {
	if isText(c) || c.Is("bytes") && l.holdsDocuments(c) {
		return 0
	}
	return contradicts
}

func (l *look) asCreationTime(c rowstore.Column) int {
	switch {
	case !l.isTime(c):
		return contradicts
	case c.Touched:
		return 0
	case now.MatchString(l.defaultOf(c.Name)):
		return proves
	}
	return 0
}

// asSchedule rejects names such as due_date, which usually belong to the aggregate.
func (l *look) asSchedule(c rowstore.Column) int {
	if name := plain(c.Name); !l.isTime(c) || strings.HasSuffix(name, "date") && !strings.Contains(name, "available") {
		return contradicts
	}
	return 0
}

// asDeliveryTime distinguishes a send_time that records delivery from one that schedules it.
func (l *look) asDeliveryTime(c rowstore.Column) int {
	tokens := tokenize(c.Name, vocabulary)
	if !l.isTime(c) || !c.Is("time") && !slices.Contains(tokens, "time") || slices.Contains(tokens, unknownToken) {
		return contradicts
	}
	set := l.sampled.where(func(r sampleRow) bool { return r.has(c.Name) })
	unset := l.sampled.where(func(r sampleRow) bool { return !r.has(c.Name) })
	prompt := set.where(func(r sampleRow) bool {
		at, _ := r.seconds(c.Name)
		created, ok := r.seconds(l.Table.CreatedAt)
		return ok && at >= created && at-created < time.Minute.Seconds()
	})
	if 2*len(prompt) > len(set) && l.isBacklog(l.unattempted(unset), set, nil) {
		return supports
	}
	return 0
}

// isRetryTime reports whether a column such as available_at only ever delays retries.
func (l *look) isRetryTime(c rowstore.Column) bool {
	fresh := l.unattempted(l.sampled)
	return l.isTime(c) && len(fresh) > 0 && !slices.ContainsFunc(fresh, func(r sampleRow) bool {
		at, set := r.seconds(c.Name)
		created, _ := r.seconds(l.Table.CreatedAt)
		return !set || at > created+1 || at < created-1
	})
}
