package adopt

import (
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// WriteMapping writes the mapping as the block `table` of a source, each line with what
// speaks for it.
func (r *Report) WriteMapping(w io.Writer, indent string) {
	width := 0
	for _, x := range r.Lines {
		width = max(width, len(line(x)))
	}
	fmt.Fprintf(w, "%stable:\n", indent)
	for _, x := range r.Lines {
		text := line(x)
		if x.Why == "" {
			fmt.Fprintf(w, "%s  %s\n", indent, text)
			continue
		}
		fmt.Fprintf(w, "%s  %-*s # %s\n", indent, width, text, Comment(x.Why))
	}
}

// plainForm is what YAML takes without quotes as the text it is.
var plainForm = regexp.MustCompile(`^[A-Za-z_=][A-Za-z0-9_.=/-]*$`)

func line(x Line) string {
	key, value := x.Key+": ", x.Value
	if strings.HasSuffix(x.Key, "-") { // of a list
		key = x.Key + " "
	}
	switch {
	case value == "":
		return x.Key + ":"
	case x.list, value == "true" && !strings.HasPrefix(x.Key, " "), plainForm.MatchString(value) && !isWord(value):
		return key + value
	}
	return key + strconv.Quote(value)
}

// flowList formats values as a YAML sequence on one line.
func flowList(values ...string) string {
	items := make([]string, len(values))
	for i, value := range values {
		if items[i] = value; !plainForm.MatchString(value) || isWord(value) {
			items[i] = strconv.Quote(value)
		}
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// Comment replaces line breaks and control characters, so that text from the database cannot
// end a YAML comment.
func Comment(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}

// isWord reports whether YAML would take a text for something else.
func isWord(s string) bool {
	switch strings.ToLower(s) {
	case "true", "false", "yes", "no", "on", "off", "null", "y", "n":
		return true
	}
	return false
}
