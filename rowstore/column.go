package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// class is what matters of a column's type.
type class int

const (
	others   class = iota
	texts          // JSON among them
	integer        // up to 64 bits with a sign
	binaries       // bytea, blob, binary(16)
	uuids          // where that is a type
	instants       // moments: a time with its zone, or one that is kept in UTC
	naives         // a date and a time whose zone nobody wrote down
	booleans
)

// Column is one of a table.
type Column struct {
	Name string
	// Type as the database writes it.
	Type string
	// Null says that it may be.
	Null bool
	// Length of a text in characters; 0: no limit.
	Length int
	// Words are those of an enumeration.
	Words []string
	// Key says that it is the primary key, or part of it.
	Key bool
	// Unique says that no two rows have the same, as an index sees to. In a partitioned table
	// it may be part of one: what the table is divided by has to be there, too.
	Unique bool
	// Generated says that the database works it out: nobody else can write it.
	Generated bool
	// Touched says that it is given the time of each write to its row.
	Touched bool

	class   class
	most    int64  // that a whole number can be
	charset string // of a text on MySQL, where each column has its own
	base    string // on PostgreSQL, the type without modifiers and with domains resolved

	looseTime bool // on SQLite, it holds times in any format
}

// Is reports whether a column is of a kind: text, number, bytes, uuid, truth, time (with
// naive), or naive, a time whose zone nobody wrote down.
func (c *Column) Is(kind string) bool {
	switch kind {
	case "text":
		return c.class == texts
	case "number":
		return c.class == integer
	case "bytes":
		return c.class == binaries
	case "uuid":
		return c.class == uuids
	case "truth":
		return c.class == booleans
	case "naive":
		return c.class == naives
	case "time":
		return c.class == instants || c.class == naives
	}
	return false
}

// Columns are those of a table, in its order; none: there is no such table.
func Columns(ctx context.Context, pool *sql.DB, kind outrider.Dialect, table string) ([]Column, error) {
	d := &db{pool: pool, dialect: dialects[kind]}
	return d.columns(ctx, table)
}

func (d *db) columns(ctx context.Context, table string) ([]Column, error) {
	var query string
	var args []any
	schema, name := CutName(table)
	switch d.kind {
	case outrider.Postgres:
		query, args = `select a.attname, format_type(a.atttypid, a.atttypmod), not a.attnotnull,
			coalesce((select string_agg(enumlabel, chr(10) order by enumsortorder) from pg_enum where enumtypid = a.atttypid), ''),
			exists (select from pg_index i where i.indrelid = a.attrelid and i.indisprimary and a.attnum = any(i.indkey::int2[])),
			exists (select from pg_index i join pg_class c on c.oid = i.indrelid where i.indrelid = a.attrelid and i.indisunique and i.indisvalid and i.indpred is null
				and (i.indnkeyatts = 1 and i.indkey[0] = a.attnum or (c.relkind = 'p' or c.relispartition) and a.attnum = any(i.indkey::int2[]))),
			a.attgenerated <> '', false, '',
			(with recursive chain (id, base) as (select oid, typbasetype from pg_type where oid = a.atttypid
				union all select t.oid, t.typbasetype from pg_type t join chain on t.oid = chain.base) select format_type(id, null) from chain where base = 0)
			from pg_attribute a where a.attrelid = to_regclass(?) and a.attnum > 0 and not a.attisdropped order by a.attnum`, []any{d.name(table)}
	case outrider.MySQL:
		query, args = `select column_name, column_type, is_nullable = 'YES', '', column_key = 'PRI',
			exists (select 1 from information_schema.statistics s where s.table_schema = c.table_schema and s.table_name = c.table_name and s.non_unique = 0 and s.column_name = c.column_name
				and (not exists (select 1 from information_schema.statistics o where o.table_schema = s.table_schema and o.table_name = s.table_name and o.index_name = s.index_name and o.seq_in_index <> s.seq_in_index)
					or exists (select 1 from information_schema.partitions p where p.table_schema = s.table_schema and p.table_name = s.table_name and p.partition_name is not null))),
			coalesce(generation_expression, '') <> '', extra like '%on update%', coalesce(character_set_name, ''), ''
			from information_schema.columns c where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by ordinal_position`, []any{schema, name}
	default:
		query, args = `select name, lower(type), "notnull" = 0 and pk = 0, '', pk > 0,
			pk > 0 and (select count(*) from pragma_table_xinfo(?) where pk > 0) = 1 or exists (select 1 from pragma_index_list(?) i where i."unique" and not i.partial
				and (select count(*) from pragma_index_info(i.name)) = 1 and (select name from pragma_index_info(i.name)) = t.name),
			hidden in (2, 3), false, '', '' from pragma_table_xinfo(?) t`, []any{name, name, name}
	}
	var out []Column
	err := d.rows(ctx, func(r *sql.Rows) error {
		var c Column
		var words string
		if err := r.Scan(&c.Name, &c.Type, &c.Null, &words, &c.Key, &c.Unique, &c.Generated, &c.Touched, &c.charset, &c.base); err != nil {
			return err
		}
		if words != "" {
			c.Words = strings.Split(words, "\n")
		}
		c.classify(d.kind)
		out = append(out, c)
		return nil
	}, query, args...)
	if err != nil {
		return nil, fmt.Errorf("rowstore: inspect table %s: %w", table, err)
	}
	return out, nil
}

