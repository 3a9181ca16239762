package messages

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/route"
)

// adviser finds the setting that removes a difference. It suggests a value only if that
// reproduces all compared messages, including those that already agree.
type adviser struct {
	dialect  outrider.Dialect
	keys     Keys
	current  *Settings
	compared []*expected
	routeKey string
	// noConstants means that a suggestion must not quote a key, a body or a header value.
	noConstants bool
}

func newAdviser(d Destination, rows []*expected, noConstants bool) adviser {
	a := adviser{dialect: d.Dialect, keys: d.Keys, current: &d.Current, routeKey: "to", noConstants: noConstants}
	if len(d.Routes) > 1 {
		a.routeKey = "routes"
	}
	for _, e := range rows {
		if e.found != nil {
			a.compared = append(a.compared, e)
		}
	}
	return a
}

// fix returns the Fix for the rows that have a difference.
func (a adviser) fix(what aspect, rows []*expected) Fix {
	fix := a.propose(what, rows)
	if fix.Value == "" || !a.current.has(fix) {
		return fix
	}
	fix.Value = ""
	fix.addAdvice("the value that fits is already set; another setting overrides it, or the relay formats it differently, as it does with binary values")
	return fix
}

func (a adviser) propose(what aspect, rows []*expected) Fix {
	switch what.kind {
	case Unsendable:
		return a.fixUnsendable(rows[0])
	case Filtered:
		return Fix{Key: "match", Advice: "the publisher sends rows that this filter excludes"}
	case Missing:
		return a.fixMissing()
	case Target:
		return a.fixTarget()
	case Partition:
		return a.fixPartition()
	case Key:
		return a.fixKey()
	case Header:
		return a.fixHeader(what.header, rows)
	default:
		return a.fixBody(what.kind, rows)
	}
}

func (a adviser) samples(value func(*observed) []byte) []sample {
	samples := make([]sample, len(a.compared))
	for i, e := range a.compared {
		samples[i] = sample{e.row, value(e.found)}
	}
	return samples
}

// source returns the column or the SQL expression that yields the samples. Both can be empty.
func (a adviser) source(samples []sample, same func(a, b []byte) bool) (column, sql string) {
	constant, isConstant := findConstant(samples)
	switch o, found := findOrigin(samples, same); {
	case found && o.path == nil:
		return o.column, ""
	case found:
		return "", o.sql(a.dialect, lacksValue(samples))
	case isConstant && !a.noConstants:
		return "", sqldb.For(a.dialect).Literal(constant)
	}
	return "", ""
}

// setting returns source as the value of a key of the table block.
func (a adviser) setting(samples []sample, same func(a, b []byte) bool) string {
	switch column, sql := a.source(samples, same); {
	case column != "":
		return yamltext.Value(column)
	case sql != "":
		return expression(sql)
	}
	return ""
}

func (a adviser) fixUnsendable(e *expected) Fix {
	fix := Fix{Key: "table"}
	switch {
	case errors.As(e.rejected, new(routingError)):
		fix = a.fixTarget()
	case errors.Is(e.rejected, kafkakey.ErrInvalid):
		fix = a.fixKey()
	}
	fix.Advice = strings.TrimSuffix(e.rejected.Error()+"; "+fix.Advice, "; ")
	return fix
}

func (a adviser) fixMissing() Fix {
	if len(a.compared) == 0 {
		return Fix{Key: a.routeKey, Advice: "no message was found for any row; check the target, the broker's address and table.payload"}
	}
	return Fix{Key: "table.where", Advice: "the publisher finished these rows, but their messages were not found; exclude them with table.where"}
}

func (a adviser) fixTarget() Fix {
	samples := a.samples(func(o *observed) []byte { return []byte(o.Target) })
	if len(samples) == 0 {
		return Fix{Key: a.routeKey}
	}
	constant, isConstant := findConstant(samples)
	if isConstant || len(samples) == 1 {
		if !isConstant {
			constant = string(samples[0].value)
		}
		return Fix{Key: "to", Value: yamltext.Value(yamltext.LiteralTarget(constant))}
	}
	if template, ok := findTemplate(samples); ok {
		return Fix{Key: "to", Value: yamltext.Value(template)}
	}
	if value := a.setting(samples, sameBytes); value != "" {
		return Fix{Key: "table.topic", Value: value, Advice: `also set to: "{header.topic}"`}
	}
	return Fix{Key: "routes", Advice: "the publisher uses several targets"}
}

// findTemplate returns a template with one field that yields every sample's target.
func findTemplate(samples []sample) (string, bool) {
	first := &samples[0].row.Record
	fields := []string{"aggregate_type", "type"}
	for _, name := range slices.Sorted(maps.Keys(first.Headers)) {
		fields = append(fields, "header."+name)
	}
	for _, field := range append(fields, "aggregate_id", "key") {
		for _, filter := range []string{"", "|lower", "|kebab", "|snake", "|dot"} {
			placeholder := "{" + field + filter + "}"
			value := expand(placeholder, first)
			before, after, found := strings.Cut(string(samples[0].value), value)
			template := yamltext.LiteralTarget(before) + placeholder + yamltext.LiteralTarget(after)
			if value != "" && found && !slices.ContainsFunc(samples, func(s sample) bool { return expand(template, &s.row.Record) != string(s.value) }) {
				return template, true
			}
		}
	}
	return "", false
}

