package adopt

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// setting connects a key of the mapping to its field. Exactly one accessor is set, except for the
// keys that format and Facts.set handle by name.
type setting struct {
	key    string
	column func(*rowstore.Table) *string // a column, a constant or an expression
	text   func(*rowstore.Table) *string
	list   func(*rowstore.Table) *[]string
	status func(*rowstore.Status) *string
	writes func(*rowstore.Table) *map[string]string
}

// settings are in the order in which a mapping is written.
var settings = []setting{
	{key: "name", text: func(t *rowstore.Table) *string { return &t.Name }},
	{key: "id", column: func(t *rowstore.Table) *string { return &t.ID }},
	{key: "event_id", column: func(t *rowstore.Table) *string { return &t.EventID }},
	{key: "order", list: func(t *rowstore.Table) *[]string { return &t.Order }},
	{key: "claim_order", list: func(t *rowstore.Table) *[]string { return &t.ClaimOrder }},
	{key: "topic", column: func(t *rowstore.Table) *string { return &t.Topic }},
	{key: "header_columns", list: func(t *rowstore.Table) *[]string { return &t.HeaderColumns }},
	{key: "aggregate_type", column: func(t *rowstore.Table) *string { return &t.AggregateType }},
	{key: "aggregate_id", column: func(t *rowstore.Table) *string { return &t.AggregateID }},
	{key: "type", column: func(t *rowstore.Table) *string { return &t.Type }},
	{key: "key", column: func(t *rowstore.Table) *string { return &t.Key }},
	{key: "unordered"},
	{key: "payload", column: func(t *rowstore.Table) *string { return &t.Payload }},
	{key: "no_payload"},
	{key: "large_objects", text: func(t *rowstore.Table) *string { return &t.LargeObjects }},
	{key: "content_type", column: func(t *rowstore.Table) *string { return &t.ContentType }},
	{key: "headers", column: func(t *rowstore.Table) *string { return &t.Headers }},
	{key: "created_at", column: func(t *rowstore.Table) *string { return &t.CreatedAt }},
	{key: "published_at", column: func(t *rowstore.Table) *string { return &t.PublishedAt }},
	{key: "status.column", status: func(s *rowstore.Status) *string { return &s.Column }},
	{key: "status.pending", status: func(s *rowstore.Status) *string { return &s.Pending }},
	{key: "status.publishing", status: func(s *rowstore.Status) *string { return &s.Publishing }},
	{key: "status.published", status: func(s *rowstore.Status) *string { return &s.Published }},
	{key: "status.failed", status: func(s *rowstore.Status) *string { return &s.Failed }},
	{key: "status.discarded", status: func(s *rowstore.Status) *string { return &s.Discarded }},
	{key: "ignore_status", list: func(t *rowstore.Table) *[]string { return &t.IgnoreStatus }},
	{key: "attempts", column: func(t *rowstore.Table) *string { return &t.Attempts }},
	{key: "attempts_count", text: func(t *rowstore.Table) *string { return &t.AttemptsCount }},
	{key: "max_attempts", column: func(t *rowstore.Table) *string { return &t.MaxAttempts }},
	{key: "max_retries", column: func(t *rowstore.Table) *string { return &t.MaxRetries }},
	{key: "error", column: func(t *rowstore.Table) *string { return &t.Error }},
	{key: "result", column: func(t *rowstore.Table) *string { return &t.Result }},
	{key: "next_attempt", column: func(t *rowstore.Table) *string { return &t.NextAttempt }},
	{key: "available_at", column: func(t *rowstore.Table) *string { return &t.AvailableAt }},
	{key: "claimed_by", column: func(t *rowstore.Table) *string { return &t.ClaimedBy }},
	{key: "claimed_at", column: func(t *rowstore.Table) *string { return &t.ClaimedAt }},
	{key: "stuck_after"},
	{key: "except", list: func(t *rowstore.Table) *[]string { return &t.Except }},
	{key: "where", text: func(t *rowstore.Table) *string { return &t.Where }},
	{key: "expires_at", column: func(t *rowstore.Table) *string { return &t.ExpiresAt }},
	{key: "min_age"},
	{key: "delivered", text: func(t *rowstore.Table) *string { return &t.Delivered }},
	{key: "on_delivery", writes: func(t *rowstore.Table) *map[string]string { return &t.OnDelivery }},
	{key: "on_failure", writes: func(t *rowstore.Table) *map[string]string { return &t.OnFailure }},
	{key: "version", column: func(t *rowstore.Table) *string { return &t.Version }},
	{key: "zone", text: func(t *rowstore.Table) *string { return &t.Zone }},
	{key: "timestamp_zone"},
	{key: "on_update_zone", text: func(t *rowstore.Table) *string { return &t.OnUpdateZone }},
	{key: "unit", text: func(t *rowstore.Table) *string { return &t.Unit }},
	{key: IgnoreKey, list: func(t *rowstore.Table) *[]string { return &t.IgnoreColumns }},
}

