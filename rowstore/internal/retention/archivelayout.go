package retention

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// archiveLayout has what reading rows for an archive and inserting them again have in common.
type archiveLayout struct {
	*state.Outbox
	number      int64 // of the outbox, from which event IDs are derived
	destination string
	others      []sqldb.Column // all but the payload
}

func readArchiveLayout(ctx context.Context, o *state.Outbox) (*archiveLayout, error) {
	columns, err := mapping.ReadColumns(ctx, o.DB.DB, o.Name) // some may have been added since the store was opened
	if err != nil {
		return nil, err
	}
	l := &archiveLayout{Outbox: o, others: slices.DeleteFunc(columns, func(c sqldb.Column) bool { return c.Name == o.Payload })}
	if o.NativeTasks {
		l.destination = state.DefaultTaskDestination
	}
	err = o.DB.Row(ctx, []any{&l.number, &l.destination}, `select number, destination from {sources} where source = ?`, o.Source)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	return l, nil
}

// columnMap copies the values of l.others, in the format of store.Retained.Columns.
func (l *archiveLayout) columnMap(values []sql.NullString) map[string]*string {
	columns, texts := make(map[string]*string, len(values)), make([]string, len(values))
	for i, v := range values {
		if texts[i] = v.String; !utf8.ValidString(v.String) {
			texts[i] = `\x` + hex.EncodeToString([]byte(v.String))
		}
		var value *string
		if v.Valid {
			value = &texts[i]
		}
		columns[l.others[i].Name] = value
	}
	return columns
}

var mysqlBinaryType = regexp.MustCompile(`^(\w*(binary|blob|point|linestring|polygon)|bit|geom|vector)`)

// columnText returns the expression for a column in the format of store.Retained.Columns.
func (l *archiveLayout) columnText(c *sqldb.Column) string {
	col, prefix := l.Qualified(c.Name), l.Literal(`\x`)
	switch kind := l.Kind(); {
	case kind == outrider.SQLite:
		return `case typeof(` + col + `) when 'blob' then ` + prefix + ` || lower(hex(` + col + `)) when 'real' then quote(` + col + `) else cast(` + col + ` as text) end`
	case kind == outrider.MySQL && mysqlBinaryType.MatchString(c.Type):
		return `concat(` + prefix + `, lower(hex(cast(` + col + ` as binary))))`
	case kind == outrider.MySQL && strings.HasPrefix(c.Type, "float"): // its own text has only six digits
		return `cast(` + col + ` + 0e0 as char)`
	case kind == outrider.MySQL:
		return `cast(` + col + ` as char)`
	case c.BaseType == "bytea":
		return prefix + ` || encode(` + col + `, 'hex')`
	case c.BaseType == "date" || c.Class.IsTime(): // ISO 8601, regardless of DateStyle
		return `to_json(` + col + `) #>> '{}'`
	}
	return col + `::text`
}

// columnValue is the inverse of columnText. PostgreSQL parses its own text.
func (l *archiveLayout) columnValue(c *sqldb.Column, text *string) any {
	if text == nil {
		return nil
	}
	isBinary := l.Kind() == outrider.SQLite && c.Class != sqldb.Text || l.Kind() == outrider.MySQL && mysqlBinaryType.MatchString(c.Type)
	if digits, ok := strings.CutPrefix(*text, `\x`); ok && isBinary {
		if b, err := hex.DecodeString(digits); err == nil {
			return b
		}
	}
	return *text
}
