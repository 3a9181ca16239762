package myorder

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A stray is a row that has an ID below the end of the order but never got a position, because it
// was inserted with an explicit or reused ID. It is newer than every event that had a position when
// the order passed its ID.

const (
	sweepRows    = 5000
	maxSweepRows = 100000
	maxMarks     = 1000
)

// Strays returns the strays among the first limit rows above an ID, whether or not a sweep has
// reached them. It can omit those that are already recorded in outbox_stream_strays.
func (v View) Strays(q sqldb.Querier, after int64, limit int) ([]int64, error) {
	if after >= v.High {
		return nil, nil
	}
	strays, _, err := v.findStrays(q, after, limit)
	return strays, err
}

// findStrays examines up to limit rows above an ID. It returns the strays and the last ID that it
// covered, which is v.High at the end of the table.
func (v View) findStrays(q sqldb.Querier, after int64, limit int) (strays []int64, last int64, err error) {
	err = q.Row([]any{&last}, `select coalesce((select id from outbox_events force index (primary)
		where id > ? and id <= ? order by id limit 1 offset ?), ?)`, after, v.High, limit-1, v.High)
	if err != nil {
		return nil, 0, err
	}
	var newest strings.Builder
	covered := after
	err = q.Rows(func(r *sql.Rows) error {
		var high, at int64
		err := r.Scan(&high, &at)
		if covered < last {
			fmt.Fprintf(&newest, " when id <= %d then %s", high, timestamp(at))
			covered = high
		}
		return err
	}, `select high, newest_at from outbox_stream_marks where high > ? order by high`, after)
	if err != nil {
		return nil, 0, err
	}
	strays, err = queryIDs(q, fmt.Sprintf(`select id from outbox_events e force index (primary)
		where id > %[1]d and id <= %[2]d and created_at > case %[3]s when true then %[4]s end and created_at <= %[5]s
			and (created_at > %[4]s or not exists (select 1 from outbox_stream_late l where l.id = e.id))
		order by id`, after, last, newest.String(), timestamp(v.newestAt), latestCredible))
	return slices.DeleteFunc(strays, v.Pending), last, err
}

func timestamp(microseconds int64) string {
	return fmt.Sprintf("timestampadd(microsecond, %d, timestamp '1970-01-01 00:00:00.000000')", microseconds)
}

// sweep examines the next rows of the table, records the strays among them, and returns those that
// were not known. It starts again after the last row.
func (v View) sweep(t *sqldb.Tx) (found []int64, err error) {
	var after, marked int64
	err = t.Row([]any{&after, &marked}, `select swept_id, coalesce((select max(high) from outbox_stream_marks), 0)
		from outbox_stream where singleton = 1`)
	if err != nil || after > v.High {
		return nil, err
	}
	// The sweep has to be faster than the application, or it would never start again.
	strays, last, err := v.findStrays(t, after, int(min(sweepRows+2*max(v.High-marked, 0), maxSweepRows)))
	if err != nil {
		return nil, err
	}
	if len(strays) > 0 {
		n, err := t.Exec(`insert ignore into outbox_stream_strays (id) values (` + strings.ReplaceAll(list(strays), ",", "),(") + `)`)
		if err != nil {
			return nil, err
		}
		if n > 0 {
			found = strays
		}
	}
	if err := deleteOrphans(t, after, last); err != nil {
		return found, err
	}
	if err := v.mark(t, marked, after, last); err != nil {
		return found, err
	}
	if last == v.High {
		last = 0
	}
	if last != after {
		_, err = t.Exec(`update outbox_stream set swept_id = ? where singleton = 1`, last)
	}
	return found, err
}

// mark records the current end, and deletes the marks of the rows that were just examined. Those rows
// then fall under a later mark, which loses nothing because the strays up to now are recorded.
func (v View) mark(t *sqldb.Tx, marked, after, last int64) error {
	if v.High <= marked {
		return nil
	}
	if _, err := t.Exec(`insert ignore into outbox_stream_marks (high, newest_at) values (?, ?)`, v.High, v.newestAt); err != nil {
		return err
	}
	var excess int64
	err := t.Row([]any{&excess}, `select coalesce((select high from outbox_stream_marks order by high desc limit 1 offset ?), 0)`, maxMarks)
	if err != nil {
		return err
	}
	_, err = t.Exec(`delete from outbox_stream_marks where high > ? and high <= ? and high < ? or high <= ?`, after, last, marked, excess)
	return err
}

// deleteOrphans deletes the positions of late events that have been deleted.
func deleteOrphans(t *sqldb.Tx, after, last int64) error {
	ids, err := queryIDs(t, `select l.id from (select id from outbox_stream_late where id > ? and id <= ? order by id limit ?) l
		where not exists (select 1 from outbox_events e where e.id = l.id)`, after, last, maxSweepRows)
	if err == nil && len(ids) > 0 {
		_, err = t.Exec(`delete from outbox_stream_late where id in (` + list(ids[:min(len(ids), sweepRows)]) + `)`)
	}
	return err
}

func strayWarning(n int64, examples []int64) string {
	return fmt.Sprintf("rows of outbox_events were inserted with an ID that relays had already passed, and may not be delivered (%d in total, such as %s); "+
		"leave the id column to the database, and to deliver these rows, stop all relays and preview the repair: outrider rebase --force --dry-run", n, list(examples[:min(len(examples), 5)]))
}
