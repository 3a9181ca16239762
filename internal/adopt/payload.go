package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

func isLarge(c rowstore.Column) bool {
	kind := strings.ToLower(c.Type)
	return isJSON(c) || strings.HasSuffix(kind, "blob") || strings.HasSuffix(kind, "text") || slices.Contains([]string{"bytea", "oid", "lo"}, kind)
}

func (l *look) asPayload(c rowstore.Column) int {
	switch {
	case !isScalar(c), c.Is("uuid"):
		return contradicts
	case l.holdsDocuments(c):
		return proves
	case !payloadRole.names(c.Name) && (isLarge(c) || isText(c)) && !l.allValues(c, labelValue):
		return supports
	}
	return 0
}

// inferPayload maps the message body, or asks for it if several columns are equally likely.
func (l *look) inferPayload() {
	switch columns := l.best(payloadRole, l.asPayload); {
	case len(columns) > 1:
		l.ask("payload", alternatives(columns)+" could hold the message body")
	case len(columns) == 1 && l.neverWritten(columns[0]) && !l.Tasks:
		l.ask("payload", columns[0].Name+" is NULL in every row, so the messages would be empty")
	default:
		l.take(&l.Table.Payload, "payload", "message body", payloadRole, l.asPayload)
	}
}

// neverWritten reports whether a column is NULL in all rows. A few such rows may be tombstones.
func (l *look) neverWritten(c rowstore.Column) bool {
	const minRows = 5
	return c.Null && len(l.sampled) >= minRows && len(l.rowsWithStatus(c.Name, "NULL")) == len(l.sampled)
}

// inferRemainingPayload runs after the other roles are assigned, if no payload was recognized.
func (l *look) inferRemainingPayload() {
	t := &l.Table
	if t.Payload != "" || l.asks("payload") {
		return
	}
	large := slices.DeleteFunc(l.unused(), func(c rowstore.Column) bool {
		return !isLarge(c) || outcome.MatchString(c.Name) || !isJSON(c) && l.allValues(c, labelValue)
	})
	switch {
	case len(large) == 1 && (t.Status != nil || t.PublishedAt != ""):
		t.Payload = large[0].Name
		l.used[t.Payload] = true
		l.note("payload", t.Payload, "assumed: the only remaining text, JSON or binary column")
	case t.Type != "" && !l.Tasks:
		l.ask("payload", "no column appears to hold the message body; remove this line to send empty messages")
	}
}

// inferBinaryContent keeps binary payloads from being labeled as JSON.
func (l *look) inferBinaryContent() {
	t := &l.Table
	binary := func(r sampleRow) bool {
		return strings.ContainsFunc(r[t.Payload], func(c rune) bool { return c < ' ' && !strings.ContainsRune("\t\r\n", c) })
	}
	if c := l.column(t.Payload); t.ContentType == "" && c.Is("bytes") && 2*len(l.sampled.where(binary)) > len(l.sampled) {
		t.ContentType = "=application/octet-stream"
		l.note("content_type", t.ContentType, "the payloads are not text")
	}
}
