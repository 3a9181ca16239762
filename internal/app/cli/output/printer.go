// Package output writes results, messages and errors as text or JSON, and formats values for people.
package output

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/embedded"
)

// Printer writes the results and messages of a command, as text or as JSON.
type Printer struct {
	Out, Err io.Writer
	JSON     bool
	// Redact removes secrets from messages and errors.
	Redact func(string) string
	// Hints is set when a launcher has connected.
	Hints embedded.Hints
	// Advises reports that the command's text is advice. Other text has stored data, to which hints must not apply.
	Advises bool
}

// Result is what a command returns.
type Result struct {
	// Value is printed in JSON output, and text otherwise.
	Value any
	Text  string
	// Next is the command that is useful next, or "".
	Next string
}

// Result calls text at once, unless the output is JSON, so text can still use a connection.
func (p *Printer) Result(value any, text func(io.Writer), next string) *Result {
	var b strings.Builder
	if !p.JSON {
		text(&b)
	}
	return &Result{value, b.String(), next}
}

// Print writes a result, which can be nil.
func (p *Printer) Print(r *Result) error {
	if r == nil {
		return nil
	}
	next := p.Hints.Apply(r.Next)
	if p.JSON {
		return p.printJSON(r.Value, next)
	}
	text := p.Advice(r.Text)
	if next != "" {
		text += "next: " + next + "\n"
	}
	_, err := io.WriteString(p.Out, text)
	return err
}

func (p *Printer) printJSON(value any, next string) error {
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
	enc := json.NewEncoder(p.Out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(json.RawMessage(data))
}

// Advice adapts the text of a command that gives advice to the launcher.
func (p *Printer) Advice(text string) string {
	if p.Advises {
		return p.Hints.Apply(text)
	}
	return text
}

// Say writes a message to standard error.
func (p *Printer) Say(format string, args ...any) {
	text := p.Hints.Apply(p.Redact(fmt.Sprintf(format, args...)))
	if p.JSON {
		p.NewLogger(config.Log{Level: "info"}, func(string) string { return "" }).Info(text)
		return
	}
	fmt.Fprintln(p.Err, text)
}

// TextOnly omits the next command from JSON, for a page whose field "next" is a cursor.
func (p *Printer) TextOnly(next string) string {
	if p.JSON {
		return ""
	}
	return next
}
