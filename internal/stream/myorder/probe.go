package myorder

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A probe finds the parts of gaps in which no transaction, open, prepared or committed, has a row.
type probe struct {
	t       *sqldb.Tx
	conn    *sql.Conn
	mariaDB bool
	// budget is the number of statements that the probe can still run. Gaps that it has not examined by
	// then stay open.
	budget int
	// examined is the last ID of the dirty reads.
	examined int64
}

const (
	probeStatements = 64
	probeRows       = 1000
	probeGaps       = 8 * gapsPerStatement
)

// empty returns the empty parts of open. Only the locking read is evidence, because a dirty read
// misses a row that its transaction has deleted and can restore by ROLLBACK TO SAVEPOINT. The dirty
// read excludes the occupied parts first, since a single locked row fails the whole locking read.
func (p *probe) empty(open gaps) (gaps, error) {
	candidates, err := p.unoccupied(open[:min(len(open), probeGaps)])
	if err != nil {
		return nil, err
	}
	return p.unlocked(candidates)
}

func (p *probe) unoccupied(open gaps) (free gaps, err error) {
	tx, err := p.conn.BeginTx(p.t.Ctx, &sql.TxOptions{Isolation: sql.LevelReadUncommitted})
	if err != nil {
		return nil, err
	}
	defer tx.Rollback() // has no effect after the commit
	for ; len(open) > 0 && p.budget > probeStatements/2; p.budget-- {
		ids, err := open.find(p.t.DB.On(p.t.Ctx, tx), "asc", probeRows)
		if err != nil {
			return nil, err
		}
		examined := open
		if len(ids) == probeRows {
			examined = open[:open.search(ids[len(ids)-1])+1]
		}
		free = append(free, examined.without(occupied(examined, ids, len(ids) == probeRows))...)
		open, p.examined = open[len(examined):], examined[len(examined)-1].last
	}
	return free, tx.Commit()
}

// occupied returns the ranges of open that stay open because of the rows with the given IDs. If the
// list is truncated, the last gap can have more rows. A gap is split only if that makes it cheaper.
func occupied(open gaps, ids []int64, truncated bool) (keep gaps) {
	for i, g := range open {
		n, _ := slices.BinarySearch(ids, g.last+1)
		if n == 0 {
			continue
		}
		rows := ranges(ids[:n])
		if truncated && i == len(open)-1 || len(rows) > (gaps{g}).cost() {
			rows = gaps{{ids[0], g.last, 0}}
		}
		keep, ids = append(keep, rows...), ids[n:]
	}
	return keep
}

// unlocked returns the candidates in which a locking read finds neither a row nor a lock.
func (p *probe) unlocked(candidates gaps) (gaps, error) {
	if len(candidates) == 0 || p.budget <= 0 {
		return nil, nil
	}
	p.budget--
	ids, ok, err := lockIDs(p.t, p.mariaDB, candidates.condition("id"), 1)
	switch {
	case err != nil:
		return nil, err
	case ok && len(ids) == 0:
		return candidates, nil
	}
	var halves [2]gaps
	if g := candidates[0]; len(candidates) > 1 {
		halves = [2]gaps{candidates[:len(candidates)/2], candidates[len(candidates)/2:]}
	} else if g.omitted() > rowsPerRange {
		middle := g.first + (g.last-g.first)/2
		halves = [2]gaps{g.within(g.first, middle), g.within(middle+1, g.last)}
	}
	first := rand.IntN(2) // so that the budget does not always run out in the same place
	for _, i := range []int{first, 1 - first} {
		if halves[i], err = p.unlocked(halves[i]); err != nil {
			return nil, err
		}
	}
	return slices.Concat(halves[0], halves[1]), nil
}

// lockIDs returns the IDs that match a condition; ok is false if a transaction has locked a row in
// its ranges. Under READ COMMITTED it takes no gap locks, so it does not block an INSERT.
func lockIDs(t *sqldb.Tx, mariaDB bool, condition string, limit int) (ids []int64, ok bool, err error) {
	lock := "for share nowait"
	if mariaDB {
		lock = "lock in share mode nowait"
	}
	ids, err = selectIDs(t, condition, fmt.Sprintf("limit %d %s", limit, lock))
	if sqldb.IsMySQLError(err, codeNoWait) || sqldb.IsLockTimeout(err) {
		return nil, false, nil
	}
	return ids, err == nil, err
}

func selectIDs(q sqldb.Querier, condition, suffix string) ([]int64, error) {
	return queryIDs(q, `select `+wideRanges+` id from outbox_events force index (primary) where `+condition+` order by id `+suffix)
}

// wideRanges keeps MySQL from scanning the table when a condition has thousands of ranges.
const wideRanges = `/*+ SET_VAR(range_optimizer_max_mem_size = 0) */`

func queryIDs(q sqldb.Querier, query string, args ...any) (ids []int64, err error) {
	err = q.Rows(func(r *sql.Rows) error {
		var id int64
		err := r.Scan(&id)
		ids = append(ids, id)
		return err
	}, query, args...)
	return ids, err
}
