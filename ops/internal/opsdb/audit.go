package opsdb

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
)

// Audit is the hash chain of operator actions.
type Audit struct{ *database }

// AuditLink is a position in the audit log's hash chain. It is zero for an empty log.
type AuditLink struct {
	ID   int64
	At   time.Time
	Hash string
}

// AuditRow is an entry of the audit log.
type AuditRow struct {
	AuditLink
	Table, Actor, Origin, Action, Operation, Destination string

	Details string // JSON
}

// digest covers the fields that are known before the entry has a position.
func (r AuditRow) digest() string {
	h := sha256.New()
	for _, field := range []string{r.Table, r.Actor, r.Origin, r.Action, r.Operation, r.Destination, r.Details} {
		fmt.Fprintf(h, "%d:%s", len(field), field)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// HashAfter returns the hash that r must have if it follows the given hash.
func (r AuditRow) HashAfter(previous string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s:%d:%d:%s", previous, r.ID, r.At.UnixMicro(), r.digest()))
	return hex.EncodeToString(sum[:])
}

// hashInSQL computes HashAfter from the head row and a digest. A store's
// transaction cannot return rows, so the server extends the chain.
var hashInSQL = map[outrider.Dialect]string{
	outrider.Postgres: `encode(sha256(convert_to(concat_ws(':', hash, entries, recorded_at, ?::text), 'UTF8')), 'hex')`,
	outrider.MySQL:    `sha2(concat_ws(':', hash, entries, recorded_at, ?), 256)`,
}

// Append adds an entry in tx, and assigns its AuditLink. Other appends wait
// until tx ends.
func (d Audit) Append(ctx context.Context, tx outrider.Execer, r AuditRow) error {
	for _, name := range []*string{&r.Table, &r.Actor, &r.Origin, &r.Action, &r.Operation, &r.Destination} {
		*name = storable(*name, MaxName)
	}
	upsert := `on conflict (id) do update set`
	if d.dialect == outrider.MySQL {
		upsert = `on duplicate key update`
	}
	_, err := d.exec(ctx, tx, `insert into outbox_audit_head (id, entries, recorded_at, hash) values (1, 1, {now}, '') `+
		upsert+` entries = outbox_audit_head.entries + 1, recorded_at = {now}`)
	if err != nil {
		return err
	}
	if err := d.hashAuditHead(ctx, tx, r); err != nil {
		return err
	}
	_, err = d.exec(ctx, tx, `
		insert into outbox_audit (id, recorded_at, hash, table_name, actor, origin, action, operation, destination, details)
		select entries, recorded_at, hash, ?, ?, ?, ?, ?, ?, ? from outbox_audit_head where id = 1`,
		r.Table, r.Actor, r.Origin, r.Action, r.Operation, r.Destination, r.Details)
	return err
}

// headReader is the part of *sql.DB, *sql.Tx and *sql.Conn that reads the head.
type headReader interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// hashAuditHead replaces the previous entry's hash in the head row with that of r.
func (d Audit) hashAuditHead(ctx context.Context, tx outrider.Execer, r AuditRow) error {
	if hash, ok := hashInSQL[d.dialect]; ok {
		_, err := d.exec(ctx, tx, `update outbox_audit_head set hash = `+hash+` where id = 1`, r.digest())
		return err
	}
	reader, ok := tx.(headReader) // SQLite has no hash function
	if !ok {
		return fmt.Errorf("on SQLite, the transaction must have the method QueryRowContext, which %T lacks", tx)
	}
	var err error
	if r.AuditLink, err = readAuditHead(ctx, reader); err != nil {
		return err
	}
	_, err = d.exec(ctx, tx, `update outbox_audit_head set hash = ? where id = 1`, r.HashAfter(r.Hash))
	return err
}

func readAuditHead(ctx context.Context, from headReader) (AuditLink, error) {
	var head AuditLink
	err := from.QueryRowContext(ctx, `select entries, recorded_at, hash from outbox_audit_head where id = 1`).
		Scan(&head.ID, micros{&head.At}, &head.Hash)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return head, err
}

// Head returns the recorded position of the newest entry.
func (d Audit) Head(ctx context.Context) (AuditLink, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return readAuditHead(ctx, d.db)
}

// AuditFilter selects entries. Zero fields match all entries.
type AuditFilter struct {
	Table, Actor, Operation, Destination string

	Action       string // the whole action, or the part before its dot
	Since, Until time.Time
	BeforeID     int64
}

// Rows returns up to limit matching entries, newest first.
func (d Audit) Rows(ctx context.Context, f AuditFilter, limit int) ([]AuditRow, error) {
	where, args := `1 = 1`, []any(nil)
	and := func(set bool, condition string, values ...any) {
		if set {
			where, args = where+` and `+condition, append(args, values...)
		}
	}
	action := storable(f.Action, MaxName)
	and(action != "", `(action = ? or substr(action, 1, ?) = ?)`, action, len(action)+1, action+".")
	and(f.Table != "", `table_name = ?`, storable(f.Table, MaxName))
	and(f.Actor != "", `lower(actor) = lower(?)`, storable(f.Actor, MaxName))
	and(f.Operation != "", `operation = ?`, storable(f.Operation, MaxName))
	and(f.Destination != "", `destination = ?`, storable(f.Destination, MaxName))
	and(!f.Since.IsZero(), `recorded_at >= ?`, f.Since.UnixMicro())
	and(!f.Until.IsZero(), `recorded_at < ?`, f.Until.UnixMicro())
	and(f.BeforeID != 0, `id < ?`, f.BeforeID)
	return d.queryAudit(ctx, where+` order by id desc limit ?`, append(args, limit)...)
}

// RowsAfter returns up to limit entries that follow id, oldest first.
func (d Audit) RowsAfter(ctx context.Context, id int64, limit int) ([]AuditRow, error) {
	return d.queryAudit(ctx, `id > ? order by id limit ?`, id, limit)
}

func (d Audit) queryAudit(ctx context.Context, where string, args ...any) ([]AuditRow, error) {
	columns := func(r *AuditRow) []any {
		return []any{&r.ID, micros{&r.At}, &r.Hash, &r.Table, &r.Actor, &r.Origin, &r.Action, &r.Operation, &r.Destination, &r.Details}
	}
	return selectRows(ctx, d.database, columns, `
		select id, recorded_at, hash, table_name, actor, origin, action, operation, destination, details
		from outbox_audit where `+where, args...)
}
