package idfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// columnNames are the headers of a column of IDs. Case and punctuation are ignored.
// The first one that a file has applies.
var columnNames = []string{"event_id", "task_id", "row_id", "id", "ids", "event_ids", "uuid", "row"}

// foreignName matches the header of a column of other IDs, such as order_id or orderId.
var foreignName = regexp.MustCompile(`^\D*([ _.-](?i:(uu)?id)|\p{Ll}I[dD])s?$`)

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
	return guessColumn(records)
}

// guessColumn selects the column in a file that has none of columnNames.
func guessColumn(records []record) (data []record, column int, note string, _ error) {
	accepted := strings.Join(columnNames, ", ")
	width := 0
	for _, r := range records {
		width = max(width, len(r.fields))
	}
	var candidates []int
	for c := range min(width, maxColumns) {
		if 2*count(records, c, looksLikeID) >= len(records) {
			candidates = append(candidates, c)
		}
	}
	if len(candidates) > 0 {
		column = candidates[0]
	}
	// Integers in the wrong column, such as order numbers or amounts, would select other rows.
	switch isUUID := count(records, column, uuid.MatchString) > 0; {
	case hasHeader(records, column):
		return nil, 0, "", fmt.Errorf("line %d: the header %.60q names no column of event IDs or row IDs; the accepted names are %s",
			records[0].line, strings.Join(records[0].fields, ","), accepted)
	case width == 1:
		return records, 0, "", nil
	case !isUUID && (len(candidates) > 1 || column > 0):
		return nil, 0, "", fmt.Errorf("cannot tell which column has the IDs; remove the other columns, or add a header line with one of the names %s", accepted)
	}
	return records, column, fmt.Sprintf("using column %d of %d", column+1, width), nil
}

// hasHeader reports whether the first record is text above a column of integers or UUIDs,
// or names a column of other IDs.
func hasHeader(records []record, column int) bool {
	first := records[0]
	return !looksLikeID(first.field(column)) &&
		(count(records, column, looksLikeID) > 0 || slices.ContainsFunc(first.fields, foreignName.MatchString))
}

// maxColumns bounds the search for IDs in a file without a header.
const maxColumns = 100

// namedColumn returns the column that a header names as the IDs, or -1.
func namedColumn(r record) int {
	for _, name := range columnNames {
		if column := slices.IndexFunc(r.fields, func(field string) bool { return plainName(field) == plainName(name) }); column >= 0 {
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
