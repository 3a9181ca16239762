package sqldb

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider"
)

// verbatim encloses text that DB.Bind copies unchanged. No database accepts it in a statement.
const verbatim = '\x00'

// Fragment is an expression or condition that a user wrote.
type Fragment struct {
	// SQL is the expression in parentheses and without comments, for a query that DB.Bind processes.
	SQL string
	// Names are the identifiers that can refer to columns, in order of appearance.
	Names []Name
}

// Name is an identifier in a Fragment, without its quotation marks.
type Name struct {
	Text   string
	Quoted bool
	// Qualifier is the identifier before a dot that precedes the name. It is not a Name itself.
	Qualifier string
}

// Matches reports whether a database resolves the identifier to a column name.
func (n Name) Matches(kind outrider.Dialect, column string) bool {
	switch {
	case kind != outrider.Postgres:
		return strings.EqualFold(n.Text, column)
	case n.Quoted:
		return n.Text == column
	}
	return strings.ToLower(n.Text) == column
}

// ParseFragment prepares a user's expression for use inside a statement. It refuses text that would
// end the statement, leave its parentheses or take an argument. It does not check the grammar.
func ParseFragment(kind outrider.Dialect, text string) (Fragment, error) {
	if strings.ContainsRune(text, verbatim) {
		return Fragment{}, errors.New("the SQL contains a NUL character")
	}
	var p fragmentParser
	for text != "" {
		t, err := nextToken(kind, text)
		if err != nil {
			return Fragment{}, err
		}
		text = text[len(t.text):]
		if err := p.add(t, text); err != nil {
			return Fragment{}, err
		}
	}
	body := strings.TrimSpace(p.out.String())
	switch {
	case len(p.open) > 0:
		return Fragment{}, fmt.Errorf("the SQL has an unclosed %q", p.open[len(p.open)-1])
	case body == "":
		return Fragment{}, errors.New("the SQL is empty")
	}
	return Fragment{SQL: Verbatim(`(` + body + `)`), Names: p.names}, nil
}

// fragmentParser collects the tokens of a Fragment.
type fragmentParser struct {
	out       strings.Builder
	names     []Name
	open      []string // brackets
	qualifier string   // of the next name
	ended     bool     // by a semicolon
}

// add appends a token. rest is the text that follows it.
func (p *fragmentParser) add(t token, rest string) error {
	switch {
	case t.class == commentToken, t.class == spaceToken && p.ended:
		t.text = " "
	case t.text == ";":
		p.ended, t.text = true, ""
	case p.ended:
		return errors.New("the SQL contains several statements; write one expression")
	case t.class == parameterToken:
		return fmt.Errorf("the SQL contains the parameter %s; write its value instead", t.text)
	case t.class == dollarToken: // a driver that inserts arguments itself may not know dollar quoting
		tag := len(dollarQuote.FindString(t.text))
		t.text = ` E` + mysql{}.Literal(t.text[tag:len(t.text)-tag])
	case t.class == nameToken:
		mark := t.text[len(t.text)-1:]
		p.addName(Name{Text: strings.ReplaceAll(t.text[1:len(t.text)-1], mark+mark, mark), Quoted: true}, rest)
	case t.class == wordToken && !p.isFunctionOrType(rest):
		p.addName(Name{Text: t.text}, rest)
	case t.class == symbolToken:
		if err := p.nest(t.text); err != nil {
			return err
		}
	}
	p.out.WriteString(t.text)
	return nil
}

func (p *fragmentParser) addName(n Name, rest string) {
	if strings.HasPrefix(rest, ".") && !strings.HasPrefix(rest, ".*") {
		p.qualifier = n.Text
		return
	}
	if strings.HasSuffix(p.out.String(), ".") {
		n.Qualifier = p.qualifier
	}
	p.names, p.qualifier = append(p.names, n), ""
}

func (p *fragmentParser) isFunctionOrType(rest string) bool {
	return strings.HasPrefix(rest, "(") || strings.HasSuffix(strings.TrimRightFunc(p.out.String(), unicode.IsSpace), "::")
}

