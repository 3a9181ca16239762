package schema

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	maxComparisonSteps = 20_000
	maxComparisonDepth = 4 * MaxDepth
)

// comparedKeywords are the keywords whose changes a jsonComparison can analyze.
var comparedKeywords = slices.Concat(scannedKeywords, []string{"MultipleOf", "UniqueItems"})

type schemaPair [2]*jsonschema.Schema

// jsonComparison decides whether a reader accepts every value that a writer accepts.
// It assumes that a writer that declares properties does not already use the name
// of a property that the reader adds.
type jsonComparison struct {
	*comparison
	active map[schemaPair]bool
	steps  int
}

func (c *comparison) json(writer, reader *jsonCodec) {
	(&jsonComparison{comparison: c, active: map[schemaPair]bool{}}).compare("", writer.schema, reader.schema)
}

func (c *jsonComparison) compare(path string, w, r *jsonschema.Schema) {
	w, r = dereference(w), dereference(r)
	pair := schemaPair{w, r}
	if c.steps++; c.steps > maxComparisonSteps || len(c.active) > maxComparisonDepth {
		c.undecided("", "the schemas are too complex to compare")
		return
	}
	if c.active[pair] || typesOf(w) == 0 || typesOf(r) != 0 && len(keywords(r, "Bool")) == 0 || (jsonEquality{}).schemas(w, r) {
		return
	}
	c.active[pair] = true
	defer delete(c.active, pair)
	switch {
	case typesOf(r) == 0:
		c.breaks(path, "the writer can send it, but the reader forbids it")
	case allowedValues(w) != nil:
		c.values(path, w, r)
	case len(keywords(w)) == 1 && (w.AnyOf != nil || w.OneOf != nil || len(w.AllOf) == 1):
		for _, branch := range slices.Concat(w.AnyOf, w.OneOf, w.AllOf) {
			c.compare(path, branch, r)
		}
	default:
		c.constraints(path, w, r)
	}
}

func (c *jsonComparison) values(path string, w, r *jsonschema.Schema) {
	for _, value := range allowedValues(w) {
		if w.Validate(value) == nil && r.Validate(value) != nil {
			text, _ := json.Marshal(value) // it was decoded from JSON
			c.breaks(path, "the writer allows %s, but the reader does not", text)
		}
	}
}

func (c *jsonComparison) constraints(path string, w, r *jsonschema.Schema) {
	first := len(c.findings)
	if typesOf(w)&^typesOf(r) != 0 {
		c.breaks(path, "the writer has %s, but the reader expects %s", typeNames(w), typeNames(r))
	} else if allowedValues(r) != nil {
		c.enumeration(path, w)
	}
	common := typesOf(w) & typesOf(r)
	if common&typeObject != 0 {
		c.objects(path, w, r)
	}
	if common&typeArray != 0 {
		c.arrays(path, w, r)
	}
	if common&typeString != 0 {
		c.texts(path, w, r)
	}
	if common&typeNumber != 0 {
		c.numbers(path, w, r)
	}
	c.combinators(path, w, r)

	// The writer's other keywords may exclude the offending values.
	if others := keywords(w, comparedKeywords...); len(others) > 0 {
		for i := first; i < len(c.findings); i++ {
			if f := &c.findings[i]; !f.Undecided {
				f.Undecided, f.Problem = true, f.Problem+", unless the writer's "+keywordName(others[0])+" prevents that"
			}
		}
	}
}

func (c *jsonComparison) enumeration(path string, w *jsonschema.Schema) {
	if typesOf(w)&^(typeNull|typeBoolean) == 0 || len(keywords(w, "Types")) > 0 {
		c.undecided(path, "the reader lists its values, which may not cover those of the writer")
	} else {
		c.breaks(path, "the reader allows only listed values")
	}
}

func (c *jsonComparison) objects(path string, w, r *jsonschema.Schema) {
	for _, name := range r.Required {
		if !slices.Contains(w.Required, name) {
			c.breaks(path+pointer(name), "the reader requires it, but the writer can omit it")
		}
	}
	writerOthers, readerOthers := additionalProperties(w), additionalProperties(r)
	for _, name := range slices.Sorted(maps.Keys(w.Properties)) {
		c.compare(path+pointer(name), w.Properties[name], cmp.Or(r.Properties[name], readerOthers))
	}
	declaresAll := len(w.Properties) > 0 && writerOthers == nil && len(keywords(w, comparedKeywords...)) == 0
	for _, name := range slices.Sorted(maps.Keys(r.Properties)) {
		if w.Properties[name] == nil && (!declaresAll || slices.Contains(w.Required, name)) {
			c.compare(path+pointer(name), writerOthers, r.Properties[name])
		}
	}
	c.compare(path+"/*", writerOthers, readerOthers)
	if len(w.PatternProperties) > 0 {
		c.undecided(path, "an object with patternProperties changed")
	}
}

