package config

import (
	"encoding"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/secret"
)

// Parse reads what a file holds; lookup gives environment variables.
func Parse(file string, data []byte, lookup func(string) (string, bool)) (*Config, error) {
	return parseWith(file, data, lookup, nil)
}

// parseWith calls amend, unless it is nil, between decoding and checking.
func parseWith(file string, data []byte, lookup func(string) (string, bool), amend func(*decoder, *Config)) (*Config, error) {
	root, err := parseRoot(file, data)
	if err != nil {
		return nil, err
	}
	d := newDecoder(file, lookup)
	return d.config(root, &Config{file: file, at: d.at, noLines: amend != nil && len(data) == 0}, amend)
}

// parseRoot returns the map of a file, which is null if the file is empty.
func parseRoot(file string, data []byte) (*node, error) {
	if len(data) > maxFile {
		return nil, &Error{File: file, Problems: []Problem{{Line: 1, Message: fmt.Sprintf("the file exceeds the limit of %d bytes", maxFile)}}}
	}
	root, problem := parse(data)
	if problem == nil && (root.kind == scalar || root.kind == sequence) {
		problem = &Problem{Line: max(1, root.line), Column: root.column, Message: "the file must be a YAML map with the keys sources and destinations"}
	}
	if problem != nil {
		return nil, &Error{File: file, Problems: []Problem{*problem}}
	}
	root.dropExtensions()
	return root, nil
}

// config decodes root into c, and checks it.
func (d *decoder) config(root *node, c *Config, amend func(*decoder, *Config)) (*Config, error) {
	if d.variableBytes(root) > maxVariableBytes {
		d.fail(root.position, "", "environment variables expand to more than %v", Size(maxVariableBytes))
		return nil, c.invalid(d.problems)
	}
	d.structure(root, reflect.ValueOf(c).Elem(), "")
	d.translateURLs(c.Sources)
	if amend != nil {
		amend(d, c)
	}
	c.secrets = d.secrets
	c.maskURLs(append(d.values(root), d.programURLs...)...)
	c.webhooks = redact.WebhookReplacer(append(d.webhooks(root), d.programURLs...)...)
	d.problems = append(d.problems, c.check(d.problems)...)
	if len(d.problems) > 0 {
		return nil, c.invalid(d.problems)
	}
	return c, nil
}

type decoder struct {
	file, dir string
	lookup    func(string) (string, bool)
	problems  []Problem
	secrets   []Secret
	at        map[string]position

	programURLs []string // those of a Program, whose credentials must be masked too

	rotating map[string]secret.Source // see Draft.Rotate
}

func newDecoder(file string, lookup func(string) (string, bool)) *decoder {
	return &decoder{file: file, dir: filepath.Dir(file), lookup: lookup, at: map[string]position{}}
}

func (d *decoder) fail(at position, path, format string, args ...any) {
	d.problems = append(d.problems, Problem{
		Line: max(1, at.line), Column: at.column, Path: path, Message: fmt.Sprintf(format, args...),
	})
}

// markMissingVariable sets MissingVariable on the most recent problem.
func (d *decoder) markMissingVariable(missing bool) {
	d.problems[len(d.problems)-1].MissingVariable = missing
}

// expand replaces the variables in a scalar, and reports those that are missing or malformed.
func (d *decoder) expand(n *node, path string) (text string, ok bool) {
	text, err := interpolate(n.text, d.lookup)
	if strings.ContainsRune(text, 0) { // rowstore.SQL marks an expression with it
		err = errors.New("contains a NUL character")
	}
	if err != nil {
		d.fail(n.position, path, "%v", err)
		d.markMissingVariable(errors.As(err, new(unsetError)))
	}
	return text, err == nil
}

