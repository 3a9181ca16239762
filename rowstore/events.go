package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// events is the table with the events: its SQL.
type events struct {
	*dialect
	Table
	table   string // quoted
	columns map[string]*Column
	source  string // how the outbox's tables call it
	id      *Column
	order   []*Column // of a key's events, without the id

	zone   zone
	survey *survey

	open    string // condition: it has not been sent, and nobody has it in hand
	pending string // and it is to be
	hand    string // condition: somebody has; "": nobody says so there
	state   string // one of our words for where a row stands
	scan    string // how the first pending rows are found
	byID    string // and rows by their ids
	record  string // the columns of a record; see scanner
	bare    string // the same without what is large
	made    string // the table's columns that a record is made of
	once    string // stands behind the table of a query for record: what PostgreSQL would make more than once

	fingerprint fingerprintSQL
}

// compile looks at a table and makes its SQL. An error names the column that is not as
// it was said to be.
func (d *db) compile(ctx context.Context, t Table) (*events, error) {
	t = t.withDefaults()
	list, err := d.columns(ctx, t.Name)
	if err != nil {
		return nil, d.explain(err)
	}
	columns := map[string]*Column{}
	for i := range list {
		columns[list[i].Name] = &list[i]
	}
	if len(columns) == 0 {
		return nil, outrider.WithHint(fmt.Errorf("rowstore: table %s does not exist or is not readable", t.Name), "check the table name, the schema, the database in the DSN and the user's privileges; quote a name that contains a dot: "+d.quote("cap.published"))
	}
	e := &events{dialect: d.dialect, Table: t, table: d.name(t.Name), columns: columns, survey: &survey{}}
	if err := e.check(); err != nil {
		return nil, fmt.Errorf("rowstore: table %s: %w", t.Name, err)
	}
	if e.source, err = d.sourceOf(ctx, t.Name); err != nil {
		return nil, err
	}
	if e.zone, err = d.zoneOf(ctx, t.Zone); err != nil {
		return nil, err
	}
	e.id = columns[t.ID]
	for _, o := range t.Order {
		if o != t.ID {
			e.order = append(e.order, columns[o])
		}
	}
	if err := e.findLooseTimes(ctx, d); err != nil {
		return nil, err
	}
	e.conditions()
	e.selection()
	e.fingerprint = e.compileFingerprint(!t.native() && d.prefix != "outbox_")
	if d.kind == outrider.MySQL {
		if err := e.hint(ctx, d); err != nil {
			return nil, err
		}
	}
	return e, e.checkAgain(ctx, d)
}

// sourceOf is a table's name in the outbox's own tables, however it was spelled: with its schema
// where these tables are in another one. Two relays with two names for it would each send all.
func (d *db) sourceOf(ctx context.Context, table string) (string, error) {
	schema, name := CutName(table)
	query, args := `select 'main', name, true from sqlite_master where name = ? collate nocase`, []any{name}
	switch d.kind {
	case outrider.MySQL:
		query = `select table_schema, table_name, table_schema = database() from information_schema.tables where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`
		args = []any{schema, name}
	case outrider.Postgres: // the search path tells
		query = `select n.nspname, c.relname, n.nspname = coalesce((select x.nspname from pg_class o join pg_namespace x on x.oid = o.relnamespace where o.oid = to_regclass(?)), n.nspname)
			from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid = to_regclass(?)`
		args = []any{d.prefix + "sources", d.name(table)}
	}
	var here bool
	if err := d.row(ctx, []any{&schema, &name, &here}, query, args...); err != nil {
		return "", fmt.Errorf("rowstore: find the schema of table %s: %w", table, d.explain(err))
	}
	if strings.Contains(name, ".") { // and not one in a schema
		name = `"` + name + `"`
	}
	if here {
		return name, nil
	}
	return schema + "." + name, nil
}

// col is a column that is there, quoted.
func (e *events) col(name string) string { return e.quote(name) }

// is is the condition that the status has a word.
func (e *events) is(word string) string {
	if word == "NULL" {
		return e.col(e.Status.Column) + ` is null`
	}
	return e.col(e.Status.Column) + ` = ` + e.word(word)
}

// word is a status as a literal.
func (e *events) word(word string) string {
	if word == "NULL" {
		return `null`
	}
	switch c := e.columns[e.Status.Column]; {
	case c.class == booleans && e.kind != outrider.Postgres, c.class == integer:
		switch word {
		case "true":
			return "1"
		case "false":
			return "0"
		}
		return word
	}
	return e.text(word)
}

