package opsdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
)

// Operations has the bulk operations, with their scopes and policy.
type Operations struct{ *database }

// ErrFenced reports that an operation was paused, canceled or taken over.
var ErrFenced = errors.New("this process no longer runs the operation")

// Operation is a row of outbox_operations, without its payload.
type Operation struct {
	ID, Source, Verb, State string
	Details                 string // JSON, defined by package ops
	ItemCounts

	Owner     string
	Epoch     int64
	ExpiresAt time.Time

	CreatedAt, StartedAt, FinishedAt, TrimAt time.Time

	Now time.Time // when the row was read
}

// Owned reports whether a runner has an unexpired lease.
func (o *Operation) Owned() bool { return o.ExpiresAt.After(o.Now) }

// Disown ends the lease and fences its owner.
func (o *Operation) Disown() { o.Owner, o.Epoch, o.ExpiresAt = "", o.Epoch+1, time.Time{} }

const selectOperation = `select id, source, verb, state, details, released, succeeded, failed, skipped,
	owner, epoch, expires_at, created_at, started_at, finished_at, trim_at, {now} from outbox_operations where source = ? and `

func (o *Operation) columns() []any {
	return []any{&o.ID, &o.Source, &o.Verb, &o.State, &o.Details, &o.Released, &o.Succeeded, &o.Failed, &o.Skipped,
		&o.Owner, &o.Epoch, micros{&o.ExpiresAt}, micros{&o.CreatedAt}, micros{&o.StartedAt}, micros{&o.FinishedAt}, micros{&o.TrimAt}, micros{&o.Now}}
}

// Create inserts an operation that can be trimmed after keep.
func (d Operations) Create(ctx context.Context, o Operation, payload []byte, keep time.Duration) error {
	return d.execAlone(ctx, `insert into outbox_operations (id, source, verb, state, details, payload, created_at, trim_at)
		values (?, ?, ?, ?, '{}', ?, {now}, {now} + ?)`, o.ID, o.Source, o.Verb, o.State, payload, keep.Microseconds())
}

// Get returns an operation or sql.ErrNoRows.
func (d Operations) Get(ctx context.Context, source, id string) (Operation, error) {
	return onlyRow(selectRows(ctx, d.database, (*Operation).columns, selectOperation+`id = ?`, source, storable(id, MaxName)))
}

// Payload returns the payload of an edit, or nil if it was trimmed.
func (d Operations) Payload(ctx context.Context, id string) ([]byte, error) {
	return onlyRow(selectRows(ctx, d.database, sqldb.OneColumn[[]byte], `select payload from outbox_operations where id = ?`, id))
}

// GetAll is Get for several IDs.
func (d Operations) GetAll(ctx context.Context, source string, ids []string) ([]Operation, error) {
	return selectIn(ctx, d.database, (*Operation).columns, selectOperation+`id in `, ids, source)
}

// Payloads returns the Payload of several edits by ID.
func (d Operations) Payloads(ctx context.Context, ids []string) (map[string][]byte, error) {
	type edit struct {
		id      string
		payload []byte
	}
	edits, err := selectIn(ctx, d.database, func(e *edit) []any { return []any{&e.id, &e.payload} },
		`select id, payload from outbox_operations where id in `, ids)
	payloads := make(map[string][]byte, len(edits))
	for _, e := range edits {
		payloads[e.id] = e.payload
	}
	return payloads, err
}

// Update locks an operation, calls change and saves the result, except for
// the counts. The error is sql.ErrNoRows if the operation does not exist.
func (d Operations) Update(ctx context.Context, source, id string, change func(context.Context, *sql.Tx, *Operation) error) error {
	id = storable(id, MaxName)
	return d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if _, err := d.exec(ctx, tx, `update outbox_operations set writes = writes + 1 where id = ?`, id); err != nil {
			return err
		}
		var o Operation
		if err := tx.QueryRowContext(ctx, d.render(selectOperation+`id = ?`), source, id).Scan(o.columns()...); err != nil {
			return err
		}
		if err := change(ctx, tx, &o); err != nil {
			return err
		}
		_, err := d.exec(ctx, tx, `update outbox_operations set state = ?, details = ?, owner = ?, epoch = ?, expires_at = ?,
			started_at = ?, finished_at = ?, trim_at = ? where id = ?`, o.State, o.Details, storable(o.Owner, MaxName), o.Epoch,
			microsOrZero(o.ExpiresAt), microsOrZero(o.StartedAt), microsOrZero(o.FinishedAt), microsOrZero(o.TrimAt), id)
		return err
	})
}