func (p *fragmentParser) nest(symbol string) error {
	switch last := len(p.open) - 1; symbol {
	case "(", "[":
		p.open = append(p.open, symbol)
	case ")", "]":
		if last < 0 || (p.open[last] == "(") != (symbol == ")") {
			return fmt.Errorf("the SQL has an unmatched %q", symbol)
		}
		p.open = p.open[:last]
	case ",":
		if last < 0 {
			return errors.New("the SQL is a list; write one expression, and put a subquery in parentheses")
		}
	}
	return nil
}

type tokenClass int

const (
	symbolToken tokenClass = iota
	spaceToken
	commentToken
	wordToken
	nameToken // a quoted identifier
	stringToken
	dollarToken // a dollar-quoted string
	parameterToken
	refusedToken
)

type token struct {
	class tokenClass
	text  string
}

type tokenRule struct {
	class   tokenClass
	pattern *regexp.Regexp
}

func rule(class tokenClass, pattern string) tokenRule {
	return tokenRule{class, regexp.MustCompile(`^(?s:` + pattern + `)`)}
}

var (
	dollarQuote = regexp.MustCompile(`^\$(?:[\pL_][\pL\d_]*)?\$`)

	plainString  = rule(stringToken, `'(?:[^']|'')*'`)
	quotedName   = rule(nameToken, `"(?:[^"]|"")*"`)
	backtickName = rule(nameToken, "`(?:[^`]|``)*`")
	blockComment = rule(commentToken, `/\*.*?\*/`)

	// The first rule that matches applies. The rules of a dialect precede commonRules.
	tokenRules = map[outrider.Dialect][]tokenRule{
		outrider.Postgres: {
			rule(commentToken, `--[^\n\r]*`), rule(stringToken, `[eE]'(?:[^'\\]|''|\\.)*'`), rule(refusedToken, `[eE]'`),
			plainString, quotedName, rule(parameterToken, `\$\d+`),
		},
		outrider.MySQL: {
			rule(refusedToken, `/\*M?!`), blockComment, rule(commentToken, `#[^\n]*|--(?:[ \t\r][^\n]*|\n|$)`),
			rule(stringToken, `'(?:[^'\\]|''|\\.)*'|"(?:[^"\\]|""|\\.)*"`), backtickName, rule(parameterToken, `\?`),
		},
		outrider.SQLite: {
			blockComment, rule(commentToken, `--[^\n]*`), plainString, quotedName, backtickName, rule(nameToken, `\[[^\]]*\]`),
			rule(refusedToken, `\[`), rule(parameterToken, `\?\d*|[:@$]\w+`),
		},
	}
	commonRules = []tokenRule{
		rule(refusedToken, "['\"`]|/\\*"), rule(spaceToken, `\s+`), rule(wordToken, `[\w[:^ascii:]][\w$[:^ascii:]]*`),
	}
)

// nextToken returns the first token of a text that is not empty.
func nextToken(kind outrider.Dialect, text string) (token, error) {
	if kind == outrider.Postgres {
		if tag := dollarQuote.FindString(text); tag != "" {
			body, _, closed := strings.Cut(text[len(tag):], tag)
			if !closed {
				return token{}, fmt.Errorf("the SQL has an unclosed %s", tag)
			}
			return token{dollarToken, tag + body + tag}, nil
		}
		if comment := nestedComment(text); comment != "" {
			return token{commentToken, comment}, nil
		}
	}
	for _, rules := range [][]tokenRule{tokenRules[kind], commonRules} {
		for _, r := range rules {
			switch match := r.pattern.FindString(text); {
			case match == "":
			case r.class != refusedToken:
				return token{r.class, match}, nil
			case strings.HasSuffix(match, "!"):
				return token{}, errors.New("the SQL contains an executable comment; write its content as ordinary SQL")
			default:
				return token{}, fmt.Errorf("the SQL has an unclosed %s", match)
			}
		}
	}
	return token{symbolToken, text[:1]}, nil
}

// nestedComment returns the complete PostgreSQL block comment with which a text begins, or "".
func nestedComment(text string) string {
	for i, depth := 0, 0; i+1 < len(text); i++ {
		switch pair := text[i : i+2]; {
		case pair == "/*":
			depth, i = depth+1, i+1
		case depth == 0:
			return ""
		case pair == "*/":
			if depth, i = depth-1, i+1; depth == 0 {
				return text[:i+1]
			}
		}
	}
	return ""
}
