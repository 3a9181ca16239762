package pgstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/store"
)

var _ store.PartitionLister = (*Store)(nil)

// CheckPooler returns ErrTransactionPooler if dsn leads to a transaction pooler.
func CheckPooler(ctx context.Context, dsn string) error {
	conn, err := pglogin.ParseDSN(dsn)
	if err != nil {
		return err
	}
	switch shared, err := pglogin.New(dsn, nil).SharesProcesses(ctx, conn); {
	case err != nil:
		return connectError(err)
	case shared:
		return ErrTransactionPooler
	}
	return nil
}

// Diagnose implements store.SQLStore.
func (s *Store) Diagnose(ctx context.Context) (d store.Diagnosis, failures error) {
	for _, check := range []func(view, context.Context, *store.Diagnosis) error{
		view.diagnoseTables, view.diagnoseCitus, view.diagnosePartitions, view.diagnosePosition, view.diagnoseDeliveries, view.measurePayloads,
	} {
		failures = errors.Join(failures, s.inspect(ctx, func(ctx context.Context, v view) error { return check(v, ctx, &d) }))
	}
	return d, failures
}

func (v view) diagnoseTables(ctx context.Context, d *store.Diagnosis) error {
	rules := append(dbcheck.PostgresTable(`'outbox_events'`), dbcheck.DeletedFailures(),
		dbcheck.Rule{Code: "ids-low", Query: fmt.Sprintf(`select 'outbox_events_id_seq is at ' || last_value || ', and inserts fail when it is exhausted',
			'move to a new outbox in another schema' from outbox_events_id_seq where last_value > %d`, int64(math.MaxInt64-fewIDs))},
		dbcheck.Rule{Code: "doorbell-queue-full", Query: `select 'the notification queue is at least half full, so the doorbell is silent',
			'end the open transaction of the session that ran LISTEN'
			where to_regclass('outbox_doorbell') is not null and pg_notification_queue_usage() >= 0.5`})
	found, err := dbcheck.Apply(rules, func(query string, message, fix *string) error {
		return v.q.QueryRow(ctx, query).Scan(message, fix)
	})
	d.Findings = append(d.Findings, found...)
	return err
}

// checkDurable refuses an unlogged table or partition, which a crash would empty.
func (v view) checkDurable(ctx context.Context) error {
	refusal, err := dbcheck.RequireDurable(dbcheck.PostgresTable(`'outbox_events'`), func(query string, message, fix *string) error {
		return v.q.QueryRow(ctx, query).Scan(message, fix)
	})
	if err = cmp.Or(refusal, err); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	return nil
}

func (v view) diagnoseCitus(ctx context.Context, d *store.Diagnosis) error {
	err := v.checkLocal(ctx)
	if !errors.Is(err, errDistributed) {
		return err
	}
	d.Findings = append(d.Findings, dbcheck.FromError("topology-unsupported", err))
	return nil
}

func (v view) diagnosePartitions(ctx context.Context, d *store.Diagnosis) error {
	var lastID int64
	if err := v.q.QueryRow(ctx, `select last_value from outbox_events_id_seq`).Scan(&lastID); err != nil {
		return err
	}
	switch _, parts, err := v.partitions(ctx); {
	case isQueryFailure(ctx, err):
		return err
	case err != nil:
		d.Findings = append(d.Findings, dbcheck.FromError("partition-missing", err))
	case lastID-max(0, last(parts).from) > v.cfg.PartitionSize:
		d.Findings = append(d.Findings, store.Finding{Code: "partitions-low",
			Message: fmt.Sprintf("no partition was created ahead: %s has grown beyond %d IDs, and cleanup cannot drop it", last(parts).name, v.cfg.PartitionSize),
			Fix:     "run a relay whose role is a member of the tables' owner, and end long transactions; see docs/guides/privileges.md"})
	}
	return nil
}

func (v view) diagnosePosition(ctx context.Context, d *store.Diagnosis) error {
	publications, err := v.publicationWarnings(ctx)
	if err != nil {
		return err
	}
	if len(publications) > 0 {
		d.Findings = append(d.Findings, store.Finding{Code: "replica-identity", Message: "a publication includes outbox_leases", Fix: adviceReplicaIdentity})
	}
	if err := v.checkSource(ctx, false); isQueryFailure(ctx, err) {
		return err
	} else if err != nil {
		d.Findings = append(d.Findings, dbcheck.FromError("position-invalid", err))
	}
	return nil
}

// isQueryFailure distinguishes a check that could not run from one that found a fault.
func isQueryFailure(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.As(err, new(*pgconn.PgError)) || unreached(err))
}

func (v view) measurePayloads(ctx context.Context, d *store.Diagnosis) error {
	err := v.q.QueryRow(ctx, `select id::text, size from (
		select e.id, coalesce(`+v.sql.size+`, 0) as size from outbox_events e order by e.id desc limit $1) recent
		order by size desc limit 1`, store.DiagnosisSample).Scan(&d.LargestRow, &d.LargestBytes)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	return err
}

// ListPartitions implements store.PartitionLister.
func (s *Store) ListPartitions(ctx context.Context) (list []store.Partition, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		_, parts, err := v.partitions(ctx)
		if len(parts) == 0 { // otherwise the error is a gap, which the list shows
			return err
		}
		list = make([]store.Partition, len(parts))
		for i, p := range parts {
			if list[i], err = v.describePartition(ctx, p); err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

func (v view) describePartition(ctx context.Context, p partition) (store.Partition, error) {
	out := store.Partition{Name: p.name}
	if p.from != math.MinInt64 {
		out.From = itoa(p.from)
	}
	if p.to != noEnd {
		out.To = itoa(p.to)
	}
	err := v.q.QueryRow(ctx, dbcheck.PostgresSize(`$1`), p.name).Scan(&out.Rows, &out.Bytes)
	return out, err
}
