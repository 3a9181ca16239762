// Package migrate makes and checks the outbox's tables.
//
// It speaks through database/sql and imports no driver. All statements are sent
// without parameters, so they work in any protocol mode of a driver, and locks
// last no longer than a transaction, so they work behind a transaction pooler;
// but for MySQL, which has no transaction around a change of tables.
package migrate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

// What Check, Up and Down find, for errors.Is. The errors themselves say more and carry a
// hint (outrider.Hint).
var (
	// ErrMissing: the tables have not been made.
	ErrMissing = errors.New("the outbox has not been migrated")
	// ErrOlder: required migrations are still to be applied.
	ErrOlder = errors.New("the outbox's schema is older than this program")
	// ErrNewer: migrations were applied that this program doesn't know.
	ErrNewer = errors.New("the outbox's schema is newer than this program")
	// ErrDrift: the tables are not as the migrations left them.
	ErrDrift = errors.New("the outbox's schema was changed outside of its migrations")
	// ErrPending: Down would remove events.
	ErrPending = errors.New("the outbox still holds events")
	// ErrNoVersion: Options.To is a version that this program doesn't know.
	ErrNoVersion = errors.New("unknown schema version")
)

// Set is one of the table sets that a dialect has.
type Set string

const (
	// Stream is the native outbox; the zero value means it too.
	Stream Set = "stream"
	// Rows is what relays keep beside events in a table that somebody else has made.
	Rows Set = "rows"
	// Inbox is what consumers keep, in a database of theirs: see package inbox.
	Inbox Set = "inbox"
	// Tasks is a table of work to be done: see package task.
	Tasks Set = "tasks"
	// Ops holds the audit log, bulk operations, pauses, chart samples, cleanup jobs and
	// archived events: see package ops.
	Ops Set = "ops"
	// Capture holds the state of log and trigger capture. It does not exist for SQLite.
	Capture Set = "capture"
	// Positions holds the tables of MySQL's stream layout, which serves several destinations.
	// It requires Stream, and exists only for MySQL and MariaDB.
	Positions Set = "positions"
)

// tableSet is what differs between sets.
type tableSet struct {
	folder string   // of migrations, behind the dialect
	first  string   // table: where applications insert, if they do
	kept   []string // tables whose rows are not simply dropped
	lost   string   // what their rows are, behind the table's name
	advice string   // before they go
	flag   string   // of the command line
}

var sets = map[Set]*tableSet{
	Stream: {"", "outbox_events", []string{"outbox_events"},
		"is not empty; dropping it would delete all events, including undelivered ones", "wait for the relays to finish, back up the rows you need, then use --force", ""},
	Rows: {"_rows", "outbox_row_sources", []string{"outbox_row_exceptions", "outbox_row_done"},
		"is not empty; dropping it would delete the delivery state of events", "events that lose their delivery state are sent again; make sure that none remain, then use --force", " --set rows"},
	Inbox: {"_inbox", "inbox_events", []string{"inbox_events"},
		"is not empty; dropping it would delete the record of handled messages", "consumers would no longer detect duplicates; stop them, then use --force", " --set inbox"},
	Tasks: {"_tasks", "outbox_tasks", []string{"outbox_tasks"},
		"is not empty; dropping it would delete all tasks, including unfinished ones", "wait for the workers to finish, back up the rows you need, then use --force", " --set tasks"},
	Ops: {"_ops", "outbox_cleanup_jobs", []string{"outbox_archive_events", "outbox_audit"},
		"is not empty; dropping it would delete archived events or audit entries", "back up outbox_archives, outbox_archive_events and outbox_audit, then use --force", " --set ops"},
	Capture: {"_capture", "outbox_capture", []string{"outbox_capture"},
		"is not empty; dropping it would leave a replication slot or trigger behind", "first run: outrider capture remove", " --set capture"},
	Positions: {"_positions", "outbox_stream", []string{"outbox_events"},
		"is not empty; returning to the row layout would discard the delivery state, and send the stored events again",
		"stop the writers, wait for delivery, stop the relays and empty outbox_events; or accept the duplicates with --force", " --set positions"},
}

// Options say what is to be migrated.
type Options struct {
	// Dialect of the database. Needed.
	Dialect outrider.Dialect

	// Set of tables. Default: Stream.
	Set Set

	// Schema is the PostgreSQL schema of the tables, case-sensitive and without quotes. Up creates
	// it if necessary, and Down never drops it. Default: the connection's search_path.
	Schema string

	// Payload is the type of the payload column on PostgreSQL. Zero means
	// bytea where the table is made, and whatever is there elsewhere. It can't
	// be changed later.
	Payload outrider.PayloadKind

	// To is the version at which Up and Down end. 0 means the newest for Up,
	// and for Down that nothing is left.
	To int

	// Force makes Down remove tables that hold events.
	Force bool
}

