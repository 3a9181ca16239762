package cli

import "time"

// fieldList collects "name: value" rows for table, and omits empty values.
type fieldList struct {
	indent string
	rows   [][]string
}

func (f *fieldList) add(name, value string) {
	if value != "" {
		f.rows = append(f.rows, []string{f.indent + name + ":", line(value, 400)})
	}
}

func (f *fieldList) addTime(name string, t time.Time) {
	if !t.IsZero() {
		f.add(name, stamp(t))
	}
}

func (f *fieldList) addBounds(firstRow, lastRow string, oldest, newest time.Time) {
	if firstRow != "" {
		f.add("rows", firstRow+" to "+lastRow)
	}
	if !oldest.IsZero() {
		f.add("created", stamp(oldest)+" to "+stamp(newest))
	}
}
