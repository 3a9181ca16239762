// Package pollquery reads the statement with which a publisher selects its pending rows, and
// derives mapping keys from it. It never runs that statement.
//
//	q, err := pollquery.Parse("select * from outbox where sent_at is null order by id", table)
//	derived := q.Derive(inferred)
//
// It recognizes only the clauses of a statement and the most common conditions. Other conditions
// are kept as SQL, for the database to evaluate.
package pollquery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Query is what a publisher's statement selects.
type Query struct {
	table      Table
	conditions []tokens // joined by AND, without table aliases
	locks      []tokens // the conditions that only take a named lock
	order      []tokens
	deletes    bool
	batched    bool     // it has a limit or a locking clause
	selects    bool     // it returns rows, and not an aggregate of them
	assigned   []string // the columns of SET
	values     []tokens // their new values
	computed   []string // the items of select lists that are not columns

	queries int             // statements and subqueries that were read
	seen    map[string]bool // the text of each condition
}

const sqlHint = "pass the SQL that the database receives, as shown by the application's SQL log or by adopt without --query"

// Parse reads a SELECT statement, or an UPDATE or DELETE statement that claims rows.
func Parse(sql string, table Table) (*Query, error) {
	if len(sql) > maxBytes {
		return nil, limitError(maxBytes, "bytes")
	}
	sql, err := unpaste(sql, table.Dialect)
	if err != nil {
		return nil, err
	}
	all, err := tokenize(sql, table.Dialect)
	if err = cmp.Or(err, all.checkSize()); err != nil {
		return nil, err
	}
	readANSIQuotes(all, table)
	if !all.isBalanced() {
		return nil, errors.New("the query has unbalanced parentheses")
	}
	statements := slices.DeleteFunc(all.split(";"), func(ts tokens) bool { return len(ts) == 0 })
	switch {
	case len(statements) == 0:
		return nil, errors.New("the query is empty")
	case len(statements) > 1 || statements[0].has(";"):
		return nil, outrider.WithHint(errors.New("the query has several statements"), "pass only the statement that selects the pending rows")
	}
	main, _ := cutWith(statements[0].unwrap(), nil)
	q := &Query{table: table, seen: map[string]bool{}, selects: main.has("returning") || main.at(0).is("select") && !main.before("from").has("count", "min", "max")}
	if err := q.read(statements[0], nil); err != nil {
		return nil, err
	}
	return q, nil
}

// LooksLikePoll reports whether the statement takes a batch of rows without knowing their IDs.
func (q *Query) LooksLikePoll() bool {
	byID := slices.ContainsFunc(q.conditions, func(condition tokens) bool {
		column := q.table.column(condition.before("=", "in"))
		return column != nil && (column.Key || column.Unique)
	})
	return !byID && (q.batched || len(q.order) > 0) && (q.selects || !q.deletes && len(q.assigned) > 0)
}

// Condition returns the statement's condition without table aliases.
func (q *Query) Condition() string {
	if len(q.conditions) == 0 {
		return "1 = 1"
	}
	return joinConditions(q.conditions)
}

func joinConditions(conditions []tokens) string {
	list := make([]string, len(conditions))
	for i, c := range conditions {
		if list[i] = c.String(); len(conditions) > 1 && c.index("or", "xor") >= 0 {
			list[i] = "(" + list[i] + ")"
		}
	}
	return strings.Join(list, " and ")
}

// read adds a statement or subquery. ctes has the WITH queries that it can refer to.
func (q *Query) read(ts tokens, ctes map[string]tokens) error {
	if q.queries++; q.queries > maxQueries {
		return limitError(maxQueries, "subqueries")
	}
	ts, ctes = cutWith(ts.unwrap(), ctes)
	c, err := splitClauses(ts)
	if err != nil {
		return err
	}
	from, err := q.readFrom(c, ctes)
	if err != nil {
		return err
	}
	q.batched = q.batched || c.batched
	q.deletes = q.deletes || ts[0].is("delete")
	for _, item := range c.selected.split(",") {
		if item.has("(", "case", "||", "->", "->>", "#>", "#>>") {
			q.computed = append(q.computed, item.String())
		}
	}
	for _, assignment := range c.set.split(",") {
		if target := assignment.before("="); len(target) > 0 {
			if column := q.table.column(target[len(target)-1:]); column != nil {
				q.assigned, q.values = append(q.assigned, column.Name), append(q.values, assignment.after("="))
			}
		}
	}
	for _, condition := range append(c.where.conjuncts(), from.joinConditions...) {
		if err := q.readCondition(condition, from, ctes); err != nil {
			return err
		}
	}
	if len(q.order) > 0 { // a subquery has chosen the batch
		return nil
	}
	items := q.selectList(c)
	for _, term := range c.order.split(",") {
		if term, err = q.unqualify(resolvePosition(term, items), from.aliases); err != nil {
			return err
		}
		q.order = append(q.order, term)
	}
	return nil
}

