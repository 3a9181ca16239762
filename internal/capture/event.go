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

// eventValues lists the values of EventColumns, computed from the fields.
// failure is an expression for an earlier problem with the row.
func (p *Plan) eventValues(failure string) string {
	const timestamp = `timestamptz 'epoch' + (trunc(@) || ' microseconds')::interval`
	required := func(name, fallback string) string {
		return p.truncated("coalesce(" + name + ", '" + fallback + "')")
	}
	return strings.Join([]string{
		p.eventID(),
		required("f_aggregate_type", ""),
		required("f_aggregate_id", ""),
		required("f_type", ""),
		"case when " + keyTooLong + " then '' else f_key end",
		"f_payload",
		required("f_content_type", DefaultContentType),
		p.eventHeaders(failure),
		fmt.Sprintf("case when f_available between %d and %d then %s end", MinMicros, int64(MaxMicros), p.apply("f_available", timestamp, `@`)),
		fmt.Sprintf("case when f_created between %d and %d then %s else %s end", MinMicros, p.maxCreated(),
			p.apply("f_created", timestamp, `from_unixtime(@ * 0.000001)`), p.DB.choose("clock_timestamp()", "now(6)")),
	}, ",\n")
}

func (p *Plan) maxCreated() int64 {
	if p.DB.Dialect == outrider.MySQL {
		return math.MaxInt32 * 1_000_000 // the range of TIMESTAMP
	}
	return MaxMicros
}

// isUUID matches the lowercase form. On PostgreSQL, a regular expression would be much slower.
func (p *Plan) isUUID(text string) string {
	return p.apply(text, `translate(@, '123456789abcdef', '000000000000000') = '00000000-0000-0000-0000-000000000000'`,
		`(octet_length(@) = 36 and @ regexp '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$')`)
}

// truncated shortens a text expression to fit MySQL's columns.
func (p *Plan) truncated(text string) string { return p.apply(text, `@`, `left(@, 2048)`) }

// eventID is the row's ID if that is a UUID, and otherwise a version 8 UUID made from its hash.
func (p *Plan) eventID() string {
	if p.ContentIDs() {
		return p.uuidOr(p.contentID(rowID, p.rowContent()))
	}
	return p.plainID()
}

const rowID = "coalesce(f_id, '')"

// plainID is the event ID of a table that has not reused a row ID.
func (p *Plan) plainID() string { return p.uuidOr(p.hashedID(p.DB.literal(p.plainNamespace()), rowID)) }

func (p *Plan) uuidOr(derived string) string {
	return fmt.Sprintf("case when %s then %s else %s end", p.isUUID("lower(f_id)"), p.DB.choose(`f_id::uuid`, `unhex(replace(f_id, '-', ''))`), derived)
}

func (p *Plan) eventHeaders(failure string) string {
	var members []string
	add := func(name, value string) { members = append(members, p.DB.literal(name), value) }
	for i, h := range p.HeaderColumns {
		add(h.Header, headerField(i))
	}
	add(header.SourceID, "case when not ("+p.isUUID("f_id")+") then f_id end")
	add(header.NullKey, "case when "+effectiveKey+" is null then 'true' end")
	add(header.LongKey, "case when "+keyTooLong+" then "+effectiveKey+" end")
	add(header.Error, "coalesce("+failure+", "+p.problem()+")")
	return p.apply(strings.Join(members, ", "),
		`nullif(coalesce(f_headers, '{}') || jsonb_strip_nulls(jsonb_object(array[@])), '{}')::json`,
		`nullif(convert(json_merge_patch(coalesce(f_headers, '{}'), json_merge_patch('{}', json_object(@))) using utf8mb4), '{}')`)
}

// problem is the reason why the fields are not a valid event, or NULL.
func (p *Plan) problem() string {
	cases := fmt.Sprintf("case when f_id is null then '%s' when %s then '%s' when f_created > %d or f_available > %d then '%s'",
		ProblemNoID, keyTooLong, ProblemLongKey, p.maxCreated(), int64(MaxMicros), ProblemTime)
	if p.DB.Dialect == outrider.MySQL {
		for _, name := range []string{"aggregate_type", "aggregate_id", "type", "content_type"} {
			cases += fmt.Sprintf(" when char_length(f_%[1]s) > 2048 then '%[1]s was truncated to 2048 characters'", name)
		}
	}
	return cases + " end"
}