var (
	lengthForm = regexp.MustCompile(`^[a-z ]*(?:char|character varying|character)[a-z ]*\((\d+)\)`)
	wordForm   = regexp.MustCompile(`'((?:[^']|'')*)'`)
	widthForm  = regexp.MustCompile(`int\(\d+\)`)
)

// greatest is the greatest number of a type. SQLite has one for all.
func greatest(t string, kind outrider.Dialect) int64 {
	name, _, _ := strings.Cut(strings.TrimSuffix(t, " unsigned"), "(")
	bits, ok := map[string]int{"tinyint": 7, "smallint": 15, "mediumint": 23, "int": 31, "integer": 31}[name]
	if !ok || kind == outrider.SQLite {
		return math.MaxInt64
	}
	return 1<<bits - 1 // as if it had a sign: half of the others is enough
}

// classify finds out what its type means.
func (c *Column) classify(kind outrider.Dialect) {
	t := strings.ToLower(c.Type)
	if m := lengthForm.FindStringSubmatch(t); m != nil {
		c.Length, _ = strconv.Atoi(m[1]) // digits
	}
	if t == "tinytext" { // 255 bytes
		c.Length = 63
	}
	if rest, ok := strings.CutPrefix(t, "enum("); ok {
		for _, m := range wordForm.FindAllStringSubmatch(c.Type[len(c.Type)-len(rest):], -1) {
			c.Words = append(c.Words, strings.ReplaceAll(m[1], "''", "'"))
		}
	}
	begins := func(words ...string) bool {
		for _, w := range words {
			if strings.HasPrefix(t, w) {
				return true
			}
		}
		return false
	}
	switch {
	case strings.HasSuffix(t, "[]"): // whatever it is of
	case len(c.Words) > 0, begins("char", "varchar", "character", "text", "tinytext", "mediumtext", "longtext", "json", "nvarchar", "clob", "citext"),
		begins("varbinary") && t != "varbinary(16)": // texts whose bytes are compared
		c.class = texts
	case begins("bool"), t == "tinyint(1)", t == "bit(1)" && kind == outrider.MySQL:
		c.class = booleans
	case begins("tinyint", "smallint", "mediumint", "int", "bigint"):
		c.class, c.most = integer, greatest(t, kind)
		c.Type = widthForm.ReplaceAllString(c.Type, "int") // older servers say how wide it is shown
	case begins("uuid"):
		c.class = uuids
	case begins("bytea", "binary", "varbinary", "blob", "tinyblob", "mediumblob", "longblob"):
		c.class = binaries
	case strings.HasSuffix(t, "with time zone"), kind == outrider.MySQL && begins("timestamp"):
		c.class = instants
	case begins("timestamp", "datetime"):
		c.class = naives
	}
}
