package route

import (
	"regexp"
	"strings"
)

// Types returns the values of the first type term that is not negated, such as OrderPlaced and Invoice*
// for "type:OrderPlaced,Invoice*". Without such a term, the only value is *. Each value has
// the syntax of a match, and equal values have the same text, however they were quoted.
func (m Match) Types() []string {
	for _, t := range m.terms {
		if t.not || t.field.name != "type" {
			continue
		}
		values := make([]string, len(t.any))
		for i, p := range t.any {
			values[i] = p.String()
		}
		return values
	}
	return []string{"*"}
}

var (
	plainText    = regexp.MustCompile(`^[\pL\pN_./-]*$`)
	quoteEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

// String returns the text from which the pattern can be parsed.
func (p pattern) String() string {
	parts := make([]string, len(p))
	for i, part := range p {
		parts[i] = part
		if !plainText.MatchString(part) || part == "" && len(p) == 1 {
			parts[i] = `"` + quoteEscapes.Replace(part) + `"`
		}
	}
	return strings.Join(parts, "*")
}
