package copysql

import (
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// values renders the parts of a message.
type values struct {
	m      *mapping.Mapping
	binary map[string]bool // the expressions of type bytea, by setting
}

func (v values) postgres() bool { return v.m.Kind() == outrider.Postgres }

func (v values) choose(postgres, mysql string, args ...any) string {
	if v.postgres() {
		return fmt.Sprintf(postgres, args...)
	}
	return fmt.Sprintf(mysql, args...)
}

func (v values) isBinary(setting string) bool {
	c := v.m.Columns[setting]
	return v.binary[setting] || c != nil && c.Class == sqldb.Binary
}

// validUTF8 matches the hexadecimal form of valid UTF-8.
const validUTF8 = `^([0-7].|(C[2-9A-F]|D.|(E0[AB]|ED[89]|E[1-9A-CEF][89AB]|(F0[9AB]|F[1-3][89AB]|F48).[89AB]).)[89AB].)*$`

// text is a setting as text. Binary values are formatted like row IDs.
func (v values) text(setting string) string {
	value := v.m.Text(setting)
	formatted := v.choose(`case when length(%[1]s) = 16 then encode(%[1]s, 'hex')::uuid::text else encode(%[1]s, 'hex') end`,
		`lower(if(length(%[1]s) = 16, insert(insert(insert(insert(hex(%[1]s), 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-'), hex(%[1]s)))`, value)
	switch {
	case v.isBinary(setting):
		return v.asText(formatted)
	case !v.postgres() && mapping.IsExpression(setting):
		return fmt.Sprintf(`if(charset(%[1]s) = 'binary' and hex(cast(%[1]s as binary)) not regexp '%[2]s', %[3]s, %[4]s)`, value, validUTF8, v.asText(formatted), v.asText(value))
	}
	return v.asText(value)
}

func (v values) asText(value string) string {
	return v.choose(`(%s)::text collate "C"`, `convert(%s using utf8mb4) collate utf8mb4_bin`, value)
}

// isBytea reports whether Content.Bytes of a setting has the PostgreSQL type bytea.
func (v values) isBytea(setting string) bool {
	c := v.m.Columns[setting]
	return v.postgres() && (v.isBinary(setting) || c != nil && (c.BaseType == "bytea" || v.m.Content.ReadsLargeObjects(setting)))
}

// decoded is the value of a setting as text, even if it is binary.
func (v values) decoded(setting, value string) string {
	if v.isBytea(setting) {
		return `convert_from(` + value + `, 'UTF8')`
	}
	return v.asText(value)
}

// bytes is the payload as the relay receives it, which for text is UTF-8.
func (v values) bytes(setting string) string {
	value := v.m.Content.Bytes(setting)
	if v.isBytea(setting) {
		return value
	}
	return v.choose(`convert_to(%[1]s, 'UTF8')`, `if(charset(%[1]s) = 'binary', cast(%[1]s as binary), cast(convert(%[1]s using utf8mb4) as binary))`, value)
}

func (v values) micros(column string) string {
	return v.choose(`(%s)::bigint`, `cast(%s as decimal(40))`, v.m.Times.Micros(column))
}

// eventID is the mapped event ID, or else the row ID, from which a number derives one as rowid.DeriveStamped does.
func (v values) eventID(number int64, stamped bool) string {
	m := v.m
	id := v.text(m.ID)
	if m.IDColumn.Class == sqldb.Integer {
		// The first half of the UUID depends only on the two highest bits of the row ID.
		var halves [4]string
		for bits := range halves {
			halves[bits] = m.Literal(rowid.Derive(number, int64(bits)<<62)[:19])
		}
		row := v.choose(`%s::bigint`, `%s`, m.Quote(m.ID))
		first := fmt.Sprintf(`case (%s >> 62) & 3 when 0 then %s when 1 then %s when 2 then %s else %s end`, row, halves[0], halves[1], halves[2], halves[3])
		if stamped {
			digits := v.choose(`lpad(to_hex(((%d # %s) << 5) | ((%s >> 62) & 3)), 15, '0')`, `lpad(lower(hex(((%d ^ %s) << 5) | ((%s >> 62) & 3))), 15, '0')`,
				number&rowid.StampMask, m.Records.Stamp, row)
			first = v.choose(`concat(overlay(overlay(%s placing '-8' from 13 for 0) placing '-' from 9 for 0), '-')`,
				`concat(insert(insert(%s, 13, 0, '-8'), 9, 0, '-'), '-')`, digits)
		}
		second := v.choose(`overlay(to_hex((%s & 4611686018427387903) | (1::bigint << 63)) placing '-' from 5 for 0)`,
			`insert(lower(hex((%s & 4611686018427387903) | (1 << 63))), 5, 0, '-')`, row)
		id = fmt.Sprintf(`case when %s <= 9223372036854775807 then %s else %s end`, row, v.asText(`concat(`+first+`, `+second+`)`), id)
	}
	if m.EventID == "" {
		return id
	}
	return `coalesce(` + v.text(m.EventID) + `, ` + id + `)`
}
