// Package idfile reads lists of event IDs or row IDs as people, spreadsheets and
// database clients save them.
package idfile

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// maxIDBytes is the length of the longest ID that an operation can store.
	maxIDBytes = 255
	// headLines is how many of the first lines can be the header, or show the separator.
	headLines = 20
	// maxSeparators limits the values in all columns. Each takes memory, even if it is empty.
	maxSeparators = 4_000_000
)

// List is the content of a file.
type List struct {
	IDs []string
	// Lines has the line number of each ID, from 1.
	Lines []int
	// Note states which values were read, if the file has a header or several columns.
	Note string
}

// record is a line with at least one value.
type record struct {
	line   int
	fields []string
}

func (r record) field(column int) string {
	if column >= len(r.fields) {
		return ""
	}
	return r.fields[column]
}

// Parse returns between 1 and limit IDs. It ignores empty lines and those that start
// with #. An adopted table can have any text as its IDs, so only values that no table
// can have are errors.
func Parse(data []byte, limit int) (List, error) {
	text, err := decode(data)
	if err != nil {
		return List{}, err
	}
	records, err := readRecords(text, limit)
	if err != nil {
		return List{}, err
	}
	var list List
	column := 0
	if split := splitSingleLine(records); len(split) > len(records) {
		records, list.Note = split, fmt.Sprintf("using all %d values of line %d", len(split), split[0].line)
	} else if len(records) > 0 {
		if records, column, list.Note, err = selectColumn(records); err != nil {
			return List{}, err
		}
	}
	for _, r := range records {
		id := r.field(column)
		if problem := checkID(id); problem != "" {
			return List{}, fmt.Errorf("line %d: %.60q is not an ID: %s", r.line, strings.Join(r.fields, ","), problem)
		}
		list.IDs, list.Lines = append(list.IDs, id), append(list.Lines, r.line)
	}
	switch {
	case len(list.IDs) == 0:
		return List{}, errors.New("it contains no IDs")
	case len(list.IDs) > limit:
		return List{}, tooMany(limit)
	}
	return list, nil
}

func tooMany(limit int) error { return fmt.Errorf("it has more than %d IDs; split it", limit) }

var (
	uuid    = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
	integer = regexp.MustCompile(`^\d+$`)
	rounded = regexp.MustCompile(`^\d[.,]\d+[eE]\+\d+$`)
	// decoration matches comments, a spreadsheet's separator hint, and the rules and footer of a query result.
	decoration = regexp.MustCompile(`^(#.*|sep=.|[-+=|: ]+|\(\d+ rows?\))$`)
)

func looksLikeID(value string) bool { return uuid.MatchString(value) || integer.MatchString(value) }

func checkID(id string) (problem string) {
	switch {
	case id == "":
		return "the column of the IDs is empty"
	case strings.ContainsRune(id, utf8.RuneError): // invalid UTF-8, or what remains of invalid UTF-16
		return "it is not UTF-8 text"
	case strings.ContainsFunc(id, unicode.IsControl):
		return "it contains a line break or control character; check its quotes"
	case len(id) > maxIDBytes:
		return fmt.Sprintf("it has more than %d bytes", maxIDBytes)
	case rounded.MatchString(id):
		return "a spreadsheet has rounded it; format the column as text and export it again"
	}
	return ""
}

var quotedText = regexp.MustCompile(`"[^"]*"`)

// separator returns the candidate that most of the first lines have. Of equally common
// ones it prefers those that are rarer within values.
func separator(text string) rune {
	lines, seen := map[rune]int{}, 0
	const candidates = "\t;|,"
	for line := range strings.Lines(text) {
		if line = strings.Trim(line, " \n"); line == "" || decoration.MatchString(line) {
			continue
		}
		line = quotedText.ReplaceAllLiteralString(line, "")
		for _, c := range candidates {
			if strings.ContainsRune(line, c) {
				lines[c]++
			}
		}
		if seen++; seen == headLines {
			break
		}
	}
	return slices.MaxFunc([]rune(candidates), func(a, b rune) int { return lines[a] - lines[b] })
}

func readRecords(text string, limit int) (records []record, _ error) {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.Comment, r.FieldsPerRecord, r.LazyQuotes = separator(text), '#', -1, true
	r.TrimLeadingSpace = r.Comma != '\t'
	if strings.Count(text, string(r.Comma)) > maxSeparators {
		return nil, fmt.Errorf("it has more than %d values; remove the columns other than the IDs", maxSeparators)
	}
	for len(records) <= limit+headLines {
		fields, err := r.Read()
		if errors.Is(err, io.EOF) {
			return records, nil
		} else if err != nil {
			return nil, err
		}
		line, _ := r.FieldPos(0)
		// A quote that is not closed takes all following lines as one value.
		if last := fields[len(fields)-1]; r.InputOffset() == int64(len(text)) && strings.Contains(last, "\n") && !strings.HasSuffix(strings.TrimSpace(text), `"`) {
			return nil, fmt.Errorf("line %d: a quote is not closed", line)
		}
		if decoration.MatchString(strings.TrimSpace(strings.Join(fields, string(r.Comma)))) {
			continue
		}
		for i := range fields {
			fields[i] = unquote(fields[i])
		}
		for len(fields) > 0 && fields[len(fields)-1] == "" {
			fields = fields[:len(fields)-1]
		}
		if len(fields) > 0 {
			records = append(records, record{line, fields})
		}
	}
	return nil, tooMany(limit)
}

// unquote also removes the ="..." with which spreadsheets keep a number as text.
func unquote(value string) string {
	value = strings.TrimPrefix(strings.TrimSpace(value), `="`)
	return strings.TrimSpace(strings.Trim(value, `"'“”‘’`))
}

// splitSingleLine reads a file with one line of only UUIDs or only integers as a list.
func splitSingleLine(records []record) []record {
	if len(records) != 1 {
		return records
	}
	var list []record
	for _, value := range records[0].fields {
		list = append(list, record{records[0].line, []string{value}})
	}
	if count(list, 0, uuid.MatchString) < len(list) && count(list, 0, integer.MatchString) < len(list) {
		return records
	}
	return list
}
