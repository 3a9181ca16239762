package opsdb

import (
	"context"
	"database/sql"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// Inbox reads and expires the entries of the inbox.
type Inbox struct{ *database }

const expiredInbox = ` from inbox_events where handled_at < {seconds ago}`

func wholeSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }

// Count counts the inbox entries that are older than keep.
func (d Inbox) Count(ctx context.Context, keep time.Duration) (n int64, err error) {
	err = d.db.QueryRowContext(ctx, d.render(`select count(*)`+expiredInbox), wholeSeconds(keep)).Scan(&n)
	return n, err
}

// Delete deletes up to limit inbox entries that are older than keep. Unlike
// inbox.Clean, it deletes one batch, which the caller can fence and pace.
func (d Inbox) Delete(ctx context.Context, tx *sql.Tx, keep time.Duration, limit int) (int64, error) {
	const batch = expiredInbox + ` order by handled_at limit ?`
	query := `delete from inbox_events where (consumer, event_id) in (select consumer, event_id` + batch + `)`
	if d.dialect == outrider.MySQL {
		query = `delete` + batch
	}
	return d.exec(ctx, tx, query, wholeSeconds(keep), limit)
}

// Consumers returns up to limit consumer names. It runs one query for each, because a single
// query would read the whole table on some databases.
func (d Inbox) Consumers(ctx context.Context, limit int) ([]string, error) {
	var names []string
	for last := ""; len(names) < limit; last = names[len(names)-1] {
		next, err := selectRows(ctx, d.database, func(name *string) []any { return []any{name} },
			`select consumer from inbox_events where consumer > ? order by consumer limit 1`, last)
		if err != nil || len(next) == 0 {
			return names, err
		}
		names = append(names, next[0])
	}
	return names, nil
}

// CountHandled counts, for each of some consumers, the event IDs that it has handled. An ID counts as often as it is given.
func (d Inbox) CountHandled(ctx context.Context, consumers, eventIDs []string) (map[string]int64, error) {
	if len(consumers) == 0 {
		return nil, nil
	}
	given, counts := map[string]int64{}, map[string]int64{}
	for _, id := range eventIDs {
		given[id]++
	}
	for chunk := range slices.Chunk(slices.Sorted(maps.Keys(given)), maxList) {
		var args []any
		for _, name := range consumers { // inList would shorten a long name
			args = append(args, name)
		}
		query := `select consumer, event_id from inbox_events where consumer in (?` + strings.Repeat(`, ?`, len(consumers)-1) + `) and event_id in `
		query += inList(&args, chunk)
		entries, err := selectRows(ctx, d.database, func(e *[2]string) []any { return []any{&e[0], &e[1]} }, query, args...)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			counts[e[0]] += given[e[1]]
		}
	}
	return counts, nil
}
