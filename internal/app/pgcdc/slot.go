package pgcdc

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Mechanism manages the replication slot and the publication.
type Mechanism struct{}

// Attach implements capture.Mechanism.
func (Mechanism) Attach(ctx context.Context, p *capture.Plan, previous *capture.State, rows capture.Backfill) (int64, error) {
	if err := CheckServer(ctx, p.DB); err != nil {
		return 0, err
	}
	slot, err := p.DB.ReadSlot(ctx, p.Slot)
	switch {
	case err != nil:
		return 0, err
	case previous == nil && p.Start == capture.FromSlot:
		return 0, continueSlot(ctx, p, slot)
	case previous == nil && slot.Exists:
		return 0, outrider.WithHint(fmt.Errorf("replication slot %s already exists", p.Slot),
			"to continue from it, set start: slot, slot and publication in capture_options; otherwise set another slot name there")
	case slot.Foreign:
		return 0, outrider.WithHint(errors.New(slot.Problem(0)), "run outrider capture remove, which keeps that slot, and then outrider migrate up")
	}
	// Decoding uses the catalog as of each change, so the publication must precede the slot.
	if err := ensurePublication(ctx, p); err != nil {
		return 0, err
	}
	if previous == nil { // recorded first, so that no slot can be left behind unnoticed
		err = p.Save(ctx, p.DB, p.Slot, 0)
	} else {
		err = dropSlot(ctx, p.DB, p.Slot)
	}
	if err != nil {
		return 0, err
	}
	return createSlot(ctx, p, rows)
}

// continueSlot starts where the slot's previous consumer last confirmed.
func continueSlot(ctx context.Context, p *capture.Plan, slot capture.Slot) error {
	unpublished, err := p.PublicationProblem(ctx)
	if err != nil {
		return err
	}
	if problem := cmp.Or(slot.Problem(slot.Confirmed), unpublished); problem != "" {
		return outrider.WithHint(errors.New(problem),
			"set slot and publication in capture_options to those of the previous consumer; "+hintPublication)
	}
	if slot.Active {
		return outrider.WithHint(fmt.Errorf("replication slot %s is in use", p.Slot), "stop its consumer without dropping the slot, then run: outrider migrate up")
	}
	conn, err := connectReplication(ctx, p.DB, defaultTimeout)
	if err != nil {
		return err
	}
	defer disconnect(ctx, conn)
	if hasFailoverSlots(conn) && !slot.Failover {
		if err := conn.Exec(ctx, "ALTER_REPLICATION_SLOT "+p.DB.Quote(p.Slot)+" (FAILOVER true)").Close(); err != nil {
			return fmt.Errorf("enable failover for slot %s: %w", p.Slot, err)
		}
	}
	return p.Save(ctx, p.DB, p.Slot, slot.Confirmed)
}

func hasFailoverSlots(conn *pgconn.PgConn) bool { return majorVersion(conn) >= 17 }

// ensurePublication publishes only inserts, so that the table needs no replica identity.
// It never changes a publication that another program may use.
func ensurePublication(ctx context.Context, p *capture.Plan) error {
	problem, err := p.PublicationProblem(ctx)
	if err != nil || problem == "" {
		return err
	}
	name := p.DB.Quote(p.Publication)
	statement := "CREATE PUBLICATION " + name + " FOR TABLE " + p.QuotedTable() + " WITH (publish = 'insert', publish_via_partition_root = true);"
	if capture.IsDefaultName(p.Publication) {
		statement = "DROP PUBLICATION IF EXISTS " + name + "; " + statement
	}
	switch _, err = p.DB.ExecContext(ctx, statement); {
	case err == nil:
		return nil
	case sqldb.SQLState(err) == codeDenied:
		return outrider.WithHint(fmt.Errorf("create the publication: %w", err), "as a superuser, or as the table's owner with CREATE on the database, run: "+statement)
	}
	return outrider.WithHint(fmt.Errorf("%s, and cannot be created: %w", problem, err),
		"the table must be logged; "+hintPublication)
}

