package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/secret"
)

// firstOriginLine exceeds the lines of any file. The line of an added key is an index into Draft.origins.
const firstOriginLine = maxFile + 2

// Draft is a configuration file to which a program adds keys. Unlike a Program, it can be written as a file again.
type Draft struct {
	Block
	file      string
	origins   []string
	variables []Variable
	rotating  map[string]secret.Source // by variable
}

// Block is a map in a Draft.
type Block struct {
	draft  *Draft
	n      *node
	origin position // of the keys that are added through it
}

// NewDraft reads a file, which can be empty.
func NewDraft(file string, data []byte) (*Draft, error) {
	root, err := parseRoot(file, data)
	if err != nil {
		return nil, err
	}
	d := &Draft{file: file, rotating: map[string]secret.Source{}}
	root.kind = mapping
	d.Block = Block{draft: d, n: root}.From("")
	if len(root.entries) == 0 {
		root.position = d.origin
	}
	return d, nil
}

// From returns the same block. Errors name origin as the place of the keys that are added through it.
func (b Block) From(origin string) Block {
	b.origin = position{line: firstOriginLine + len(b.draft.origins)}
	b.draft.origins = append(b.draft.origins, origin)
	return b
}

// Has reports whether a key is present.
func (b Block) Has(key string) bool { return child(b.n, key) != nil }

// Text returns the value of a key as it is written, or "".
func (b Block) Text(key string) string { return cmp.Or(child(b.n, key), &node{}).text }

// Remove deletes keys.
func (b Block) Remove(keys ...string) {
	b.n.entries = slices.DeleteFunc(slices.Clone(b.n.entries), func(e entry) bool { return slices.Contains(keys, e.key) })
}

// Keep deletes all other keys.
func (b Block) Keep(keys ...string) {
	b.n.entries = slices.DeleteFunc(slices.Clone(b.n.entries), func(e entry) bool { return !slices.Contains(keys, e.key) })
}

func (b Block) put(key string, value *node) *node {
	b.Remove(key)
	value.position = b.origin
	b.n.entries = append(b.n.entries, entry{b.origin, key, value})
	return value
}

// Set replaces the value of a key. Variables in text are not expanded.
func (b Block) Set(key, text string) { b.put(key, &node{text: strings.ReplaceAll(text, "${", "$${")}) }

// Append adds text to the value of a key, after a space. Only the variables in the existing value are expanded.
func (b Block) Append(key, text string) {
	existing := child(b.n, key)
	if existing != nil && existing.kind != scalar && existing.kind != null {
		return // Parse reports it
	}
	before := b.Text(key)
	b.Set(key, text)
	if existing != nil && existing.kind == scalar {
		value := child(b.n, key)
		value.text = before + " " + value.text
	}
}

// Default sets a key unless it is present.
func (b Block) Default(key, text string) {
	if !b.Has(key) {
		b.Set(key, text)
	}
}

// SetSecret makes a key refer to a variable, which it defines.
func (b Block) SetSecret(key, variable, purpose, value string) {
	b.Remove(key)
	b.Map(key).Set("env", variable)
	b.draft.Define(variable, purpose, value)
}

// Map returns the block under a key, and adds it if necessary. Parse reports a value of another kind.
func (b Block) Map(key string) Block {
	n := child(b.n, key)
	if n == nil || n.kind == null {
		n = b.put(key, &node{kind: mapping})
	}
	b.n = n
	return b
}

// Items returns the blocks in a list. An item that is only a name becomes a block.
func (b Block) Items(key string) (items []Block) {
	list := cmp.Or(child(b.n, key), &node{})
	if list.kind == scalar && key == "types" && list.text != "" {
		list.kind = sequence
		for name := range strings.SplitSeq(list.text, ",") {
			list.items = append(list.items, &node{position: list.position, text: strings.TrimSpace(name)})
		}
	}
	for i, n := range list.items {
		list.items[i] = expandShorthand(n, taskTypeType)
		items = append(items, Block{b.draft, list.items[i], b.origin})
	}
	return items
}

