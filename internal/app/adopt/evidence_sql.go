package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// sendConditions select the rows that the relay sends, in a form that an index supports.
func (e *evidence) sendConditions() (conditions []string) {
	t := e.mapping
	if s := t.Status; s != nil {
		conditions = append(conditions, e.hasStatus(append([]string{s.Pending}, t.AlsoPending...)...))
	} else if t.PublishedAt != "" {
		conditions = append(conditions, e.pendingSQL())
	}
	for _, name := range t.Except {
		if c := e.table.Column(name); c.Is("truth") {
			conditions = append(conditions, e.db.Quote(name)+" is not true")
		} else {
			conditions = append(conditions, e.db.Quote(name)+" is null")
		}
	}
	return conditions
}

// hasStatus returns the condition that a row has one of the status values, in a form that an index supports.
func (e *evidence) hasStatus(values ...string) string {
	column := e.db.Quote(e.mapping.Status.Column)
	var tests []string
	for _, value := range values {
		if value == "NULL" {
			tests = append(tests, column+" is null")
		} else {
			tests = append(tests, column+" = "+e.statusLiteral(value))
		}
	}
	return "(" + strings.Join(tests, " or ") + ")"
}

// statusLiteral returns a status value as SQL.
func (e *evidence) statusLiteral(value string) string {
	if c := e.table.Column(e.mapping.Status.Column); c.Is("truth") && (value == "true" || value == "false") {
		return value
	}
	return e.db.Literal(value)
}

// marker returns the column that records delivery, and its value in pending rows.
func (e *evidence) marker() (column, word string) {
	if s := e.mapping.Status; s != nil {
		return s.Column, s.Pending
	}
	return e.mapping.PublishedAt, "null"
}

// age returns SQL for the seconds since the time in a column.
func (e *evidence) age(column string) string {
	i := slices.IndexFunc(e.table.Columns, func(x rowstore.Column) bool { return x.Name == column })
	if i < 0 {
		return "cast(null as decimal)"
	}
	t, zone := e.db.Quote(column), e.mapping.Zone
	switch c := e.table.Columns[i]; {
	case c.Is("number"):
		now := map[outrider.Dialect]string{outrider.Postgres: "extract(epoch from now())", outrider.MySQL: "unix_timestamp()", outrider.SQLite: "unixepoch()"}
		unit := map[string]string{"s": "1", "us": "1000000"}[e.mapping.Unit]
		return now[e.db.Dialect] + " - " + t + " / " + cmp.Or(unit, "1000")
	case e.timestampZone().Has(column):
		t = e.timestampZone().Instant(t)
	case !c.Is("naive") || zone == "" || zone == "UTC":
	case e.db.Dialect == outrider.Postgres:
		t = "(" + t + " at time zone " + e.db.ZoneLiteral(zone) + ")"
	case e.db.Dialect == outrider.MySQL:
		t = "convert_tz(" + t + ", " + e.db.Literal(zone) + ", '+00:00')"
	default:
		t += " || " + e.db.Literal(zone)
	}
	return "-(" + e.db.SecondsAhead(t) + ")"
}

// statusText returns SQL for the status as text, with NULL spelled out.
func (e *evidence) statusText() string {
	c := e.table.ValueSQL(e.mapping.Status.Column)
	switch e.db.Dialect {
	case outrider.Postgres:
		c += "::text"
	case outrider.MySQL:
		c = "concat(" + c + ")" // of an ENUM, not its number
	default:
		c = "cast(" + c + " as text)"
	}
	return "coalesce(" + c + ", 'NULL')"
}

// storedValue converts a status value to the form of statusText. Only PostgreSQL has real booleans.
func (e *evidence) storedValue(word string) string {
	if e.db.Dialect != outrider.Postgres {
		switch word {
		case "true":
			return "1"
		case "false":
			return "0"
		}
	}
	return word
}

// pendingSQL returns the condition that a row has the pending status.
func (e *evidence) pendingSQL() string {
	return e.stateSQL("null", func(s *rowstore.Status) string { return s.Pending })
}

func (e *evidence) deliveredSQL() string {
	return e.stateSQL("not null", func(s *rowstore.Status) string { return s.Published })
}

func (e *evidence) stateSQL(marked string, word func(*rowstore.Status) string) string {
	t := e.mapping
	switch {
	case t.Status != nil:
		return e.statusText() + " = " + e.db.Literal(e.storedValue(word(t.Status)))
	case t.PublishedAt != "":
		return e.db.Quote(t.PublishedAt) + " is " + marked
	}
	return "1 = 1"
}

// objectSQL returns an expression for a JSON object with a member for each column, or "".
func (e *evidence) objectSQL(columns []rowstore.Column) string {
	function, document := "json_object(", "json(%s)"
	switch e.db.Dialect {
	case outrider.Postgres:
		function, document = "json_build_object(", "%s::json"
	case outrider.MySQL:
		document = "json_extract(%s, '$')"
	}
	var members []string
	for _, c := range columns {
		value := e.db.Identifier(c.Name)
		if e.holdsDocuments(c) {
			value = fmt.Sprintf(document, value)
		}
		if memberName.MatchString(c.Name) && !c.Is("bytes") {
			members = append(members, "'"+c.Name+"', "+value)
		}
	}
	if len(members) == 0 {
		return ""
	}
	return rowstore.SQL(function + strings.Join(members, ", ") + ")")
}