const hintPublication = "an existing publication must include the table and all mapped columns, with publish_via_partition_root if the table is partitioned"

// createSlot copies exactly the rows that the new slot will not supply.
func createSlot(ctx context.Context, p *capture.Plan, rows capture.Backfill) (int64, error) {
	conn, err := connectReplication(ctx, p.DB, 0)
	if err != nil {
		return 0, err
	}
	defer disconnect(ctx, conn)
	options := pglogrepl.CreateReplicationSlotOptions{Mode: pglogrepl.LogicalReplication, SnapshotAction: "EXPORT_SNAPSHOT"}
	if hasFailoverSlots(conn) {
		options.SnapshotAction = "(SNAPSHOT 'export', FAILOVER true)"
	}
	slot, err := pglogrepl.CreateReplicationSlot(ctx, conn, p.DB.Quote(p.Slot), "pgoutput", options)
	if sqldb.SQLState(err) == codeLimitExceeded {
		return 0, outrider.WithHint(err, "drop an unused replication slot, or raise max_replication_slots and restart PostgreSQL")
	} else if err != nil {
		return 0, fmt.Errorf("create replication slot %s: %w", p.Slot, err)
	}
	tx, err := p.DB.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	copied, err := copySnapshot(ctx, tx, p, slot, rows)
	if err != nil { // the slot would retain WAL until the next attempt
		return 0, errors.Join(err, dropSlot(context.WithoutCancel(ctx), p.DB, p.Slot))
	}
	return copied, tx.Commit()
}

func copySnapshot(ctx context.Context, tx *sql.Tx, p *capture.Plan, slot pglogrepl.CreateReplicationSlotResult, rows capture.Backfill) (int64, error) {
	start, err := pglogrepl.ParseLSN(slot.ConsistentPoint)
	if err != nil {
		return 0, err
	}
	if _, err := tx.ExecContext(ctx, "set transaction snapshot "+sqldb.For(outrider.Postgres).Literal(slot.SnapshotName)); err != nil {
		return 0, err
	}
	copied, err := p.CopyRows(ctx, tx, rows)
	if err != nil {
		return 0, err
	}
	return copied, p.Save(ctx, tx, p.Slot, int64(start))
}

// Detach implements capture.Mechanism. It keeps a publication that the user named.
func (Mechanism) Detach(ctx context.Context, db capture.DB, s *capture.State) error {
	slot, err := db.ReadSlot(ctx, s.Object)
	if err == nil && slot.Exists { // a role that cannot drop the slot must not stop capture
		err = CheckServer(ctx, db)
	}
	if err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, `update outbox_capture set lost = 'its removal has started', epoch = epoch + 1`); err != nil {
		return err
	}
	if err := dropSlot(ctx, db, s.Object); err != nil || !capture.IsDefaultName(s.Publication) {
		return err
	}
	statement := "DROP PUBLICATION IF EXISTS " + db.Quote(s.Publication) + ";"
	if _, err := db.ExecContext(ctx, statement); err != nil {
		return outrider.WithHint(err, "run this as the publication's owner, then repeat the command: "+statement)
	}
	return nil
}

// dropSlot waits for a fenced relay to disconnect.
func dropSlot(ctx context.Context, db capture.DB, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*defaultTimeout)
	defer cancel()
	for {
		_, err := db.ExecContext(ctx, `select pg_drop_replication_slot(slot_name) from pg_replication_slots
			where slot_name = $1 and database = current_database() and plugin = 'pgoutput'`, name)
		if sqldb.SQLState(err) != codeInUse {
			return err
		}
		if !ctxtime.Sleep(ctx, 200*time.Millisecond) {
			return outrider.WithHint(err, "stop the program that reads the slot, then repeat the command")
		}
	}
}
