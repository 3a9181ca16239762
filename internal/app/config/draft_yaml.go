package config

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// plainScalar matches text that YAML reads unchanged without quotes, unless it is null.
var plainScalar = regexp.MustCompile(`^\w([\w./-]*\w)?$`)

// YAML returns the draft as a file, whose first lines name the variables that it needs. It contains none of their values.
func (d *Draft) YAML() string {
	var body, header strings.Builder
	writeEntries(&body, d.n, "", "")
	for _, v := range d.variables {
		if strings.Contains(body.String(), v.Name) {
			fmt.Fprintf(&header, "# Set %s to %s.\n", v.Name, v.Purpose)
		}
	}
	return header.String() + body.String()
}

// writeEntries writes a map. Its first line begins with first, and the others with indent.
func writeEntries(out *strings.Builder, n *node, first, indent string) {
	for _, e := range n.entries {
		out.WriteString(first + scalarText(&node{text: e.key}) + ":")
		first = indent
		switch value := e.value; {
		case value.kind == mapping && len(value.entries) > 0 && child(value, "env") == nil:
			out.WriteString("\n")
			writeEntries(out, value, indent+"  ", indent+"  ")
		case value.kind == sequence && len(value.items) > 0 && len(value.items[0].entries) > 0:
			out.WriteString("\n")
			for _, item := range value.items {
				if len(item.entries) > 0 {
					writeEntries(out, item, indent+"  - ", indent+"    ")
				} else {
					out.WriteString(indent + "  - " + flowText(item) + "\n")
				}
			}
		default:
			out.WriteString(" " + flowText(value) + "\n")
		}
	}
}

func flowText(n *node) string {
	var parts []string
	switch n.kind {
	case null:
		return "null"
	case mapping:
		for _, e := range n.entries {
			parts = append(parts, scalarText(&node{text: e.key})+": "+flowText(e.value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case sequence:
		for _, item := range n.items {
			parts = append(parts, flowText(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return scalarText(n)
}

func scalarText(n *node) string {
	if plainScalar.MatchString(n.text) && !strings.EqualFold(n.text, "null") || n.unquoted && n.text == noValue {
		return n.text
	}
	return strconv.Quote(n.text)
}
