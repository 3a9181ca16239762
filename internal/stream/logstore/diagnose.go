package logstore

import (
	"context"
	"database/sql"
	"errors"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

// Diagnose implements store.SQLStore.
func (s *Store) Diagnose(ctx context.Context) (d store.Diagnosis, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := s.checkFile(ctx); err != nil && ctx.Err() == nil {
		d.Findings = append(d.Findings, dbcheck.FromError("position-invalid", err))
	}
	rule := dbcheck.DeletedFailures()
	if s.dialect.kind == outrider.MySQL {
		rule = dbcheck.MySQLDeletedFailures()
	}
	deleted, deletedErr := dbcheck.Apply([]dbcheck.Rule{rule}, func(query string, message, fix *string) error {
		return s.row(ctx, []any{message, fix}, query)
	})
	unrecorded, recordErr := s.deliveryLog.Diagnose(ctx, s.readConn)
	d.Findings = append(append(d.Findings, deleted...), unrecorded...)
	err = errors.Join(deletedErr, recordErr, findLargestPayload(ctx, s.database, &d))
	return d, err
}

// checkFile is checkSource on SQLite. On MySQL, that check needs a role that can write and the primary
// server, so package mystream reports the same conditions.
func (db *database) checkFile(ctx context.Context) error {
	if db.dialect.kind == outrider.MySQL {
		return nil
	}
	return db.checkSource(ctx)
}

// findLargestPayload measures the newest events.
func findLargestPayload(ctx context.Context, db *database, d *store.Diagnosis) error {
	return db.query(ctx, func(r *sql.Rows) (bool, error) {
		var id int64
		var size sql.NullInt64
		err := r.Scan(&id, &size)
		if size.Valid && (d.LargestRow == "" || size.Int64 > d.LargestBytes) {
			d.LargestRow, d.LargestBytes = strconv.FormatInt(id, 10), size.Int64
		}
		return true, err
	}, `select id, octet_length(payload) from outbox_events order by id desc limit ?`, store.DiagnosisSample)
}
