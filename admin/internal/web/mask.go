package web

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Masked replaces a masked value.
const Masked = "[masked]"

func (s *Site) masksHeader(name string) bool {
	matches := func(rule string) bool { return strings.EqualFold(strings.TrimSpace(rule), name) }
	return matches("authorization") || matches("cookie") || slices.ContainsFunc(s.Masking.Headers, matches)
}

func (s *Site) maskHeaders(headers map[string]string) map[string]string {
	masked := maps.Clone(headers)
	for name := range masked {
		if s.masksHeader(name) {
			masked[name] = Masked
		}
	}
	return masked
}

// maskFields replaces the values of fields and preserves all other bytes. It returns
// false if there are fields to mask and the payload is not JSON.
func maskFields(payload []byte, fields []string) ([]byte, bool) {
	if len(fields) == 0 || len(payload) == 0 {
		return payload, true
	}
	if !json.Valid(payload) { // also limits the depth
		return nil, false
	}
	m := fieldMasker{in: payload, decoder: json.NewDecoder(bytes.NewReader(payload))}
	m.decoder.UseNumber()
	for _, field := range fields {
		field = strings.NewReplacer("$.", "", "[*]", "", "[]", "").Replace(strings.TrimSpace(field))
		m.rules = append(m.rules, strings.Split(strings.TrimPrefix(field, "."), "."))
	}
	if err := m.value(nil); err != nil {
		return nil, false
	}
	return append(m.out, payload[m.copied:]...), true
}

type fieldMasker struct {
	rules   [][]string
	decoder *json.Decoder
	in, out []byte
	copied  int // length of the part of in that out accounts for
}

func (m *fieldMasker) matches(path []string) bool {
	return slices.ContainsFunc(m.rules, func(rule []string) bool {
		return len(rule) <= len(path) && slices.EqualFunc(rule, path[len(path)-len(rule):], strings.EqualFold)
	})
}

// value consumes the next value, which is at path.
func (m *fieldMasker) value(path []string) error {
	if m.matches(path) {
		return m.replace()
	}
	token, err := m.decoder.Token()
	open, nested := token.(json.Delim)
	if err != nil || !nested {
		return err
	}
	for m.decoder.More() {
		child := path
		if open == '{' {
			if token, err = m.decoder.Token(); err != nil {
				return err
			}
			name, _ := token.(string)
			child = append(child, strings.Split(name, ".")...)
		}
		if err := m.value(child); err != nil {
			return err
		}
	}
	_, err = m.decoder.Token()
	return err
}

func (m *fieldMasker) replace() error {
	var raw json.RawMessage
	if err := m.decoder.Decode(&raw); err != nil {
		return err
	}
	end := int(m.decoder.InputOffset())
	m.out = append(m.out, m.in[m.copied:end-len(raw)]...)
	m.out = append(m.out, `"`+Masked+`"`...)
	m.copied = end
	return nil
}
