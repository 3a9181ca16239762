package logstore

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// dialect converts the SQL of this package to that of one database.
//
// A statement uses SQLite's placeholders, ? and ?N, and macros in braces. Some macros have a
// parameter, which replaces the $ in their definitions. A parameter cannot contain another macro.
type dialect struct {
	kind outrider.Dialect
}

// idList is a list of row IDs or positions, as the argument of {list ?}.
type idList []int64

// keyList is a list of strings, as the argument of {list ?}.
type keyList []string

// instant is a time in microseconds, as an argument. A relative instant counts from the start of the
// statement, and any other from 1970. Only MySQL supports relative instants.
type instant struct {
	micros   int64
	relative bool
}

const (
	// MySQLLockPrefix, followed by the ID of a relay, is the name of the relay's lock.
	MySQLLockPrefix = "outrider."

	mysqlServer = `concat(@@hostname, ':', @@port, ':', @@server_id)`
)

// macros has the text of each macro for SQLite and for MySQL.
var macros = map[string][2]string{
	"leases":     {`outbox_leases`, `outbox_stream_leases`},
	"relays":     {`outbox_relays`, `outbox_stream_relays`},
	"exceptions": {`outbox_exceptions`, `outbox_stream_exceptions`},
	"held_keys":  {`outbox_held_keys`, `outbox_stream_held_keys`},
	"journal":    {`outbox_journal`, `outbox_stream_journal`},

	// Of outbox_events with the alias e.
	"key":          {`coalesce(e.event_key, e.aggregate_id)`, `e.order_key`},
	"columns":      {sqliteColumns, mysqlColumns},
	"bare_columns": {sqliteBareColumns, mysqlBareColumns},

	// Of {exceptions}. {active_due_at} is due_at of a row that is neither failed nor discarded.
	"position":      {`id`, `position`},
	"overridden":    {`0`, `overridden`},
	"active_due_at": {`due_at`, `active_due_at`},

	// Of {held_keys}. {key_is ?} completes the primary key.
	"head_position": {`head`, `head_position`},
	"key_is":        {`event_key = $`, `key_hash = unhex(sha2($, 256))`},

	// Of {relays}. Only the server on which a lock was taken knows whether it is free.
	"lock":         {`lock`, `lock_id`},
	"lock_free":    {`0`, `(server = ` + mysqlServer + ` and is_used_lock(concat('` + MySQLLockPrefix + `', lock_id)) is null)`},
	"other_server": {`0`, `server <> ` + mysqlServer},

	"now":            {sqldb.SQLiteNow, sqldb.MySQLNow},
	"greatest":       {`max`, `greatest`},
	"least":          {`min`, `least`},
	"last_insert_id": {`last_insert_rowid()`, `last_insert_id()`},
	"list":           {`(select value from json_each($))`, `($)`}, // follows IN; see idList and keyList
	"upsert":         {`on conflict ($) do update set`, `on duplicate key update`},
	"new":            {`excluded.$`, `values($)`}, // follows {upsert}
	"index":          {``, `force index ($)`},
	"mysql":          {``, `$`},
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
		switch value := arg.(type) {
		case instant:
			arg = value.micros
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
		call, after, _ := strings.Cut(rest, "}")
		name, parameter, _ := strings.Cut(call, " ")
		if text, ok := macros[name]; ok {
			b.WriteString(strings.Replace(d.pick(text[0], text[1]), "$", parameter, 1))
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
		switch arg := args[n-1].(type) {
		case instant:
			if arg.relative {
				b.WriteString(sqldb.MySQLNow + " + ")
			}
			b.WriteString(strconv.FormatInt(arg.micros, 10))
		case idList:
			writeList(&b, len(arg), func(i int) { b.WriteString(strconv.FormatInt(arg[i], 10)) })
		case keyList:
			writeList(&b, len(arg), func(i int) {
				b.WriteByte('?')
				bound = append(bound, arg[i])
			})
		default:
			b.WriteByte('?')
			bound = append(bound, arg)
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
