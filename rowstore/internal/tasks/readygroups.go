package tasks

import (
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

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

// firstGroup returns a subquery for the first group of a priority that satisfies a condition.
func (r readyTasks) firstGroup(where string) string {
	return `(select group_key from ` + r.from + ` and priority = ?` + where + ` order by group_key desc limit 1)`
}

// groupsAfter selects the groups that follow a group, in descending order, and reads one index entry
// for each. It continues with the first group after the last, so the result can repeat itself.
func (r readyTasks) groupsAfter(priority int, after string) lookup[string] {
	next := func(group string) string {
		return `coalesce(` + r.firstGroup(` and group_key < `+group) + `, ` + r.firstGroup(``) + `)`
	}
	l := lookup[string]{scan: scanValue[string], args: slices.Concat(r.with(priority, after), slices.Repeat(r.with(priority), 3)),
		query: `with recursive turns (name, origin, n) as (select ` + next(`?`) + `, cast(null as text), 1 union all select ` + next(`turns.name`) +
			`, coalesce(origin, name), n + 1 from turns where name is not null and (origin is null or name <> origin) and n < ?)
			select name from turns where name is not null order by n`}
	if r.o.Kind() == outrider.MySQL {
		l.statements = func(scan func(*sql.Rows) error, limit int) error { return r.queueGroups(scan, priority, after, limit) }
	}
	return l
}

// queueGroups is groupsAfter for MySQL, which can begin an index range at a variable, but not at a value from an
// outer query. After the last group, the variable is NULL for one step.
func (r readyTasks) queueGroups(scan func(*sql.Rows) error, priority int, after string, limit int) error {
	where, args := ` and group_key < ?`, r.with(priority, after)
	for range limit + 1 {
		if _, err := r.t.Exec(`select `+r.firstGroup(where)+` into @outrider_group`, args...); err != nil {
			return err
		}
		if err := r.t.Queue(scan, `select @outrider_group from dual where @outrider_group is not null`); err != nil {
			return err
		}
		where, args = ` and (@outrider_group is null or group_key < @outrider_group)`, r.with(priority)
	}
	return nil
}

// lockShares locks and reads the first unlocked tasks of some groups: each one's share in each range of dueOrder.
func (r readyTasks) lockShares(priority int, turns []*turn) ([]*claim, error) {
	if len(turns) == 0 {
		return nil, nil
	}
	shares := r.sharesByUnion
	switch r.o.Kind() {
	case outrider.Postgres:
		shares = r.sharesByJoin
	case outrider.SQLite:
		shares = r.sharesByID
	default:
	}
	from, args := shares(priority, turns)
	return readingLocked(r.t, r.o, from+` limit ?`, args).first(r.t, 2*maxBatch)
}

// inBothRanges returns a subquery for each range of dueOrder, which locks a share of a group. The other
// arguments are SQL. Its first placeholders take readyTasks.args and the priority.
func (r readyTasks) inBothRanges(columns, group, share string) (untimed, timed string) {
	start, end := `(select `+columns+` from `+r.from+` and priority = ? and group_key = `+group, ` limit `+share+r.o.SkipLocked()+`)`
	return start + r.untimedRange + end, start + r.timedRange + end
}

// sharesByJoin returns the FROM clause of lockShares for PostgreSQL, whose text does not depend on the groups.
func (r readyTasks) sharesByJoin(priority int, turns []*turn) (from string, args []any) {
	groups, shares := make([]string, len(turns)), make([]int64, len(turns))
	for i, x := range turns {
		groups[i], shares[i] = x.group, int64(x.share)
	}
	untimed, timed := r.inBothRanges(lockedColumns(r.o), `turns.name`, `turns.share`)
	return `unnest((select ?::text[]), (select ?::bigint[])) turns (name, share),
			lateral (select * from ` + untimed + ` untimed where available_at is null union all select * from ` + timed + ` timed) locked` + r.o.Records.Join,
		slices.Concat([]any{groups, shares}, r.with(priority), r.with(priority))
}

// sharesByUnion returns it for MySQL and MariaDB.
func (r readyTasks) sharesByUnion(priority int, turns []*turn) (from string, args []any) {
	untimed, timed := r.inBothRanges(lockedColumns(r.o), `?`, `?`)
	var branches []string
	for _, x := range turns {
		branches, args = append(branches, untimed, timed), append(args, slices.Repeat(r.with(priority, x.group, x.share), 2)...)
	}
	return `(` + strings.Join(branches, ` union all `) + `) locked`, args
}

// sharesByID returns it for SQLite, which is slow to compile a long union, and cannot take a limit from an outer query.
func (r readyTasks) sharesByID(priority int, turns []*turn) (from string, args []any) {
	byShare := map[int][]any{}
	for _, x := range turns {
		byShare[x.share] = append(byShare[x.share], x.group)
	}
	untimed, timed := r.inBothRanges(`id`, `turns.column1`, `?`)
	var branches []string
	for share, groups := range byShare {
		for _, ids := range []string{untimed, timed} {
			branches = append(branches, `select chosen.id from (values `+sqldb.Placeholders(len(groups), 1)+`) turns cross join `+r.o.Quoted+` chosen on chosen.id in `+ids)
			args = slices.Concat(args, groups, r.with(priority, share))
		}
	}
	return r.o.ByID + ` where id in (` + strings.Join(branches, ` union all `) + `)`, args
}
