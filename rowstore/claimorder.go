package rowstore

import (
	"cmp"
	"database/sql"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// cutClaim takes a term of Table.ClaimOrder apart: COLUMN, COLUMN desc, COLUMN nulls last. nulls
// is empty where the database decides.
func cutClaim(term string) (column string, desc bool, nulls string) {
	column = strings.TrimSpace(term)
	cut := func(word string) bool {
		at := len(column) - len(word)
		if at <= 0 || !strings.EqualFold(column[at:], word) {
			return false
		}
		column = strings.TrimSpace(column[:at])
		return true
	}
	for _, n := range []string{"first", "last"} {
		if cut(" nulls " + n) {
			nulls = n
		}
	}
	desc = cut(" desc")
	if !desc {
		cut(" asc")
	}
	return column, desc, nulls
}

// claimOrder are the terms of Table.ClaimOrder, to sort by.
func (e *events) claimOrder() string {
	var sort strings.Builder
	for _, term := range e.ClaimOrder {
		name, desc, nulls := cutClaim(term)
		column := e.table + `.` + e.col(name)
		if e.kind == outrider.MySQL && nulls != "" && (nulls == "last") != desc { // it has no word for it, and puts them first
			sort.WriteString(column + ` is null`)
			if nulls == "first" {
				sort.WriteString(` desc`)
			}
			sort.WriteString(`, `)
		}
		for _, expression := range e.sortTerms(e.columns[name], column) {
			sort.WriteString(expression)
			if desc {
				sort.WriteString(` desc`)
			}
			if e.kind != outrider.MySQL && nulls != "" {
				sort.WriteString(` nulls ` + nulls)
			}
			sort.WriteString(`, `)
		}
	}
	return sort.String()
}

// nextClaim is next in the order that the table's owners have named.
func (q *Tasks) nextClaim(t *tx, kind string) (id place, again bool, err error) {
	sort := q.claimOrder()
	of, args := q.ofType(kind)
	due := of + ` and (` + q.table + `.` + q.col(q.since) + ` is null or ` + q.compareTime(q.since, `<=`, `?`) + `)`
	var ids []place
	for _, status := range q.pendingRanges() {
		if id, err = q.firstFree(t, sort, status+due, append(slices.Clone(args), -storekit.CeilMicros(q.restFrom()))); err != nil {
			return "", false, err
		}
		ids = append(ids, id)
	}
	left, err := q.firstFree(t, sort, q.hand+of+` and `+q.compareTime(q.ClaimedAt, `<=`, `?`), append(args, -storekit.CeilMicros(q.StuckAfter)))
	ids = slices.DeleteFunc(append(ids, left), func(id place) bool { return id == "" })
	if err != nil || len(ids) < 2 {
		return cmp.Or(ids...), left != "", err
	}
	in, list := q.in(ids)
	id, _, err = q.first(t, q.ClaimedAt, sort, in, list...)
	return id, id == left, err
}

// firstFree locks the first row of some that nobody else has locked. They are looked for without
// locks, and locked one by one: MySQL locks all that it sorts, so that others would find none.
func (q *Tasks) firstFree(t *tx, sort, where string, args []any) (id place, err error) {
	for n := 16; ; n *= 4 {
		var ids []place
		p := q.placeDest()
		dest := p.dest()
		err := t.rows(func(r *sql.Rows) error {
			err := r.Scan(dest...)
			ids = append(ids, p.place())
			return err
		}, `select `+q.places()+` from `+q.events.scan+` where `+where+` order by `+sort+q.inOrder()+` limit `+strconv.Itoa(n), args...)
		if err != nil || len(ids) == 0 {
			return "", err
		}
		for i := range ids {
			in, list := q.in(ids[i : i+1])
			id, _, err = q.first(t, q.since, ``, q.those(in, where), slices.Concat(list, args)...)
			if err != nil || id != "" {
				return id, err
			}
		}
		if len(ids) < n || n > most {
			return "", nil
		}
	}
}
