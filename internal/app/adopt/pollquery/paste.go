package pollquery

import (
	"fmt"
	"html"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
)

var (
	colorCode = regexp.MustCompile(`\x1b\[[\d;]*m`)
	djangoLog = regexp.MustCompile(`(?s)^[^\n]*?\(\d+\.\d+\) (.*?); args=`)
	// logPrefix matches the start of a log line, such as "Hibernate: ", and the start of its statement.
	logPrefix = regexp.MustCompile(`(?i)^\s*[^\n]*?(?::|\]|\s-)\s+((?:select|update|delete|with)\s|/\*)`)

	mapperElement = regexp.MustCompile(`(?s)^\s*<(?:select|update|delete)\s[^>]*>(.*)</\w+>\s*$`)
	mapperText    = regexp.MustCompile(`(?s)<!\[CDATA\[(.*?)(?:\]\]>|$)|&(?:lt|gt|amp|apos|quot);`)
	mapperTag     = regexp.MustCompile(`<(where|choose|set)>|<(if|foreach|include|trim|bind)\s+\w+="`)
	stringLiteral = regexp.MustCompile(`'[^']*'`)
)

// unpaste returns the statement in text that was copied from a terminal, a log or a MyBatis mapper.
func unpaste(sql string, dialect outrider.Dialect) (string, error) {
	if sql = colorCode.ReplaceAllString(sql, ""); !strings.Contains(sql, "\n") {
		sql = strings.ReplaceAll(sql, "\r", "\n")
	}
	if match := djangoLog.FindStringSubmatch(sql); match != nil {
		return match[1], nil
	}
	outsideStrings := stringLiteral.ReplaceAllString(sql, "")
	if tag := mapperTag.FindStringSubmatch(outsideStrings); tag != nil {
		return "", outrider.WithHint(fmt.Errorf("the query is a MyBatis template with the element <%s>, not SQL", tag[1]+tag[2]), sqlHint)
	}
	element := mapperElement.FindStringSubmatch(sql)
	if element != nil {
		sql = element[1]
	}
	if element != nil || mapperText.MatchString(outsideStrings) {
		return mapperText.ReplaceAllStringFunc(sql, func(text string) string {
			if content, ok := strings.CutPrefix(text, "<![CDATA["); ok {
				return strings.TrimSuffix(content, "]]>")
			}
			return html.UnescapeString(text)
		}), nil
	}
	ts, _ := tokenize(sql, dialect) // the first token suffices
	if match := logPrefix.FindStringSubmatchIndex(sql); match != nil && !ts.at(0).is("select", "update", "delete", "with", "insert", "from", "(") {
		return sql[match[2]:], nil
	}
	return sql, nil
}

// readANSIQuotes turns strings in double quotes into names, if the statement quotes a table that
// way. It then comes from a MySQL session with ANSI_QUOTES.
func readANSIQuotes(ts tokens, table Table) {
	doubleQuoted := func(t token) bool { return t.kind == text && t.source[0] == '"' }
	ansi := false
	for i, t := range ts {
		ansi = ansi || doubleQuoted(t) && (strings.EqualFold(t.value, table.Name) && ts.at(i-1).is("from", "update", "join", ".") || ts.at(i+1).is("."))
	}
	for i, t := range ts {
		if ansi && doubleQuoted(t) {
			ts[i].kind, ts[i].source = quotedName, table.quote(t.value)
		}
	}
}