// marks reports whether rows in hand are marked in the table.
func (e *events) marks() bool { return e.hand != "" }

// says reports whether the table has a word for a state.
func (e *events) says(word string) bool { return e.Status != nil && word != "" }

func (e *events) conditions() {
	switch {
	case e.Status != nil:
		e.open = e.isAny(e.pendingValues())
	case e.Delivered == byMark:
		e.open = e.col(e.PublishedAt) + ` is null`
	case e.Delivered == byNote:
		e.open = e.unnoted()
	default:
		e.open = `1 = 1`
	}
	e.pending = e.open
	for _, name := range e.Except {
		e.pending += ` and ` + e.unset(e.columns[name])
	}
	published := `not (` + e.open + `)`
	words := ``
	if s := e.Status; s != nil {
		published = e.is(s.Published)
		if s.Publishing != "" {
			e.hand = e.is(s.Publishing)
			words += ` when ` + e.hand + ` then 'PUBLISHING'`
		}
		if s.Failed != "" {
			words += ` when ` + e.is(s.Failed) + ` then 'FAILED'`
		}
		if s.Discarded != s.Published {
			words += ` when ` + e.is(s.Discarded) + ` then 'DISCARDED'`
		}
	}
	if len(e.Except) > 0 {
		words = ` when ` + e.open + ` then 'HELD'` + words
	}
	e.state = `case when ` + e.pending + ` then 'PENDING' when ` + published + ` then 'PUBLISHED'` + words + ` else 'OTHER' end`
}

// unset is the condition that a column keeps no row from being sent.
func (e *events) unset(c *Column) string {
	switch {
	case c.class != booleans:
		return e.col(c.Name) + ` is null`
	case e.kind == outrider.Postgres:
		return e.col(c.Name) + ` is not true`
	}
	return `coalesce(` + e.col(c.Name) + `, 0) = 0`
}

// idAsText is the id as {done} has it.
func (e *events) idAsText() string {
	id := e.table + "." + e.col(e.ID)
	switch {
	case e.id.class == binaries && e.kind == outrider.Postgres:
		return `encode(` + id + `, 'hex')`
	case e.id.class == binaries:
		return `lower(hex(` + id + `))`
	case e.kind == outrider.Postgres:
		return id + `::text`
	case e.kind == outrider.MySQL:
		return `cast(` + id + ` as char)`
	}
	return `cast(` + id + ` as text)`
}

// text1 is a column as a text, or the text that stands for one.
func (e *events) text1(spec string) string {
	if fixed, ok := strings.CutPrefix(spec, "="); ok {
		return e.text(fixed)
	}
	if spec == "" {
		return `null`
	}
	if c := e.columns[spec]; e.kind == outrider.Postgres && c.class != binaries {
		return e.col(spec) + `::text`
	}
	return e.col(spec)
}

// places are the columns of a place.
func (e *events) places() string {
	var out []string
	for _, o := range e.order {
		switch o.class {
		case instants, naives:
			out = append(out, e.microsOf(o, e.col(o.Name)))
		case integer:
			if e.kind == outrider.SQLite { // the column can hold other types
				out = append(out, `cast(`+e.col(o.Name)+` as integer)`)
			} else {
				out = append(out, e.text1(o.Name))
			}
		default:
			out = append(out, e.text1(o.Name))
		}
	}
	return strings.Join(append(out, e.idColumn()), `, `)
}

func (e *events) idColumn() string {
	if e.id.class == integer {
		return e.col(e.ID)
	}
	return e.text1(e.ID)
}

// inOrder are the columns to sort by. Without the table's name PostgreSQL would take the
// query's own of that name, which may be a text by then.
func (e *events) inOrder() string {
	var out []string
	for _, o := range e.order {
		out = append(out, e.sortBy(o.Name))
	}
	return strings.Join(append(out, e.table+`.`+e.col(e.ID)), `, `)
}