func (c *jsonComparison) arrays(path string, w, r *jsonschema.Schema) {
	c.sizes(path, "Items", w.MinItems, w.MaxItems, r.MinItems, r.MaxItems)
	if r.UniqueItems && !w.UniqueItems {
		c.breaks(path, "only the reader requires uniqueItems")
	}
	writerItems, writerTuple := arrayItems(w)
	if readerItems, readerTuple := arrayItems(r); writerTuple || readerTuple {
		c.undecided(path, "a tuple changed")
	} else {
		c.compare(path+"/*", writerItems, readerItems)
	}
}

func (c *jsonComparison) texts(path string, w, r *jsonschema.Schema) {
	c.sizes(path, "Length", w.MinLength, w.MaxLength, r.MinLength, r.MaxLength)
	for _, keyword := range []string{"Pattern", "Format"} {
		switch {
		case !slices.Contains(keywords(r), keyword) || (jsonEquality{}).keyword(w, r, keyword):
		case w.Pattern == nil && w.Format == nil:
			c.breaks(path, "only the reader has a %s", keywordName(keyword))
		default:
			c.undecided(path, "the %s changed", keywordName(keyword))
		}
	}
}

func (c *jsonComparison) sizes(path, unit string, writerMin, writerMax, readerMin, readerMax *int) {
	if readerMin != nil && *readerMin > *cmp.Or(writerMin, new(0)) {
		c.breaks(path, "the reader has a higher min%s", unit)
	}
	if readerMax != nil && (writerMax == nil || *readerMax < *writerMax) {
		c.breaks(path, "the reader has a lower max%s", unit)
	}
}

func (c *jsonComparison) numbers(path string, w, r *jsonschema.Schema) {
	if !(bound{w.Minimum, w.ExclusiveMinimum}).implies(bound{r.Minimum, r.ExclusiveMinimum}, 1) {
		c.breaks(path, "the reader has a higher minimum")
	}
	if !(bound{w.Maximum, w.ExclusiveMaximum}).implies(bound{r.Maximum, r.ExclusiveMaximum}, -1) {
		c.breaks(path, "the reader has a lower maximum")
	}
	step := w.MultipleOf
	if step == nil && typesOf(w)&typeFraction == 0 {
		step = big.NewRat(1, 1)
	}
	if r.MultipleOf != nil && (step == nil || !new(big.Rat).Quo(step, r.MultipleOf).IsInt()) {
		c.breaks(path, "the reader has a stricter multipleOf")
	}
}

type bound struct{ inclusive, exclusive *big.Rat }

// implies reports whether b is at least as strict as other. sign is 1 for lower bounds and -1 for upper bounds.
func (b bound) implies(other bound, sign int) bool {
	beyond := func(a, b *big.Rat, margin int) bool { return a != nil && sign*a.Cmp(b) >= margin }
	return (other.inclusive == nil || beyond(b.inclusive, other.inclusive, 0) || beyond(b.exclusive, other.inclusive, 0)) &&
		(other.exclusive == nil || beyond(b.inclusive, other.exclusive, 1) || beyond(b.exclusive, other.exclusive, 0))
}

// combinators handles the reader's remaining keywords.
func (c *jsonComparison) combinators(path string, w, r *jsonschema.Schema) {
	for _, keyword := range keywords(r, comparedKeywords...) {
		switch {
		case strings.HasPrefix(keyword, "Unevaluated"), keyword == "Contains": // they depend on their siblings
			c.undecided(path, "a schema with %s changed", keywordName(keyword))
		case (jsonEquality{}).keyword(w, r, keyword):
		case keyword == "Ref":
			c.compare(path, cmp.Or(w.Ref, w), r.Ref)
		case keyword == "AllOf":
			for i, part := range r.AllOf {
				if len(w.AllOf) == len(r.AllOf) {
					c.compare(path, w.AllOf[i], part)
				} else {
					c.compare(path, w, part)
				}
			}
		case keyword == "AnyOf":
			c.union(path, w, r.AnyOf, keyword)
		case keyword == "OneOf":
			c.union(path, w, r.OneOf, keyword)
		default:
			c.undecided(path, "%s changed", keywordName(keyword))
		}
	}
}

func (c *jsonComparison) union(path string, w *jsonschema.Schema, branches []*jsonschema.Schema, keyword string) {
	branches = slices.DeleteFunc(slices.Clone(branches), func(b *jsonschema.Schema) bool { return typesOf(dereference(b))&typesOf(w) == 0 })
	accepts := func(branch *jsonschema.Schema) bool {
		before := c.findings
		defer func() { c.findings = before }()
		c.compare(path, w, branch)
		return len(c.findings) == len(before)
	}
	switch {
	case len(branches) == 0:
		c.breaks(path, "the writer has %s, which no branch of the reader accepts", typeNames(w))
	case len(branches) == 1:
		c.compare(path, w, branches[0])
	case keyword == "OneOf" || !slices.ContainsFunc(branches, accepts):
		c.undecided(path, "several branches of the reader's %s can apply", keywordName(keyword))
	}
}

func typeNames(s *jsonschema.Schema) string {
	if s.Types == nil {
		return "any type"
	}
	return strings.Join(s.Types.ToStrings(), " or ")
}

func keywordName(field string) string { return strings.ToLower(field[:1]) + field[1:] }
