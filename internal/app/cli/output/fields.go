package output

import (
	"slices"
	"strings"
	"time"
)

// FieldList collects "name: value" rows for table, and omits empty values.
type FieldList struct {
	Indent string
	Rows   [][]string
}

// Add adds a row unless the value is empty.
func (f *FieldList) Add(name, value string) {
	if value != "" {
		f.Rows = append(f.Rows, []string{f.Indent + name + ":", Line(value, 400)})
	}
}

// AddTime adds a row unless the time is zero.
func (f *FieldList) AddTime(name string, t time.Time) {
	if !t.IsZero() {
		f.Add(name, When(t))
	}
}

// AddBounds adds the range of rows and the range of their creation times.
func (f *FieldList) AddBounds(firstRow, lastRow string, oldest, newest time.Time, format func(time.Time) string) {
	if firstRow != "" {
		f.Add("rows", firstRow+" to "+lastRow)
	}
	if !oldest.IsZero() {
		f.Add("created", strings.Join(slices.Compact([]string{format(oldest), format(newest)}), " to "))
	}
}
