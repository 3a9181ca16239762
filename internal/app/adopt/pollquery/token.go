package pollquery

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

type tokenKind int

const (
	word       tokenKind = iota // a keyword or an unquoted name
	quotedName                  // "name", `name` or [name]
	text
	number
	placeholder
	symbol
)

type token struct {
	kind   tokenKind
	source string // as written
	value  string // without quotes
	spaced bool   // follows white space or a comment
}

// is reports whether the token is one of the keywords or symbols, which are in lower case.
func (t token) is(keywords ...string) bool {
	return (t.kind == word || t.kind == symbol) && slices.Contains(keywords, strings.ToLower(t.source))
}

func (t token) isName() bool { return t.kind == word || t.kind == quotedName }

var (
	// placeholders have the forms of drivers, MyBatis, Spring expressions, psycopg and MySQL digests.
	placeholders = regexp.MustCompile(`^(?:\?\d*|[$:@][\pL\d_]+|:?[#$]\{[^{}]*\}|%s\b|%\(\w+\)s|\.\.\.)`)
	numbers      = regexp.MustCompile(`^\d+(?:\.\d+)?\b`)
	operators    = regexp.MustCompile(`^(?:::|<=>|<=|>=|<>|!=|==|=>|->>|->|#>>|#>|@>|<@|@@|\?[|&]|\|\||&&)`)

	mysqlOperators = map[string]string{"&&": "and", "||": "or"}
)

// tokenize splits SQL into tokens and removes its comments. With an error, it also returns the
// tokens that precede the error.
func tokenize(sql string, dialect outrider.Dialect) (list tokens, err error) {
	for spaced := false; sql != ""; {
		if rest := strings.TrimLeft(sql, "\ufeff\u00a0"); rest != sql {
			sql, spaced = rest, true
			continue
		}
		first, err := sqldb.FirstToken(dialect, sql)
		t := token{kind: symbol, source: first.Text, spaced: spaced}
		switch {
		case err != nil:
			return list, err
		case first.IsBlank() && !strings.HasPrefix(sql, "#{"):
			sql, spaced = sql[len(first.Text):], true
			continue
		case first.IsString():
			t.kind = text
		case first.IsQuotedName():
			t.kind = quotedName
		case operators.MatchString(sql):
			t.source = operators.FindString(sql)
		case placeholders.MatchString(sql):
			t.kind, t.source = placeholder, placeholders.FindString(sql)
		case numbers.MatchString(sql):
			t.kind, t.source = number, numbers.FindString(sql)
		case first.IsWord():
			t.kind = word
			if words := strings.ReplaceAll(t.source, "\u00a0", " "); words != t.source { // web pages put it between words
				sql = words + sql[len(t.source):]
				continue
			}
		}
		sql, spaced, t.value = sql[len(t.source):], false, unquote(t)
		switch last := len(list) - 1; {
		case dialect == outrider.MySQL && mysqlOperators[t.source] != "":
			t, spaced = token{kind: word, source: mysqlOperators[t.source], spaced: true}, true
		case dialect == outrider.MySQL && t.kind == word: // digests write SECOND as SQL_TSI_SECOND
			t.source = strings.TrimPrefix(t.source, "SQL_TSI_")
		case dialect == outrider.Postgres && t.kind == text && list.at(last).source == "?": // the operator of jsonb
			list[last].kind = symbol
		}
		list = append(list, t)
	}
	return list, nil
}

func unquote(t token) string {
	if t.kind != text && t.kind != quotedName {
		return t.source
	}
	s := strings.TrimLeft(t.source, "eE")
	if s[0] == '$' {
		tag := strings.IndexByte(s[1:], '$') + 2
		return s[tag : len(s)-tag]
	}
	return strings.ReplaceAll(s[1:len(s)-1], s[:1]+s[:1], s[:1])
}

// tokens is a part of a statement.
type tokens []token

// keywordsBeforeParenthesis keep their space. MySQL refuses one after the name of some functions.
var keywordsBeforeParenthesis = []string{"and", "or", "not", "in", "exists", "any", "all", "from", "where", "select", "when", "then", "else", "between", "as"}

// String returns the SQL on one line.
func (ts tokens) String() string {
	var b strings.Builder
	for i, t := range ts {
		if i > 0 && t.spaced && (!t.is("(") || ts[i-1].kind != word || ts[i-1].is(keywordsBeforeParenthesis...)) {
			b.WriteByte(' ')
		}
		b.WriteString(t.source)
	}
	return b.String()
}

// at returns a token, or an empty symbol if the index is out of range.
func (ts tokens) at(i int) token {
	if i < 0 || i >= len(ts) {
		return token{kind: symbol}
	}
	return ts[i]
}

// has reports whether one of the keywords occurs at any depth.
func (ts tokens) has(keywords ...string) bool {
	return slices.ContainsFunc(ts, func(t token) bool { return t.is(keywords...) })
}

