package capture

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
)

// copySQL generates the expressions that build a copy from fields. The fields have a prefix that
// no column is expected to have, because MySQL resolves a name to a variable first.
type copySQL struct {
	*RowSQL
	db     DB
	event  eventSQL
	schema string // that of the table
	alias  string // the quoted table, without its schema
	events string // the quoted name of outbox_events
}

func (p copyPlan) copySQL() copySQL {
	return copySQL{p.Rows, p.DB, eventSQL{db: p.DB}, p.Schema, p.DB.Quote(p.Table), p.own("outbox_events")}
}

// expand replaces each # in a template with the prefix of the fields. Templates contain no SQL of the user.
func expand(template string) string { return strings.ReplaceAll(template, "#", "outrider_") }

func (s copySQL) textType() string {
	return s.db.choose("text", "longtext character set utf8mb4 collate utf8mb4_bin")
}

func (s copySQL) fields() []field {
	text, micros := s.textType(), s.db.choose("bigint", "decimal(40)")
	fields := []field{
		{"#row", text, s.Row}, {"#id", text, s.ID}, {"#aggregate_type", text, s.AggregateType}, {"#aggregate_id", text, s.AggregateID},
		{"#type", text, s.Type}, {"#key", text, s.Key}, {"#content_type", text, s.ContentType},
		{"#payload", s.db.choose("bytea", "longblob"), s.Payload}, {"#headers", text, s.Headers},
		{"#created", micros, s.Created}, {"#available", micros, s.Available}, {"#problem", text, s.Problem},
	}
	for i, h := range s.HeaderColumns {
		fields = append(fields, field{fmt.Sprint("#header_", i), text, h.Column})
	}
	for i := range fields {
		fields[i].name = expand(fields[i].name)
	}
	return fields
}

// fieldLists returns the names and the expressions of the fields, separated by commas.
func (s copySQL) fieldLists() (names, expressions string) {
	var n, e []string
	for _, f := range s.fields() {
		n, e = append(n, f.name), append(e, f.expression)
	}
	return strings.Join(n, ", "), strings.Join(e, ",\n")
}

// eventID is the event ID if that is a lowercase UUID, and otherwise a UUID made from its hash.
func (s copySQL) eventID() string {
	return expand(fmt.Sprintf("case when %s then %s else %s end", s.event.isUUID("#id"),
		s.db.choose(`#id::uuid`, `unhex(replace(#id, '-', ''))`), s.event.hashedID("coalesce(#id, #row, '')")))
}

// formerID is the event ID that an updated row had before. It reads #former if the update can have changed the ID's stamp.
func (s copySQL) formerID() string {
	if !s.Stamped {
		return s.eventID()
	}
	return expand(fmt.Sprintf("case when %s then %s else ", s.event.isUUID("#former"), s.db.choose(`#former::uuid`, `unhex(replace(#former, '-', ''))`))) + s.eventID() + " end"
}

// provisionalID is the eventID of a row on which the expression for the ID has failed. A stamp reads
// mapped columns, so that happens after one of them was renamed.
func (s copySQL) provisionalID() string { return s.event.hashedID(expand("coalesce(#row, '')")) }

// copyExists is the condition that the row has a copy. A FAILED copy counts only if anyCopy is true.
func (s copySQL) copyExists(anyCopy string) string {
	exists := func(alias, id string) string {
		return fmt.Sprintf(`exists (select 1 from %s as %s where %[2]s.event_id = %s and (%s or position('"%s"' in %s) = 0))`,
			s.events, alias, id, anyCopy, header.Error, alias+s.db.choose(".headers::text", ".headers"))
	}
	if s.Stamped { // With IN, MySQL would not use the index. Under LOCK TABLES, it needs another locked alias.
		return "(" + exists("copied", s.eventID()) + " or " + exists("renamed", s.provisionalID()) + ")"
	}
	return exists("copied", s.eventID())
}

func (s copySQL) values() string { return strings.Join(s.valueList(), ",\n") }