// structure fills a struct from a map. Nothing is the same as an empty map.
func (d *decoder) structure(n *node, v reflect.Value, path string) {
	if n.kind != mapping && n.kind != null {
		d.wrongKind(n, path, mapping)
		return
	}
	d.at[path] = n.position
	t := v.Type()
	names := keysOf(t)
	given := map[string]*node{}
	for _, e := range n.entries {
		given[e.key] = e.value
		d.at[join(path, e.key)] = e.position
		if !slices.Contains(names, e.key) {
			d.unknown(e, path, names)
		}
	}
	for i := range t.NumField() {
		tag := t.Field(i).Tag
		name := tag.Get("yaml")
		if name == "" {
			continue
		}
		if value, ok := given[name]; ok {
			d.field(value, v.Field(i), tag, join(path, name))
		} else {
			d.missing(n, v.Field(i), tag, path, name)
		}
	}
}

// keysOf are the keys that a block can have.
func keysOf(t reflect.Type) []string {
	var names []string
	for i := range t.NumField() {
		if name := t.Field(i).Tag.Get("yaml"); name != "" {
			names = append(names, name)
		}
	}
	return names
}

func (d *decoder) unknown(e entry, path string, names []string) {
	hint := "valid keys: " + strings.Join(names, ", ")
	if near := Nearest(e.key, names); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	if instead := schemaKeyHint(path, e.key); instead != "" {
		hint = instead
	}
	if e.key == "rate" && strings.HasSuffix(path, ".cost") {
		hint = "all types share the rate in the worker's cost; a type sets only estimate"
	}
	d.fail(e.position, join(path, e.key), "unknown key; %s", hint)
}

// missing fills in what a field is when it is left out.
func (d *decoder) missing(n *node, v reflect.Value, tag reflect.StructTag, path, name string) {
	switch {
	case tag.Get("needed") != "":
		d.fail(n.position, join(path, name), "is required")
	case v.Kind() == reflect.Struct && isBlock(v.Type()):
		d.structure(&node{kind: null, position: n.position}, v, join(path, name))
	case tag.Get("default") != "":
		d.scalar(&node{position: n.position, text: tag.Get("default")}, v, tag, join(path, name))
	}
}

// isBlock reports whether a type is a block of keys, not a value of its own.
func isBlock(t reflect.Type) bool {
	return t != secretType && !reflect.PointerTo(t).Implements(unmarshalerType)
}

