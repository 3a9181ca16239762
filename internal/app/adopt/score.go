package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// A column's score for a role is the sum of a score for its name and one for the other evidence.
const (
	clearName = 200 // the name matches a phrase of the first rank
	rankStep  = 10
	vagueName = 40 // the name needs supporting evidence
	accepted  = 50

	supports    = 10 // sufficient with a vague name
	proves      = 50 // sufficient unless the name has another meaning
	contradicts = -1000
	tieBreak    = 7 // the most that evidence adds to a clear name
)

// role describes the names of the columns that serve one purpose. A phrase is a set of tokens.
type role struct {
	clear   string // phrases, separated by commas; a semicolon begins a lower rank
	vague   string // phrases that have other common meanings
	fillers string // tokens that do not change the meaning
}

// weigher scores a column's type, default, indexes and sampled values.
type weigher func(rowstore.Column) int

// find picks the first column that has one of the names and a suitable type. It ignores the suffix utc.
func (p *picker) find(serves func(rowstore.Column) bool, names ...string) *rowstore.Column {
	for _, name := range names {
		if c := p.first(func(c rowstore.Column) bool {
			return strings.TrimSuffix(plain(c.Name), "utc") == name && (serves == nil || serves(c))
		}); c != nil {
			return c
		}
	}
	return nil
}

// first picks the first unused column that matches.
func (p *picker) first(serves func(rowstore.Column) bool) *rowstore.Column {
	for i := range p.table.Columns {
		c := &p.table.Columns[i]
		if !p.used[c.Name] && !strings.HasSuffix(c.Type, "[]") && serves(*c) {
			p.used[c.Name] = true
			return c
		}
	}
	return nil
}

// prefer returns the columns that match, or all of them if none does.
func prefer(columns []rowstore.Column, match func(rowstore.Column) bool) []rowstore.Column {
	if kept := slices.DeleteFunc(slices.Clone(columns), func(c rowstore.Column) bool { return !match(c) }); len(kept) > 0 {
		return kept
	}
	return columns
}

func alternatives(columns []rowstore.Column) string {
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return strings.Join(names, " or ")
}

// ofType returns a weigher that considers only the type.
func ofType(fits func(rowstore.Column) bool) weigher {
	return func(c rowstore.Column) int {
		if fits(c) {
			return 0
		}
		return contradicts
	}
}

// nameScore is 0 for a name that means nothing, and contradicts for one with another meaning.
func (r role) nameScore(name string) int {
	tokens := tokenize(name, vocabulary)
	best := r.phraseScore(tokens, "", 0)
	for rank, phrases := range strings.Split(r.clear, ";") {
		for phrase := range strings.SplitSeq(phrases, ",") {
			best = max(best, r.phraseScore(tokens, phrase, clearName-rank*rankStep))
		}
	}
	for phrase := range strings.SplitSeq(r.vague, ",") {
		if phrase != "" {
			best = max(best, r.phraseScore(tokens, phrase, vagueName))
		}
	}
	return best
}

// phraseScore returns score if the tokens consist of the phrase and fillers. An unknown word makes
// the name vague if it comes first (order_data), and meaningless if it comes last (data_center).
func (r role) phraseScore(tokens []string, phrase string, score int) int {
	required := strings.Fields(phrase)
	if slices.ContainsFunc(required, func(token string) bool { return !slices.Contains(tokens, token) }) {
		return contradicts
	}
	allowed := slices.Concat(required, strings.Fields("event message outbox "+r.fillers))
	for i, token := range tokens {
		switch {
		case token == unknownToken && i == len(tokens)-1:
			score = 0
		case token == unknownToken:
			score = min(score, vagueName)
		case !slices.Contains(allowed, token):
			return contradicts
		}
	}
	return score
}

// names reports whether a name clearly denotes the role.
func (r role) names(name string) bool { return r.nameScore(name) >= accepted }

// picker scores columns for roles, and gives each column at most one role.
type picker struct {
	subject
	evidence *evidence
	used     map[string]bool
}

func newPicker(e *evidence, used map[string]bool) *picker {
	return &picker{subject: e.subject, evidence: e, used: used}
}

// best returns the unused columns that share the highest sufficient score for a role.
func (p *picker) best(r role, weigh weigher) (columns []rowstore.Column) {
	top := accepted
	for _, c := range p.unused() {
		score := r.nameScore(c.Name)
		switch {
		case score >= accepted:
			score += min(weigh(c), tieBreak)
		case score >= 0:
			score += weigh(c)
		}
		if score > top {
			top, columns = score, nil
		}
		if score == top {
			columns = append(columns, c)
		}
	}
	return columns
}

// pick marks the best column for a role as used and returns it, or nil.
func (p *picker) pick(r role, weigh weigher) *rowstore.Column {
	columns := p.best(r, weigh)
	if len(columns) == 0 {
		return nil
	}
	p.used[columns[0].Name] = true
	return &columns[0]
}

// pickAll is like pick for all candidates, best first.
func (p *picker) pickAll(r role, weigh weigher) (columns []rowstore.Column) {
	for c := p.pick(r, weigh); c != nil; c = p.pick(r, weigh) {
		columns = append(columns, *c)
	}
	return columns
}

// qualify extends the comment on a column that was not chosen by its name.
func (r role) qualify(column, why string) string {
	if r.names(column) {
		return why
	}
	return strings.TrimPrefix(why+"; assumed from its definition and values", "; ")
}

func (p *picker) unused() []rowstore.Column {
	return slices.DeleteFunc(slices.Clone(p.table.Columns), func(c rowstore.Column) bool { return p.used[c.Name] || strings.HasSuffix(c.Type, "[]") })
}