// selection makes the columns of a record, in the order in which scanner reads them.
func (e *events) selection() {
	micros := func(name string) string {
		if name == "" {
			return `null`
		}
		return e.micros(e.columns[name])
	}
	number := func(name string) string {
		if name == "" {
			return `0`
		}
		return `coalesce(` + e.col(name) + `, 0)`
	}
	key := e.Key
	if e.Unordered {
		key = "="
	}
	version := number(e.Version)
	if e.Delivered == byNote {
		version = e.made1("")
	}
	head := []string{e.places(), e.text1(e.EventID), e.text1(e.AggregateType), e.text1(e.AggregateID), e.text1(e.Type), e.text1(key),
		e.text1(e.ContentType), micros(e.CreatedAt), micros(e.AvailableAt), version, number(e.Attempts), micros(e.NextAttempt)}
	rest := []string{e.unresolved(), e.content(e.Headers)}
	for _, h := range e.HeaderColumns {
		_, column, _ := cutHeader(h)
		rest = append(rest, e.text1(column))
	}
	size, payload := `null`, `null`
	if e.Payload != "" {
		payload = e.content(e.Payload)
		if e.kind == outrider.Postgres && strings.HasPrefix(e.columns[e.Payload].Type, "json") || e.readsLargeObjects(e.Payload) {
			e.once = ` cross join lateral (select ` + payload + ` as outrider_payload offset 0) once`
			payload = `outrider_payload`
		}
		size = `octet_length(` + payload + `)`
		payload = `case when ` + size + ` <= ? then ` + payload + ` end`
	}
	nulls := strings.Repeat(`null, `, len(rest)+1) + `null`
	e.record = strings.Join(slices.Concat(head, rest, []string{size, payload}), `, `)
	e.bare = strings.Join(head, `, `) + `, ` + nulls
	if e.Payload == "" { // the argument is there in any case
		e.record = strings.Join(slices.Concat(head, rest, []string{`null`}), `, `) + `, case when ? < 0 then 'x' end`
	}
	e.made = strings.Join(e.madeOf(), `, `)
	e.scan = e.table
	e.byID = e.table
}

// madeOf are the columns that a record is made of, each once: others may be hidden, or not for
// everybody to read.
func (e *events) madeOf() (out []string) {
	names := append([]string{e.ID, e.EventID, e.AggregateType, e.AggregateID, e.Type, e.Key, e.ContentType, e.CreatedAt, e.AvailableAt, e.Version,
		e.Attempts, e.NextAttempt, e.Headers, e.Payload}, e.Order...)
	for _, h := range e.HeaderColumns {
		_, column, _ := cutHeader(h)
		names = append(names, column)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name != "" && !strings.HasPrefix(name, "=") {
			out = append(out, e.col(name))
		}
	}
	return out
}

// cutHeader is the name of a header, and the column that it comes from.
func cutHeader(spec string) (header, column string, renamed bool) {
	header, column, renamed = strings.Cut(spec, "=")
	if !renamed {
		column = header
	}
	return header, column, renamed
}

// hint has MySQL look for rows by the indexes that are there for it: its estimates are
// of the table as it was, and the wrong one reads all that was ever sent.
func (e *events) hint(ctx context.Context, d *db) error {
	schema, table := CutName(e.Name)
	indexes := map[string][]string{}
	err := d.rows(ctx, func(r *sql.Rows) error {
		var index string
		var column sql.NullString
		err := r.Scan(&index, &column)
		indexes[index] = append(indexes[index], column.String)
		return err
	}, `select index_name, column_name from information_schema.statistics
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by index_name, seq_in_index`, schema, table)
	if err != nil {
		return fmt.Errorf("rowstore: read the indexes of %s: %w", e.Name, d.explain(err))
	}
	if p := indexes["PRIMARY"]; len(p) > 0 && p[0] == e.ID {
		e.byID += ` force index (primary)`
	}
	marker := e.PublishedAt
	if e.Status != nil {
		marker = e.Status.Column
	}
	want := []string{marker}
	if e.AvailableAt != "" {
		want = append(want, e.AvailableAt)
	}
	for _, o := range e.order {
		want = append(want, o.Name)
	}
	want = append(want, e.ID)
	best, length := "", 0
	for name, columns := range indexes {
		n := 0
		for n < min(len(columns), len(want)) && columns[n] == want[n] {
			n++
		}
		if n > length || n == length && n > 0 && name < best {
			best, length = name, n
		}
	}
	if length > 0 {
		hinted := e.scan + ` force index (` + e.col(best) + `)`
		// Of one that is invisible the server says that it is not there.
		if d.rows(ctx, func(*sql.Rows) error { return nil }, `select 1 from `+hinted+` limit 0`) == nil {
			e.scan = hinted
		}
	}
	return nil
}