// Step is one migration.
type Step struct {
	Version int
	Name    string
	// AppliedAt is when it was applied, by the database's clock; zero: it was
	// not.
	AppliedAt time.Time
}

// State says how the database stands.
type State struct {
	// Version is the newest one applied; 0: none.
	Version int
	// Newest is the newest one that this program knows.
	Newest int
	// TooOld wraps ErrOlder if the set exists at a version that this program does not run on.
	TooOld error
	// Steps are all that are known or applied, in order.
	Steps []Step
	// Drift lists what differs from how the migrations left the tables, a line
	// each. Among them is what Check tolerates: additions that do no harm, such
	// as an index that isn't unique, and views, which are for people.
	Drift []string
}

// Up applies what is not yet applied and returns it. Each migration is one
// transaction, under a lock: of two programs that call Up at once, one waits and
// finds nothing left to do. On MySQL, which commits each statement by itself, an
// Up or Down that was interrupted has to be called again, and begins anew.
//
// For the set Positions, Up is Convert. With Options.To it only creates the tables.
func Up(ctx context.Context, db *sql.DB, o Options) ([]Step, error) {
	m, err := newMigrator(o)
	if err != nil {
		return nil, err
	}
	if err := m.known(o.To); err != nil {
		return nil, fmt.Errorf("migrate up: %w", err)
	}
	if err := m.servable(ctx, db); err != nil {
		return nil, m.explain(fmt.Errorf("migrate up: %w", err))
	}
	if m.Set == Positions && o.To == 0 {
		conversion, err := Convert(ctx, db, ConvertOptions{})
		return conversion.Steps, err
	}
	return m.upTo(ctx, db, cmp.Or(o.To, len(m.files)))
}

func (m *migrator) upTo(ctx context.Context, db *sql.DB, last int) ([]Step, error) {
	var done []Step
	for {
		step, err := m.up(ctx, db, last)
		if err != nil {
			return done, m.explain(fmt.Errorf("migrate up: %w", err))
		}
		if step == nil {
			return done, nil
		}
		done = append(done, *step)
	}
}

// Down takes back migrations down to Options.To and returns them, newest first.
// It refuses with ErrPending while the tables hold events, delivered or not,
// unless Options.Force is set. MySQL does not block inserts between the check
// and the removal, so stop all writers first. Going back to the version of an earlier
// release removes no events. It is refused only if it drops audit entries, a batch that has not
// ended, or the record that a newer task has taken a FAILED task's key.
func Down(ctx context.Context, db *sql.DB, o Options) ([]Step, error) {
	m, err := newMigrator(o)
	if err != nil {
		return nil, err
	}
	if err := m.known(o.To); err != nil {
		return nil, fmt.Errorf("migrate down: %w", err)
	}
	var done []Step
	for {
		step, err := m.down(ctx, db)
		if err != nil {
			return done, m.explain(fmt.Errorf("migrate down: %w", err))
		}
		if step == nil {
			return done, nil
		}
		done = append(done, *step)
	}
}

// known refuses a version that does not exist.
func (m *migrator) known(version int) error {
	if version > len(m.files) {
		return fmt.Errorf("%w: %d, the newest is %d", ErrNoVersion, version, len(m.files))
	}
	return nil
}

// Status tells how the database stands. It takes no lock and changes nothing.
func Status(ctx context.Context, db *sql.DB, o Options) (State, error) {
	m, err := newMigrator(o)
	if err != nil {
		return State{}, err
	}
	s, err := m.schema().read(ctx, db, m.read)
	if err != nil {
		return State{}, m.explain(fmt.Errorf("migrate status: %w", err))
	}
	st := State{Version: s.version(), Newest: len(m.files), TooOld: m.tooOld(s), Steps: m.steps(s)}
	for _, d := range s.drift {
		st.Drift = append(st.Drift, d.String())
	}
	return st, nil
}

// Check says whether this program can work with the tables as they are: nil, or
// an error that wraps one of ErrMissing, ErrOlder, ErrNewer and ErrDrift and
// carries a hint. It takes no lock and changes nothing; stores call it when
// they start. An older version that this program still runs on is accepted.
func Check(ctx context.Context, db *sql.DB, o Options) error {
	m, err := newMigrator(o)
	if err != nil {
		return err
	}
	s, err := m.schema().read(ctx, db, m.read)
	if err != nil {
		return m.explain(fmt.Errorf("check the outbox's schema: %w", err))
	}
	if err := m.check(s); err != nil {
		return m.explainHidden(ctx, db, s, err)
	}
	return checkLayout(ctx, db, m.Set, s.layout)
}

