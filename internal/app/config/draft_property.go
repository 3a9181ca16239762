package config

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

var notAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]+`)

// fold returns a name as Spring reads it from an environment variable.
func fold(s string) string { return strings.ToLower(notAlphanumeric.ReplaceAllString(s, "")) }

// maxPropertyParts limits a property's name, because each of its prefixes is compared with keys and names.
const maxPropertyParts = 32

// SetProperty sets a key that is written as in a Java properties file, such as retry.max-attempts. T is
// the type of the block. Case and punctuation do not matter, because an environment variable loses them.
// In a list of named blocks, the next part of the key is the name. Errors begin with property.
func SetProperty[T any](b Block, property, key, value string) error {
	b, t, parts := b.From(property), reflect.TypeFor[T](), strings.Split(key, ".")
	if len(parts) > maxPropertyParts || len(key) > maxPathBytes {
		return fmt.Errorf("%.60s: the name has more than %d parts or %d bytes", property, maxPropertyParts, maxPathBytes)
	}
	for {
		field, rest, ok := findField(t, parts)
		if !ok {
			return fmt.Errorf("%s: unknown property; after its prefix, expected one of %s", property, strings.ReplaceAll(strings.Join(keysOf(t), ", "), "_", "-"))
		}
		name := field.Tag.Get("yaml")
		t, parts = field.Type, rest
		isList := t.Kind() == reflect.Slice
		if isList || t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		switch {
		case len(parts) == 0 && t == secretType:
			b.SetSecret(name, strings.ToUpper(notAlphanumeric.ReplaceAllString(property, "_")), "the value of "+property, value)
			return nil
		case len(parts) == 0:
			b.Set(name, value)
			return nil
		case t.Kind() != reflect.Struct || !isBlock(t):
			return fmt.Errorf("%s: %s takes one value; separate the items of a list with commas", property, name)
		case !isList:
			b = b.Map(name)
		case keysOf(t)[0] != "name":
			return fmt.Errorf("%s: set %s in a configuration file", property, name)
		case strings.Trim(parts[0], "0123456789") == "":
			return fmt.Errorf("%s: select an item by its name instead of an index, as in %s.NAME.%s", property, name, keysOf(t)[1])
		default:
			b, parts = b.namedItem(name, parts)
		}
	}
}

// findField returns the field whose key is spelled by the most parts, and the remaining parts.
func findField(t reflect.Type, parts []string) (_ reflect.StructField, rest []string, ok bool) {
	for n := len(parts); n > 0; n-- {
		for i := range t.NumField() {
			if key := t.Field(i).Tag.Get("yaml"); key != "" && fold(key) == fold(strings.Join(parts[:n], "")) {
				return t.Field(i), parts[n:], true
			}
		}
	}
	return reflect.StructField{}, nil, false
}

// namedItem returns the item that the first parts name. It prefers an existing one, whose name can contain dots.
func (b Block) namedItem(key string, parts []string) (_ Block, rest []string) {
	items := b.Items(key)
	for _, equal := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold, func(a, b string) bool { return fold(a) == b }} {
		for n := len(parts) - 1; n > 0; n-- {
			name := strings.Join(parts[:n], ".")
			for _, item := range items {
				if equal(item.Text("name"), name) {
					return item, parts[n:]
				}
			}
		}
	}
	return b.Item(key, parts[0]), parts[1:]
}
