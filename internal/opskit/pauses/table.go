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

// Pause is a paused destination, worker or schedule.
type Pause struct {
	Destination, By, Reason string
	At                      time.Time
}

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
	err := sqldb.Query(ctx, t.DB, func(rows *sql.Rows) error {
		var p Pause
		var micros int64
		if err := rows.Scan(&p.Destination, &p.By, &p.Reason, &micros, &readOnly); err != nil {
			return err
		}
		p.At = time.UnixMicro(micros).UTC()
		pauses = append(pauses, p)
		return nil
	}, t.bind(`select destination, paused_by, reason, paused_at, `+sqldb.ReadOnlyExpression(t.Dialect)+`
		from outbox_pauses where table_name = ? order by destination`), t.Name)
	if server := dbserver.Of(t.DB); readOnly && server != nil {
		server.Expire() // the pause may have ended on a new primary
	}
	return pauses, err
}
