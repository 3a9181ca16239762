package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/embedded"
)

// printer writes the results and messages of a command, as text or as JSON.
type printer struct {
	out, err io.Writer
	json     bool
	// redact removes secrets from messages and errors.
	redact func(string) string
	// hints is set when a launcher has connected.
	hints embedded.Hints
	// advises reports that the command's text is advice. Other text has stored data, to which hints must not apply.
	advises bool
}

// result is what a command returns.
type result struct {
	// value is printed in JSON output, and text otherwise.
	value any
	text  string
	// next is the command that is useful next, or "".
	next string
}

// result calls text at once, unless the output is JSON, so text can still use a connection.
func (p *printer) result(value any, text func(io.Writer), next string) *result {
	var b strings.Builder
	if !p.json {
		text(&b)
	}
	return &result{value, b.String(), next}
}

// print writes a result, which can be nil.
func (p *printer) print(r *result) error {
	if r == nil {
		return nil
	}
	next := p.hints.Apply(r.next)
	if p.json {
		return p.printJSON(r.value, next)
	}
	text := p.advice(r.text)
	if next != "" {
		text += "next: " + next + "\n"
	}
	_, err := io.WriteString(p.out, text)
	return err
}

func (p *printer) printJSON(value any, next string) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if next != "" && len(data) > 2 && data[len(data)-1] == '}' {
		n, err := json.Marshal(next)
		if err != nil {
			return err
		}
		data = append(append(data[:len(data)-1], `,"next":`...), append(n, '}')...)
	}
	enc := json.NewEncoder(p.out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(json.RawMessage(data))
}

// advice adapts the text of a command that gives advice to the launcher.
func (p *printer) advice(text string) string {
	if p.advises {
		return p.hints.Apply(text)
	}
	return text
}

// say writes a message to standard error.
func (p *printer) say(format string, args ...any) {
	text := p.hints.Apply(p.redact(fmt.Sprintf(format, args...)))
	if p.json {
		p.newLogger(config.Log{Level: "info"}, func(string) string { return "" }).Info(text)
		return
	}
	fmt.Fprintln(p.err, text)
}

// textOnly omits the next command from JSON, for a page whose field "next" is a cursor.
func (p *printer) textOnly(next string) string {
	if p.json {
		return ""
	}
	return next
}
