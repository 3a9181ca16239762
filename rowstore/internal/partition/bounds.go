package partition

import (
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// boundFormat converts between times and partition bounds.
type boundFormat struct {
	unit   int64  // of a number, in microseconds; 0: bounds are timestamps
	epoch  int64  // the number for 1970-01-01
	offset string // follows a timestamp
}

// columnBounds returns the format for a table that is partitioned by created_at itself.
func columnBounds(m *mapping.Mapping) boundFormat {
	switch c := m.Columns[m.CreatedAt]; {
	case c.Class == sqldb.Integer:
		return boundFormat{unit: int64(m.Times.UnitMicros())}
	case c.Class == sqldb.Instant && m.Kind() == outrider.Postgres:
		return boundFormat{offset: "+00"}
	}
	return boundFormat{}
}

func (f boundFormat) literal(t time.Time) string {
	if f.unit > 0 {
		return strconv.FormatInt(t.UnixMicro()/f.unit+f.epoch, 10)
	}
	return `'` + t.UTC().Format(time.DateTime) + f.offset + `'`
}

func (f boundFormat) parse(literal string) (time.Time, bool) {
	switch text := strings.Trim(literal, `'`); {
	case text == "MINVALUE" || text == "-infinity":
		return minBound, true
	case text == "MAXVALUE" || text == "infinity":
		return maxBound, true
	case f.unit > 0:
		n, err := strconv.ParseInt(text, 10, 64)
		return time.UnixMicro((n - f.epoch) * f.unit).UTC(), err == nil && n >= 0 && n-f.epoch < maxBound.UnixMicro()/f.unit
	case len(text) == len(time.DateOnly):
		t, err := time.Parse(time.DateOnly, text)
		return t, err == nil
	default:
		t, err := time.Parse(time.DateTime, strings.TrimSuffix(text, f.offset))
		return t, err == nil
	}
}

// describeBound formats a bound for store.Partition.
func describeBound(t time.Time) string {
	if t.Equal(minBound) || t.Equal(maxBound) {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
