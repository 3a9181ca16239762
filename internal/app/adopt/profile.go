package adopt

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	// minEvidence is the number of rows from which the absence of a value counts as evidence.
	minEvidence = 5
	// maxStates is the largest number of distinct values that a state column is expected to have.
	maxStates = 8

	shownValues, shownLength = 4, 24
)

var (
	// privateName matches the columns and members whose values are never shown.
	privateName = regexp.MustCompile(`(?i)pass|secret|token|credential|auth|mail|phone|mobile|address|recipient|iban|card|ssn|birth|(?:first|last|full|user|customer)_?name`)
	// privateValue matches e-mail addresses, URLs and documents.
	privateValue = regexp.MustCompile(`@|://|^\s*[{\[<]`)
	// simpleValue matches the values that a choice can contain.
	simpleValue = regexp.MustCompile(`^[\w .:-]{1,40}$`)
	uuidValue   = regexp.MustCompile(`^(?i)[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$`)
)

// valueCount is the number of rows that have a value, which is "NULL" for NULL.
type valueCount struct {
	value string
	rows  int
}

// countValues returns the values of a column, most frequent first.
func countValues(rows sample.Rows, column string) (counts []valueCount) {
	byValue := map[string]int{}
	for _, r := range rows {
		byValue[r.Status(column)]++
	}
	for value, n := range byValue {
		counts = append(counts, valueCount{value, n})
	}
	slices.SortFunc(counts, func(a, b valueCount) int { return cmp.Or(b.rows-a.rows, strings.Compare(a.value, b.value)) })
	return counts
}

// showValue shortens a value from the table, and hides one that is probably personal or secret.
func showValue(name, value string) string {
	runes := []rune(value)
	switch {
	case value == "NULL":
		return value
	case privateName.MatchString(name), privateValue.MatchString(value):
		return "(hidden)"
	case !utf8.ValidString(value), Comment(value) != value:
		return "(not printable)"
	case len(runes) > shownLength:
		return strconv.Quote(string(runes[:shownLength]) + "...")
	case simpleValue.MatchString(value) && !strings.Contains(value, " "):
		return value
	}
	return strconv.Quote(value)
}

// summarize describes the values of a column in some rows.
func summarize(rows sample.Rows, c rowstore.Column) string {
	counts := countValues(rows, c.Name)
	present := fmt.Sprintf("set in %d of %s", rows.CountPresent(c.Name), countRows(int64(len(rows))))
	switch {
	case c.Is("time"), c.Is("bytes"), sample.IsJSON(c):
		return present
	case privateName.MatchString(c.Name), slices.ContainsFunc(counts, func(x valueCount) bool { return privateValue.MatchString(x.value) }):
		return fmt.Sprintf("%s; distinct values: %d", present, len(counts))
	}
	var parts []string
	shown := shownValues
	if len(counts) > maxStates {
		shown = 2
	}
	for _, x := range counts[:min(len(counts), shown)] {
		parts = append(parts, fmt.Sprintf("%s (%d)", showValue(c.Name, x.value), x.rows))
	}
	if len(counts) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(counts)-shown))
	}
	return strings.Join(parts, ", ")
}

// profile describes single columns by their values in the pending and the delivered rows.
type profile struct {
	subject
	pending, delivered sample.Rows
	fresh              sample.Rows // pending rows without an attempt
}

func newProfile(e *evidence) *profile {
	p := &profile{subject: e.subject, pending: e.pendingRows(), delivered: e.deliveredRows()}
	for _, value := range e.mapping.AlsoPending {
		p.pending = append(p.pending, e.table.RowsWith(e.mapping.Status.Column, value)...)
	}
	for _, name := range e.mapping.Except {
		p.pending = p.pending.Where(func(r sample.Row) bool { return !r.Has(name) || r[name] == "false" })
	}
	p.fresh = e.unattempted(p.pending)
	return p
}

// informative reports whether the table has enough rows for an absence to be evidence.
func (p *profile) informative() bool { return len(p.table.Rows) >= minEvidence }

// describe is a line of evidence with a column's values.
func (p *profile) describe(c rowstore.Column) string {
	if len(p.table.Rows) == 0 {
		return c.Name + " (" + c.Type + "): the table has no rows"
	}
	return c.Name + ": " + summarize(p.table.Rows, c) + p.table.Scope()
}

