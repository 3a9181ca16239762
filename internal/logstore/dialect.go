package logstore

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// dialect converts the SQL of this package to that of one database.
//
// A statement uses SQLite's placeholders, ? and ?N, and macros in braces. The macro {list ?N} is
// the right side of IN, and its argument is an idList or a keyList.
type dialect struct {
	kind   outrider.Dialect
	macros map[string]string
}

// idList is a list of row IDs or positions, as the argument of {list ?}.
type idList []int64

// keyList is a list of strings, as the argument of {list ?}.
type keyList []string

var sqliteDialect = &dialect{outrider.SQLite, map[string]string{
	"leases":        `outbox_leases`,
	"relays":        `outbox_relays`,
	"exceptions":    `outbox_exceptions`,
	"held_keys":     `outbox_held_keys`,
	"journal":       `outbox_journal`,
	"greatest":      `max`,
	"least":         `min`,
	"key":           `coalesce(e.event_key, e.aggregate_id)`,
	"position":      `id`,
	"head_position": `head`,
	"columns":       columns,
	"bare_columns":  bareColumns,
}}

var mysqlDialect = &dialect{outrider.MySQL, map[string]string{
	"leases":        `outbox_stream_leases`,
	"relays":        `outbox_stream_relays`,
	"exceptions":    `outbox_stream_exceptions`,
	"held_keys":     `outbox_stream_held_keys`,
	"journal":       `outbox_stream_journal`,
	"greatest":      `greatest`,
	"least":         `least`,
	"key":           `e.order_key`,
	"position":      `position`,
	"head_position": `head_position`,
}}

func dialectOf(kind outrider.Dialect) *dialect {
	if kind == outrider.MySQL {
		return mysqlDialect
	}
	return sqliteDialect
}

// pick returns the text for this database.
func (d *dialect) pick(sqlite, mysql string) string {
	if d.kind == outrider.MySQL {
		return mysql
	}
	return sqlite
}

// bind returns a statement and its arguments as the driver needs them.
func (d *dialect) bind(query string, args []any) (string, []any) {
	query = d.expand(query)
	if d.kind == outrider.MySQL {
		return bindInOrder(query, args)
	}
	bound := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case idList, keyList:
			doc, _ := json.Marshal(arg) // numbers and strings always encode
			if arg = string(doc); arg == "null" {
				arg = "[]"
			}
		}
		bound[i] = arg
	}
	return query, bound
}

// expand replaces the macros. It leaves other text in braces unchanged.
func (d *dialect) expand(query string) string {
	if !strings.Contains(query, "{") {
		return query
	}
	var b strings.Builder
	b.Grow(2 * len(query))
	for {
		before, rest, opened := strings.Cut(query, "{")
		b.WriteString(before)
		if !opened {
			return b.String()
		}
		name, after, _ := strings.Cut(rest, "}")
		if text, ok := d.macros[name]; ok {
			b.WriteString(text)
		} else if placeholder, ok := strings.CutPrefix(name, "list "); ok {
			b.WriteString(d.pick(`(select value from json_each(`+placeholder+`))`, `(`+placeholder+`)`))
		} else {
			b.WriteByte('{')
			after = rest
		}
		query = after
	}
}

// bindInOrder replaces numbered placeholders and lists for a driver that has neither. As in SQLite,
// a plain ? follows the highest number so far. String literals must not contain a question mark.
func bindInOrder(query string, args []any) (string, []any) {
	var b strings.Builder
	b.Grow(len(query))
	bound := make([]any, 0, len(args))
	for highest := 0; ; {
		before, rest, found := strings.Cut(query, "?")
		b.WriteString(before)
		if !found {
			return b.String(), bound
		}
		query = strings.TrimLeft(rest, "0123456789")
		n := highest + 1
		if digits := rest[:len(rest)-len(query)]; digits != "" {
			n, _ = strconv.Atoi(digits) // it has only digits
		}
		highest = max(highest, n)
		switch list := args[n-1].(type) {
		case idList:
			writeList(&b, len(list), func(i int) { b.WriteString(strconv.FormatInt(list[i], 10)) })
		case keyList:
			writeList(&b, len(list), func(i int) {
				b.WriteByte('?')
				bound = append(bound, list[i])
			})
		default:
			b.WriteByte('?')
			bound = append(bound, list)
		}
	}
}

// writeList writes n items with commas between them. An empty list matches nothing.
func writeList(b *strings.Builder, n int, item func(int)) {
	if n == 0 {
		b.WriteString("null")
	}
	for i := range n {
		if i > 0 {
			b.WriteByte(',')
		}
		item(i)
	}
}
