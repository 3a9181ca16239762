// Package myconvert moves the delivery state of a MySQL outbox from the row layout to the stream
// layout. Package migrate calls it, holds the migration lock, and stops the row layout between
// Prepare and Move. README.md has the design.
package myconvert

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// source is the name of the outbox in the tables of the row layout.
	source = `'outbox_events'`
	// FencedColumn is the name of outbox_exceptions.source while the row layout is stopped.
	FencedColumn = "unused_in_stream_layout"

	pollInterval = 20 * time.Millisecond
	// stallTimeout is how long the sequencer may wait at its limit of gaps.
	stallTimeout = time.Minute
)

// Config is the input of a conversion.
type Config struct {
	// Destinations and SettleTimeout are those of migrate.ConvertOptions.
	Destinations  []string
	SettleTimeout time.Duration
	// MaxStragglers limits the blocked keys and delivery state rows that stand for ordinary pending
	// events below the lease's position. Beyond it, the lease starts earlier and reads those events
	// itself. Default: 50,000.
	MaxStragglers int
}

// A Converter converts one outbox.
type Converter struct {
	cfg       Config
	db        *sqldb.DB
	conn      *sql.Conn // holds the migration lock
	sequencer *myorder.Sequencer
}

// New returns a Converter that writes through conn, and uses one more connection of db.
func New(db *sql.DB, conn *sql.Conn, cfg Config) *Converter {
	cfg.SettleTimeout, cfg.MaxStragglers = cmp.Or(cfg.SettleTimeout, 10*time.Second), cmp.Or(cfg.MaxStragglers, 50000)
	c := &Converter{cfg: cfg, db: sqldb.New(db, outrider.MySQL, sqldb.Options{}), conn: conn}
	c.sequencer = myorder.New(c.db, myorder.Config{})
	return c
}

// Close releases the second connection.
func (c *Converter) Close() { c.sequencer.Close() }

// Prepare refuses an outbox that cannot be converted, and assigns positions to the existing
// events. Its time grows with the table, but the row layout keeps working.
func (c *Converter) Prepare(ctx context.Context) error {
	if c.db.Pool.Stats().MaxOpenConnections == 1 {
		return errors.New("the connection pool must allow two connections")
	}
	t := c.db.On(ctx, c.conn)
	if _, err := c.findDestination(t); err != nil {
		return err
	}
	for _, check := range []func(sqldb.Querier) error{myorder.CheckServer, checkProcess, refusePartitions} {
		if err := check(t); err != nil {
			return err
		}
	}
	// An abandoned conversion can have left an order, which the table may no longer match.
	err := c.transact(ctx, func(t *sqldb.Tx) error {
		return execAll(t, `delete from outbox_stream`, `delete from outbox_stream_gaps`, `delete from outbox_stream_late`,
			`delete from outbox_stream_marks`, `delete from outbox_stream_strays`)
	})
	if err != nil {
		return err
	}
	return c.catchUp(ctx)
}

// checkProcess requires the privilege for an outbox that has events, whose row IDs can have any
// number of gaps. This also warns the operator before a relay with the same user is affected.
func checkProcess(q sqldb.Querier) error {
	var used bool
	err := q.Row([]any{&used}, `select exists (select 1 from outbox_events) or exists (select 1 from outbox_sources)`)
	if err != nil || !used {
		return err
	}
	if err := myorder.CheckProcess(q); !errors.Is(err, myorder.ErrNoProcess) {
		return err
	}
	return outrider.WithHint(errors.New("the database user lacks the PROCESS privilege; the outbox keeps its layout"),
		"run GRANT PROCESS ON *.* TO this user and to the relay's user, and run the command again")
}

// refusePartitions protects the application, whose inserts would fail once the partitions end.
func refusePartitions(q sqldb.Querier) error {
	var partitioned bool
	err := q.Row([]any{&partitioned}, `select count(partition_name) > 0 from information_schema.partitions
		where table_schema = database() and table_name = 'outbox_events'`)
	if err != nil || !partitioned {
		return err
	}
	return outrider.WithHint(errors.New("outbox_events is partitioned, and the stream layout does not maintain partitions"),
		"keep the row layout, or first run ALTER TABLE outbox_events REMOVE PARTITIONING, which copies the table and blocks inserts")
}

// catchUp returns when every event that was committed before the call has a position.
func (c *Converter) catchUp(ctx context.Context) error {
	t := c.db.On(ctx, c.conn)
	var goal int64
	if err := t.Row([]any{&goal}, `select coalesce(max(id), 0) from outbox_events`); err != nil {
		return err
	}
	for end, advanced := c.sequencer.End(), time.Now(); ; {
		progress, err := c.sequencer.Poll(ctx)
		if err != nil {
			return fmt.Errorf("assign positions: %w", err)
		}
		waiting, err := c.sequencer.View().PendingIDs(t, 1, goal, "asc", 1)
		switch {
		case err != nil || len(waiting) == 0:
			return err
		case progress.End != end:
			end, advanced = progress.End, time.Now()
		case time.Since(advanced) > stallTimeout:
			return errStalled(t)
		case !ctxtime.Sleep(ctx, max(progress.Pause, pollInterval)):
			return ctx.Err()
		}
	}
}

func errStalled(q sqldb.Querier) error {
	status, err := myorder.Inspect(q)
	if err != nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("assign positions: %d gaps in the row IDs cannot be closed", status.Gaps),
		cmp.Or(strings.Join(status.Warnings, "; "), "end the long transactions and statements on this server, and run the command again"))
}

// destination is the one that the row layout serves.
type destination struct {
	name   string // empty if the outbox is unused
	number int64  // event IDs are derived from it
}

