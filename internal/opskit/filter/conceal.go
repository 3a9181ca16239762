package filter

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// ConcealErrors returns f with the text of its error and cause terms replaced by
// conceal, which is errtext.Summary or errtext.Reference.
func (f Filter) ConcealErrors(conceal func(string) string) Filter {
	return f.replaceText(func(t term, text string) string {
		if t.field == "cause" || t.field == "error" && !errtext.IsKnown(text) {
			return conceal(text)
		}
		return text
	})
}

// ConcealHeaders returns f without the values of the hidden headers.
func (f Filter) ConcealHeaders(hidden func(name string) bool) Filter {
	return f.replaceText(func(t term, text string) string {
		if t.field == "header" && hidden(t.header) {
			return errtext.Masked
		}
		return text
	})
}

func (f Filter) replaceText(replace func(t term, text string) string) Filter {
	terms := slices.Clone(f.terms)
	for i, t := range terms {
		terms[i].values = slices.Clone(t.values)
		for j, v := range t.values {
			parts := v.pattern
			if t.field == "error" {
				parts = parts[1 : len(parts)-1] // substringValue adds these wildcards
			}
			text := strings.Join(parts, "*")
			if replaced := replace(t, text); replaced != text {
				terms[i].values[j], _ = syntaxOf(t.field).convert([]string{replaced}) // any text that is not empty is valid
			}
		}
	}
	return Filter{terms}
}

// hasCause also accepts the reference by which the audit log names a cause.
func (t *term) hasCause(message string) bool {
	group := cause.Group(message)
	return t.some(func(v *value) bool {
		return v.pattern.Match(group) || errtext.IsReference(v.pattern[0]) &&
			(v.pattern.Match(errtext.Reference(group)) || v.pattern.Match(errtext.Reference(FormerCause(message))))
	})
}
