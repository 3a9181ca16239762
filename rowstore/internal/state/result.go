package state

import (
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// maxResultBytes is the size of the largest result that is stored whole. It is also the limit of a handler's response.
const maxResultBytes = 1 << 20

// LongResultColumn has the results that are too long for the column result of outbox_tasks on MySQL.
const LongResultColumn = "long_result"

// mysqlTextBytes has the capacities of those of MySQL's text types that are smaller than maxResultBytes.
var mysqlTextBytes = map[string]int{"tinytext": 1<<8 - 1, "text": 1<<16 - 1}

// HasLongResults reports whether the table has LongResultColumn.
func (e *EventRows) HasLongResults() bool {
	return e.m.Kind() == outrider.MySQL && e.m.NativeTasks
}

// Success returns the change that completes a task with a result.
//
// A result that its column cannot hold is never stored as if it were whole. A text column receives
// its start and outrider.TruncatedMark, and a JSON column an object with its start. Otherwise, a JSON
// column receives valid JSON unchanged, and any other text as a JSON string.
func (e *EventRows) Success(result string) *Change {
	m, c := e.m, e.Change().Finish(store.Published)
	column := m.Columns[m.Result]
	if column.IsJSON() {
		value := jsonResult(m, result)
		if len(value) > maxResultBytes {
			value = `{"truncated":true,"start":` + FitText(column, result) + `}`
		}
		return c.Set(column.Name, `?`, m.FitCharset(column.Name, value))
	}
	whole := CutResult(store.CleanText(result), maxResultBytes, maxResultBytes)
	stored := fitResult(m, column, whole)
	if stored != whole && e.HasLongResults() {
		c.Set(LongResultColumn, `?`, whole)
	}
	return c.Set(column.Name, `?`, m.FitCharset(column.Name, stored))
}

func fitResult(m *mapping.Mapping, column *sqldb.Column, text string) string {
	if column.Length > 0 {
		return CutResult(text, column.Length, maxResultBytes)
	}
	if bytes := mysqlTextBytes[column.Type]; bytes > 0 && m.Kind() == outrider.MySQL {
		return CutResult(text, bytes, bytes)
	}
	return text
}

// CutResult limits a text to a number of characters and of bytes. If it removes anything, the text
// ends with outrider.TruncatedMark, or with as much of it as fits.
func CutResult(text string, characters, bytes int) string {
	if len(text) <= bytes && utf8.RuneCountInString(text) <= characters {
		return text
	}
	const mark = outrider.TruncatedMark
	start := Truncate(text, max(0, characters-len(mark)))
	start = strings.ToValidUTF8(start[:min(len(start), bytes-len(mark))], "") // drops a split character
	return Truncate(start+mark, characters)
}
