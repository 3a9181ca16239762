package idfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// columnNames are the headers of a column of IDs, without case and punctuation. The
// first one that a file has applies.
var columnNames = []string{"eventid", "taskid", "rowid", "id", "ids", "eventids", "uuid", "row"}

// selectColumn returns the records below the header, and the column with the IDs.
func selectColumn(records []record) (data []record, column int, note string, _ error) {
	for i, r := range records[:min(len(records), headLines)] {
		if slices.ContainsFunc(r.fields, looksLikeID) {
			break
		}
		if column := namedColumn(r); column >= 0 {
			return records[i+1:], column, fmt.Sprintf("using the column %q below line %d", r.fields[column], r.line), nil
		}
	}
	width := 0
	for _, r := range records {
		width = max(width, len(r.fields))
	}
	if width == 1 {
		return records, 0, "", nil
	}
	var candidates []int
	for c := range min(width, maxColumns) {
		if 2*count(records, c, looksLikeID) >= len(records) {
			candidates = append(candidates, c)
		}
	}
	// Integers in the wrong column, such as line numbers or amounts, would select other rows.
	if len(candidates) > 0 {
		column = candidates[0]
		if isUUID := count(records, column, uuid.MatchString) > 0; !isUUID && (len(candidates) > 1 || column > 0) {
			return nil, 0, "", errors.New("cannot tell which column has the IDs; add a header line that names it id, or remove the other columns")
		}
	}
	return records, column, fmt.Sprintf("using column %d of %d", column+1, width), nil
}

// maxColumns bounds the search for IDs in a file without a header.
const maxColumns = 100

// namedColumn returns the column that a header names as the IDs, or -1.
func namedColumn(r record) int {
	for _, name := range columnNames {
		if column := slices.IndexFunc(r.fields, func(field string) bool { return plainName(field) == name }); column >= 0 {
			return column
		}
	}
	return -1
}

func plainName(header string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, header)
}

func count(records []record, column int, matches func(string) bool) (n int) {
	for _, r := range records {
		if matches(r.field(column)) {
			n++
		}
	}
	return n
}