// settingOf returns the zero setting for an unknown key.
func settingOf(key string) setting {
	if i := slices.IndexFunc(settings, func(s setting) bool { return s.key == key }); i >= 0 {
		return settings[i]
	}
	return setting{}
}

// scalar returns the value of a key that holds a single text, or "".
func (s setting) scalar(t *rowstore.Table) string {
	switch {
	case s.column != nil:
		return *s.column(t)
	case s.text != nil:
		return *s.text(t)
	case s.status != nil && t.Status != nil:
		return *s.status(t.Status)
	}
	return ""
}

// format returns the key's value in YAML, or "" if it has none.
func (s setting) format(t *rowstore.Table) string {
	switch value := s.scalar(t); {
	case value != "" && s.key == "status.pending" && len(t.AlsoPending) > 0:
		return flowList(append([]string{value}, t.AlsoPending...)...)
	case value != "":
		return yamlValue(value)
	case s.list != nil && len(*s.list(t)) > 0:
		return flowList(*s.list(t)...)
	case s.key == "unordered" && t.Unordered, s.key == "no_payload" && t.NoPayload:
		return "true"
	case s.key == "min_age" && t.MinAge > 0:
		return t.MinAge.String()
	case s.key == "stuck_after" && t.StuckAfter > 0:
		return t.StuckAfter.String()
	case s.writes != nil && len(*s.writes(t)) > 0:
		return flowMap(*s.writes(t))
	case s.key == "timestamp_zone" && t.TimestampZone != nil:
		return "{zone: " + yamlValue(t.TimestampZone.Zone) + ", columns: " + flowList(t.TimestampZone.Columns...) + "}"
	}
	return ""
}

// namedColumns returns the values of the keys that name columns. They include constants and SQL.
func namedColumns(t *rowstore.Table) map[string]bool {
	values := slices.Concat(t.Order, claimColumns(t), t.Except, []string{settingOf("status.column").scalar(t)})
	for _, s := range settings {
		if s.column != nil {
			values = append(values, *s.column(t))
		} else if s.writes != nil {
			values = slices.AppendSeq(values, maps.Keys(*s.writes(t)))
		}
	}
	for _, header := range t.HeaderColumns {
		values = append(values, header[strings.IndexByte(header, '=')+1:])
	}
	named := map[string]bool{}
	for _, value := range values {
		named[value] = true
	}
	return named
}

// mappedColumns returns the columns that a mapping names or that its SQL refers to.
func mappedColumns(t *rowstore.Table, columns []rowstore.Column) map[string]bool {
	named, mapped := namedColumns(t), map[string]bool{}
	named[rowstore.SQL(t.Where)] = true
	for value := range named {
		for _, c := range columnsOf(value, columns) {
			mapped[c.Name] = true
		}
	}
	return mapped
}

// columnsOf returns the column that a value names, or those that it refers to if it is SQL.
func columnsOf(value string, columns []rowstore.Column) []rowstore.Column {
	expression, isSQL := rowstore.Expression(value)
	return filter(columns, func(c rowstore.Column) bool { return c.Name == value || isSQL && mentions(expression, c.Name) })
}

var stringLiteral = regexp.MustCompile(`'[^']*'`)

// mentions reports whether SQL refers to a column.
func mentions(expression, column string) bool {
	return regexp.MustCompile(`(?i)(?:^|\W)` + regexp.QuoteMeta(column) + `(?:\W|$)`).MatchString(stringLiteral.ReplaceAllString(expression, ""))
}
