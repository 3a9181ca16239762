package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myconvert"
)

// Layout is the way in which Outrider's own MySQL outbox records delivery.
type Layout string

// The layouts.
const (
	// RowLayout updates the state column of each event, and serves one destination.
	RowLayout Layout = "row"
	// StreamLayout keeps a position for each destination. Convert installs it.
	StreamLayout Layout = "stream"
	// Converting is the state of an outbox whose conversion is running or was interrupted.
	// No relay can use it.
	Converting Layout = "converting"
)

// ErrLayout reports that a MySQL outbox does not have the layout that the caller requires.
var ErrLayout = errors.New("the outbox has another layout")

// layoutVersion is the row of the set Stream in outbox_migrations whose name is the layout. The
// row layout has no such row. Releases that know only the row layout take it for a newer schema,
// and therefore refuse to start.
const layoutVersion = 1000

var layoutRow = fmt.Sprintf("set_name = '%s' and version = %d", Stream, layoutVersion)

// ReadLayout returns the layout of the outbox in a MySQL database. It returns RowLayout if there
// is no outbox.
func ReadLayout(ctx context.Context, db *sql.DB) (Layout, error) {
	layout, err := readLayout(ctx, db)
	if err != nil {
		return "", explainMySQL(fmt.Errorf("read the outbox's layout: %w", err))
	}
	return layout, nil
}

func readLayout(ctx context.Context, q querier) (Layout, error) {
	var tables int
	if err := q.QueryRowContext(ctx, mysql{}.exists("outbox_migrations")).Scan(&tables); err != nil || tables == 0 {
		return RowLayout, err
	}
	var layout Layout
	err := q.QueryRowContext(ctx, "select name from outbox_migrations where "+layoutRow).Scan(&layout)
	if errors.Is(err, sql.ErrNoRows) {
		return RowLayout, nil
	}
	return layout, err
}

// writeLayoutSQL returns the statement that records a layout.
func writeLayoutSQL(layout Layout) string {
	if layout == RowLayout {
		return "delete from outbox_migrations where " + layoutRow
	}
	return fmt.Sprintf("insert into outbox_migrations (set_name, version, name, checksum, fingerprint) values ('%s', %d, '%s', '', '') "+
		"on duplicate key update name = '%[3]s'", Stream, layoutVersion, layout)
}

// Require returns an error that wraps ErrLayout and has a hint, unless l is the layout want.
func (l Layout) Require(want Layout) error {
	switch {
	case l == want:
		return nil
	case l == Converting:
		return outrider.WithHint(fmt.Errorf("%w: its conversion to the stream layout is running or was interrupted", ErrLayout),
			"wait for the conversion, or resume it with: outrider migrate up --set positions")
	case l == RowLayout:
		return outrider.WithHint(fmt.Errorf("%w: it has the row layout, which serves one destination", ErrLayout),
			"convert it with: outrider migrate up --set positions; the relay's user then needs the PROCESS privilege; see docs/databases/mysql.md")
	}
	return outrider.WithHint(fmt.Errorf("%w: it has the %s layout", ErrLayout, l), "open it with mystore.OpenStream")
}

// checkLayout is the part of Check that concerns the layout. Tables of the set Positions that
// another migration tool has created are unusable until the outbox has been converted.
func checkLayout(ctx context.Context, q querier, set Set, layout Layout) error {
	if set == Positions {
		var err error
		if layout, err = readLayout(ctx, q); err != nil {
			return err
		}
	} else if layout != Converting {
		return nil
	}
	if err := layout.Require(StreamLayout); err != nil {
		return outrider.WithHint(fmt.Errorf("%w: %w", ErrOlder, err), outrider.Hint(err))
	}
	return nil
}

// withoutFence removes the differences that setFence causes.
func withoutFence(drift []difference) []difference {
	return slices.DeleteFunc(drift, func(d difference) bool { return strings.Contains(d.what, " outbox_exceptions.") })
}

// isFenced reports whether setFence has disabled the row layout.
func isFenced(ctx context.Context, q querier) (fenced bool, err error) {
	err = q.QueryRowContext(ctx, `select count(*) > 0 from information_schema.columns
		where table_schema = database() and table_name = 'outbox_exceptions' and column_name = '`+myconvert.FencedColumn+`'`).Scan(&fenced)
	return fenced, err
}

// setFence disables or enables the row layout for running processes of any release, by renaming a
// column. Every claim, operator action and cleanup batch uses that column, and the rename waits
// for those that have begun. Recording a successful delivery does not use it, so relays can still
// settle the events in flight. The statement does not lock outbox_events.
func setFence(ctx context.Context, c *sql.Conn, fenced bool) error {
	if is, err := isFenced(ctx, c); err != nil || is == fenced {
		return err
	}
	from, to := "source", myconvert.FencedColumn
	if !fenced {
		from, to = to, from
	}
	if _, err := c.ExecContext(ctx, "set session lock_wait_timeout = 10"); err != nil {
		return err
	}
	defer conclude(ctx, c, "set session lock_wait_timeout = default")
	_, err := c.ExecContext(ctx, "alter table outbox_exceptions change "+from+" "+to+" varchar(190) not null")
	if sqldb.IsLockTimeout(err) {
		return outrider.WithHint(err, "a long transaction, such as a backup, has read outbox_exceptions; run the command again when it has ended")
	}
	return err
}

// restoreRowLayout lets relays of the row layout run again.
func restoreRowLayout(ctx context.Context, c *sql.Conn) error {
	if err := restoreKeyIndex(ctx, c); err != nil {
		return err
	}
	if err := setFence(ctx, c, false); err != nil {
		return err
	}
	_, err := c.ExecContext(ctx, writeLayoutSQL(RowLayout))
	return err
}

// refuseBelowPositions keeps the set Stream for as long as the set Positions depends on it.
func refuseBelowPositions(ctx context.Context, q querier, m *migrator) error {
	if m.Dialect != outrider.MySQL || m.Set != Stream || m.To >= m.essential() {
		return nil
	}
	var applied int
	if err := q.QueryRowContext(ctx, "select count(*) from outbox_migrations where set_name = 'positions'").Scan(&applied); err != nil || applied == 0 {
		return err
	}
	return outrider.WithHint(errors.New("the set positions depends on these tables"), "first run: outrider migrate down --set positions")
}

// restoreLayoutRow records the layout again after a test suite has emptied outbox_migrations.
func restoreLayoutRow(ctx context.Context, q querier) error {
	fenced, err := isFenced(ctx, q)
	if fenced {
		_, err = q.ExecContext(ctx, writeLayoutSQL(StreamLayout))
	}
	return err
}