// expand returns a template's target for a record, or "" if it has none.
func expand(template string, r *outrider.Record) string {
	parsed, err := route.ParseTemplate(template)
	if err != nil {
		return ""
	}
	target, _ := parsed.Expand(r)
	return target
}

func (a adviser) fixPartition() Fix {
	var fitting map[string]int32
	for _, e := range a.compared {
		if !comparesPartition(e, e.found) {
			continue
		}
		if fitting == nil {
			fitting = maps.Clone(e.Partitioners)
		}
		maps.DeleteFunc(fitting, func(name string, _ int32) bool { return e.Partitioners[name] != e.found.Partition })
	}
	switch names := slices.Sorted(maps.Keys(fitting)); len(names) {
	case 0:
		return Fix{Key: a.keys.Partitioner, Advice: "no available partitioner chooses the publisher's partitions; if a column holds the partition, " +
			"add it to table.header_columns and set kafka.partition_header; otherwise, let consumers catch up before you switch"}
	case 1:
		return Fix{Key: a.keys.Partitioner, Value: names[0]}
	default:
		return Fix{Key: a.keys.Partitioner, Advice: strings.Join(names, " and ") + " fit these keys; verify more rows"}
	}
}

func (a adviser) fixBody(kind Kind, rows []*expected) Fix {
	e := rows[0]
	if a.keys.Tombstones != "" && (e.Body == nil || e.found.Body == nil) {
		return a.fixTombstones()
	}
	if format := formatOf(e.found.Message); a.keys.Format != "" && format != formatOf(e.Message) && (format == structured || formatOf(e.Message) == structured) {
		return Fix{Key: a.keys.Format, Value: format}
	}
	samples := a.samples(func(o *observed) []byte { return o.Body })
	fix := Fix{Key: "table.payload", Value: a.setting(samples, sameBytes)}
	switch {
	case fix.Value != "":
	case kind == BodyBytes:
		fix.Advice = "the bodies are equal as JSON, but the publisher formats them differently"
	default:
		fix.Value = a.setting(samples, sameJSON)
	}
	return fix
}

func (a adviser) fixTombstones() Fix {
	deleted, other := map[string]bool{}, map[string]bool{}
	for _, e := range a.compared {
		if e.found.Body == nil {
			deleted[e.row.Record.Type] = true
		} else {
			other[e.row.Record.Type] = true
		}
	}
	types := slices.Sorted(maps.Keys(deleted))
	switch {
	case len(types) == 0:
		return Fix{Key: a.keys.Tombstones, Advice: "the publisher sends no tombstones"}
	case slices.ContainsFunc(types, func(name string) bool { return other[name] || !plainScalar.MatchString(name) }):
		return Fix{Key: a.keys.Tombstones}
	}
	return Fix{Key: a.keys.Tombstones, Value: yamltext.Value("type:" + strings.Join(types, ","))}
}

// headerKeys are the keys of the table block that supply Outrider's own headers.
var headerKeys = map[string]string{
	"id": "event_id", "type": "type", "aggregate_type": "aggregate_type", "aggregate_id": "aggregate_id",
	"content_type": "content_type", "created_at": "created_at", "key": "key",
}

// cloudEventKeys are the same for the attributes of CloudEvents.
var cloudEventKeys = map[string]string{"ce_id": "event_id", "ce_type": "type", "ce_time": "created_at", "ce_partitionkey": "key", "content-type": "content_type"}

func (a adviser) fixHeader(name string, rows []*expected) Fix {
	e := rows[0]
	format, mapped := formatOf(e.found.Message), formatOf(e.Message)
	if a.keys.Format != "" && format != mapped && (strings.HasPrefix(name, "ce_") || name == "content-type" || format == plain) {
		return Fix{Key: a.keys.Format, Value: format}
	}
	samples := a.samples(func(o *observed) []byte { return headerText(&o.Message, name) })
	key := headerKeys[name]
	if mapped != plain {
		key = cloudEventKeys[name]
	}
	column, sql := a.source(samples, sameBytes)
	switch {
	case strings.HasPrefix(name, "Nats-") || name == "sequence":
		return Fix{Key: IgnoreFlag, Value: name, Advice: "a mapping cannot set this header"}
	case name == "ce_source" && mapped != plain && a.noConstants:
		return Fix{Key: a.keys.EventSource}
	case name == "ce_source" && mapped != plain:
		constant, _ := findConstant(samples)
		return Fix{Key: a.keys.EventSource, Value: constant}
	case key == "created_at":
		return Fix{Key: "table.created_at", Advice: "Outrider sends this time in UTC with six decimals; if consumers accept that, use " + IgnoreFlag + " " + name}
	case key == "key":
		return a.keyFix(samples)
	case key != "":
		return Fix{Key: "table." + key, Value: a.setting(samples, sameBytes)}
	case column == name:
		return Fix{Key: "table.header_columns", Value: yamltext.Value(name)}
	case column != "":
		return Fix{Key: "table.header_columns", Value: yamltext.Value(name + "=" + column)}
	case sql != "":
		return Fix{Key: "table.header_columns", Value: headerExpression(name, sql)}
	}
	return Fix{Key: "table.header_columns", Advice: "no column has this value; write a SQL expression, or use " + IgnoreFlag + " " + name + " if consumers do not need it"}
}
