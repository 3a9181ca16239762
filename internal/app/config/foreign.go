package config

// ForeignYAML decodes the documents in another program's file, within the limits of a configuration.
// All documents share the limits on aliases. The zero value is ready to use.
type ForeignYAML struct{ converter converter }

// Decode returns one document as map[string]any, []any, string and nil. It ignores tags, and uses the last
// value of a repeated key. A problem does not quote the text.
func (y *ForeignYAML) Decode(text string) (any, *Problem) {
	y.converter.foreign = true
	root, problem := y.converter.parse([]byte(text))
	if problem != nil {
		return nil, problem
	}
	return root.plain(), nil
}

func (n *node) plain() any {
	switch n.kind {
	case scalar:
		return n.text
	case mapping:
		members := make(map[string]any, len(n.entries))
		for _, e := range n.entries {
			members[e.key] = e.value.plain()
		}
		return members
	case sequence:
		items := make([]any, len(n.items))
		for i, item := range n.items {
			items[i] = item.plain()
		}
		return items
	default:
		return nil
	}
}
