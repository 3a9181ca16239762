package adopt

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// flowValue matches a word or a list of words, which mean the same between braces.
var flowValue = regexp.MustCompile(`^(\w+|\[[\w, ]+\])$`)

// WriteShortMapping is like WriteMapping, but omits the default ID column, and writes a simple status on one line.
func (r *Report) WriteShortMapping(w io.Writer, indent string) {
	lines := slices.DeleteFunc(slices.Clone(r.Lines), func(x Line) bool { return x.Key == "id" && x.Value == "id" })
	fmt.Fprintf(w, "%stable:\n", indent)
	WriteLines(w, indent, foldStatus(lines))
}

// foldStatus keeps the block if a key in it has a comment, such as a question.
func foldStatus(lines []Line) []Line {
	at := slices.IndexFunc(lines, func(x Line) bool { return x.Key == "status" && x.Value == "" })
	var pairs []string
	for _, x := range lines[at+1:] {
		key, nested := strings.CutPrefix(x.yaml(), "  ")
		if !nested {
			break
		}
		if _, value, _ := strings.Cut(key, ": "); x.Why != "" || !flowValue.MatchString(value) {
			return lines
		}
		pairs = append(pairs, key)
	}
	if at < 0 || len(pairs) == 0 {
		return lines
	}
	lines[at].Value, lines[at].formatted = "{"+strings.Join(pairs, ", ")+"}", true
	return slices.Delete(lines, at+1, at+1+len(pairs))
}