// Item returns the block of a list that has a name, and adds it if necessary.
func (b Block) Item(key, name string) Block {
	for _, item := range b.Items(key) {
		if item.Text("name") == strings.ReplaceAll(name, "${", "$${") {
			return item
		}
	}
	list := child(b.n, key)
	if list == nil || list.kind == null {
		list = b.put(key, &node{kind: sequence})
	}
	b.n = &node{kind: mapping, position: b.origin}
	list.items = append(list.items, b.n)
	b.Set("name", name)
	return b
}

// SinkKey returns the key of a destination's sink, such as kafka, or "".
func (b Block) SinkKey() string {
	for _, s := range new(Destination).sinkBlocks() {
		if b.Has(s.key) {
			return s.key
		}
	}
	return ""
}

// HasEndpoint reports whether a worker has a URL, and whether the variables and files that it and the
// secrets refer to exist. Parse reports any other problem.
func (b Block) HasEndpoint() bool {
	d := newDecoder(b.draft.file, b.draft.lookup)
	if d.variableBytes(b.n) > maxVariableBytes {
		return true
	}
	d.structure(new(converter).clone(b.n), reflect.ValueOf(&Worker{}).Elem(), "worker")
	return !slices.ContainsFunc(d.problems, func(p Problem) bool {
		return p.Path == "worker.url" || strings.HasPrefix(p.Path, "worker.http.secrets")
	})
}

// RemoveItems removes those blocks of a list for which a function returns true.
func (b Block) RemoveItems(key string, remove func(Block) bool) {
	var kept []*node
	for _, item := range b.Items(key) {
		if !remove(item) {
			kept = append(kept, item.n)
		}
	}
	if len(kept) > 0 {
		child(b.n, key).items = kept
	} else if len(b.Items(key)) > 0 {
		b.Remove(key)
	}
}

// MoveToEnd moves those blocks of a list for which a function returns true behind the others.
func (b Block) MoveToEnd(key string, move func(Block) bool) {
	var first, last []*node
	for _, item := range b.Items(key) {
		if move(item) {
			last = append(last, item.n)
		} else {
			first = append(first, item.n)
		}
	}
	if len(last) > 0 {
		child(b.n, key).items = slices.Concat(first, last)
	}
}

// Define gives a variable a value that overrides the environment.
func (d *Draft) Define(name, purpose, value string) {
	d.variables = slices.DeleteFunc(d.variables, func(v Variable) bool { return v.Name == name })
	d.variables = append(d.variables, Variable{name, purpose, NewSecret(value)})
}

// Rotate makes the secrets that refer to a variable follow a source, as they would follow a file.
func (d *Draft) Rotate(name string, source secret.Source) { d.rotating[name] = source }

func (d *Draft) lookup(name string) (string, bool) {
	if value, ok := (&starter{variables: d.variables}).lookup(name); ok {
		return value, true
	}
	return os.LookupEnv(name)
}

// Parse is like the function Parse. The Draft cannot be used afterward.
func (d *Draft) Parse() (*Config, error) {
	decoder := newDecoder(d.file, d.lookup)
	decoder.rotating = d.rotating
	c, err := decoder.config(d.n, &Config{file: d.file, at: decoder.at}, nil)
	invalid, ok := errors.AsType[*Error](err)
	if !ok {
		return c, err
	}
	var all []error
	for _, p := range invalid.Problems {
		if p.Line < firstOriginLine {
			all = append(all, &Error{d.file, []Problem{p}})
		} else {
			all = append(all, problemFrom(d.origins[p.Line-firstOriginLine], p))
		}
	}
	return nil, errors.Join(slices.CompactFunc(all, func(a, b error) bool { return a.Error() == b.Error() })...)
}

// problemFrom names the origin of a key instead of its path. A missing key has the origin of its block.
func problemFrom(origin string, p Problem) error {
	if origin != "" && p.Message == "is required" {
		return fmt.Errorf("%s: %s is required", origin, p.Path[strings.LastIndex(p.Path, ".")+1:])
	}
	return fmt.Errorf("%s: %s", cmp.Or(origin, p.Path), p.Message)
}