// steps merges what is known with what was applied.
func (m *migrator) steps(s *state) []Step {
	var out []Step
	for _, f := range m.files {
		out = append(out, Step{Version: f.version, Name: f.name})
	}
	for _, a := range s.applied {
		if a.version < 1 || a.version > len(out) {
			out = append(out, Step{Version: a.version, Name: a.name, AppliedAt: a.at})
			continue
		}
		out[a.version-1].AppliedAt = a.at
	}
	slices.SortFunc(out, func(a, b Step) int { return a.Version - b.Version })
	return out
}

func (m *migrator) check(s *state) error {
	if err := m.compare(s); err != nil {
		return err
	}
	if v := s.version(); v == 0 && s.tables == 0 {
		return outrider.WithHint(fmt.Errorf("%w: table %s does not exist", ErrMissing, m.set.first),
			"run: "+m.command("up")+"; if you already did, check "+m.whereabouts())
	} else if v == 0 && m.interrupted(s) {
		return outrider.WithHint(fmt.Errorf("%w: a migration was interrupted after it created some of the tables", ErrMissing),
			"to restart the migration, run: "+m.command("up")+m.emptiedHint())
	} else if v == 0 {
		return outrider.WithHint(fmt.Errorf("%w: table %s exists but is not recorded in outbox_migrations", ErrMissing, m.set.first),
			m.unrecordedHint())
	} else if err := m.tooOld(s); err != nil {
		return err
	}
	return m.checkDrift(s)
}

// compare looks for migrations that are not those of this program. Up and Down
// stop at these too: they would build on something unknown.
func (m *migrator) compare(s *state) error {
	if v := s.version(); v > len(m.files) {
		return outrider.WithHint(fmt.Errorf("%w: found version %d, but this program supports up to version %d", ErrNewer, v, len(m.files)),
			"use the newer release of outrider that migrated it")
	}
	for i, a := range s.applied {
		if a.version != i+1 {
			return outrider.WithHint(fmt.Errorf("%w: outbox_migrations lacks version %d but has %d", ErrDrift, i+1, a.version),
				"restore the missing row from a backup, or migrate an empty database")
		}
		if f := m.files[i]; a.checksum != f.checksum && !f.appliedWithCRLF(a) {
			return outrider.WithHint(fmt.Errorf("%w: version %d (%s) was applied from a different script: recorded checksum %.12s, expected %.12s",
				ErrDrift, f.version, f.name, a.checksum, f.checksum),
				"use the release of outrider that migrated it, or migrate an empty database")
		}
	}
	return m.checkPayload(s)
}

func (m *migrator) checkDrift(s *state) error {
	var found []difference
	for _, d := range s.drift {
		if !d.harmless && !m.hiddenByPrivileges(s, d) {
			found = append(found, d)
		}
	}
	if len(found) == 0 {
		return nil
	}
	err := fmt.Errorf("%w: %s", ErrDrift, found[0])
	if n := len(found) - 1; n > 0 {
		err = fmt.Errorf("%w (and %d more)", err, n)
	}
	return outrider.WithHint(err, "undo the change; "+m.command("status")+" lists every difference and "+m.command("sql")+" prints the definitions")
}

// whereabouts is what decides which tables are seen.
func (m *migrator) whereabouts() string {
	switch m.Dialect {
	case outrider.SQLite:
		return "the path of the file"
	case outrider.MySQL:
		return "the database name in the DSN"
	}
	if m.Schema != "" {
		return "the connection's database and the schema setting, which is " + m.schema().quoted()
	}
	return "the connection's database and search_path, and the role's USAGE privilege on the schema"
}

// servable reports whether a relay would serve the database at all.
func (m *migrator) servable(ctx context.Context, db *sql.DB) error {
	switch m.Dialect {
	case outrider.SQLite:
		return nil
	case outrider.MySQL:
		return mysqlServable(ctx, db)
	}
	var encoding string
	if err := db.QueryRowContext(ctx, `select current_setting('server_encoding')`).Scan(&encoding); err != nil {
		return err
	}
	if encoding != "UTF8" {
		return outrider.WithHint(fmt.Errorf("the database encoding is %s, but UTF8 is required", encoding),
			"create a UTF8 database: create database NAME encoding 'UTF8' template template0")
	}
	return nil
}

// command is how the command line tool is called for these options.
func (m *migrator) command(verb string) string {
	return "outrider migrate " + verb + m.set.flag + m.schema().flag()
}
