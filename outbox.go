package outrider

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// Execer is the transaction that Add writes through: a *sql.Tx, pgx by way of package outriderpgx,
// or another type with the method. Writes refuse a pool; see CheckTransaction and WithoutTransaction.
type Execer interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Transactor is an Execer that may stand outside of a transaction and can begin
// one. Add uses it when it needs more than one statement. *sql.DB needs none of
// it: Add knows how to begin there.
type Transactor interface {
	Execer
	// InTx calls fn with an Execer in a transaction, which it commits if fn
	// returns nil and rolls back otherwise. Inside of a transaction already, it
	// just calls fn.
	InTx(ctx context.Context, fn func(Execer) error) error
}

// Outbox writes events. It holds no connection and no state, and may be used by
// many goroutines.
type Outbox struct {
	config    Config
	table     string // quoted
	maxParams int
	maxBytes  int

	// For errors: the field of Config that names the table, and how migrations are called.
	field, migrate string
	tasks          *Outbox // the same for the table of tasks
	batches        string  // the quoted table of batches, in the schema of the tasks
}

// New makes an Outbox. The database is not asked; a table that is missing shows
// at the first Add.
func New(cfg Config) (*Outbox, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	table, err := quoteTable(cfg.Dialect, cfg.qualify(cfg.Table))
	if err != nil {
		return nil, err
	}
	tasks, err := quoteTable(cfg.Dialect, cfg.qualify(cfg.Tasks))
	if err != nil {
		return nil, err
	}
	o := &Outbox{config: cfg, table: table, maxParams: maxParams(cfg.Dialect), maxBytes: maxStatement(cfg.Dialect), field: "Config.Table", migrate: cfg.migrateFlags()}
	if o.batches, err = quoteTable(cfg.Dialect, siblingTable(cfg.qualify(cfg.Tasks), "outbox_task_batches")); err != nil {
		return nil, err
	}
	t := *o
	t.table, t.field, t.migrate = tasks, "Config.Tasks", " --set tasks"+o.migrate
	o.tasks = &t
	return o, nil
}

// Add stores events, in their order. Give it the transaction that writes the
// data which they speak of: then both exist, or neither does.
//
// All events are checked before the database is touched; the first that can't be
// taken is named by an *EventError. A context that has ended already writes
// nothing. The events given are only read; an ID that is empty is made for the
// row alone, so set one from NewID where it has to be known.
//
// It takes as few statements as there can be: one, up to 65,535 parameters
// (5 to 9 for an event; SQLite: 32,766) and 8 MiB of payloads and texts (MySQL: 4).
// A pool is refused with ErrNoTransaction; see WithoutTransaction. On a *sql.Conn or any other
// Execer, which may be in a transaction of yours, it begins none: without one, an
// error can leave the events of earlier statements stored. Inside of a transaction
// roll back after any error.
func (o *Outbox) Add(ctx context.Context, tx Execer, events ...Event) error {
	tx, err := checkWrite(ctx, tx, "Add")
	if err != nil {
		return err
	}
	events = withTraceparent(events, o.config.currentTraceparent(ctx))
	for i := range events {
		if r := o.config.check(&events[i]); r != nil {
			return WithHint(&EventError{Index: i, Field: r.field, Problem: r.problem}, r.hint)
		}
	}
	if err := o.validateEvents(ctx, events); err != nil {
		return err
	}
	rows := make([]row, len(events))
	for i := range events {
		rows[i] = newRow(&events[i])
		rows[i].index = i
	}
	_, err = o.write(ctx, tx, rows)
	return err
}

// write inserts rows that were checked. Of tasks it tells how many were new.
func (o *Outbox) write(ctx context.Context, tx Execer, rows []row) (added int, err error) {
	head, tail, cols := o.cut(rows)
	if len(tail) == 0 {
		return o.exec(ctx, tx, head, cols)
	}
	err = o.inTx(ctx, tx, func(tx Execer) error {
		added = 0
		for first := 0; first < len(rows); {
			head, _, cols := o.cut(rows[first:])
			n, err := o.exec(ctx, tx, head, cols)
			if err != nil {
				return err
			}
			first += len(head)
			added += n
		}
		return nil
	})
	return added, err
}

// isNil reports whether there is nothing to write through, such as a nil *sql.Tx.
func isNil(tx Execer) bool {
	v := reflect.ValueOf(tx)
	return !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil()
}

// exec runs one statement.
func (o *Outbox) exec(ctx context.Context, tx Execer, rows []row, cols columns) (added int, err error) {
	if len(rows) == 0 {
		return 0, nil
	}
	query, args := o.insert(rows, cols)
	r, err := tx.ExecContext(ctx, query, args...)
	if err == nil && rows[0].task == nil {
		return 0, nil
	}
	var n int64
	if err == nil {
		n, err = r.RowsAffected()
	}
	if err != nil {
		what := "event"
		if rows[0].task != nil {
			what = "task"
		}
		first, last := rows[0].index, rows[0].index
		for _, r := range rows {
			first, last = min(first, r.index), max(last, r.index)
		}
		which := fmt.Sprintf("%s %d", what, first)
		if last > first {
			which = fmt.Sprintf("%ss %d to %d", what, first, last)
		}
		err = fmt.Errorf("outrider: insert %s into %s: %w", which, o.table, err)
		if o.config.Dialect == MySQL && rows[0].size > o.maxBytes && connectionLost.MatchString(err.Error()) {
			return 0, WithHint(err, "the server closes the connection if "+hintPacketSize)
		}
		return 0, o.explain(err)
	}
	if strings.HasSuffix(query, onDuplicate) {
		n = 2*int64(len(rows)) - n
	}
	return int(n), nil
}