// microsOf converts a time to microseconds since 1970. Sort keys and delivery records persist
// its result, which therefore must not change between releases. To compare times, use micros.
func (e *events) microsOf(c *Column, col string) string {
	switch {
	case c.class == integer:
		return e.integerMicros(col)
	case e.kind == outrider.Postgres:
		at := col
		if c.class == naives {
			at = `(` + col + ` at time zone ` + e.zone.name + `)`
		}
		// No number stands for infinity: it is the end of the year 9999, or the year 1.
		return `case when not isfinite(` + col + `) then case when ` + col + ` > 'epoch' then 253402300799000000 else -62135596800000000 end
			else (extract(epoch from ` + at + `) * 1000000)::bigint end`
	case e.kind == outrider.MySQL && (c.class == instants || e.zone.utc):
		return `timestampdiff(microsecond, '1970-01-01 00:00:00', ` + col + `)`
	case e.kind == outrider.MySQL:
		return `timestampdiff(microsecond, '1970-01-01 00:00:00', convert_tz(` + col + `, ` + e.zone.name + `, '+00:00'))`
	}
	return `(cast(round((julianday(` + col + `) - 2440587.5) * 86400000.0) as integer) * 1000 - ` + strconv.FormatInt(e.zone.offset, 10) + `)`
}

// unit is how many microseconds a number's is.
func (e *events) unit() int { return map[string]int{"s": 1_000_000, "ms": 1000, "us": 1}[e.Unit] }

// at is what a column is given for a time: so many microseconds from now, which is an
// argument, or now.
func (e *events) at(name, plus string) string {
	c := e.columns[name]
	switch {
	case c.class == integer:
		return `(` + e.now + ` + ` + plus + `) / ` + strconv.Itoa(e.unit())
	case e.kind == outrider.Postgres:
		t := `statement_timestamp() + ` + plus + ` * interval '1 microsecond'`
		if c.class == instants {
			return t
		}
		return `((` + t + `) at time zone ` + e.zone.name + `)`
	case e.kind == outrider.MySQL:
		t := `utc_timestamp(6) + interval ` + plus + ` microsecond`
		if c.class == instants || e.zone.utc {
			return t
		}
		return `convert_tz(` + t + `, '+00:00', ` + e.zone.name + `)`
	}
	return `strftime('%Y-%m-%d %H:%M:%f', (` + e.now + ` + ` + plus + ` + ` + strconv.FormatInt(e.zone.offset, 10) + `) / 1000000.0, 'unixepoch')`
}

// zone is that of times which have none.
type zone struct {
	utc    bool
	name   string // as SQL takes it
	offset int64  // microseconds east of UTC, for SQLite
}

var errNoZone = errors.New("unknown time zone")

// zoneOf looks whether the database knows a zone.
func (d *db) zoneOf(ctx context.Context, name string) (zone, error) {
	z := zone{utc: name == "UTC" || name == "+00:00", name: d.text(name)}
	var sign byte
	var h, m int64
	if n, _ := fmt.Sscanf(name, "%c%d:%d", &sign, &h, &m); n == 3 && len(name) == 6 && (sign == '+' || sign == '-') {
		if z.offset = (h*60 + m) * 60_000_000; sign == '-' {
			z.offset = -z.offset
		}
		if d.kind == outrider.Postgres { // of a text it takes the sign the other way round
			z.name = `interval ` + z.name
		}
		return z, nil
	}
	var err error
	known := z.utc
	switch {
	case known:
	case d.kind == outrider.Postgres:
		err = d.row(ctx, []any{&known}, `select exists (select from pg_timezone_names where name = ?)`, name)
	case d.kind == outrider.MySQL:
		err = d.row(ctx, []any{&known}, `select convert_tz('2020-01-01 00:00:00', ?, '+00:00') is not null`, name)
	}
	if err == nil && !known {
		err = errNoZone
	}
	if err != nil {
		hint := "use UTC or an offset such as +09:00"
		if d.kind == outrider.MySQL {
			hint += "; named zones require the server's time zone tables: see mysql_tzinfo_to_sql"
		}
		return z, outrider.WithHint(fmt.Errorf("rowstore: zone %q: %w", name, err), hint)
	}
	return z, nil
}