// List lists started operations, newest first. They follow after, if it is
// not nil, and have one of the states, if any are given.
func (d Operations) List(ctx context.Context, source string, states []string, after *Operation, limit int) ([]Operation, error) {
	where, args := `started_at > 0`, []any{source}
	if len(states) > 0 {
		where += ` and state in ` + inList(&args, states)
	}
	if after != nil {
		where += ` and (started_at, id) < (?, ?)`
		args = append(args, microsOrZero(after.StartedAt), after.ID)
	}
	return selectRows(ctx, d.database, (*Operation).columns, selectOperation+where+` order by started_at desc, id desc limit ?`, append(args, limit)...)
}

// Unattended is an operation that needs a runner.
type Unattended struct {
	ID string
	// Runnable is false if Operation.AwaitsOutcomes is true.
	Runnable bool
}

// canceledGrace is how long the released items of a canceled operation are followed.
const canceledGrace = time.Hour

// AwaitsOutcomes reports whether the operation is paused or recently canceled, and has released items.
func (o *Operation) AwaitsOutcomes() bool {
	return o.Released > 0 && (o.State == "paused" || o.State == "canceled" && o.Now.Sub(o.FinishedAt) < canceledGrace)
}

// Unowned returns the operations without an owner that are runnable or await outcomes.
func (d Operations) Unowned(ctx context.Context, source string) ([]Unattended, error) {
	return selectRows(ctx, d.database, func(u *Unattended) []any { return []any{&u.ID, &u.Runnable} },
		`select id, state in ('canary', 'running') from outbox_operations
		where source = ? and state in ('canary', 'running', 'paused', 'canceled') and expires_at <= {now}
			and (state in ('canary', 'running') or released > 0 and (state = 'paused' or finished_at > {now} - ?))`, source, canceledGrace.Microseconds())
}

// Scope is a destination that an unfinished operation has reserved.
type Scope struct{ Destination, Operation string }

// Scopes returns the reserved destinations of a table.
func (d Operations) Scopes(ctx context.Context, source string) ([]Scope, error) {
	return selectRows(ctx, d.database, func(s *Scope) []any { return []any{&s.Destination, &s.Operation} },
		`select destination, operation from outbox_operation_scopes where source = ? order by operation`, source)
}

// ReserveScope fails if another operation has reserved the destination.
func (d Operations) ReserveScope(ctx context.Context, tx *sql.Tx, o *Operation, destination string) error {
	_, err := d.exec(ctx, tx, `insert into outbox_operation_scopes (source, destination, operation) values (?, ?, ?)`, o.Source, destination, o.ID)
	return err
}

// ReleaseScope ends a reservation.
func (d Operations) ReleaseScope(ctx context.Context, tx *sql.Tx, o *Operation, destination string) error {
	_, err := d.exec(ctx, tx, `delete from outbox_operation_scopes where source = ? and destination = ? and operation = ?`, o.Source, destination, o.ID)
	return err
}

// Policy returns the stored policy of a table, or "{}".
func (d Operations) Policy(ctx context.Context, source string) (string, error) {
	return onlyRow(selectRows(ctx, d.database, sqldb.OneColumn[string], `select coalesce(max(policy), '{}') from outbox_operation_policies where source = ?`, source))
}

// SetPolicy replaces the stored policy of a table.
func (d Operations) SetPolicy(ctx context.Context, tx *sql.Tx, source, policy string) error {
	onConflict := `on conflict (source) do update set`
	if d.dialect == outrider.MySQL {
		onConflict = `on duplicate key update`
	}
	_, err := d.exec(ctx, tx, `insert into outbox_operation_policies (source, policy) values (?, ?) `+onConflict+` policy = ?`, source, policy, policy)
	return err
}

// Missing reports whether the database is known to have no ops tables.
func (d Operations) Missing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	state, err := migrate.Versions(ctx, d.db, migrate.Options{Dialect: d.dialect, Set: migrate.Ops})
	return err == nil && state.Version == 0
}
