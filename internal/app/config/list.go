package config

import (
	"fmt"
	"reflect"
	"strings"
)

// list decodes a sequence. A list of strings or integers can also be one comma-separated
// value, and a list of secrets can be a single secret.
func (d *decoder) list(n *node, v reflect.Value, tag reflect.StructTag, path string) {
	items, element := n.items, v.Type().Elem()
	switch {
	case isAddressList(tag) && n.kind == sequence:
		items = nil
		for _, item := range n.items {
			items = append(items, d.split(item, tag, fmt.Sprintf("%s[%d]", path, len(items)))...)
		}
	case n.kind == sequence:
	case n.kind == scalar && isSplittable(element):
		items = d.split(n, tag, path)
	case n.kind != null && element == secretType:
		items = []*node{n}
	case n.kind == mapping && element == reflect.TypeFor[Header]():
		d.fail(n.position, path, "is a map; expected a list; write it as [{name: NAME, value: VALUE}]")
		return
	default:
		d.wrongKind(n, path, sequence)
		return
	}
	if n.kind == sequence && len(n.items) == 0 && tag.Get("needed") != "" {
		d.fail(n.position, path, "is empty")
	}
	v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	for i, item := range items {
		at := fmt.Sprintf("%s[%d]", path, i)
		d.at[at] = item.position
		d.field(expandShorthand(item, element), v.Index(i), itemTag(tag), at)
	}
}

func isSplittable(element reflect.Type) bool {
	return element.Kind() == reflect.String || element.Kind() == reflect.Int || element == taskTypeType
}

// isAddressList reports whether the items are host:port pairs. These cannot contain a comma,
// so ["${KAFKA_BROKERS}"] can be split as well.
func isAddressList(tag reflect.StructTag) bool { return tag.Get("items") == "host:port" }

// split expands the variables in a scalar and returns its comma-separated parts.
func (d *decoder) split(n *node, tag reflect.StructTag, path string) []*node {
	text, ok := d.expand(n, path)
	if !ok {
		return nil
	}
	// An address with credentials is refused later. If it were split, the error could quote a password.
	if n.kind != scalar || isAddressList(tag) && strings.Contains(text, "@") {
		return []*node{n}
	}
	var parts []*node
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, &node{position: n.position, text: strings.ReplaceAll(part, "${", "$${")})
		}
	}
	if len(parts) == 0 {
		origin, isVariable := whence(n)
		d.fail(n.position, path, "is empty%s", origin)
		d.markMissingVariable(isVariable)
	}
	return parts
}
