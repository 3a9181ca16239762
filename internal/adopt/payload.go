package adopt

import (
	"fmt"
	"maps"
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
		l.ask("payload", "no column appears to hold the message body; to send empty messages, replace this line with no_payload: true")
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

// NullPayloads names the finding for rows without a payload, which may stand for deletions.
const NullPayloads = "null-payloads"

// findNullPayloads ignores delivered rows whose payload may have been erased: all of them, unless
// their event type never has a payload while another does.
func (l *look) findNullPayloads() {
	t := &l.Table
	if t.Payload == "" || l.Tasks {
		return
	}
	isNull := func(r sampleRow) bool { _, set := r[t.Payload]; return !set }
	rows := l.pendingRows().where(isNull)
	if len(rows) == 0 && len(l.sampled.where(isNull)) < len(l.sampled) {
		for _, ofType := range l.sampled.groupBy(t.Type) {
			if len(ofType.where(isNull)) == len(ofType) {
				rows = append(rows, ofType...)
			}
		}
	}
	if len(rows) == 0 {
		return
	}
	evidence, filter := t.Payload+" is NULL in "+countRows(int64(len(rows)))+l.among(), "a filter that selects them"
	if types := slices.Sorted(maps.Keys(rows.groupBy(t.Type))); types[0] != "" {
		evidence += "; event types: " + strings.Join(types[:min(len(types), 5)], ", ")
		filter = fmt.Sprintf("a filter such as %q", "type:"+types[0])
	}
	l.found(NullPayloads, "a row without a payload is sent with an empty body, which does not delete its key from a compacted Kafka topic", evidence,
		"are these rows deletions? If so, set kafka.tombstones in the destination to "+filter)
}
