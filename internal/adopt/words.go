package adopt

import (
	"cmp"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// words are the usual values of each state, in order of preference.
var words = map[string][]string{
	"pending":    {"pending", "new"},
	"publishing": {"publishing", "sending", "locked"},
	"published":  {"published", "done"},
	"failed":     {"failed", "error", "dead"},
}

// inferWords finds the table's words: they are the library's, or among those of the type, of
// a check and of a sample.
func (l *look) inferWords(c *rowstore.Column, lib library, times []rowstore.Column) {
	if lib.status != nil {
		s := *lib.status
		s.Column = c.Name
		l.state(&s, "status values of "+lib.name, nil)
		return
	}
	there, all := slices.Clone(c.Words), true // whether there can be no others
	if len(there) == 0 {
		checked := l.checkWords(c.Name)
		there, all = l.sampleWords(c.Name), len(checked) > 0
		for _, word := range checked {
			if !slices.Contains(there, word) {
				there = append(there, word)
			}
		}
	}
	first := l.defaultWord(c.Name)
	waits := func(word string) bool { return word == "0" || word == "false" || stateOf(word) == "pending" }
	if first == "" && !slices.ContainsFunc(there, waits) && l.unset(c.Name) {
		there = append(there, `"NULL"`) // as the mapping has it
	}
	if c.Is("truth") || c.Is("number") {
		l.inferCodes(c, first, there, times)
		return
	}
	if l.inferFlag(c, first, there, times) {
		return
	}
	s := &rowstore.Status{Column: c.Name}
	place(s, first, there)
	remarks := map[string]string{}
	if s.Pending != "" && !slices.Contains(there, s.Pending) {
		remarks["pending"] = "the column default"
	}
	if s.Published == "" {
		l.decode(s, times, remarks)
	}
	l.Table.AlsoPending = l.retryValues(s, there)
	l.proposeRetriedFailures(s, there)
	if s.Pending == "" {
		remarks["pending"] = l.proposePending(s, there, times)
	}
	why := "values found: " + strings.Join(there, ", ")
	if len(there) == 0 {
		why = "no values found; verify the values below against the application"
	}
	if !all {
		l.guessWords(s, c.Length, there, remarks)
		if s.Failed == "" {
			why += "; add failed if the application has a status for permanent failures"
		}
	}
	if n := len(l.rowsWithStatus(c.Name, s.Failed)); n > 0 && isFailure(s.Failed) {
		remarks["failed"] = countRows(int64(n)) + " will not be sent; if your publisher retries this value, move it to the pending list"
	}
	l.state(s, why, remarks)
}

// guessWords takes the usual words for states that no row has yet, so that the relay can write
// them. It takes none where rows have a word that nobody knows: that may be the one.
func (l *look) guessWords(s *rowstore.Status, length int, there []string, remarks map[string]string) {
	like := cmp.Or(s.Published, s.Pending, s.Publishing, s.Failed)
	guess := func(to *string, state string) {
		if *to != "" {
			return
		}
		if *to = usual(state, like, length); *to != "" {
			remarks[state] = "assumed: no row has this value yet"
		}
	}
	strange := func(word string) bool {
		return stateOf(word) == "" && word != s.Pending && !slices.Contains(l.Table.AlsoPending, word) && !slices.Contains(heldBack, plain(word))
	}
	if !slices.ContainsFunc(there, strange) {
		guess(&s.Pending, "pending")
		guess(&s.Published, "published")
		if l.failsByStatus() && !slices.ContainsFunc(l.Table.AlsoPending, isFailure) {
			guess(&s.Failed, "failed")
			l.failedGuessed = remarks["failed"] != ""
		}
	}
	if l.takesInHand(s, len(there) == 0) {
		guess(&s.Publishing, "publishing")
	}
}

// failsByStatus reports whether failures may have a word: a truth beside it would tell of them.
func (l *look) failsByStatus() bool {
	return !slices.ContainsFunc(l.columns, func(c rowstore.Column) bool {
		return c.Is("truth") && slices.Contains(givenUp, strings.TrimPrefix(plain(c.Name), "is"))
	})
}

// takesInHand reports whether rows are taken in hand: then there is a word for it, though none
// may have it now. A time alone says so only as long as no row tells otherwise.
func (l *look) takesInHand(s *rowstore.Status, empty bool) bool {
	return slices.ContainsFunc(l.columns, func(c rowstore.Column) bool {
		name := plain(c.Name)
		return claimedByRole.names(c.Name) && l.recordsClaim(c, s) || empty && (name == "lockedat" || name == "claimedat")
	})
}

// usual is the word that most people have for a state, of those that fit, spelled like another
// of the table; "": none fits.
func usual(state, like string, length int) string {
	for _, word := range words[state] {
		switch {
		case length > 0 && len(word) > length:
		case like == strings.ToUpper(like):
			return strings.ToUpper(word)
		case like[:1] == strings.ToLower(like[:1]):
			return word
		default:
			return strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return ""
}

// place finds the word for each state among those that are there. first is what a new row has,
// which waits to be sent unless its name says something else.
func place(s *rowstore.Status, first string, there []string) {
	if stateOf(first) == "pending" {
		s.Pending = first
	}
	to := map[string]*string{"pending": &s.Pending, "publishing": &s.Publishing, "published": &s.Published, "failed": &s.Failed}
	for _, word := range there {
		if at := to[stateOf(word)]; at != nil && *at == "" {
			*at = word
		}
	}
	if s.Pending == "" && stateOf(first) == "" {
		s.Pending = first
	}
}

// defaultWord is the word that a column has in a new row; "": none.
func (l *look) defaultWord(column string) string {
	value := l.defaultOf(column)
	if text := quotedForm.FindStringSubmatch(value); text != nil {
		return text[1]
	}
	if numberForm.MatchString(value) || l.dialect == outrider.MySQL && bareForm.MatchString(value) && !strings.EqualFold(value, "null") {
		return value // MariaDB writes quotes
	}
	return ""
}

var (
	quotedForm = regexp.MustCompile(`^'([^']+)'`)
	numberForm = regexp.MustCompile(`^-?\d+$`)
	bareForm   = regexp.MustCompile(`^[\w -]+$`)
)

// state puts the status into the mapping, with remarks on single words. Without a word for what is
// to be sent, and for what was delivered, there is no relay: if nothing tells them, their lines are
// there without one, and the file is refused until somebody has filled them in.
func (l *look) state(s *rowstore.Status, why string, remarks map[string]string) {
	l.Table.Status = s
	l.Lines = append(l.Lines, Line{Key: "status", Why: why}, Line{Key: "  column", Value: s.Column})
	for _, x := range []struct{ key, word, missing string }{
		{"pending", s.Pending, "required: the status of events that are waiting to be sent"}, {"publishing", s.Publishing, ""},
		{"published", s.Published, "required: the status of delivered events"}, {"failed", s.Failed, ""},
	} {
		line := Line{Key: "  " + x.key, Value: x.word, Why: remarks[x.key]}
		if x.word == "" {
			if x.missing == "" {
				continue
			}
			line.Why = cmp.Or(line.Why, x.missing)
		}
		if retries := l.Table.AlsoPending; x.key == "pending" && len(retries) > 0 {
			line.Why = strings.TrimPrefix(line.Why+"; rows with status "+strings.Join(retries, " or ")+" are waiting for a retry", "; ")
			if x.word != "" {
				line.Value, line.list = flowList(append([]string{x.word}, retries...)...), true
			}
		}
		l.Lines = append(l.Lines, line)
	}
}

// sampleWords are what a column holds, most frequent first.
func (l *look) sampleWords(column string) []string {
	words, err := l.list(`select w from ` + l.sample(l.readable(column)+" as w") + ` where w is not null group by w order by count(*) desc, w limit 20`)
	if err != nil {
		return nil
	}
	return words
}

// readable quotes a column, and converts MySQL's BIT(1) from a byte to a number.
func (l *look) readable(column string) string {
	if c := l.column(column); c.Is("truth") && l.dialect == outrider.MySQL {
		return l.quote(column) + " + 0"
	}
	return l.quote(column)
}

// unset reports whether a column is NULL in some rows.
func (l *look) unset(column string) bool {
	return len(l.rowsWithStatus(column, "NULL")) > 0
}

// literal is a text in the definition of a check, which MySQL escapes once more.
var literal = regexp.MustCompile(`'([^'\\]+)\\?'`)

// checkWords are what checks of the table let a column hold.
func (l *look) checkWords(column string) (words []string) {
	checks, err := l.checks()
	if err != nil {
		return nil // old servers have none
	}
	named := regexp.MustCompile(`(?i)\b` + regexp.QuoteMeta(column) + `\b`)
	for _, check := range checks {
		if !named.MatchString(check) {
			continue
		}
		for _, w := range literal.FindAllStringSubmatch(check, -1) {
			words = append(words, w[1])
		}
	}
	return words
}

// findWords looks for rows in a state that the mapping has no word for.
func (l *look) findWords() error {
	s := l.Table.Status
	if s == nil {
		return nil
	}
	var known []string
	for _, w := range slices.Concat([]string{s.Pending, s.Publishing, s.Published, s.Failed, s.Discarded}, l.Table.AlsoPending, l.Table.IgnoreStatus) {
		if w != "" {
			known = append(known, l.text(l.stored(w)))
		}
	}
	strange := "1 = 1"
	if len(known) > 0 {
		strange = "w not in (" + strings.Join(known, ", ") + ")"
	}
	var others []string
	err := l.query(fmt.Sprintf(`select w, count(*) from %s where %s group by w order by w`, l.sample(l.word()+" as w"), strange), func(rows *sql.Rows) error {
		var word string
		var n int
		err := rows.Scan(&word, &n)
		others = append(others, fmt.Sprintf("%d %s", n, word))
		return err
	})
	if len(others) > 0 {
		l.found("unknown-state", "rows whose status value is not in the mapping are never sent", strings.Join(others, ", ")+l.among(), "if these rows should be sent, add the value to the status.pending list; if they are final, add it to ignore_status")
	}
	return err
}

// word is the status as a text, and NULL as the word that it is.
func (l *look) word() string {
	c := l.readable(l.Table.Status.Column)
	switch l.dialect {
	case outrider.Postgres:
		c += "::text"
	case outrider.MySQL:
		c = "concat(" + c + ")" // of an ENUM, not its number
	default:
		c = "cast(" + c + " as text)"
	}
	return "coalesce(" + c + ", 'NULL')"
}

// stored is a word of the mapping as word has it: other databases than PostgreSQL keep a
// truth as a number.
func (l *look) stored(word string) string {
	if l.dialect != outrider.Postgres {
		switch word {
		case "true":
			return "1"
		case "false":
			return "0"
		}
	}
	return word
}

// pending is the condition that a row is to be sent, as far as the table tells, and delivered
// that it was.
func (l *look) pending() string {
	return l.stands("null", func(s *rowstore.Status) string { return s.Pending })
}
func (l *look) delivered() string {
	return l.stands("not null", func(s *rowstore.Status) string { return s.Published })
}

func (l *look) stands(marked string, word func(*rowstore.Status) string) string {
	t := &l.Table
	switch {
	case t.Status != nil:
		return l.word() + " = " + l.text(l.stored(word(t.Status)))
	case t.PublishedAt != "":
		return l.quote(t.PublishedAt) + " is " + marked
	}
	return "1 = 1"
}