func (c *Converter) findDestination(q sqldb.Querier) (d destination, err error) {
	names := c.cfg.Destinations
	switch err := q.Row([]any{&d.name, &d.number}, `select destination, number from outbox_sources where source = `+source); {
	case err != nil && !errors.Is(err, sql.ErrNoRows):
		return d, err
	case d.name != "" && len(names) > 0 && !slices.Contains(names, d.name):
		return d, outrider.WithHint(fmt.Errorf("the outbox serves the destination %q, which is not configured", d.name),
			"keep that name in the configuration; a destination with another name would not inherit the undelivered events")
	case d.name != "":
		return d, nil
	}
	var used bool
	if err := q.Row([]any{&used}, `select exists (select 1 from outbox_events)`); err != nil || !used {
		return d, err
	}
	if len(names) == 0 {
		return d, outrider.WithHint(errors.New("the outbox has events, but no relay has registered a destination for them"),
			"run the command with --config, so that the first destination receives them")
	}
	return destination{names[0], cmp.Or(d.number, rand.Int64N(1<<59))}, nil
}

// Result describes a conversion. migrate.Conversion documents the fields.
type Result struct {
	Destination string
	Unsettled   int
}

// errUnsettled makes Move wait for a relay.
var errUnsettled = errors.New("a running relay has events in flight")

// Move converts the delivery state and runs the statement record, in one transaction. The row
// layout must be unable to claim events, so that only the outcomes of open claims can still change.
func (c *Converter) Move(ctx context.Context, record string) (result Result, err error) {
	// Every event that the row layout has ever read was committed before this point.
	if err := c.catchUp(ctx); err != nil {
		return result, err
	}
	for deadline := time.Now().Add(c.cfg.SettleTimeout); ; {
		err := c.transact(ctx, func(t *sqldb.Tx) (err error) {
			if result.Unsettled, err = lockLeases(t, time.Now().Before(deadline)); err != nil {
				return err
			}
			if result.Destination, err = c.moveState(t); err != nil {
				return err
			}
			return execAll(t, `delete from outbox_leases`, `delete from outbox_claims`, `delete from outbox_exceptions`, record)
		})
		if !errors.Is(err, errUnsettled) {
			return result, err
		}
		if !ctxtime.Sleep(ctx, pollInterval) {
			return result, ctx.Err()
		}
	}
}

// lockLeases blocks the commits of relays, and counts the events that may have been sent. With
// patient, it returns errUnsettled while a running relay can still record some of them.
func lockLeases(t *sqldb.Tx, patient bool) (unsettled int, err error) {
	if err := t.Rows(func(*sql.Rows) error { return nil }, `select lease from outbox_leases order by lease for update`); err != nil {
		return 0, err
	}
	var claimed, running, detached int
	err = t.Row([]any{&claimed, &running, &detached}, `
		select coalesce(sum(c.row_num), 0), count(r.relay),
			(select count(*) from outbox_exceptions where `+FencedColumn+` = `+source+` and live = 1 and slow = 1)
		from outbox_claims c join outbox_leases l on l.lease = c.lease
		left join outbox_relays r on r.relay = l.owner and r.expires_at > `+t.Now()+` and r.gone_at = 0
		where c.started = 1`)
	if err == nil && patient && running > 0 {
		err = errUnsettled
	}
	return claimed + detached, err
}

func (c *Converter) moveState(t *sqldb.Tx) (name string, err error) {
	d, err := c.findDestination(t)
	if err != nil || d.name == "" {
		return "", err
	}
	base, err := translate(t, c.sequencer.View(), d, c.cfg.MaxStragglers)
	if err != nil {
		return "", fmt.Errorf("convert the delivery state: %w", err)
	}
	for _, s := range []myorder.Statement{
		{SQL: `insert into outbox_stream_leases (destination, lanes, base, open) values (?, -1, ?, ?)`, Args: []any{d.name, base, `{"open":[]}`}},
		{SQL: `insert into outbox_sources (source, destination, number) values (` + source + `, ?, ?)` + t.Upsert(`source`, `destination`), Args: []any{d.name, d.number}},
		{SQL: `update outbox_stream set converted = ?`, Args: []any{d.name}},
	} {
		if _, err := t.Exec(s.SQL, s.Args...); err != nil {
			return "", err
		}
	}
	return d.name, moveOverrides(t, d.name)
}

// moveOverrides names the destination, which the row layout leaves empty, and marks the events.
func moveOverrides(t *sqldb.Tx, name string) error {
	_, err := t.Exec(`update outbox_overrides set destination = ? where source = `+source+` and destination = ''`, name)
	if sqldb.IsMySQLError(err, sqldb.MySQLNoSuchTable) {
		return nil // the ops tables are optional
	}
	if err == nil {
		_, err = t.Exec(`update outbox_overrides o join outbox_stream_exceptions x on x.destination = ? and x.id = cast(o.row_id as signed)
			set x.overridden = 1 where o.source = `+source, name)
	}
	return err
}

// transact uses READ COMMITTED, which takes no gap lock that an INSERT could wait for.
func (c *Converter) transact(ctx context.Context, f func(*sqldb.Tx) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// A canceled transaction would close the connection, which migrate needs to restore the row layout.
	tx, err := c.conn.BeginTx(context.WithoutCancel(ctx), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after the commit
	if err := f(c.db.On(ctx, tx)); err != nil {
		return err
	}
	return tx.Commit()
}

func execAll(t *sqldb.Tx, statements ...string) error {
	for _, statement := range statements {
		if _, err := t.Exec(statement); err != nil {
			return err
		}
	}
	return nil
}
