package capture

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// DB is a PostgreSQL, MySQL or MariaDB database that contains an outbox.
type DB struct {
	*sql.DB
	Dialect outrider.Dialect
}

func execAll(ctx context.Context, on outrider.Execer, statements ...string) error {
	for _, statement := range statements {
		if _, err := on.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// choose returns the text for the database's dialect.
func (db DB) choose(postgres, mysql string) string {
	if db.Dialect == outrider.Postgres {
		return postgres
	}
	return mysql
}

// apply replaces each @ in the dialect's template with an expression.
func (db DB) apply(expression, postgres, mysql string) string {
	return strings.ReplaceAll(db.choose(postgres, mysql), "@", expression)
}

// Quote returns a qualified identifier. It omits empty parts.
func (db DB) Quote(parts ...string) string {
	var quoted []string
	for _, part := range parts {
		if part != "" {
			quoted = append(quoted, sqldb.For(db.Dialect).Quote(part))
		}
	}
	return strings.Join(quoted, ".")
}

// literal returns a string constant whose meaning does not depend on session settings.
func (db DB) literal(text string) string {
	if db.Dialect == outrider.Postgres {
		return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
	}
	return fmt.Sprintf("_utf8mb4 x'%x'", text)
}

// State is the row of outbox_capture.
type State struct {
	Mode          Mode
	Schema, Table string
	// Object is the name of the slot or trigger.
	Object  string
	mapping string

	// The remaining fields apply to Log.
	Publication   string
	Lost          string
	Owner         string
	Epoch         int64
	LSN           int64
	capturedUntil int64
}

// incomplete reports an installation that was interrupted, or is still copying rows.
func (s *State) incomplete() bool { return s.Mode == Log && s.LSN == 0 }

// State returns nil if capture is not installed, or if this role cannot read its table.
func (db DB) State(ctx context.Context) (*State, error) {
	if db.Dialect == outrider.SQLite {
		return nil, nil
	}
	var readable bool
	err := db.QueryRowContext(ctx, db.choose(
		`select coalesce(has_table_privilege(to_regclass('outbox_capture'), 'select'), false)`,
		`select count(*) from information_schema.tables where table_schema = database() and table_name = 'outbox_capture'`)).Scan(&readable)
	if err != nil || !readable {
		return nil, err
	}
	var s State
	err = db.QueryRowContext(ctx, `select mode, table_schema, table_name, object_name, mapping, `+
		db.choose(`publication, lost, owner, epoch, lsn, captured_until`, `'', '', '', 0, 0, 0`)+` from outbox_capture`).
		Scan(&s.Mode, &s.Schema, &s.Table, &s.Object, &s.mapping, &s.Publication, &s.Lost, &s.Owner, &s.Epoch, &s.LSN, &s.capturedUntil)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read outbox_capture: %w", err)
	}
	return &s, nil
}

// Save records that the plan is in effect through a slot or trigger, and fences any capturing relay.
func (p *Plan) Save(ctx context.Context, on outrider.Execer, object string, lsn int64) error {
	args := []any{string(p.Mode), p.Schema, p.Table, object, p.fingerprint()}
	if p.DB.Dialect == outrider.MySQL {
		_, err := on.ExecContext(ctx, `replace into outbox_capture (mode, table_schema, table_name, object_name, mapping) values (?, ?, ?, ?, ?)`, args...)
		return err
	}
	if p.Mode == Log {
		source, err := p.DB.readLogSource(ctx, p.Publication, p.Schema, p.Table)
		if err != nil {
			return err
		}
		args[4] = Origin{}.updated(source, p.sentColumns()).encode()
	}
	_, err := on.ExecContext(ctx, `
		insert into `+p.own("outbox_capture")+` as c (mode, table_schema, table_name, object_name, mapping, publication, lsn, captured_until)
		values ($1, $2, $3, $4, $5, $6, $7, extract(epoch from now()) * 1000000)
		on conflict (only_row) do update set object_name = excluded.object_name, mapping = excluded.mapping,
			lsn = excluded.lsn, captured_until = excluded.captured_until, lost = '', owner = '', epoch = c.epoch + 1`,
		append(args, p.Publication, lsn)...)
	return err
}

// MarkLost stops log capture until a resync. It has no effect if s is out of date.
func (db DB) MarkLost(ctx context.Context, s *State, reason string) error {
	_, err := db.ExecContext(ctx, `update outbox_capture set lost = $1, epoch = epoch + 1 where epoch = $2 and (lost = '' or lost like $3)`,
		reason, s.Epoch, "%"+gapSuffix)
	return err
}

// conflict reports a difference from spec that requires a new installation.
func (s *State) conflict(spec Spec) error {
	const reinstall = "restore the previous setting, or run outrider capture remove and then outrider migrate up"
	switch {
	case s.Schema != cmp.Or(spec.Schema, s.Schema) || s.Table != spec.Table:
		return outrider.WithHint(fmt.Errorf("this outbox already captures table %s.%s", s.Schema, s.Table),
			"to replace that table, run outrider capture remove; to capture both, "+hintSeparateOutbox)
	case s.Mode != spec.Mode:
		return outrider.WithHint(fmt.Errorf("the configuration has capture: %s, but %s capture is installed", spec.Mode, s.Mode), reinstall)
	case s.Object != cmp.Or(spec.Slot, s.Object) || s.Publication != cmp.Or(spec.Publication, s.Publication):
		return outrider.WithHint(fmt.Errorf("capture is installed with slot %s and publication %s", s.Object, s.Publication), reinstall)
	}
	return nil
}

// outdated reports whether the installed trigger has another mapping.
func (s *State) outdated(spec Spec) bool {
	return s.Mode == Trigger && !strings.HasPrefix(s.mapping, spec.withDefaults().digest())
}

// fingerprint is the digest of the mapping, followed by that of its SQL, which depends on the column types.
func (p *Plan) fingerprint() string {
	if p.Rows != nil {
		return p.digest() + copyPlan{p}.copyFingerprint()
	}
	return p.digest() + digest(p.fieldSQL().selectList())
}
