// Package pauses lets relays and task workers follow the pauses in outbox_pauses, and report which
// of them they have applied. Task workers cannot use package ops, which is above the stores.
package pauses

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

// timeout bounds a call, so that a lock or a dead connection cannot stall a follower.
const timeout = 10 * time.Second

// Table identifies a table of events or tasks in the ops tables.
type Table struct {
	DB      *sql.DB
	Dialect outrider.Dialect
	Name    string
}

// Schedules is the Table.Name of the pauses of schedules. It differs from the name of the task
// table, so that a schedule and a worker can have the same name.
const Schedules = "outbox_task_schedules"

// AllWorkers is the name whose pause stops every worker of a task table. No worker can have this name.
// Processes of 0.10.0 ignore it.
const AllWorkers = "*"

// Pause is a paused destination, worker or schedule.
type Pause struct {
	Destination, By, Reason string
	At                      time.Time
	// WorkerOnly reports that the pause stops only the workers of this name. Without it, a name that
	// is also the queue's stops all workers of each process that has no worker of that name.
	WorkerOnly bool
}

// WorkerMarks returns the value of table_name for the rows that set Pause.WorkerOnly.
//
// A mark is a second row, written after the pause, so that processes of 0.10.0 still obey the pause
// itself. Their resume leaves the mark behind, so one that is older than its pause does not count.
func (t Table) WorkerMarks() string { return t.Name + "#worker" }

// errNoTable is also the result for a MySQL user without any privilege on the table.
var errNoTable = errors.New("the table does not exist, or the role has no privilege on it")

// require avoids a failing query, which the server would log on each poll.
func (t Table) require(ctx context.Context, conn sqldb.Conn, opsTable string) error {
	exists, err := sqldb.HasOwnTable(ctx, conn, t.Dialect, opsTable)
	if err == nil && !exists {
		return errNoTable
	}
	return err
}

// bind translates ? placeholders.
func (t Table) bind(query string) string {
	return sqldb.Rebind(t.Dialect, query)
}

// forbidden reports whether the role lacks a privilege, or cannot see the table.
func forbidden(err error) bool {
	return errors.Is(err, errNoTable) || sqldb.IsTableDenied(err)
}

// List returns the pauses by name. Without the ops tables there are none.
func (t Table) List(ctx context.Context) ([]Pause, error) {
	pauses, err := t.list(ctx, false)
	if errors.Is(err, errNoTable) {
		return nil, nil
	}
	return pauses, err
}

func (t Table) list(ctx context.Context, exists bool) (pauses []Pause, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !exists {
		if err := t.require(ctx, t.DB, "outbox_pauses"); err != nil {
			return nil, err
		}
	}
	var readOnly bool
	markedAt := map[string]int64{}
	err := sqldb.Query(ctx, t.DB, func(rows *sql.Rows) error {
		var p Pause
		var table string
		var micros int64
		if err := rows.Scan(&table, &p.Destination, &p.By, &p.Reason, &micros, &readOnly); err != nil {
			return err
		}
		if table != t.Name {
			markedAt[p.Destination] = micros
			return nil
		}
		p.At = time.UnixMicro(micros).UTC()
		pauses = append(pauses, p)
		return nil
	}, t.bind(`select table_name, destination, paused_by, reason, paused_at, `+sqldb.ReadOnlyExpression(t.Dialect)+`
		from outbox_pauses where table_name in (?, ?) order by destination`), t.Name, t.WorkerMarks())
	for i, p := range pauses {
		at, marked := markedAt[p.Destination]
		pauses[i].WorkerOnly = marked && at >= p.At.UnixMicro()
	}
	if server := dbserver.Of(t.DB); readOnly && server != nil {
		server.Expire() // the pause may have ended on a new primary
	}
	return pauses, err
}
