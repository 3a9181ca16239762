package adopt

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

// Line is a line of the mapping. The Key of a nested line is indented.
type Line struct {
	Key, Value, Why string

	formatted bool     // Value is already YAML
	details   []string // comments below the line
}

// required begins the comment of a line that the user must complete.
const required = "required: "

// lines returns the lines of the report's mapping. Beside a new status column, the file has no key
// that could take the answers about the previous one.
func (r *Report) lines() []Line {
	questions := r.Questions()
	if slices.Contains(r.Missing, "status.column") {
		questions = slices.DeleteFunc(questions, isStatusQuestion)
	}
	return mappingLines(&r.Table, r.reasons, questions)
}

// mappingLines returns the lines of a mapping. The key of a question has no value, which makes
// the configuration invalid until the user completes it.
func mappingLines(t *rowstore.Table, reasons map[string]string, questions []Question) (lines []Line) {
	inStatus := false
	for _, s := range settings {
		x := Line{Key: s.key, Value: s.format(t), Why: reasons[s.key], formatted: true}
		if value := s.scalar(t); value != "" && x.Value == yamlValue(value) && !strings.HasPrefix(x.Value, "{") {
			x.Value, x.formatted = value, false
		}
		i := slices.IndexFunc(questions, func(q Question) bool { return q.Key == s.key })
		switch {
		case i >= 0:
			x = questions[i].line()
		case x.Value == "":
			continue
		case s.key == "except":
			lines = append(lines, Line{Key: s.key, Why: cmp.Or(x.Why, "columns that exclude a row from delivery")})
			for _, name := range t.Except {
				lines = append(lines, Line{Key: "  -", Value: name, Why: reasons["except."+name]})
			}
			continue
		}
		if key, nested := strings.CutPrefix(s.key, "status."); nested {
			if x.Key = "  " + key; !inStatus {
				lines, inStatus = append(lines, Line{Key: "status", Why: reasons["status"]}), true
			}
		}
		lines = append(lines, x)
	}
	return lines
}

// line returns the question as a key without a value.
func (q Question) line() Line {
	details := slices.Clone(q.Evidence)
	for _, c := range q.Choices {
		text := "- " + c.Answer
		if label := strings.Trim(c.Effect()+"; "+c.inFile, "; "); label != "" {
			text += "  (" + label + ")"
		}
		if c.Answer == q.Default && q.Likely {
			text += "  [likely]"
		} else if c.Answer == q.Default {
			text += "  [default]"
		}
		details = append(details, text)
	}
	return Line{Key: q.Key, Why: required + q.Text, details: details}
}

// WriteMapping writes the table block of a source, with the reason for each line as a comment.
func (r *Report) WriteMapping(w io.Writer, indent string) {
	fmt.Fprintf(w, "%stable:\n", indent)
	WriteLines(w, indent, r.Lines)
}

// WriteLines writes the lines of a block whose own key has the given indent.
func WriteLines(w io.Writer, indent string, lines []Line) {
	const maxWidth = 48
	width := 0
	for _, x := range lines {
		if n := len(x.yaml()); n <= maxWidth {
			width = max(width, n)
		}
	}
	for _, x := range lines {
		if x.Why == "" {
			fmt.Fprintf(w, "%s  %s\n", indent, x.yaml())
		} else {
			fmt.Fprintf(w, "%s  %-*s # %s\n", indent, width, x.yaml(), Comment(x.Why))
		}
		for _, detail := range x.details {
			fmt.Fprintf(w, "%s  %*s #   %s\n", indent, width, "", Comment(detail))
		}
	}
}

func (x Line) yaml() string {
	key := x.Key + ": "
	if strings.HasSuffix(x.Key, "-") { // an item of a list
		key = x.Key + " "
	}
	switch {
	case x.Value == "":
		return x.Key + ":"
	case x.formatted:
		return key + x.Value
	}
	return key + yamlValue(x.Value)
}

// yamlValue formats a text, an expression, or a header that has an expression.
func yamlValue(value string) string {
	if expression, ok := rowstore.Expression(value); ok {
		return "{sql: " + yamltext.Quote(expression) + "}"
	}
	name, source, _ := strings.Cut(value, "=")
	if expression, ok := rowstore.Expression(source); ok {
		return "{name: " + yamlValue(name) + ", sql: " + yamltext.Quote(expression) + "}"
	}
	return yamltext.Value(value)
}

// flowList formats values as a YAML sequence on one line.
func flowList(values ...string) string {
	items := make([]string, len(values))
	for i, value := range values {
		items[i] = yamlValue(value)
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// flowMap formats values as a YAML mapping on one line.
func flowMap(values map[string]string) string {
	var items []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		items = append(items, yamltext.Key(key)+": "+yamlValue(values[key]))
	}
	return "{" + strings.Join(items, ", ") + "}"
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