// resolvePosition replaces the number in a term such as ORDER BY 1 with that item of the select list.
// The item must be short, like a column, because any number of terms can refer to it.
func resolvePosition(term tokens, items []tokens) tokens {
	const maxItem = 16 // tokens
	position, err := strconv.Atoi(term.before("asc", "desc", "nulls").String())
	if err != nil || position < 1 || position > len(items) || len(items[position-1]) > maxItem {
		return term
	}
	return slices.Concat(items[position-1], term[1:])
}

// selectList returns the known items of a select list, without aliases and with * expanded.
func (q *Query) selectList(c clauses) (items []tokens) {
	for _, item := range c.selected.split(",") {
		if !item.at(len(item) - 1).is("*") {
			items = append(items, item.before("as"))
			continue
		}
		if len(c.from) > 1 || !q.table.isNamed(c.from[0].qualifiedName()) { // the columns of a subquery are unknown
			break
		}
		for _, column := range q.table.Columns {
			items = append(items, tokens{{kind: quotedName, source: q.table.quote(column.Name), value: column.Name}})
		}
	}
	return items
}

func (q *Query) readCondition(condition tokens, from sources, ctes map[string]tokens) error {
	if subquery := q.batchSubquery(condition, ctes); subquery != nil {
		return q.read(subquery, ctes)
	}
	original := condition.String()
	condition, err := q.unqualify(condition, from.aliases)
	if err != nil {
		return err
	}
	if condition.String() != original && condition.readsWithoutAlias(q.table) { // the table's name would refer to the subquery's rows
		return outrider.WithHint(fmt.Errorf("the query's condition reads other rows of %s without an alias: %s", q.table.Name, original),
			"give the table an alias in the subquery, as in FROM "+q.table.Name+" other")
	}
	sides := condition.split("=")
	if len(sides) == 2 && len(sides[0]) == 1 && sides[0].String() == sides[1].String() && sides[0][0].kind != placeholder && (from.count > 1 || sides[0][0].kind == number) {
		return nil // the join with the batch, or 1 = 1
	}
	if takesLock(condition) {
		q.locks = append(q.locks, condition)
		return nil
	}
	if text := condition.String(); !q.seen[text] {
		q.conditions, q.seen[text] = append(q.conditions, condition), true
	}
	return q.checkCondition(condition)
}

func isLockFunction(t token) bool {
	name := strings.ToLower(t.value)
	return t.isName() && (strings.Contains(name, "advisory") || name == "get_lock")
}

// takesLock reports whether a condition is only the call of a lock function, or its comparison with a constant.
func takesLock(condition tokens) bool {
	call := condition.unwrap().before("=", "is")
	return isLockFunction(call.at(0)) && call.at(1).is("(") && call.closing(1) == len(call)-1 && len(condition.unwrap()) <= len(call)+2
}

// checkCondition refuses a condition that must not be evaluated outside the publisher.
func (q *Query) checkCondition(condition tokens) error {
	for i, t := range condition {
		if t.isName() && condition.at(i+1).is("(") && (isLockFunction(t) || slices.Contains([]string{"nextval", "sleep", "pg_sleep", "rand", "random"}, strings.ToLower(t.value))) {
			return outrider.WithHint(fmt.Errorf("the query's condition calls %s, whose result does not depend on the row alone", t.value),
				"a mapping can only select rows by their values; pass a query that selects the same rows without this function")
		}
	}
	return nil
}

// batchSubquery returns the subquery of a condition such as "id in (select id from outbox ...)", or nil.
func (q *Query) batchSubquery(condition tokens, ctes map[string]tokens) tokens {
	left, right := condition.before("in", "="), condition.after("in", "=")
	for _, wrapper := range []string{"any", "array"} {
		if right = right.unwrap(); right.at(0).is(wrapper) {
			right = right[1:]
		}
	}
	if right = right.unwrap(); !right.at(0).is("select", "with") || left.has("not") {
		return nil
	}
	// The subquery must select the compared columns themselves, and not an aggregate of them.
	lastName := func(ts tokens) string { return strings.ToLower(ts.at(len(ts) - 1).value) }
	selected, compared := right.after("select").before("from").split(","), left.unwrap().split(",")
	if !slices.EqualFunc(selected, compared, func(a, b tokens) bool { return lastName(a) == lastName(b) || lastName(a) == "*" }) {
		return nil
	}
	if column := q.table.column(left[max(len(left)-1, 0):]); column != nil && !column.Key && !column.Unique {
		return nil
	}
	if right.mentions(q.table) || slices.ContainsFunc(right, func(t token) bool { return t.isName() && ctes[strings.ToLower(t.value)] != nil }) {
		return right
	}
	return nil
}

