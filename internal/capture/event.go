package capture

import (
	"fmt"
	"math"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
)

// EventColumns are the columns of outbox_events that capture writes.
const EventColumns = "event_id, aggregate_type, aggregate_id, event_type, event_key, payload, content_type, headers, available_at, created_at"

const effectiveKey = "coalesce(f_key, f_aggregate_id)"

var keyTooLong = fmt.Sprintf("octet_length(%s) > %d", effectiveKey, MaxKeyBytes)

// eventSQL generates the expressions that build an event from fields, and those that compare events.
type eventSQL struct {
	db            DB
	headerColumns []HeaderColumn
	namespace     string // without contentPrefix
	contentIDs    bool
}

// eventSQL uses the plan's current namespace, which an installation or a resync can change.
func (p *Plan) eventSQL() eventSQL {
	return eventSQL{p.DB, p.HeaderColumns, strings.TrimPrefix(p.Namespace, contentPrefix), p.ContentIDs()}
}

// values lists the values of EventColumns, computed from the fields.
// failure is an expression for an earlier problem with the row.
func (s eventSQL) values(failure string) string {
	const timestamp = `timestamptz 'epoch' + (trunc(@) || ' microseconds')::interval`
	required := func(name, fallback string) string {
		return s.truncated("coalesce(" + name + ", '" + fallback + "')")
	}
	return strings.Join([]string{
		s.eventID(),
		required("f_aggregate_type", ""),
		required("f_aggregate_id", ""),
		required("f_type", ""),
		"case when " + keyTooLong + " then '' else f_key end",
		"f_payload",
		required("f_content_type", DefaultContentType),
		s.headers(failure),
		fmt.Sprintf("case when f_available between %d and %d then %s end", MinMicros, int64(MaxMicros), s.db.apply("f_available", timestamp, `@`)),
		fmt.Sprintf("case when f_created between %d and %d then %s else %s end", MinMicros, s.maxCreated(),
			s.db.apply("f_created", timestamp, `from_unixtime(@ * 0.000001)`), s.db.choose("clock_timestamp()", "now(6)")),
	}, ",\n")
}

func (s eventSQL) maxCreated() int64 {
	if s.db.Dialect == outrider.MySQL {
		return math.MaxInt32 * 1_000_000 // the range of TIMESTAMP
	}
	return MaxMicros
}

// isUUID matches the lowercase form. On PostgreSQL, a regular expression would be much slower.
func (s eventSQL) isUUID(text string) string {
	return s.db.apply(text, `translate(@, '123456789abcdef', '000000000000000') = '00000000-0000-0000-0000-000000000000'`,
		`(octet_length(@) = 36 and @ regexp '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$')`)
}

// truncated shortens a text expression to fit MySQL's columns.
func (s eventSQL) truncated(text string) string { return s.db.apply(text, `@`, `left(@, 2048)`) }

// eventID is the row's ID if that is a UUID, and otherwise a version 8 UUID made from its hash.
func (s eventSQL) eventID() string {
	if s.contentIDs {
		return s.uuidOr(s.contentID(rowID, s.rowContent()))
	}
	return s.plainID()
}

const rowID = "coalesce(f_id, '')"

// plainID is the event ID of a table that has not reused a row ID.
func (s eventSQL) plainID() string { return s.uuidOr(s.hashedID(s.db.literal(s.namespace), rowID)) }

func (s eventSQL) uuidOr(derived string) string {
	return fmt.Sprintf("case when %s then %s else %s end", s.isUUID("lower(f_id)"), s.db.choose(`f_id::uuid`, `unhex(replace(f_id, '-', ''))`), derived)
}