// explainMissingTable also puts the fix into the error's text, because most callers do not read Hint.
// settings are the other possible causes.
func (o *Outbox) explainMissingTable(err error, settings string) error {
	fix := "create the table: outrider migrate up" + o.migrate
	if adopted := o.config.AdoptedTable; adopted != "" {
		return WithHint(fmt.Errorf("%w: Outrider reads the adopted table %s, which this call does not use", err, adopted),
			"use the application's own SQL for "+adopted+"; to use "+o.table+" too, give it its own source with a destination or worker, and "+fix)
	}
	return WithHint(fmt.Errorf("%w: %s", err, fix), fix+"; or check "+settings+"; this call never uses an adopted table")
}

// explain adds a hint to what drivers report.
func (o *Outbox) explain(err error) error {
	if fix := o.taskTableFix(err); fix != "" {
		return WithHint(fmt.Errorf("%w: %s", err, fix), fix)
	}
	var coded interface{ SQLState() string }
	if !errors.As(err, &coded) {
		if explained := o.explainMySQL(err); explained != nil {
			return explained
		}
		if strings.Contains(err.Error(), "no such table") { // SQLite's drivers have no codes in common
			return o.explainMissingTable(err, o.field+" and the path of the database file")
		}
		if lockedFile.MatchString(err.Error()) {
			return WithHint(err, hintLocked)
		}
		if otherDialect.MatchString(err.Error()) {
			return WithHint(err, o.dialectHint())
		}
		return err
	}
	switch coded.SQLState() {
	case "42P01", "3F000": // undefined_table, invalid_schema_name
		return o.explainMissingTable(err, o.field+", the search_path and the role's USAGE privilege on the schema")
	case "42601": // syntax_error
		return WithHint(err, o.dialectHint())
	case "42703": // undefined_column
		return WithHint(err, "the table is outdated or is not an Outrider table; check it with: outrider migrate status"+o.migrate)
	case "42804": // datatype_mismatch
		return WithHint(err, "Config.Payload ("+o.config.Payload.String()+") does not match the type of the payload column: set it to PayloadBytea or PayloadJSON to match")
	case "42501": // insufficient_privilege
		return WithHint(err, "the role needs INSERT on "+o.table+" and USAGE on its id sequence; see docs/guides/privileges.md")
	case "25P02": // in_failed_sql_transaction
		return WithHint(err, "an earlier statement aborted the transaction; check the error of that statement")
	}
	return err
}

// taskTableFix names the command for a task table that lacks a column, or for a missing privilege on it.
func (o *Outbox) taskTableFix(err error) string {
	if o.tasks != nil { // the table of events
		return ""
	}
	switch code := errorCode(err); {
	case code == "42703", code == "1054", code == "" && sqliteNoColumn.MatchString(err.Error()):
		return "upgrade the table: outrider migrate up" + o.migrate
	case privilegeDenied(code):
		return "grant the privileges of the role app: outrider migrate grants"
	}
	return ""
}

// errorCode returns PostgreSQL's SQLSTATE or MySQL's error number, or "".
func errorCode(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	if m := mysqlNumber.FindStringSubmatch(err.Error()); m != nil {
		return m[1]
	}
	return ""
}

func privilegeDenied(code string) bool {
	return code == "42501" || code == "1044" || code == "1142" || code == "1143"
}

var sqliteNoColumn = regexp.MustCompile(`no such column|has no column named`)

// lockedFile is what SQLite says while another connection writes.
var lockedFile = regexp.MustCompile(`database( table| schema)? is locked`)

// hintLocked: without a busy timeout SQLite does not wait at all, and a
// transaction that has read before it writes cannot be waited for.
const hintLocked = "another connection holds the write lock: roll back and try again; to make writers wait for the lock, open the file with _pragma=busy_timeout(10000), _pragma=journal_mode(wal) and _txlock=immediate (modernc.org/sqlite syntax)"

// otherDialect is what drivers say of a statement in another dialect, which has
// other signs for parameters: some find out before the database is asked.
var otherDialect = regexp.MustCompile(`(?i)syntax|unrecognized token|(named|unused|extra|insufficient|enough|\d) (arg|param)`)

// dialectHint: no database but the one of the dialect understands the INSERT.
func (o *Outbox) dialectHint() string {
	return "the statement was generated for Config.Dialect " + o.config.Dialect.String() + ": check that the dialect matches the database"
}

// beginner is what *sql.DB and what embeds it have. *sql.Conn has it too, but may
// be in a transaction that was begun by a statement; it alone has Raw.
type beginner interface {
	BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error)
}

func (o *Outbox) inTx(ctx context.Context, tx Execer, fn func(Execer) error) (err error) {
	if t, ok := tx.(Transactor); ok {
		return t.InTx(ctx, fn)
	}
	db, ok := tx.(beginner)
	if _, conn := tx.(interface{ Raw(func(any) error) error }); !ok || conn {
		return fn(tx)
	}
	own, err := db.BeginTx(ctx, nil)
	if err != nil {
		return o.explain(fmt.Errorf("outrider: begin: %w", err))
	}
	defer own.Rollback() // nothing to roll back after the commit
	if err := fn(own); err != nil {
		return err
	}
	if err := own.Commit(); err != nil {
		return o.explain(fmt.Errorf("outrider: commit: %w", err))
	}
	return nil
}
