package outrider

import (
	"errors"
	"fmt"
	"strings"
)

// Config says how New enqueues. Sizes are in bytes of UTF-8.
type Config struct {
	// Dialect of the database. Needed.
	Dialect Dialect

	// Schema is the PostgreSQL schema or MySQL database of Table and Tasks, unless they are
	// qualified. It is one literal name, without quotes. Default: the connection's.
	Schema string

	// Table into which events are inserted. Default: "outbox_events".
	//
	// It may be qualified: "app.outbox_events". Names are taken as they are
	// written, case included, and quoted. A name that has a dot or a quote in
	// it is put in double quotes, on MySQL too: `"my.app".outbox_events`.
	Table string

	// Tasks is the table into which tasks are inserted, named likewise. Default:
	// "outbox_tasks".
	Tasks string

	// AdoptedTable names the application's own table, if Outrider reads one. An Outbox never uses
	// that table, and reports this if Table or Tasks is missing. Package service sets it.
	AdoptedTable string

	// Payload is the type of the payload column on PostgreSQL, as it was
	// chosen at migration. Default: PayloadBytea. With PayloadJSON, payloads
	// that are not valid JSON are refused.
	Payload PayloadKind

	// MaxPayload bounds a payload. Default: 1 MiB. -1: no limit. Mind what
	// the destinations take; Kafka's default is 1 MB for a whole record. MySQL
	// takes no event beyond its max_allowed_packet: by default 64 MiB, or 16 on
	// MariaDB.
	MaxPayload int

	// MaxKey bounds Key and AggregateID. Default: 512. At most 2,048, since
	// an index entry of PostgreSQL holds no more than about 2,700.
	MaxKey int

	// MaxType bounds AggregateType, Type and ContentType. Default: 255. -1:
	// no limit. On MySQL at most 2,048 and never without: its columns end
	// there, and in some sql_modes it cuts what is longer without a word.
	MaxType int

	// MaxHeaders bounds how many headers an event has. Default: 64. -1: no
	// limit.
	MaxHeaders int

	// MaxHeaderBytes bounds the names and values of an event's headers
	// together. Default: 16 KiB. -1: no limit.
	MaxHeaderBytes int

	// Validator checks each event in Add before anything is written. The error of
	// Add wraps both its error and an *EventError. Tasks are not checked. Default: none.
	Validator Validator

	// TraceContext supplies the Traceparent of events and tasks that have none, from the context
	// passed to Add or AddTasks. Package outriderotel has one for OpenTelemetry. Default: none.
	TraceContext TraceContext
}

// largestKey is what MaxKey may be, and on MySQL MaxType.
const largestKey = 2048

// withDefaults returns a copy in which what is zero has its default.
func (c Config) withDefaults() Config {
	set := func(p *int, value int) {
		if *p == 0 {
			*p = value
		}
	}
	set(&c.MaxPayload, 1<<20)
	set(&c.MaxKey, 512)
	set(&c.MaxType, 255)
	set(&c.MaxHeaders, 64)
	set(&c.MaxHeaderBytes, 16<<10)
	if c.Table == "" {
		c.Table = "outbox_events"
	}
	if c.Tasks == "" {
		c.Tasks = "outbox_tasks"
	}
	if c.Payload == 0 {
		c.Payload = PayloadBytea
	}
	return c
}

