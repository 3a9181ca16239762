package tasks

import (
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// groupsPerQuery keeps a query within SQLite's limit of 500 terms in a union.
const groupsPerQuery = 200

// spelling returns the same value for the group names that the database considers equal.
func (r readyTasks) spelling(group string) string {
	if r.o.Kind() == outrider.MySQL {
		return state.GroupOf(group)
	}
	return group
}

// highestPriority selects the highest priority of a task that does not exceed a limit.
func (r readyTasks) highestPriority(limit int) lookup[int] {
	return lookup[int]{query: `select priority from ` + r.from + ` and priority <= ? order by priority desc limit ?`, args: r.with(limit), scan: scanValue[int]}
}

// groupsAfter selects the groups that follow a group, in descending order, and reads one index entry
// for each. It continues with the first group after the last, so the result can repeat itself.
func (r readyTasks) groupsAfter(priority int, after string) lookup[string] {
	groups, first := `(select group_key from `+r.from+` and priority = ?`, ` order by group_key desc limit 1)`
	next := func(group string) string {
		return `coalesce(` + groups + ` and group_key < ` + group + first + `, ` + groups + first + `)`
	}
	startArgs, nextArgs := slices.Concat(r.with(priority, after), r.with(priority)), slices.Concat(r.with(priority), r.with(priority))
	l := lookup[string]{args: slices.Concat(startArgs, nextArgs), scan: scanValue[string],
		query: `with recursive turns (name, origin, n) as (select ` + next(`?`) + `, cast(null as text), 1 union all select ` + next(`turns.name`) +
			`, coalesce(origin, name), n + 1 from turns where name is not null and (origin is null or name <> origin) and n < ?)
			select name from turns where name is not null order by n`}
	if r.o.Kind() != outrider.MySQL {
		return l
	}
	// MySQL cannot begin an index range at a value from an outer query, but it can at a variable.
	l.statements = func(scan func(*sql.Rows) error, limit int) (err error) {
		for i, group, args := 0, `?`, startArgs; i < limit && err == nil; i, group, args = i+1, `@outrider_group`, nextArgs {
			if _, err = r.t.Exec(`select `+next(group)+` into @outrider_group`, args...); err == nil {
				err = r.t.Queue(scan, `select @outrider_group from dual where @outrider_group is not null`)
			}
		}
		return err
	}
	return l
}

// lockShares locks and reads the first unlocked tasks of some groups: each one's share in each range of dueOrder.
func (r readyTasks) lockShares(priority int, turns []*turn) (claims []*claim, _ error) {
	var all []*result[*claim]
	for chunk := range slices.Chunk(turns, groupsPerQuery) {
		rows, args := r.shares(priority, chunk)
		all = append(all, readingLocked(r.t, r.o, `(`+rows+`) locked`+r.o.Records.Join+` limit ?`, args).queue(r.t, 2*maxBatch))
	}
	for _, result := range all {
		if err := result.wait(r.t); err != nil {
			return nil, err
		}
		claims = append(claims, result.rows...)
	}
	return claims, nil
}

// shares returns the query of lockShares, for lockedColumns.
func (r readyTasks) shares(priority int, turns []*turn) (query string, args []any) {
	bothRanges := func(group, share string) string {
		var branches []string
		for _, inRange := range []string{r.untimedRange, r.timedRange} {
			branch := `(select ` + lockedColumns(r.o) + ` from ` + r.from + ` and priority = ? and group_key = ` + group + inRange + ` limit ` + share + r.o.SkipLocked() + `)`
			if r.o.Kind() != outrider.MySQL {
				branch = `select * from ` + branch + ` branch`
			}
			branches = append(branches, branch)
		}
		return strings.Join(branches, ` union all `)
	}
	if r.o.Kind() == outrider.Postgres {
		groups, shares := make([]string, len(turns)), make([]int64, len(turns))
		for i, x := range turns {
			groups[i], shares[i] = x.group, int64(x.share)
		}
		return `select branches.* from unnest((select ?::text[]), (select ?::bigint[])) turns (name, share), lateral (` + bothRanges(`turns.name`, `turns.share`) + `) branches`,
			slices.Concat([]any{groups, shares}, r.with(priority), r.with(priority))
	}
	for _, x := range turns {
		ofRange := r.with(priority, x.group, x.share)
		args = append(append(args, ofRange...), ofRange...)
	}
	return strings.Join(slices.Repeat([]string{bothRanges(`?`, `?`)}, len(turns)), ` union all `), args
}
