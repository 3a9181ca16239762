package sqldb

import "github.com/outrider-dev/outrider"

// Token is a word, a quotation, a parameter, a comment, white space or one other character of SQL.
type Token struct {
	// Text is the token as written.
	Text string

	class tokenClass
}

// FirstToken returns the first token of SQL that is not empty.
func FirstToken(kind outrider.Dialect, sql string) (Token, error) {
	t, err := nextToken(kind, sql)
	return Token{Text: t.text, class: t.class}, err
}

// IsBlank reports whether the token is white space or a comment.
func (t Token) IsBlank() bool { return t.class == spaceToken || t.class == commentToken }

// IsWord reports whether the token is a keyword, an unquoted identifier or a run of digits.
func (t Token) IsWord() bool { return t.class == wordToken }

// IsQuotedName reports whether the token is a quoted identifier.
func (t Token) IsQuotedName() bool { return t.class == nameToken }

// IsString reports whether the token is a string constant.
func (t Token) IsString() bool { return t.class == stringToken || t.class == dollarToken }