// validate names the first field that can't be used. c has its defaults.
func (c Config) validate() error {
	bad := func(field, format string, args ...any) error {
		return fmt.Errorf("outrider: Config.%s: "+format, append([]any{field}, args...)...)
	}
	switch c.Dialect {
	case Postgres, SQLite, MySQL:
	case 0:
		return WithHint(bad("Dialect", "is not set"), "set it to outrider.Postgres, outrider.MySQL or outrider.SQLite")
	default:
		return bad("Dialect", "%s is not supported", c.Dialect)
	}
	switch {
	case c.Payload > PayloadJSON:
		return bad("Payload", "%s is unknown", c.Payload)
	case c.Payload == PayloadJSON && c.Dialect != Postgres:
		return bad("Payload", "%s is supported on PostgreSQL only", c.Payload)
	}
	if c.Schema != "" {
		if _, err := quoteTable(c.Dialect, quoteLiteral(c.Schema)); err != nil {
			return bad("Schema", "%w", err)
		}
	}
	if _, err := quoteTable(c.Dialect, c.Table); err != nil {
		return bad("Table", "%w", err)
	}
	if _, err := quoteTable(c.Dialect, c.Tasks); err != nil {
		return bad("Tasks", "%w", err)
	}
	if c.MaxKey < 1 || c.MaxKey > largestKey {
		return bad("MaxKey", "%d is not between 1 and %d", c.MaxKey, largestKey)
	}
	if c.Dialect == MySQL && (c.MaxType < 1 || c.MaxType > largestKey) {
		return bad("MaxType", "%d is not between 1 and %d, the column size on MySQL", c.MaxType, largestKey)
	}
	for _, l := range []struct {
		field string
		value int
	}{{"MaxPayload", c.MaxPayload}, {"MaxType", c.MaxType}, {"MaxHeaders", c.MaxHeaders}, {"MaxHeaderBytes", c.MaxHeaderBytes}} {
		if l.value < -1 {
			return bad(l.field, "%d is negative; -1 means no limit", l.value)
		}
	}
	return nil
}

// qualify adds Schema to a valid table name that has none.
func (c Config) qualify(table string) string {
	if _, after, _ := cutIdentifier(table); c.Schema == "" || after != "" {
		return table
	}
	return quoteLiteral(c.Schema) + "." + table
}

// siblingTable returns the name of a table in the schema of another, whose name is valid.
func siblingTable(other, table string) string {
	if schema, after, _ := cutIdentifier(other); after != "" {
		return quoteLiteral(schema) + "." + table
	}
	return table
}

// quoteLiteral writes a name so that quoteTable reads it as one identifier.
func quoteLiteral(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// migrateFlags returns the flags of outrider migrate that select Schema, with a leading space.
func (c Config) migrateFlags() string {
	if c.Schema == "" || c.Dialect != Postgres {
		return ""
	}
	return " --schema " + shellQuote(c.Schema)
}

// shellQuote quotes a word for a POSIX shell, if it needs that.
func shellQuote(word string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"
	if word != "" && strings.Trim(word, safe) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// quoteTable makes an identifier of a name that may be qualified.
func quoteTable(d Dialect, name string) (string, error) {
	quote := `"`
	if d == MySQL {
		quote = "`"
	}
	var parts []string
	rest := name
	for {
		part, after, err := cutIdentifier(rest)
		if err != nil {
			return "", fmt.Errorf("%q: %w", name, err)
		}
		if d == Postgres && len(part) > 63 {
			return "", fmt.Errorf("%q: %q has %d bytes; PostgreSQL truncates identifiers to 63", name, part, len(part))
		}
		parts = append(parts, quote+strings.ReplaceAll(part, quote, quote+quote)+quote)
		if after == "" {
			break
		}
		rest = after[1:]
	}
	if len(parts) > 2 {
		return "", fmt.Errorf("%q has too many parts; use TABLE or SCHEMA.TABLE", name)
	}
	return strings.Join(parts, "."), nil
}

// cutIdentifier takes the first name off s. after is empty or begins with the
// dot.
func cutIdentifier(s string) (name, after string, err error) {
	end := strings.IndexByte(s, '.')
	if end < 0 {
		end = len(s)
	}
	name, after = s[:end], s[end:]
	if strings.HasPrefix(s, `"`) {
		if name, after, err = cutQuoted(s); err != nil {
			return "", "", err
		}
	} else if strings.Contains(name, `"`) {
		return "", "", errors.New("an unquoted name contains a quote; quote the whole name and double the inner quote")
	}
	switch {
	case name == "":
		return "", "", errors.New("a name is empty")
	case checkText(name) != "":
		return "", "", errors.New("a name " + checkText(name))
	}
	return name, after, nil
}

func cutQuoted(s string) (name, after string, err error) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] != '"':
			b.WriteByte(s[i])
		case i+1 < len(s) && s[i+1] == '"':
			b.WriteByte('"')
			i++
		case i+1 < len(s) && s[i+1] != '.':
			return "", "", errors.New("expected a dot after the closing quote")
		default:
			return b.String(), s[i+1:], nil
		}
	}
	return "", "", errors.New("the closing quote is missing")
}
