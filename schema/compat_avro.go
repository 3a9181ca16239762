package schema

import (
	"cmp"
	"slices"
)

// avroComparison finds changed logical types. Avro's resolution ignores them, so a
// reader would take milliseconds for microseconds.
type avroComparison struct {
	*comparison
	seen map[[2]*avroType]bool
}

func (c avroComparison) compare(path string, w, r *avroType) {
	if c.seen[[2]*avroType{w, r}] {
		return
	}
	c.seen[[2]*avroType{w, r}] = true
	switch {
	case w.Type == "union":
		for _, branch := range w.children {
			c.compare(path, branch, r)
		}
	case r.Type == "union":
		if branch := cmp.Or(r.branch(w.tag), r.branch(avroPromotions[w.tag])); branch != nil {
			c.compare(path, w, branch)
		}
	case w.LogicalType != "" && r.LogicalType != "" && w.LogicalType != r.LogicalType:
		c.breaks(path, "the writer has %s, but the reader expects %s", w.LogicalType, r.LogicalType)
	case w.Type == r.Type && (w.Type == "array" || w.Type == "map"):
		c.compare(path+"/*", w.children[0], r.children[0])
	}
	for i, written := range w.Fields {
		for j, read := range r.Fields {
			if read.Name == written.Name || slices.Contains(read.Aliases, written.Name) {
				c.compare(path+pointer(read.Name), w.children[i], r.children[j])
			}
		}
	}
}

// avroPromotions are the promotions between types that can have a logical type.
var avroPromotions = map[string]string{"int": "long", "string": "bytes", "bytes": "string"}

func (t *avroType) branch(tag string) *avroType {
	for _, branch := range t.children {
		if branch.tag == tag {
			return branch
		}
	}
	return nil
}
