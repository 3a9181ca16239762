package sample

import (
	"database/sql"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Check is a check constraint that refers to a column.
type Check struct {
	Name, Definition string
	// Values are set if the constraint does nothing but list the strings that the column accepts.
	Values []string

	shape string // the condition without casts, quotes, brackets and spaces; @ is the column, and ? a string
}

var (
	// checkClause matches the check constraints in a CREATE TABLE statement.
	checkClause = regexp.MustCompile(`(?i)\bcheck\s*\((?:[^()]|\([^()]*\))*\)`)
	// literal matches a string in a check constraint. MySQL adds a character set and escapes the quotes.
	literal    = regexp.MustCompile(`(?:\b_\w+)?\\?'([^'\\]*)\\?'`)
	decoration = regexp.MustCompile("(?i:^check)|::[a-z ]+|[\\s()\\[\\]\"`]")
	listShape  = regexp.MustCompile(`^(?:@isnullor)?@(?:in|=anyarray|=)\?(?:,\?)*$`)
	limitShape = regexp.MustCompile(`^(?:@>=?\d+and)?@(<|<=|between\d+and)(\d+)$`)
)

// readChecks returns the name and the definition of each check constraint, separated by a line break.
func (t *Table) readChecks() ([]string, error) {
	switch t.DB.Dialect {
	case outrider.Postgres:
		return t.DB.Strings(`select conname || chr(10) || pg_get_constraintdef(oid) from pg_constraint where contype = 'c' and conrelid = to_regclass(` + t.DB.Literal(t.Quoted) + `) order by conname`)
	case outrider.MySQL: // constraint names are unique per schema, and in MariaDB per table
		return t.DB.Strings(`select concat(constraint_name, char(10 using ascii), check_clause) from information_schema.check_constraints natural join information_schema.table_constraints
			where constraint_schema = ` + t.Schema + ` and table_name = ` + t.DB.Literal(t.BareName) + ` order by constraint_name`)
	}
	tables, err := t.DB.Strings(`select sql from sqlite_master where type = 'table' and name = ` + t.DB.Literal(t.BareName))
	checks := checkClause.FindAllString(strings.Join(tables, "\n"), -1)
	for i := range checks {
		checks[i] = "\n" + checks[i]
	}
	return checks, err
}

// Checks returns the check constraints that refer to a column.
func (t *Table) Checks(column string) (checks []Check) {
	all, _ := t.readChecks() // old servers have none
	named := regexp.MustCompile(`(?i)\b` + regexp.QuoteMeta(column) + `\b`)
	for _, text := range all {
		var c Check
		c.Name, c.Definition, _ = strings.Cut(text, "\n")
		c.shape = named.ReplaceAllString(literal.ReplaceAllString(c.Definition, "?"), "@")
		c.shape = strings.ToLower(decoration.ReplaceAllString(c.shape, ""))
		if listShape.MatchString(c.shape) {
			c.Values = c.strings()
		}
		if strings.Contains(c.shape, "@") {
			checks = append(checks, c)
		}
	}
	return checks
}

func (c Check) strings() (values []string) {
	for _, match := range literal.FindAllStringSubmatch(c.Definition, -1) {
		values = append(values, match[1])
	}
	return values
}

// CheckValues returns the strings, other than the empty one, in the check constraints on a column.
func (t *Table) CheckValues(column string) (words []string) {
	for _, c := range t.Checks(column) {
		words = append(words, c.strings()...)
	}
	return slices.DeleteFunc(words, func(word string) bool { return word == "" })
}

// ListedValues returns the values to which a column's type or a check constraint restricts it, or nil.
func (t *Table) ListedValues(column string) []string {
	for _, c := range t.Checks(column) {
		if c.Values != nil {
			return c.Values
		}
	}
	return t.Column(column).Words
}

// MaxInteger returns the largest number that Outrider can write to an integer column.
func (t *Table) MaxInteger(column string) int64 {
	largest := t.definitions[column].MaxInteger
	if largest == 0 {
		return math.MaxInt64
	}
	for _, c := range t.Checks(column) {
		if match := limitShape.FindStringSubmatch(c.shape); match != nil {
			limit, _ := strconv.ParseInt(match[2], 10, 64) // the largest value if it overflows
			if match[1] == "<" {
				limit--
			}
			largest = min(largest, limit)
		}
	}
	return largest
}

// MySQLDefinition returns a column's line of SHOW CREATE TABLE, or "" if the user cannot read it.
func (t *Table) MySQLDefinition(column string) string {
	var name, statement string
	if t.DB.read(t.DB.Context, `show create table `+t.Quoted, func(rows *sql.Rows) error { return rows.Scan(&name, &statement) }) != nil {
		return ""
	}
	for line := range strings.Lines(statement) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, t.DB.Quote(column)+" ") {
			return strings.TrimSuffix(line, ",")
		}
	}
	return ""
}
