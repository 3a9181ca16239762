package route

import (
	"regexp"

	"github.com/outrider-dev/outrider/internal/text/regexlimit"
)

// Rewritten returns a Template that replaces each name that matches the whole of pattern.
// Other names are unchanged. The replacement has the syntax of [regexp.Regexp.Expand].
// String and MarshalText still return the text of t. It fails if pattern is invalid, is longer
// than 4 KiB, or expands to more than 20,000 terms and character ranges.
func (t Template) Rewritten(pattern, replacement string) (Template, error) {
	first, _, err := regexlimit.Compile(pattern)
	if err != nil {
		return t, err
	}
	whole, err := regexp.Compile(`^(?:` + pattern + `)$`)
	if err != nil {
		return t, err
	}
	t.rewrite = &rewrite{whole, first, replacement}
	if len(t.parts) == 0 {
		t.constant = t.rewrite.apply(t.constant)
	}
	return t, nil
}

type rewrite struct {
	whole, first *regexp.Regexp
	replacement  string
}

// apply behaves like Kafka Connect's RegexRouter: it replaces the first match, which for a
// non-greedy pattern can be shorter than the name.
func (r *rewrite) apply(name string) string {
	if r == nil || !r.whole.MatchString(name) {
		return name
	}
	match := r.first.FindStringSubmatchIndex(name)
	return string(r.first.ExpandString(nil, r.replacement, name, match)) + name[match[1]:]
}
