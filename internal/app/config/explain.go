package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
)

// Origin says where the value of a Setting comes from.
type Origin string

// The origins of settings.
const (
	FromFile        Origin = "file"
	FromEnvironment Origin = "environment"
	FromSecretFile  Origin = "secret_file"
	FromDefault     Origin = "default"
)

// Setting is one value of a configuration, without secrets.
type Setting struct {
	Key string `json:"key"`
	// Value is spelled as in a file. It is empty if the key is not set and has no fixed default.
	Value string `json:"value"`
	// Meaning then describes the effect of leaving it out.
	Meaning string `json:"meaning,omitempty"`
	Origin  Origin `json:"origin"`
	// Line is where the file sets the value or refers to it.
	Line int `json:"line,omitempty"`
	// Variables contributed to the value. UnsetVariables were referred to, but are unset or empty.
	Variables      []string `json:"variables,omitempty"`
	UnsetVariables []string `json:"unset_variables,omitempty"`
	SecretFile     string   `json:"secret_file,omitempty"`
	Secret         bool     `json:"secret,omitempty"`
}

// Explain returns every setting of a file, in the order of the reference. Its arguments
// and errors are those of Parse.
func Explain(file string, data []byte, lookup func(string) (string, bool)) ([]Setting, error) {
	c, err := Parse(file, data, lookup)
	if err != nil {
		return nil, err
	}
	root, _ := parse(data) // Parse has accepted it
	e := explainer{config: c, decoder: newDecoder(file, lookup)}
	e.walk(root, reflect.TypeFor[Config](), "", "")
	return e.settings, nil
}

type explainer struct {
	config   *Config
	decoder  *decoder
	settings []Setting
}

// walk adds the settings under a key. n is nil if the file does not have it.
func (e *explainer) walk(n *node, t reflect.Type, tag reflect.StructTag, key string) {
	switch {
	case t.Kind() == reflect.Pointer && n != nil:
		e.walk(n, t.Elem(), tag, key)
	case t.Kind() == reflect.Struct && isBlock(t):
		for i := range t.NumField() {
			field := t.Field(i)
			if name := field.Tag.Get("yaml"); name != "" {
				e.walk(child(n, name), field.Type, field.Tag, join(key, name))
			}
		}
	case n == nil:
		e.addDefault(t, tag, key)
	case n.kind == sequence && len(n.items) == 0:
		e.settings = append(e.settings, Setting{Key: key, Value: "[]", Origin: FromFile, Line: n.line})
	case n.kind == sequence:
		if t.Kind() == reflect.Slice { // status.pending is a string that can also be a list
			t = t.Elem()
		}
		for i, item := range n.items {
			e.walk(expandShorthand(item, t), t, "", fmt.Sprintf("%s[%d]", key, i))
		}
	case n.kind == mapping && (t.Kind() == reflect.Map || t.Kind() == reflect.String): // on_delivery, or a SQL expression
		for _, entry := range n.entries {
			e.walk(entry.value, reflect.TypeFor[string](), "", join(key, entry.key))
		}
	case t.Kind() == reflect.Slice: // written as a single value
		e.walk(expandShorthand(n, t.Elem()), t.Elem(), tag, key)
	default:
		e.settings = append(e.settings, e.given(n, t, key))
	}
}

func (e *explainer) addDefault(t reflect.Type, tag reflect.StructTag, key string) {
	s := Setting{Key: key, Value: tag.Get("default"), Origin: FromDefault}
	if s.Value == "" {
		if t.Kind() == reflect.Pointer && tag.Get("means") == "" {
			return // an unused alternative, such as another kind of database
		}
		s.Meaning = cmp.Or(tag.Get("means"), "none")
	}
	e.settings = append(e.settings, s)
}

func (e *explainer) given(n *node, t reflect.Type, key string) Setting {
	s := Setting{Key: key, Origin: FromFile, Line: n.line, Secret: t == secretType}
	if variable := child(n, "env"); variable != nil {
		s.Origin, s.Variables = FromEnvironment, []string{variable.text}
	}
	if file := child(n, "file"); file != nil {
		s.Origin, s.SecretFile = FromSecretFile, e.decoder.path(file.text)
	}
	text, _ := interpolate(n.text, func(name string) (string, bool) { // Parse has accepted it
		value, ok := e.decoder.lookup(name)
		if value == "" {
			s.UnsetVariables = append(s.UnsetVariables, name)
		} else if !slices.Contains(s.Variables, name) {
			s.Origin, s.Variables = FromEnvironment, append(s.Variables, name)
		}
		return value, ok
	})
	switch {
	case s.Secret:
		s.Value = Redacted
	case t == pathType:
		s.Value = e.config.Redact(e.decoder.path(text))
	default:
		s.Value = e.config.Redact(text)
	}
	return s
}
