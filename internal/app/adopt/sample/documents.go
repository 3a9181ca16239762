package sample

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	maxDocuments     = 50
	maxDocumentBytes = 32 << 10
)

// Document holds the members of a JSON object.
type Document map[string]json.RawMessage

// ParseDocument returns nil unless text is a JSON object.
func ParseDocument(text []byte) (d Document) {
	if json.Unmarshal(text, &d) != nil {
		return nil
	}
	return d
}

// Text returns the value of a member that is a string or a number, or "".
func (d Document) Text(member string) (text string) {
	var number json.Number
	if json.Unmarshal(d[member], &text) != nil && json.Unmarshal(d[member], &number) == nil {
		return number.String()
	}
	return text
}

// Documents returns a few values of a column, the newest if an index provides them. A value that
// is not a JSON object is nil. NULL, empty and very large values are omitted.
func (t *Table) Documents(c rowstore.Column) (documents []Document) {
	if !c.Is("text") && !c.Is("bytes") || t.DB.Canceled > 0 {
		return nil
	}
	value, order := t.DB.Quote(c.Name), ""
	if t.DB.Dialect == outrider.Postgres && c.Is("text") {
		value += "::text"
	}
	if t.LeadsIndex(t.id) || t.IsRowID(t.Column(t.id)) {
		order = " order by " + t.DB.Quote(t.id) + " desc"
	}
	// After an error, such as a missing privilege, the column provides no evidence.
	texts, _ := t.DB.Strings(fmt.Sprintf("select substr(%s, 1, %d) from %s%s limit %d", value, maxDocumentBytes, t.Quoted, order, maxDocuments))
	for _, text := range texts {
		if text != "" && len(text) < maxDocumentBytes {
			documents = append(documents, ParseDocument([]byte(text)))
		}
	}
	return documents
}

// MemberSQL returns an expression for the text of a nested member of a column's JSON object. The
// names in path must consist of letters, digits and underscores.
func (t *Table) MemberSQL(c rowstore.Column, path ...string) string {
	column, jsonPath := t.DB.Identifier(c.Name), "'$."+strings.Join(path, ".")+"'"
	switch t.DB.Dialect {
	case outrider.Postgres:
		if c.Is("bytes") {
			column = "convert_from(" + column + ", 'UTF8')"
		}
		if !IsJSON(c) {
			column += "::json"
		}
		last := len(path) - 1
		for _, name := range path[:last] {
			column += " -> '" + name + "'"
		}
		return column + " ->> '" + path[last] + "'"
	case outrider.MySQL:
		if c.Is("bytes") {
			column = "convert(" + column + " using utf8mb4)"
		}
		return "json_unquote(json_extract(" + column + ", " + jsonPath + "))"
	}
	if c.Is("bytes") {
		column = "cast(" + column + " as text)"
	}
	return "json_extract(" + column + ", " + jsonPath + ")"
}

// unreserved matches names that need no quotes in any dialect.
var unreserved = regexp.MustCompile(`^(?:[a-z]+(?:_[a-z0-9]+)+|payload|content|body|data|status|state|type|kind|attempts|retries|error|topic)$`)

// Identifier quotes a column name only if that may be necessary, for SQL that people read.
func (d *DB) Identifier(name string) string {
	if unreserved.MatchString(name) && !strings.HasPrefix(name, "current_") {
		return name
	}
	return d.Quote(name)
}