// unqualify removes the aliases before column names. Within a subquery it replaces them with the
// table's name, because an unqualified column could belong to the subquery's table.
func (q *Query) unqualify(ts tokens, aliases []string) (out tokens, err error) {
	hasSubquery := ts.has("select")
	for i := 0; i < len(ts); i++ {
		parts := ts[i:].qualifiedName()
		last := len(parts) - 1
		if last < 1 || !slices.Contains(aliases, strings.ToLower(parts[last-1])) {
			out = append(out, ts[i])
			continue
		}
		name := ts[i+2*last]
		if q.table.column(tokens{name}) == nil {
			return nil, outrider.WithHint(fmt.Errorf("the query uses %s, but table %s has no column %s", ts[i:i+2*last+1], q.table.Name, name.value),
				"if this is JPQL or another query language, "+sqlHint)
		}
		if name.spaced = ts[i].spaced; hasSubquery {
			out = append(out, token{kind: quotedName, source: q.table.quote(q.table.Name), value: q.table.Name, spaced: name.spaced}, token{kind: symbol, source: "."})
			name.spaced = false
		}
		out, i = append(out, name), i+2*last
	}
	return out, nil
}

// cutWith removes a WITH clause, and returns its queries together with the outer ones.
func cutWith(ts tokens, outer map[string]tokens) (statement tokens, ctes map[string]tokens) {
	start := ts.index("select", "update", "delete", "insert")
	if !ts.at(0).is("with") || start < 0 {
		return ts, outer
	}
	ctes = map[string]tokens{}
	maps.Copy(ctes, outer)
	for _, cte := range ts[1:start].split(",") {
		body := cte.after("as")
		if open := slices.IndexFunc(body, func(t token) bool { return t.is("(") }); open >= 0 { // after MATERIALIZED
			ctes[strings.ToLower(cte[0].value)] = body[open:]
		}
	}
	return ts[start:], ctes
}

// Normalize returns a statement without comments and line breaks, and reports whether it reads or
// writes rows of the table. The statement can be truncated.
func Normalize(sql string, table Table) (string, bool) {
	ts, _ := tokenize(sql[:min(len(sql), maxBytes)], table.Dialect) // the tokens before an error suffice
	for i, t := range ts {                                          // a digest has a space after each token, and writes CURRENT_TIMESTAMP as NOW
		ts[i].spaced = t.spaced && !t.is(".", ",", ")") && !ts.at(i-1).is(".", "(")
		if table.Dialect == outrider.MySQL && t.source == "NOW" && !ts.at(i+1).is("(") {
			ts[i].source = "CURRENT_TIMESTAMP"
		}
	}
	return ts.String(), ts.at(0).is("select", "insert", "update", "delete", "with", "merge", "replace") && ts.mentions(table)
}

func (ts tokens) mentions(table Table) bool {
	for i, t := range ts {
		if t.is("from", "join", "update", "into", "using", "only") && table.isNamed(ts[i+1:].qualifiedName()) {
			return true
		}
	}
	return false
}

// readsWithoutAlias reports whether the tokens read the table without giving it an alias.
func (ts tokens) readsWithoutAlias(table Table) bool {
	for i, t := range ts {
		name := ts[i+1:].qualifiedName()
		if next := ts.at(i + 2*len(name)); t.is("from", "join") && table.isNamed(name) &&
			(!next.isName() || next.is(clauseKeywords...) || next.is("on", "using", "join", "inner", "left", "right", "cross", "group")) {
			return true
		}
	}
	return false
}

// qualifiedName returns the parts of the name at the start of the tokens. The longest valid name is
// DATABASE.SCHEMA.TABLE.COLUMN.
func (ts tokens) qualifiedName() (parts []string) {
	for i := 0; ts.at(i).isName() && len(parts) < 4; i += 2 {
		if parts = append(parts, ts[i].value); !ts.at(i + 1).is(".") {
			break
		}
	}
	return parts
}
