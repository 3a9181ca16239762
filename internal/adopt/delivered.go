package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// What people call the column that tells of an event's way. Each part of a name has to be about
// that: payment_status and order_completed_at are the application's own, and nobody else's to write.
const (
	around = `(?:is|was|has|been|to|date|time|event|message|msg|outbox|row|record|broker|kafka|rabbit|rabbitmq|nats|mq|bus|queue|stream)*`
	after  = `(?:sent|done|handled|delivered|processed|published|relayed|forwarded|completed|exported|dispatched|transmitted)`
	doing  = `(?:send|handl|deliver|process|publish|publication|relay|forward|export|dispatch|transmission)(?:ing|y|e)?`
)

var (
	stateForm = regexp.MustCompile(`^` + around + `(?:` + doing + `)?(?:status|state|phase)$`)
	afterForm = regexp.MustCompile(`^` + around + after + around + `(?:at|on|ts|timestamp|utc|flag)*$`)
	// timeForm tells a time from a truth where both are numbers.
	timeForm = regexp.MustCompile(`^(?:date|time)|(?:at|on|ts|date|time|timestamp|utc)$`)
)

// findDelivered finds the state of an event, and the time when it was delivered.
func (l *look) findDelivered() (status, at *rowstore.Column) {
	noTime := func(c rowstore.Column) bool { return !c.Is("time") }
	status = l.find(noTime, "status", "state", "statusname", "eventstatus", "published", "processed", "sent", "ispublished", "isprocessed", "issent")
	at = l.find(l.isTime, "publishedat", "sentat", "processedat", "dispatched", "dispatchedat", "completiondate", "deliveredat", "completedat", "finishedat",
		"processedon", "publishedon", "finalizedat")
	if status == nil {
		status = l.first(func(c rowstore.Column) bool { return noTime(c) && stateForm.MatchString(plain(c.Name)) })
	}
	if status == nil {
		status = l.first(func(c rowstore.Column) bool {
			name := plain(c.Name)
			return afterForm.MatchString(name) && (c.Is("truth") || c.Is("number") && !timeForm.MatchString(name))
		})
	}
	if at == nil {
		at = l.first(func(c rowstore.Column) bool {
			name := plain(c.Name)
			return afterForm.MatchString(name) && l.isTime(c) && (c.Is("time") || timeForm.MatchString(name))
		})
	}
	return status, at
}

// findHistory tells of rows that may have been delivered, where nothing says so. Once a relay
// has noted what it delivers, that does.
func (l *look) findHistory(rows int64) {
	t := &l.Table
	if l.ambiguous || t.Status != nil || t.PublishedAt != "" || t.Delivered == "delete" || rows == 0 ||
		l.given && l.number(`select count(*) from (select 1 as x from outbox_row_done limit 1) s`) > 0 {
		return
	}
	evidence := "the table has " + countRows(rows)
	if l.Rows > 0 {
		evidence += " or more"
	}
	l.found("history", "delivered and undelivered rows cannot be distinguished: from: earliest sends all existing rows, and any other setting skips them all", evidence,
		"map the column that records delivery as status or published_at; if there is none, delete the delivered rows before starting the relay")
}

// leftOut is a note of the columns that the mapping does not have: what was not understood is
// among them.
func (l *look) leftOut() []string {
	names := slices.Concat(named(&l.Table), l.Table.Except)
	if l.Table.Status != nil {
		names = append(names, l.Table.Status.Column)
	}
	var out []string
	for _, c := range l.columns {
		if !slices.Contains(names, c.Name) {
			out = append(out, c.Name)
		}
	}
	if len(out) == 0 {
		return nil
	}
	return []string{"Unmapped columns: " + strings.Join(out, ", ") + ". Verify that none of them is the delivery status or the ordering key."}
}

// named are the columns that lines of the mapping name, but for a state and what keeps rows back.
func named(t *rowstore.Table) []string {
	return append([]string{t.ID, t.EventID, t.AggregateType, t.AggregateID, t.Type, t.Key, t.Payload, t.ContentType, t.Headers, t.CreatedAt, t.AvailableAt,
		t.PublishedAt, t.Attempts, t.Error, t.Result, t.NextAttempt, t.ClaimedBy, t.ClaimedAt, t.Version}, t.Order...)
}