// valueList has the values of EventColumns. They also read #failure, #original (the event ID that
// a revision replaces) and, on MySQL, #transaction.
func (s copySQL) valueList() []string {
	const key = "coalesce(#key, #aggregate_id, '')"
	longKey := fmt.Sprintf("octet_length(%s) > %d", key, MaxKeyBytes)
	required := func(name string) string { return s.event.truncated("coalesce(" + name + ", '')") }
	storable := fmt.Sprintf("#created between %d and %d", MinMicros, s.event.maxCreated())
	const timestamp = `timestamptz 'epoch' + (@ || ' microseconds')::interval`

	problem := fmt.Sprintf("case when #id is null then '%s' when %s then '%s'", ProblemNoID, longKey, ProblemLongKey)
	if s.db.Dialect == outrider.MySQL {
		for _, name := range []string{"aggregate_type", "aggregate_id", "type", "content_type"} {
			problem += fmt.Sprintf(" when char_length(#%[1]s) > 2048 then '%[1]s exceeds 2048 characters'", name)
		}
	}
	var members []string
	add := func(name, value string) { members = append(members, s.db.literal(name), expand(value)) }
	for i, h := range s.HeaderColumns {
		add(h.Header, fmt.Sprint("#header_", i))
	}
	add("original_id", "#original")
	add(header.CopyRow, "coalesce(#row, '')")
	if s.db.Dialect == outrider.MySQL {
		add(header.CopyTransaction, "#transaction")
	}
	add(header.CopyID, "case when not ("+s.event.isUUID("#id")+") then #id end")
	add(header.CopyCreated, "case when #created is null then 'none' when not ("+storable+") then concat(#created) end")
	add(header.Error, "coalesce(#failure, #problem, "+problem+" end)")

	return []string{
		s.eventID(), expand(required("#aggregate_type")), expand(required("#aggregate_id")), expand(required("#type")),
		expand("case when " + longKey + " then '' else " + key + " end"), expand("#payload"), expand(required("#content_type")),
		s.mergeHeaders(members),
		expand("case when #available is not null then " + s.db.apply(fmt.Sprintf("least(greatest(#available, %d), %d)", MinMicros, int64(MaxMicros)), timestamp, `@`) + " end"),
		expand("case when " + storable + " then " + s.db.apply("#created", timestamp, `from_unixtime(@ * 0.000001)`) + " else " + s.db.choose("clock_timestamp()", "now(6)") + " end"),
	}
}

// mergeHeaders appends members to the text of the row's headers. A JSON function would reformat the
// values that are not strings, which are sent as they are written. The last member with a name applies.
// On PostgreSQL, #headers must already be an object or NULL.
func (s copySQL) mergeHeaders(members []string) string {
	var pairs []string
	for i := 0; i < len(members); i += 2 {
		// A NULL value omits its member.
		pairs = append(pairs, fmt.Sprintf(s.db.choose(`to_json(%s::text)::text || ':' || to_json(%s)::text`, `concat(json_quote(%s), ':', json_quote(convert(%s using utf8mb4)))`), members[i], members[i+1]))
	}
	own := expand(s.db.choose(`nullif(btrim(substr(left(btrim(#headers, E' \t\r\n'), -1), 2), E' \t\r\n'), '')`,
		`case when coalesce(#headers, '') = '' then null
			when not json_valid(#headers) then concat('"headers":', json_quote(#headers))
			when json_type(#headers) = 'NULL' then null
			when json_type(#headers) <> 'OBJECT' then concat('"headers":', json_quote(#headers))
			when json_length(#headers) > 0 then substring(#headers, locate('{', #headers) + 1, char_length(#headers) - locate('}', reverse(#headers)) - locate('{', #headers)) end`))
	if s.db.Dialect == outrider.MySQL { // the parts have different collations
		own = "cast(" + own + " as binary)"
		for i := range pairs {
			pairs[i] = "cast(" + pairs[i] + " as binary)"
		}
	}
	return s.db.apply("concat('{', concat_ws(',', "+own+", "+strings.Join(pairs, ", ")+"), '}')", `@::json`, `convert(@ using utf8mb4)`)
}

// differs is the condition that an update has changed one of some columns.
func (s copySQL) differs(columns []string) string {
	var old, updated []string
	for _, name := range columns {
		old = append(old, s.db.apply("old."+s.db.Quote(name), `@`, `cast(@ as binary)`))
		updated = append(updated, s.db.apply("new."+s.db.Quote(name), `@`, `cast(@ as binary)`))
	}
	// PostgreSQL compares the stored bytes, because json has no equality operator.
	return fmt.Sprintf(s.db.choose("row(%s)::record *<> row(%s)::record", "not ((%s) <=> (%s))"), strings.Join(old, ", "), strings.Join(updated, ", "))
}

// inputsOf returns the Inputs that some expressions can name. Omitting the others lets the expressions survive their removal.
func (s copySQL) inputsOf(expressions string) []string {
	expressions = strings.ToLower(expressions)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Inputs)), func(name string) bool {
		return !strings.Contains(expressions, strings.ToLower(s.db.Quote(name))) && (!s.HasSQL || !strings.Contains(expressions, strings.ToLower(name)))
	})
}

// isTrue is a condition in which NULL counts as false.
func isTrue(condition string) string { return "case when " + condition + " then true else false end" }

// withheld is the condition that the mapping does not select a row yet.
func (s copySQL) withheld() string {
	return "case when " + s.Finished + " then false when " + s.Selected + " then false else true end"
}
