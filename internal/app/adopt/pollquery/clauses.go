package pollquery

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// clauses are the parts of one SELECT, UPDATE or DELETE.
type clauses struct {
	selected, set, where, order tokens
	from                        []tokens // tables and subqueries, with their aliases and join conditions
	batched                     bool
}

// clauseKeywords end a FROM, WHERE or ORDER BY clause.
var clauseKeywords = []string{"where", "order", "limit", "fetch", "for", "returning"}

func splitClauses(ts tokens) (c clauses, err error) {
	if i := ts.index("union", "intersect", "except", "group", "having"); i >= 0 {
		return c, outrider.WithHint(fmt.Errorf("the query uses %s, which a mapping cannot express", strings.ToUpper(ts[i].source)),
			"write the pending condition as one WHERE clause")
	}
	// These words are also names of columns, unless the expected token follows.
	for _, i := range slices.Backward(ts.outer()) {
		next := ts.at(i + 1)
		if ts[i].is("lock") && next.is("in") && ts.at(i+2).is("share") || ts[i].is("offset") && (next.kind == number || next.kind == placeholder) {
			c.batched, ts = true, ts[:i]
		}
	}
	head := ts.before(clauseKeywords...)
	var from []tokens
	switch first := ts.at(0); {
	case first.is("select"):
		c.selected, from = head[1:].before("from"), []tokens{head.after("from")}
	case first.is("update"):
		c.set, from = head.after("set").before("from"), []tokens{head[1:].before("set"), head.after("from")}
	case first.is("delete"):
		from = []tokens{head.after("from")}
	case first.is("from"):
		return c, outrider.WithHint(errors.New("the query is JPQL or HQL, not SQL"), sqlHint)
	default:
		return c, outrider.WithHint(fmt.Errorf("the query must be a SELECT, UPDATE or DELETE statement, but it begins with %q", first.source), sqlHint)
	}
	for _, list := range from {
		for _, item := range list.split(",", "join", "straight_join") {
			if using := item.after("using"); len(using) > 0 && (!using[0].is("(") || using.at(1).is("select")) { // DELETE ... USING
				c.from, item = append(c.from, item.before("using")), using
			}
			c.from = append(c.from, item.before("using", "inner", "left", "right", "full", "cross", "natural"))
		}
	}
	if len(c.from) == 0 {
		return c, errors.New("the query names no table")
	}
	c.where = ts.after("where").before(clauseKeywords...)
	if order := ts.after("order"); order.at(0).is("by") {
		c.order = order[1:].before(clauseKeywords...)
	}
	if ts.index("where") >= 0 && (len(c.where) == 0 || slices.ContainsFunc(c.where.split("and", "or"), func(part tokens) bool { return len(part.unwrap()) == 0 })) {
		return c, errors.New("the query's WHERE clause is incomplete")
	}
	c.batched = c.batched || ts.index("limit", "fetch", "for") >= 0
	return c, nil
}

// sources describes a FROM clause in which every item has rows of the table.
type sources struct {
	count          int
	aliases        []string // in lower case
	joinConditions []tokens
}

// readFrom reads the subqueries and WITH queries in a FROM clause. It refuses other tables, and a
// join that does more than match the table with a batch of its own rows.
func (q *Query) readFrom(c clauses, ctes map[string]tokens) (sources, error) {
	from, direct := sources{count: len(c.from)}, 0
	for _, item := range c.from {
		from.joinConditions = append(from.joinConditions, item.after("on").conjuncts()...)
		if item = item.before("on"); item.at(0).is("only", "lateral") {
			item = item[1:]
		}
		name := item.qualifiedName()
		end := max(2*len(name)-1, item.closing(0)+1)
		alias := item[end:].before("force", "use", "ignore", "indexed")
		if len(alias) > 0 {
			from.aliases = append(from.aliases, strings.ToLower(alias[len(alias)-1].value))
		} else if len(name) > 0 {
			from.aliases = append(from.aliases, strings.ToLower(name[len(name)-1]))
		}
		var err error
		switch key := strings.ToLower(strings.Join(name, ".")); {
		case item.at(0).is("("):
			err = q.read(item[:end], ctes)
		case ctes[key] != nil:
			others := maps.Clone(ctes)
			delete(others, key)
			err = q.read(ctes[key], others)
		case len(alias) > 0 && (c.selected.String() == alias[len(alias)-1].source && !q.table.isNamed(name) || c.selected.at(0).is("new")):
			err = outrider.WithHint(fmt.Errorf("the query appears to be JPQL: it selects the entity %s", item[:end]), sqlHint)
		case q.table.isNamed(name) && direct == 0:
			direct++
		case len(c.from) > 1:
			err = outrider.WithHint(fmt.Errorf("the query joins %s, but a mapping describes one table", item[:end]),
				"write the join as a condition, which becomes where: WHERE EXISTS (SELECT 1 FROM ...)")
		default:
			err = outrider.WithHint(fmt.Errorf("the query reads %s, not table %s", item[:end], q.table.Name), "check --table; if this is JPQL, "+sqlHint)
		}
		if err != nil {
			return from, err
		}
	}
	return from, nil
}
