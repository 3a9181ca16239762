package myorder

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A barrier finds the IDs that no statement can still write. A statement gets its IDs before it
// writes its rows, and in between nothing in the table shows them.
//
// The barrier uses no clock. The TIME column of the process list follows SET timestamp on MySQL, and
// restarts within a stored function on MariaDB.
type barrier struct {
	// passed is the ID up to which every statement that got an ID has ended.
	passed int64
	// next becomes passed once each connection in waiting has been seen idle.
	next    int64
	waiting map[int64]bool
	// stalled reports that the connections in waiting were running in more than one observation.
	stalled bool
	// obstacle is the reason why the last observation could provide no evidence, or nil.
	obstacle error
}

var errReplicating = outrider.WithHint(errors.New("the server applies changes from another server, which may insert events with lower IDs, so the relay cannot close gaps in the row IDs"),
	"stop replication into this server, or, if no other server ever inserts into outbox_events, run: UPDATE outbox_stream SET sole_writer = 1")

// observe examines the running statements once.
func (b *barrier) observe(t *sqldb.Tx, s server) error {
	var highest int64
	var soleWriter bool
	err := t.Row([]any{&highest, &soleWriter}, `select greatest(top_id, coalesce((select max(id) from outbox_events), 0)), sole_writer
		from outbox_stream where singleton = 1`)
	if err != nil {
		return err
	}
	// Every ID up to highest was allocated before the following statements begin.
	a, err := readActivity(t)
	switch {
	case errors.Is(err, ErrNoProcess):
		*b = barrier{obstacle: err}
		return nil
	case err != nil:
		return err
	case a.replicating && !soleWriter && (a.foreign || !s.inGroup()):
		*b = barrier{obstacle: errReplicating}
		return nil
	}
	b.obstacle = nil
	b.update(highest, a.running)
	if b.passed < highest {
		unused, err := s.tableUnused(t)
		if err != nil {
			return err
		}
		if unused {
			*b = barrier{passed: highest}
		}
	}
	return nil
}

func (b *barrier) update(highest int64, running map[int64]bool) {
	maps.DeleteFunc(b.waiting, func(id int64, _ bool) bool { return !running[id] })
	if b.stalled = len(b.waiting) > 0; b.stalled {
		return
	}
	b.passed = max(b.passed, b.next)
	b.next, b.waiting = highest, running
	if len(running) == 0 {
		b.passed = highest
	}
}

// explain describes what keeps gaps open.
func (b *barrier) explain() string {
	if b.obstacle != nil {
		return withHint(b.obstacle)
	}
	text := "end the open or prepared transactions that have inserted events (see information_schema.innodb_trx and XA RECOVER)"
	if b.stalled {
		ids := slices.Sorted(maps.Keys(b.waiting))
		text += fmt.Sprintf(", and any long statement of connections %s (see SHOW PROCESSLIST)", list(ids[:min(len(ids), 10)]))
	}
	return text
}

func withHint(err error) string { return err.Error() + "; " + outrider.Hint(err) }
