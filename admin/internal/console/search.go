package console

import (
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
)

// SearchWord returns the text of the search box if it is one word rather than a filter, such as 42 or order:42.
// Such a word can be a key. The page offers that search, but does not run it unasked, because keys need not have an index.
func (v *view) SearchWord() string {
	word := v.Param("where")
	if _, err := filter.Parse(word); err == nil || strings.ContainsFunc(word, unicode.IsSpace) {
		return ""
	}
	return strings.Trim(word, `"'#`)
}

// searchFilter combines the search box and the state tab. A word without a colon is an ID. Among the copies
// of an adopted table it is that table's, unless it is a UUID, which has an index as an event ID.
func searchFilter(v *view) string {
	where := v.Param("where")
	if id := v.SearchWord(); id != "" && !strings.Contains(id, ":") {
		field := "id"
		if _, err := outrider.ParseID(id); err != nil && strings.HasSuffix(v.Source, ".copies") {
			field = "origin"
		}
		where = ops.FilterTerm(field, id)
	}
	if state := v.Param("state"); state != "" {
		where += " " + ops.FilterTerm("state", state)
	}
	return where
}