// describeByState is like describe, separately for pending and delivered rows.
func (p *profile) describeByState(c rowstore.Column) string {
	var parts []string
	if len(p.pending) > 0 {
		parts = append(parts, "in undelivered rows: "+summarize(p.pending, c))
	}
	if len(p.delivered) > 0 {
		parts = append(parts, "in delivered rows: "+summarize(p.delivered, c))
	}
	if len(parts) == 0 {
		return p.describe(c)
	}
	return c.Name + " " + strings.Join(parts, "; ") + p.table.Scope()
}

func (p *profile) distinct(c rowstore.Column) int { return len(p.table.Values(c.Name)) }

// comparable reports whether the sample has a column's whole values.
func (p *profile) comparable(c rowstore.Column) bool {
	return !sample.IsJSON(c) && !slices.ContainsFunc(p.table.Rows, func(r sample.Row) bool { return len(r[c.Name]) >= sample.MaxValueLength })
}

// empty reports whether a column is NULL or empty in enough rows, and in all of them.
func (p *profile) empty(c rowstore.Column) bool {
	return p.informative() && p.table.Readable(c.Name) && p.distinct(c) == 0
}

// constant reports whether a column has one value in enough rows, and in all of them.
func (p *profile) constant(c rowstore.Column) bool {
	return p.informative() && p.table.Readable(c.Name) && p.comparable(c) && len(countValues(p.table.Rows, c.Name)) == 1
}

// repeats reports whether two columns are equal in enough rows, and in all of them.
func (p *profile) repeats(c, other rowstore.Column) bool {
	const clockSkew = 0.1 // seconds between two readings of the clock for one statement
	differs := func(r sample.Row) bool {
		a, isTime := r.Seconds(c.Name)
		if b, ok := r.Seconds(other.Name); c.Is("time") && other.Is("time") && isTime && ok {
			return math.Abs(a-b) > clockSkew
		}
		return r[c.Name] != r[other.Name]
	}
	return p.informative() && p.comparable(c) && p.distinct(c) > 0 && !slices.ContainsFunc(p.table.Rows, differs)
}

// setByPublisher reports whether a column is unset until a row is attempted, and set in some rows.
func (p *profile) setByPublisher(c rowstore.Column) bool {
	return len(p.fresh) > 0 && p.fresh.CountSet(c.Name) == 0 && p.table.Rows.CountSet(c.Name) > 0
}

// changesOnDelivery reports whether the usual value of delivered rows occurs in no fresh row.
func (p *profile) changesOnDelivery(c rowstore.Column) bool {
	if len(p.delivered) == 0 {
		return false
	}
	usual := countValues(p.delivered, c.Name)[0].value
	return !slices.ContainsFunc(p.fresh, func(r sample.Row) bool { return r.Status(c.Name) == usual })
}

// overtaken returns the pending rows that are over an hour older than a delivered row. Without a
// creation time, it returns those with a lower ID.
func (p *profile) overtaken() sample.Rows {
	position, margin := p.mapping.CreatedAt, float64(overtakenAfter)
	if position == "" {
		position, margin = p.mapping.ID, 0
	}
	newest := math.Inf(-1)
	for _, r := range p.delivered {
		if at, ok := r.Seconds(position); ok {
			newest = max(newest, at)
		}
	}
	return p.pending.Where(func(r sample.Row) bool {
		at, ok := r.Seconds(position)
		return ok && at < newest-margin
	})
}

// zone returns the time zone of timestamps that have none.
func (s subject) zone() string {
	if zone := cmp.Or(s.mapping.Zone, s.expectedZone); zone != "" {
		return zone
	}
	zone, _ := s.db.ServerZone()
	return zone
}

// countFuture counts the rows in which a time has not yet come, and those in which it has.
func (p *profile) countFuture(rows sample.Rows, c rowstore.Column) (future, past int) {
	current := p.storedNow(c.Name)
	for _, r := range rows {
		if at, ok := r.Seconds(c.Name); ok && at > current+1 {
			future++
		} else if ok {
			past++
		}
	}
	return future, past
}

// nameHas reports whether a column's name contains one of the tokens.
func nameHas(name string, tokens ...string) bool {
	return slices.ContainsFunc(tokenize(name, vocabulary), func(token string) bool { return slices.Contains(tokens, token) })
}

// showValues lists the values of a status column.
func showValues(values []string) string {
	shown := make([]string, len(values))
	for i, value := range values {
		shown[i] = showValue("", strings.Trim(value, `"`))
	}
	return strings.Join(shown, ", ")
}
