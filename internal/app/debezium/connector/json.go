package connector

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// jsonToken matches the next part of a document that can have comments and unquoted placeholders.
// A token that is not closed extends to where the search for its end stops, so that no text is searched twice.
var jsonToken = regexp.MustCompile(`^(?:"(?:\{\{[^{}\n]*}}|[^"\\\n]|\\.)*"?|//.*|#.*|/\*(?s:.*?)(?:\*/|$)|\{\{.*?(?:}}|(?m:$))|\$\{[^}\n]*}?|\$\w+|\s+|[\w.+-]+|(?s:.))`)

// strictJSON converts the value at the start of text to standard JSON with the same line numbers.
// It also returns the text after the value.
func strictJSON(text string) (value []byte, rest string) {
	depth, comma := 0, -1
	for text != "" {
		token := jsonToken.FindString(text)
		text = text[len(token):]
		switch c := token[0]; {
		case c == '#' || c == '/' && len(token) > 1 || strings.TrimSpace(token) == "":
			value = append(value, strings.Repeat("\n", strings.Count(token, "\n"))+" "...)
			continue
		case c == '"':
			token = templateExpression.ReplaceAllStringFunc(token, templateValue)
		case c == '$':
			token = strconv.Quote(token)
		case strings.HasPrefix(token, "{{") && strings.HasSuffix(token, "}}"):
			token = strconv.Quote(templateValue(token))
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			if depth--; comma >= 0 {
				value[comma] = ' '
			}
		}
		if comma = -1; token == "," {
			comma = len(value)
		}
		if value = append(value, token...); depth <= 0 {
			break
		}
	}
	return value, text
}

// readValue reads the JSON value at the start of text, which begins on the given line.
func (f *File) readValue(text string, line int) (rest string, _ error) {
	value, rest := strictJSON(text)
	decoder := json.NewDecoder(strings.NewReader(string(value)))
	decoder.UseNumber()
	var document any
	if err := decoder.Decode(&document); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			value = value[:min(int(syntax.Offset), len(value))]
		}
		return rest, fmt.Errorf("invalid JSON on line %d: %w", line+strings.Count(string(value), "\n"), err)
	}
	return rest, f.visit(document, "")
}

func (f *File) readJSON(text string) error {
	for line := 1; jsonStart.MatchString(text); {
		rest, err := f.readValue(text, line)
		if err != nil {
			return err
		}
		text, line = rest, line+strings.Count(text[:len(text)-len(rest)], "\n")
	}
	return nil
}

var (
	// shellSplice is a variable between two single-quoted parts of a shell word.
	shellSplice = regexp.MustCompile(`'"(\$\{[^}']+}|\$\w+)"'|'(\$\{[^}']+}|\$\w+)'`)
	// objectStart matches a brace and the comments after it. Its group is set if a connector's key follows.
	objectStart = regexp.MustCompile(`\{\s*(?:(?://|#).*\s*)*("(?:name|config|[a-z]+\.[\w.]+)"\s*:)?`)
)

// readScript finds the JSON in a shell script or a similar file.
func (f *File) readScript(text string) (firstError error) {
	if strings.Contains(text, `\"connector.class\"`) {
		text = unescapeQuotes.Replace(text)
	}
	text = strings.NewReplacer(`'\''`, "'", `'"'"'`, "'", `\\`, `\\`, `\$`, "$", "\\\n", "\n").Replace(text)
	text = shellSplice.ReplaceAllString(text, "$1$2")
	for line := 1; ; {
		at := objectStart.FindStringSubmatchIndex(text)
		if at == nil {
			return firstError
		}
		if at[2] < 0 {
			text, line = text[at[1]:], line+strings.Count(text[:at[1]], "\n")
			continue
		}
		rest, err := f.readValue(text[at[0]:], line+strings.Count(text[:at[0]], "\n"))
		consumed := text[:len(text)-len(rest)]
		if firstError == nil && strings.Contains(consumed[at[0]:], eventRouter) {
			firstError = err
		}
		text, line = rest, line+strings.Count(consumed, "\n")
	}
}
