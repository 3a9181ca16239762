package batches

import (
	"context"
	"database/sql"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// keepEnded is the shortest time for which a batch that has ended keeps its name.
	keepEnded     = 24 * time.Hour
	pruneInterval = 10 * time.Minute
)

// pruner deletes the rows of batches that have ended, once retention has deleted all their members. A
// name can then be used again without inheriting old members.
type pruner struct {
	dueAt time.Time
	from  int64 // the value of ended_at at which the next page begins
}

// runIfDue examines one page. The next one is due at once if this one had rows to delete.
func (p *pruner) runIfDue(ctx context.Context, o *state.Outbox) error {
	if time.Now().Before(p.dueAt) {
		return nil
	}
	p.dueAt = time.Now().Add(pruneInterval)
	var empty []string
	var read int
	err := o.Background.Rows(ctx, func(r *sql.Rows) error {
		var name string
		var member sql.NullInt64
		err := r.Scan(&name, &p.from, &member)
		if read++; !member.Valid {
			empty = append(empty, name)
		}
		return err
	}, `select name, ended_at, `+o.Batches.AnyMember()+` from {batches} b
		where ended_at >= ? and ended_at < `+o.NowPlus(-keepEnded)+` order by ended_at limit `+strconv.Itoa(sweepPage), p.from)
	if read < sweepPage {
		p.from = 0
	}
	if err != nil || len(empty) == 0 {
		return err
	}
	err = o.Background.Write(ctx, func(t *state.Tx) error {
		in, args := o.Batches.Named(empty)
		_, err := t.Exec(`delete from {batches} where ended_at < `+o.NowPlus(-keepEnded)+` and `+in, args...)
		return err
	})
	if err == nil && read == sweepPage {
		p.dueAt = time.Time{}
	}
	return err
}