var (
	secretType      = reflect.TypeFor[Secret]()
	durationType    = reflect.TypeFor[time.Duration]()
	sizeType        = reflect.TypeFor[Size]()
	pathType        = reflect.TypeFor[Path]()
	unmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func (d *decoder) field(n *node, v reflect.Value, tag reflect.StructTag, path string) {
	t := v.Type()
	switch {
	case t == secretType:
		d.secret(n, v, path)
	case t == tableType:
		v.Set(reflect.ValueOf(d.table(n, path)))
	case t.Kind() == reflect.Pointer && isBlock(t.Elem()):
		v.Set(reflect.New(t.Elem()))
		d.structure(n, v.Elem(), path)
	case t.Kind() == reflect.Struct && isBlock(t):
		d.structure(n, v, path)
	case t.Kind() == reflect.Slice:
		d.list(n, v, tag, path)
	case t.Kind() == reflect.Map:
		d.columnValues(n, v, tag, path)
	case n.kind == mapping && tag.Get("sql") != "":
		d.expression(n, v, tag, path)
	case n.kind == null:
		d.fail(n.position, path, "has no value; %s", adviceForNoValue(path, tag))
	case n.kind != scalar:
		d.wrongKind(n, path, scalar)
	default:
		text, ok := d.expand(n, path)
		if !ok {
			return
		}
		if w, isVariable := whence(n); text == "" && w != "" && (t.Kind() != reflect.String && isPlain(t) || t == pathType && tag.Get("needed") != "") {
			d.fail(n.position, path, "is empty%s", w)
			d.markMissingVariable(isVariable)
			return
		}
		d.scalar(&node{position: n.position, text: canonical(text, tag)}, v, tag, path)
	}
}

// statusRows describes the rows that each value of table.status marks. For
// pending, see decoder.table.
var statusRows = map[string]string{
	"publishing": "rows being sent", "published": "delivered rows",
	"failed": "failed rows", "discarded": "discarded rows",
}

// adviceForNoValue says how to fix a key without a value. It does not suggest the default
// for a status value: if the table uses another one, the relay would find no rows.
func adviceForNoValue(path string, tag reflect.StructTag) string {
	_, key, _ := strings.Cut(path, ".table.status.")
	switch {
	case statusRows[key] != "":
		return "set it to the value that the table's status column has for " + statusRows[key]
	case strings.HasPrefix(path, "workers[") && strings.HasSuffix(path, ".url"):
		return "enter the URL of the application's endpoint that runs a task"
	case strings.HasPrefix(path, "destinations[") && strings.HasSuffix(path, "].from"):
		return "enter earliest, which sends the existing events, or now, which skips them"
	case tag.Get("needed") != "":
		return "a value is required"
	}
	return "set one, or remove the key to use the default"
}

func (d *decoder) wrongKind(n *node, path string, want kind) {
	if child(n, "sql") != nil && !strings.HasSuffix(path, ".header_columns") {
		d.refuseExpression(n, path)
		return
	}
	hint := ""
	if want == scalar && n.kind == mapping {
		hint = "; put a value that begins with { in quotes"
	}
	if want == sequence && n.kind == scalar {
		hint = `; write it as [...] or with - before each line`
	}
	d.fail(n.position, path, "is %v; expected %v%s", n.kind, want, hint)
}

// secret is a text, {env: NAME} or {file: PATH}.
func (d *decoder) secret(n *node, v reflect.Value, path string) {
	text, ok := "", false
	switch n.kind {
	case scalar:
		text, ok = d.expand(n, path)
	case mapping:
		text, ok = d.reference(n, path)
	default:
		d.fail(n.position, path, "is %v; expected {env: NAME} or {file: PATH}", n.kind)
	}
	if !ok {
		return
	}
	if text == "" {
		w, isVariable := whence(n)
		d.fail(n.position, path, "is empty%s", w)
		d.markMissingVariable(isVariable)
		return
	}
	for _, s := range dsnSecrets(text) {
		d.secrets = append(d.secrets, NewSecret(s))
	}
	v.Set(reflect.ValueOf(d.newSecret(n, text)))
}

// isPlain: a number, a duration, a size or a switch, which an empty text is not.
func isPlain(t reflect.Type) bool {
	return t.Kind() == reflect.Bool || t.Kind() == reflect.Int || t.Kind() == reflect.Int64 || t.Kind() == reflect.Float64 ||
		t.ConvertibleTo(reflect.TypeFor[Rate]())
}

// whence says what a text that turned out empty was taken from.
func whence(n *node) (origin string, isVariable bool) {
	name := n.text
	switch {
	case n.kind == mapping && n.entries[0].key == "env":
		name = n.entries[0].value.text
	case n.kind == mapping:
		return ": no value in the file " + n.entries[0].value.text, false
	case !strings.HasPrefix(name, "${") || strings.Count(name, "${") > 1 || !strings.HasSuffix(name, "}"):
		return "", false
	default:
		name, _, _ = strings.Cut(strings.Trim(name, "${}"), ":-")
	}
	return ": the environment variable " + name + " has no value", true
}

func (d *decoder) reference(n *node, path string) (string, bool) {
	const want = "expected either {env: NAME} or {file: PATH}"
	if len(n.entries) != 1 || n.entries[0].value.kind != scalar {
		d.fail(n.position, path, want)
		return "", false
	}
	e := n.entries[0]
	switch e.key {
	case "env":
		text, ok := d.lookup(e.value.text)
		if !ok {
			d.fail(e.position, path, "the environment variable %s is not set", e.value.text)
			d.markMissingVariable(true)
		}
		return text, ok
	case "file":
		data, err := os.ReadFile(d.path(e.value.text))
		if err != nil {
			d.fail(e.position, path, "%v", err)
			return "", false
		}
		return strings.TrimRight(string(data), "\r\n"), true
	default:
		d.fail(e.position, path, "unknown key %q; %s", e.key, want)
		return "", false
	}
}

func (d *decoder) path(s string) string {
	if filepath.IsAbs(s) || s == "" {
		return s
	}
	return filepath.Join(d.dir, s)
}

// scalar sets a value from its text.
func (d *decoder) scalar(n *node, v reflect.Value, tag reflect.StructTag, path string) {
	special, _, _ := strings.Cut(tag.Get("special"), ":")
	if special != "" && n.text == special && (v.Kind() == reflect.Int || v.Kind() == reflect.Int64) && !isNumber(special) {
		v.SetInt(-1)
		return
	}
	if err := d.set(n.text, v); err != nil {
		if special != "" && !isNumber(special) {
			err = fmt.Errorf("%w, or %s", err, special)
		}
		d.fail(n.position, path, "%v", describe(n.text, err))
		return
	}
	if err := inRange(v, tag); err != nil {
		d.fail(n.position, path, "%v", err)
	}
	if at, given := d.at[path]; given && minutesForm.MatchString(n.text) {
		at.inMinutes = true
		d.at[path] = at
	}
}

func isNumber(s string) bool { return s != "" && s[0] >= '0' && s[0] <= '9' }

// describe says what the text is, unless the error does it better.
func describe(text string, err error) error {
	if se := (*route.SyntaxError)(nil); errors.As(err, &se) {
		return err
	}
	return fmt.Errorf("is %q; %w", text, err)
}

func (d *decoder) set(text string, v reflect.Value) error {
	switch t := v.Type(); {
	case t == durationType:
		x, err := ParseDuration(text)
		if err != nil {
			return errors.New("expected a duration with a unit, such as 250ms, 5s, 1h30m or 14d")
		}
		if x < 0 {
			return errors.New("expected a duration that is not negative")
		}
		v.SetInt(int64(x))
	case t == sizeType:
		x, err := parseSize(text)
		if err != nil {
			return err
		}
		v.SetInt(int64(x))
	case t == pathType:
		v.SetString(d.path(text))
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return d.set(text, v.Elem())
	case reflect.PointerTo(t).Implements(unmarshalerType):
		return v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)) //nolint:errcheck // the case has asked
	case t.Kind() == reflect.String:
		v.SetString(text)
	case t.Kind() == reflect.Int:
		x, err := parseInteger(text)
		if err != nil {
			return err
		}
		v.SetInt(int64(x))
	case t.Kind() == reflect.Bool:
		x, err := parseBool(text)
		if err != nil {
			return err
		}
		v.SetBool(x)
	}
	return nil
}