func (s eventSQL) headers(failure string) string {
	var members []string
	add := func(name, value string) { members = append(members, s.db.literal(name), value) }
	for i, h := range s.headerColumns {
		add(h.Header, headerField(i))
	}
	add(header.SourceID, "case when not ("+s.isUUID("f_id")+") then f_id end")
	add(header.NullKey, "case when "+effectiveKey+" is null then 'true' end")
	add(header.LongKey, "case when "+keyTooLong+" then "+effectiveKey+" end")
	add(header.Error, "coalesce("+failure+", "+s.problem()+")")
	return s.db.apply(strings.Join(members, ", "),
		`nullif(coalesce(f_headers, '{}') || jsonb_strip_nulls(jsonb_object(array[@])), '{}')::json`,
		`nullif(convert(json_merge_patch(coalesce(f_headers, '{}'), json_merge_patch('{}', json_object(@))) using utf8mb4), '{}')`)
}

// problem is the reason why the fields are not a valid event, or NULL.
func (s eventSQL) problem() string {
	cases := fmt.Sprintf("case when f_id is null then '%s' when %s then '%s' when f_created > %d or f_available > %d then '%s'",
		ProblemNoID, keyTooLong, ProblemLongKey, s.maxCreated(), int64(MaxMicros), ProblemTime)
	if s.db.Dialect == outrider.MySQL {
		for _, name := range []string{"aggregate_type", "aggregate_id", "type", "content_type"} {
			cases += fmt.Sprintf(" when char_length(f_%[1]s) > 2048 then '%[1]s was truncated to 2048 characters'", name)
		}
	}
	return cases + " end"
}

// content holds the SQL expressions that distinguish two events with one row ID.
type content struct{ aggregateID, eventType, payload string }

func contentOf(event string) content {
	return content{event + ".aggregate_id", event + ".event_type", event + ".payload"}
}

func (s eventSQL) rowContent() content {
	return content{s.truncated("f_aggregate_id"), s.truncated("f_type"), "f_payload"}
}

// bytesOf converts the parts of c to byte strings, in which NULL is empty.
func (s eventSQL) bytesOf(c content) []string {
	const mysql = `coalesce(cast(@ as binary), '')`
	const text = `convert_to(coalesce(@, ''), 'UTF8')`
	return []string{s.db.apply(c.aggregateID, text, mysql), s.db.apply(c.eventType, text, mysql), s.db.apply(c.payload, `coalesce(@, '')`, mysql)}
}

func (s eventSQL) sameContent(a, b content) string {
	return "(" + strings.Join(s.bytesOf(a), ", ") + ") = (" + strings.Join(s.bytesOf(b), ", ") + ")"
}

// provesReuse is the condition that an event was sent with other content than c. Retention may have erased a payload.
func (s eventSQL) provesReuse(event string, c content) string {
	stored := contentOf(event)
	stored.payload = fmt.Sprintf("case when %[2]s is not null then coalesce(%[1]s, %[2]s) end", stored.payload, c.payload)
	return "not (" + s.sameContent(stored, c) + ") and " + s.headerOf(event, header.Error) + " is null"
}

// headerOf does not fail on headers that the server cannot parse.
func (s eventSQL) headerOf(event, name string) string {
	return s.db.apply(event+".headers", `(case when strpos(@::text, E'\\u0000') = 0 then @->>'`+name+`' end)`,
		`(convert(json_unquote(json_extract(if(json_valid(@), @, null), '$."`+name+`"')) using utf8mb4) collate utf8mb4_bin)`)
}

// hashedID is a version 8 UUID made from the hash of some strings.
func (s eventSQL) hashedID(parts ...string) string {
	for i, part := range parts {
		parts[i] = s.db.apply(part, `@`, `cast(@ as binary)`)
	}
	return s.db.apply("concat("+strings.Join(parts, ", ")+")",
		`overlay(overlay(left(encode(sha256(convert_to(@, 'UTF8')), 'hex'), 32) placing '8' from 13) placing '8' from 17)::uuid`,
		`unhex(insert(insert(left(sha2(@, 256), 32), 13, 1, '8'), 17, 1, '8'))`)
}

func (s eventSQL) contentID(id string, c content) string {
	parts := []string{s.db.literal(contentPrefix + s.namespace), id}
	for _, part := range s.bytesOf(c) {
		parts = append(parts, s.db.apply(part, `encode(sha256(@), 'hex')`, `sha2(@, 256)`))
	}
	return s.hashedID(parts...)
}
