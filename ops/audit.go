package ops

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// AuditLog records and lists the changes that operators make. All tables of a
// database share one log, in which each entry's hash covers all earlier entries.
type AuditLog struct {
	cfg ServiceConfig
	db  *opsdb.DB

	readyAt atomic.Pointer[time.Time] // when the ops tables were last found up to date
}

// AuditRecord describes a change. Only Action is required.
type AuditRecord struct {
	// Action is a command such as "retry", or a subject and step such as "redrive.start".
	Action  string `json:"action"`
	Outcome string `json:"outcome,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Ticket  string `json:"ticket,omitempty"`
	// Operation and Token identify a bulk operation and its preview.
	Operation   string `json:"operation,omitempty"`
	Token       string `json:"token,omitempty"`
	Filter      string `json:"filter,omitempty"`
	Destination string `json:"destination,omitempty"`
	// Count is the number of affected events.
	Count int64 `json:"count"`
	// Total is the size of the selection of which a retry or skip changed one batch, or 0.
	Total int64 `json:"total,omitempty"`
	// FirstRow and LastRow are the bounds of their row IDs.
	FirstRow string `json:"first_row,omitempty"`
	LastRow  string `json:"last_row,omitempty"`
	// Oldest and Newest are the bounds of their creation times.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	// Detail is free text. It must not contain payloads or secrets.
	Detail string `json:"detail,omitempty"`
}

// readyTTL is how long a successful check of the ops tables is reused.
const readyTTL = time.Minute

// Ready returns ErrNoOpsTables if the set migrate.Ops is missing. If the set is too old, it returns
// migrate.ErrOlder instead, so that callers do not proceed without the log and the stored policies.
// It caches success, so it can be called for each request. Do not call it inside
// a transaction, because it may need a connection.
func (l *AuditLog) Ready(ctx context.Context) error {
	now := time.Now()
	if at := l.readyAt.Load(); at != nil && now.Sub(*at) < readyTTL {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	state, err := migrate.Versions(ctx, l.cfg.DB, migrate.Options{Dialect: l.cfg.Dialect, Set: migrate.Ops})
	if err != nil {
		return fmt.Errorf("check the ops tables: %w", err)
	}
	if state.Version == 0 {
		return outrider.WithHint(ErrNoOpsTables, "run: outrider migrate up --set ops")
	}
	if state.TooOld != nil {
		return state.TooOld
	}
	l.readyAt.Store(&now)
	return nil
}

// Append adds an entry in the transaction tx, so that it commits with the change.
// Call it last: other appends wait until tx ends. On PostgreSQL, tx should be READ
// COMMITTED. On SQLite, it must also have the QueryRowContext method of *sql.Tx.
// Error text in the filter is replaced by its HTTP status or known fault and a digest.
func (l *AuditLog) Append(ctx context.Context, tx outrider.Execer, by Actor, r AuditRecord) error {
	if strings.TrimSpace(by.Name) == "" || r.Action == "" {
		return errorf(ErrInvalid, "an audit entry requires an actor and an action")
	}
	r.Oldest, r.Newest = auditTime(r.Oldest), auditTime(r.Newest)
	r.Filter, r.Reason = concealFilter(r.Filter, errtext.Reference), concealPauseReason(r.Reason, errtext.Reference)
	if r.Total <= r.Count { // the change was not divided into batches
		r.Total = 0
	}
	details, err := json.Marshal(r)
	if err == nil {
		err = l.db.Audit.Append(ctx, tx, opsdb.AuditRow{
			Table: l.cfg.Table, Actor: by.Name, Origin: by.Origin,
			Action: r.Action, Operation: r.Operation, Destination: r.Destination, Details: string(details),
		})
	}
	if err != nil {
		return fmt.Errorf("write the audit log: %w", err)
	}
	return nil
}

// auditTime omits a time that JSON cannot represent, such as PostgreSQL's infinity.
func auditTime(t time.Time) time.Time {
	if t = t.UTC(); t.Year() < 0 || t.Year() > 9999 {
		return time.Time{}
	}
	return t
}

// Record adds an entry in a separate transaction. Prefer Append for a change to
// the same database.
func (l *AuditLog) Record(ctx context.Context, by Actor, r AuditRecord) error {
	if err := l.Ready(ctx); err != nil {
		return err
	}
	return l.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error { return l.Append(ctx, tx, by, r) })
}