// inRange checks a value against the bounds of its tag.
func inRange(v reflect.Value, tag reflect.StructTag) error {
	if list := tag.Get("enum"); list != "" {
		names := strings.Split(list, "|")
		if slices.Contains(names, v.String()) {
			return nil
		}
		hint := ""
		if near := Nearest(v.String(), names); near != "" {
			hint = fmt.Sprintf("; did you mean %q?", near)
		}
		return fmt.Errorf("is %q; expected one of %s%s", v.String(), strings.Join(names, ", "), hint)
	}
	if v.Kind() != reflect.Int && v.Kind() != reflect.Int64 {
		return nil
	}
	low, high := tag.Get("min"), tag.Get("max")
	if low != "" && v.Int() < bound(low, v.Type()) || high != "" && v.Int() > bound(high, v.Type()) {
		return fmt.Errorf("is %v; expected %s", v.Interface(), rangeText(low, high))
	}
	return nil
}

func rangeText(low, high string) string {
	switch {
	case high == "":
		return "at least " + low
	case low == "":
		return "at most " + high
	default:
		return low + " to " + high
	}
}

// bound reads a tag's number in the unit of the field. The tags are ours: a
// test reads them all.
func bound(text string, t reflect.Type) int64 {
	v := reflect.New(t).Elem()
	if err := (&decoder{}).set(text, v); err != nil {
		panic("config: tag " + text + ": " + err.Error())
	}
	return v.Int()
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
