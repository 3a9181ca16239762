package rowstore

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Column describes a column of a table.
type Column struct {
	Name string
	// Type is the type as the database writes it.
	Type string
	// Null means that the column allows NULL.
	Null bool
	// Length is the limit of a text in characters, or 0.
	Length int
	// Words are the values of an enumeration.
	Words []string
	// Key means that the column is all or part of the primary key.
	Key bool
	// Unique means that a unique index has only this column. In a partitioned table, the index can
	// have others, because it must include the partition key.
	Unique bool
	// Generated means that the database computes the value, so it cannot be written.
	Generated bool
	// Touched means that the database sets the column to the time of each update.
	Touched bool

	class      sqldb.Class
	definition *sqldb.Column
}

var columnKinds = map[string]sqldb.Class{
	"text": sqldb.Text, "number": sqldb.Integer, "bytes": sqldb.Binary, "uuid": sqldb.UUID, "truth": sqldb.Boolean, "naive": sqldb.LocalTime,
}

// Is reports whether a column is of a kind: text, number, bytes, uuid, truth (boolean), time (any
// timestamp), or naive (a timestamp without a time zone).
func (c *Column) Is(kind string) bool {
	class, ok := columnKinds[kind]
	return ok && c.class == class || kind == "time" && c.class.IsTime()
}

// TimeSetting returns the key that determines how a time in the column is read: zone, timestamp_zone
// or unit. It is "" for a PostgreSQL timestamptz.
func (c *Column) TimeSetting(kind outrider.Dialect) string { return c.class.TimeSetting(kind) }

// Columns returns the columns of a table in order, or none if the table does not exist.
func Columns(ctx context.Context, pool *sql.DB, kind outrider.Dialect, table string) ([]Column, error) {
	list, err := mapping.ReadColumns(ctx, sqldb.New(pool, kind, sqldb.Options{}), table)
	var columns []Column
	for _, c := range list {
		columns = append(columns, Column{Name: c.Name, Type: c.Type, Null: c.Nullable, Length: c.Length, Words: c.EnumValues,
			Key: c.PrimaryKey, Unique: c.Unique, Generated: c.Generated, Touched: c.AutoUpdated, class: c.Class, definition: &c})
	}
	return columns, err
}

// CutName splits shop.outbox into the schema shop and the table outbox. A part that contains a dot
// must be in double quotes or backticks, as in "cap.published".
func CutName(name string) (schema, table string) { return sqldb.SplitName(name) }
