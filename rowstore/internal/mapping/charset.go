package mapping

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// firstSupplementary is the first character beyond Unicode's Basic Multilingual Plane. A character
// set of MySQL has either all such characters or none.
const firstSupplementary = 0x10000

// charset reports whether a character set has a character.
type charset func(rune) bool

// readCharsets finds the characters that the error and result columns can hold. An update cannot
// leave that to CONVERT, which fails on MariaDB instead of replacing the others.
func readCharsets(ctx context.Context, db *sqldb.DB, t *Table) (err error) {
	basic := func(r rune) bool { return r < firstSupplementary }
	t.charsets = map[string]charset{"utf8": basic, "utf8mb3": basic}
	for _, c := range []*sqldb.Column{t.Columns[t.Error], t.Columns[t.Result]} {
		if c == nil || c.Charset == "" || c.Charset == "utf8mb4" || t.charsets[c.Charset] != nil {
			continue
		}
		if t.charsets[c.Charset], err = readCharset(ctx, db, c.Charset); err != nil {
			return fmt.Errorf("rowstore: read the character set of column %s of %s: %w", c.Name, t.Name, db.Explain(err))
		}
	}
	return nil
}

// readCharset asks the server which characters are left after a conversion.
func readCharset(ctx context.Context, db *sqldb.DB, name string) (charset, error) {
	all := make([]rune, 0, firstSupplementary)
	for r := rune(1); r <= firstSupplementary; r++ {
		all = append(all, r)
	}
	var converted string
	if err := db.Row(ctx, []any{&converted}, `select convert(? using `+name+`)`, string(all)); err != nil {
		return nil, err
	}
	has := make([]bool, firstSupplementary+1)
	for _, r := range converted {
		has[min(r, firstSupplementary)] = true
	}
	return func(r rune) bool { return has[min(r, firstSupplementary)] }, nil
}

// FitCharset replaces each character that the error or result column cannot hold with a question mark.
func (t *Table) FitCharset(column, text string) string {
	has := t.charsets[t.Columns[column].Charset]
	if has == nil {
		return text
	}
	return strings.Map(func(r rune) rune {
		if has(r) {
			return r
		}
		return '?'
	}, text)
}