// hasName reports whether an identifier occurs at any depth.
func (ts tokens) hasName(name string) bool {
	return slices.ContainsFunc(ts, func(t token) bool { return t.isName() && strings.EqualFold(t.value, name) })
}

// outer returns the indexes of the tokens that are outside parentheses, brackets and CASE.
func (ts tokens) outer() (indexes []int) {
	depth, cases := 0, 0
	for i, t := range ts {
		switch {
		case t.is("(", "["):
			depth++
		case t.is(")", "]"):
			depth--
		case t.is("case"):
			cases++
		case t.is("end") && cases > 0:
			cases--
		case depth == 0 && cases == 0:
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// index returns the position of the first outer token that is one of the keywords, or -1.
func (ts tokens) index(keywords ...string) int {
	for _, i := range ts.outer() {
		if ts[i].is(keywords...) && !ts.at(i-1).is(".") && (!ts[i].is("from") || !ts.at(i-1).is("distinct")) {
			return i
		}
	}
	return -1
}

// before returns the tokens that precede the first of the keywords, or all tokens.
func (ts tokens) before(keywords ...string) tokens {
	if i := ts.index(keywords...); i >= 0 {
		return ts[:i]
	}
	return ts
}

// after returns the tokens that follow the first of the keywords, or nil.
func (ts tokens) after(keywords ...string) tokens {
	if i := ts.index(keywords...); i >= 0 {
		return ts[i+1:]
	}
	return nil
}

// split cuts at each outer separator, except at the AND of BETWEEN.
func (ts tokens) split(separators ...string) (parts []tokens) {
	start, between := 0, false
	for _, i := range ts.outer() {
		switch {
		case ts[i].is("between"):
			between = true
		case between && ts[i].is("and"):
			between = false
		case ts[i].is(separators...):
			parts, start = append(parts, ts[start:i]), i+1
		}
	}
	if len(ts) == 0 {
		return nil
	}
	return append(parts, ts[start:])
}

// closing returns the index of the parenthesis that closes the one at index open, or -1.
func (ts tokens) closing(open int) int {
	depth := 0
	for i := open; ts.at(open).is("(") && i < len(ts); i++ {
		if ts[i].is("(") {
			depth++
		} else if ts[i].is(")") {
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return -1
}

// isBalanced reports whether parentheses and brackets are closed in the right order.
func (ts tokens) isBalanced() bool {
	var open tokens
	for _, t := range ts {
		switch last := open.at(len(open) - 1); {
		case t.is("(", "["):
			open = append(open, t)
		case t.is(")") && last.is("("), t.is("]") && last.is("["):
			open = open[:len(open)-1]
		case t.is(")", "]"):
			return false
		}
	}
	return len(open) == 0
}

// unwrap removes the parentheses that enclose all tokens.
func (ts tokens) unwrap() tokens {
	for len(ts) > 0 && ts.closing(0) == len(ts)-1 {
		ts = ts[1 : len(ts)-1]
	}
	return ts
}

// call returns the arguments if the tokens are one call of one of the functions.
func (ts tokens) call(functions ...string) (arguments []tokens, ok bool) {
	if name := ts.at(0); !name.isName() || !slices.Contains(functions, strings.ToLower(name.value)) || ts.closing(1) != len(ts)-1 {
		return nil, false
	}
	return ts[2 : len(ts)-1].split(","), true
}

// are reports whether the tokens are exactly the keywords of a phrase.
func (ts tokens) are(phrase string) bool {
	return slices.EqualFunc(ts, strings.Fields(phrase), func(t token, keyword string) bool { return t.is(keyword) })
}

// disjuncts returns the operands of the outermost OR.
func (ts tokens) disjuncts() (list []tokens) {
	parts := ts.unwrap().split("or")
	if len(parts) < 2 || ts.unwrap().at(0).is("select") {
		return []tokens{ts}
	}
	for _, part := range parts {
		list = append(list, part.disjuncts()...)
	}
	return list
}

// conjuncts returns the operands of the outermost AND, without enclosing parentheses.
func (ts tokens) conjuncts() (list []tokens) {
	inner := ts.unwrap()
	switch {
	case inner.at(0).is("select"):
		return []tokens{ts}
	case inner.index("or", "xor") >= 0:
		return []tokens{inner}
	}
	parts := inner.split("and")
	if len(parts) < 2 {
		return parts
	}
	for _, part := range parts {
		list = append(list, part.conjuncts()...)
	}
	return list
}

// comparisons returns the operands of AND and OR, at any depth.
func (ts tokens) comparisons() (list []tokens) {
	parts := ts.unwrap().split("and", "or")
	if len(parts) < 2 {
		return parts
	}
	for _, part := range parts {
		list = append(list, part.comparisons()...)
	}
	return list
}
