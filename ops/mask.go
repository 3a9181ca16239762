package ops

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// PreviewBytes is how much of a payload Queries.Event returns by default.
const PreviewBytes = 64 << 10

const maskedValue = errtext.Masked

// Mask hides parts of payloads and headers. The zero value hides nothing. Rules
// ignore case, and * in a name matches any text. WithMask applies a Mask to a Service.
type Mask struct {
	// All hides payloads and all header values.
	All bool `json:"all,omitempty"`
	// Fields are JSON field names, which match at any depth, or paths from the root
	// such as "customer.email" or "$.id". A path applies to every element of an
	// array. If there are any, a payload that is not JSON is hidden entirely.
	Fields []string `json:"fields,omitempty"`
	// Headers are the names of the headers whose values are hidden.
	Headers []string `json:"headers,omitempty"`
}

// Payload is the visible part of a payload.
type Payload struct {
	// Size is the length of the stored payload in bytes.
	Size int `json:"size"`
	// Text is set if the payload is valid UTF-8, and Binary otherwise.
	Text      string `json:"text,omitempty"`
	Binary    []byte `json:"base64,omitempty"`
	Truncated bool   `json:"truncated,omitempty"`
	// Masked reports that values were replaced. Hidden reports that nothing is visible.
	Masked bool `json:"masked,omitempty"`
	Hidden bool `json:"hidden,omitempty"`
}

// Bytes returns the visible content, or a placeholder if the payload is hidden.
func (p Payload) Bytes() []byte {
	if p.Hidden {
		return []byte(maskedValue)
	}
	return append([]byte(p.Text), p.Binary...)
}

// Validate returns ErrInvalid for a malformed rule.
func (m Mask) Validate() error {
	for _, rule := range m.Fields {
		malformed := func(name string) bool { return name == "" || strings.ContainsAny(name, "[]") }
		if slices.ContainsFunc(maskPath(rule), malformed) {
			return outrider.WithHint(errorf(ErrInvalid, "invalid masking rule %q", rule),
				"use a field name such as email, or a path without array indexes such as items.card.number")
		}
	}
	if slices.ContainsFunc(m.Headers, func(rule string) bool { return strings.TrimSpace(rule) == "" }) {
		return errorf(ErrInvalid, "a masked header name is empty")
	}
	return nil
}

// MaskHeaders returns a copy of headers with the masked values replaced.
func (m Mask) MaskHeaders(headers map[string]string) map[string]string {
	out := maps.Clone(headers)
	for name := range out {
		if m.hidesHeader(name) {
			out[name] = maskedValue
		}
	}
	return out
}

func (m Mask) hidesHeader(name string) bool {
	if name == outrider.SchemaVersionHeader { // metadata, like the type; errors also show it
		return false
	}
	return m.All || slices.ContainsFunc(m.Headers, func(rule string) bool { return maskPattern(rule).Match(strings.ToLower(name)) })
}

// CheckFilter returns ErrRefused if a filter tests a masked header, because its
// matches would reveal the value. It returns ErrInvalid for a malformed filter.
func (m Mask) CheckFilter(where string) error {
	f, err := parseFilter(where)
	return cmp.Or(m.checkFilter(f), err)
}

func (m Mask) checkFilter(f filter.Filter) error {
	for _, name := range f.Headers() {
		if m.hidesHeader(name) {
			return outrider.WithHint(errorf(ErrRefused, "header %q is masked", name), "remove it from the filter")
		}
	}
	return nil
}

// Preview masks a payload, and truncates the result to limit bytes if limit is
// positive. Malformed rules hide the payload.
func (m Mask) Preview(payload []byte, limit int) Payload {
	p := Payload{Size: len(payload)}
	hidden := Payload{Size: p.Size, Masked: true, Hidden: true}
	if m.All || m.Validate() != nil {
		return hidden
	}
	if len(m.Fields) > 0 && len(payload) > 0 {
		w := jsonMasker{in: bytes.TrimPrefix(payload, []byte("\ufeff")), limit: limit, rules: convertAll(m.Fields, newFieldRule)}
		if !json.Valid(w.in) || w.run() != nil {
			return hidden
		}
		payload, p.Masked = w.out, len(w.removed) > 0
	}
	text := utf8.Valid(payload)
	if limit > 0 && len(payload) > limit {
		payload, p.Truncated = payload[:limit], true
	}
	if text {
		p.Text = strings.ToValidUTF8(string(payload), "")
	} else {
		p.Binary = bytes.Clone(payload)
	}
	return p
}

func maskPattern(name string) filter.Pattern {
	return filter.Glob(strings.ToLower(strings.TrimSpace(name)))
}

func maskPath(rule string) []string {
	rule = strings.ReplaceAll(strings.ReplaceAll(strings.TrimSpace(rule), "[*]", ""), "[]", "")
	return strings.Split(strings.TrimPrefix(rule, "$."), ".")
}

// fieldRule is a rule read both ways, because a field's name can contain dots.
type fieldRule struct {
	name filter.Pattern
	path []filter.Pattern
}

func newFieldRule(rule string) fieldRule {
	return fieldRule{maskPattern(rule), convertAll(maskPath(rule), maskPattern)}
}

func (r fieldRule) matches(path []string) bool {
	return r.name.Match(path[len(path)-1]) || slices.EqualFunc(r.path, path, filter.Pattern.Match)
}

// jsonMasker copies valid JSON and replaces the values of masked fields. All other
// bytes are preserved, including the order of fields and the digits of numbers.
type jsonMasker struct {
	in, out []byte
	rules   []fieldRule
	limit   int // stop once the output is longer; 0: never
	decoder *json.Decoder
	copied  int // bytes of in that were copied or replaced
	removed []json.RawMessage
}

func (w *jsonMasker) run() error {
	w.decoder = json.NewDecoder(bytes.NewReader(w.in))
	w.decoder.UseNumber()
	err := w.value(nil)
	w.out = append(w.out, w.in[w.copied:w.offset()]...)
	return err
}

func (w *jsonMasker) offset() int { return int(w.decoder.InputOffset()) }

func (w *jsonMasker) full() bool { return w.limit > 0 && len(w.out)+w.offset()-w.copied > w.limit }

func (w *jsonMasker) value(path []string) error {
	token, err := w.decoder.Token()
	open, nested := token.(json.Delim)
	if err != nil || !nested {
		return err
	}
	element := w.value
	if open == '{' {
		element = w.field
	}
	for !w.full() {
		if !w.decoder.More() {
			_, err = w.decoder.Token()
			return err
		}
		if err := element(path); err != nil {
			return err
		}
	}
	return nil
}

func (w *jsonMasker) field(path []string) error {
	token, err := w.decoder.Token()
	if err != nil {
		return err
	}
	name, _ := token.(string)
	path = append(path, strings.ToLower(name))
	if !slices.ContainsFunc(w.rules, func(r fieldRule) bool { return r.matches(path) }) {
		return w.value(path)
	}
	var raw json.RawMessage
	if err := w.decoder.Decode(&raw); err != nil {
		return err
	}
	w.out = append(w.out, w.in[w.copied:w.offset()-len(raw)]...)
	w.out = append(w.out, `"`+maskedValue+`"`...)
	w.copied, w.removed = w.offset(), append(w.removed, raw)
	return nil
}
