package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Class groups the column types that are read and compared in the same way.
type Class int

// The classes of column types.
const (
	Other     Class = iota
	Text            // includes JSON and enumerations
	Integer         // up to 64 bits
	Binary          // bytea, blob, binary(16)
	UUID            // only if the database has such a type
	Instant         // a timestamp with a time zone, or one that is stored in UTC
	LocalTime       // a timestamp without a time zone
	Boolean
)

// IsTime reports whether the class is one of the two timestamp classes.
func (c Class) IsTime() bool { return c == Instant || c == LocalTime }

// Column describes a column of a table.
type Column struct {
	Name       string
	Type       string // as the database writes it
	BaseType   string // on PostgreSQL, the type without modifiers and with domains resolved
	Class      Class
	Length     int      // of a text in characters; 0 means no limit
	MaxInteger int64    // of an Integer column
	EnumValues []string // of an enumeration
	Charset    string   // of a text on MySQL
	Default    string   // as the database writes it
	Comment    string

	Nullable   bool
	PrimaryKey bool // the column is all or part of the primary key
	// Unique means that a unique index has only this column. In a partitioned table, the index
	// can have others, because it must include the partition key.
	Unique        bool
	Generated     bool
	AutoUpdated   bool // the database sets it to the time of each update
	AutoIncrement bool // it has a sequence or AUTO_INCREMENT; false on SQLite
}

// IsJSON reports whether the column is declared to hold JSON. For MariaDB's alias, the caller must set BaseType.
func (c *Column) IsJSON() bool {
	name := cmp.Or(c.BaseType, c.Type)
	return name == "json" || name == "jsonb"
}

// Columns returns the columns of a table in order, or none if the table does not exist.
func (d *DB) Columns(ctx context.Context, table string) (columns []Column, err error) {
	query, args := d.columnsQuery(table)
	err = d.Rows(ctx, func(r *sql.Rows) error {
		var c Column
		var values string
		var defaultSQL sql.NullString
		if err := r.Scan(&c.Name, &c.Type, &c.Nullable, &values, &c.PrimaryKey, &c.Unique, &c.Generated, &c.AutoUpdated, &c.Charset, &c.BaseType,
			&defaultSQL, &c.Comment, &c.AutoIncrement); err != nil {
			return err
		}
		if values != "" {
			c.EnumValues = strings.Split(values, "\n")
		}
		c.Default = defaultSQL.String
		c.classify(d.Kind())
		columns = append(columns, c)
		return nil
	}, query, args...)
	return columns, err
}

var (
	textLength   = regexp.MustCompile(`^[a-z ]*(?:char|character varying|character)[a-z ]*\((\d+)\)`)
	enumValue    = regexp.MustCompile(`'((?:[^']|'')*)'`)
	displayWidth = regexp.MustCompile(`int\(\d+\)`)
)

// maxInteger returns the largest signed value of an integer type. SQLite has one size for all.
func maxInteger(typeName string, kind outrider.Dialect) int64 {
	name, _, _ := strings.Cut(strings.TrimSuffix(typeName, " unsigned"), "(")
	bits, ok := map[string]int{"tinyint": 7, "smallint": 15, "mediumint": 23, "int": 31, "integer": 31}[name]
	if !ok || kind == outrider.SQLite {
		return math.MaxInt64
	}
	return 1<<bits - 1
}

// classify sets the fields that follow from c.Type.
func (c *Column) classify(kind outrider.Dialect) {
	t := strings.ToLower(c.Type)
	if m := textLength.FindStringSubmatch(t); m != nil {
		c.Length, _ = strconv.Atoi(m[1]) // the pattern matches only digits
	}
	if t == "tinytext" { // 255 bytes
		c.Length = 63
	}
	if rest, ok := strings.CutPrefix(t, "enum("); ok {
		for _, m := range enumValue.FindAllStringSubmatch(c.Type[len(c.Type)-len(rest):], -1) {
			c.EnumValues = append(c.EnumValues, strings.ReplaceAll(m[1], "''", "'"))
		}
	}
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(t, p) })
	}
	switch {
	case strings.HasSuffix(t, "[]"): // an array of any type is Other
	case len(c.EnumValues) > 0, begins("char", "varchar", "character", "text", "tinytext", "mediumtext", "longtext", "json", "nvarchar", "clob", "citext"),
		begins("varbinary") && t != "varbinary(16)": // text that is compared by its bytes
		c.Class = Text
	case begins("bool"), t == "tinyint(1)", t == "bit(1)" && kind == outrider.MySQL:
		c.Class = Boolean
	case begins("tinyint", "smallint", "mediumint", "int", "bigint"):
		c.Class, c.MaxInteger = Integer, maxInteger(t, kind)
		c.Type = displayWidth.ReplaceAllString(c.Type, "int") // older servers report it
	case begins("uuid"):
		c.Class = UUID
	case begins("bytea", "binary", "varbinary", "blob", "tinyblob", "mediumblob", "longblob"):
		c.Class = Binary
	case strings.HasSuffix(t, "with time zone"), kind == outrider.MySQL && begins("timestamp"):
		c.Class = Instant
	case begins("timestamp", "datetime"):
		c.Class = LocalTime
	}
}
