package migrate

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
)

//go:embed postgres/*.sql postgres_rows/*.sql sqlite/*.sql sqlite_rows/*.sql mysql/*.sql mysql_rows/*.sql postgres_inbox/*.sql sqlite_inbox/*.sql mysql_inbox/*.sql postgres_tasks/*.sql sqlite_tasks/*.sql mysql_tasks/*.sql
//go:embed postgres_ops/*.sql sqlite_ops/*.sql mysql_ops/*.sql postgres_capture/*.sql mysql_*/*.sql
var embedded embed.FS

// file is one migration as it is embedded.
type file struct {
	version  int
	name     string
	up, down string
	// checksum is that of the up file with LF line endings, whatever payload it
	// is rendered with: the column's type is compared by itself.
	checksum string
	tables   []string // and views, that the migrations up to this one make

	optional bool
	listed   [][]string // the matches of changesLine
}

// migrator is a table set of a dialect.
type migrator struct {
	Options
	dialect
	set   *tableSet
	files []file

	lockAttempts int // how often a migration tries to lock its tables
}

var (
	fileName    = regexp.MustCompile(`^(\d{4})_(\w+)\.up\.sql$`)
	createTable = regexp.MustCompile(`(?mi)^create (?:table (?:if not exists )?(\w+) \(|view (\w+) as$)`)
)

func newMigrator(o Options) (*migrator, error) {
	if o.Set == "" {
		o.Set = Stream
	}
	m := &migrator{Options: o, set: sets[o.Set], lockAttempts: lockAttempts}
	switch {
	case o.To < 0:
		return nil, fmt.Errorf("migrate: Options.To: %d is not a version", o.To)
	case m.set == nil:
		return nil, fmt.Errorf("migrate: Options.Set: %q is unknown; use %q, %q, %q, %q, %q, %q or %q", o.Set, Stream, Rows, Inbox, Tasks, Ops, Capture, Positions)
	case o.Set == Positions && o.Dialect != outrider.MySQL:
		return nil, errors.New("migrate: the set positions exists only for MySQL and MariaDB; on other databases the set stream serves several destinations")
	case o.Set == Capture && o.Dialect == outrider.SQLite:
		return nil, errors.New("migrate: the set Capture is not supported on SQLite")
	case o.Dialect == outrider.Postgres:
		m.dialect = postgres{}
	case o.Dialect != outrider.Postgres && o.Payload == outrider.PayloadJSON:
		return nil, fmt.Errorf("migrate: Options.Payload: %s is supported on PostgreSQL only", o.Payload)
	case o.Dialect == outrider.MySQL:
		m.dialect = mysql{}
	case o.Dialect == outrider.SQLite:
		m.dialect = sqlite{}
	default:
		return nil, fmt.Errorf("migrate: Options.Dialect: %s is not supported", o.Dialect)
	}
	if o.Payload > outrider.PayloadJSON {
		return nil, fmt.Errorf("migrate: Options.Payload: %s is unknown", o.Payload)
	}
	if err := checkSchemaOption(o); err != nil {
		return nil, err
	}
	files, err := embeddedFiles(o.Dialect.String() + m.set.folder)
	if err != nil {
		return nil, err
	}
	m.files = files
	return m, nil
}

// parsedFolders caches the results of embeddedFiles, because every check of a schema needs them.
var parsedFolders sync.Map

// embeddedFiles returns the migrations of a folder. The caller must not change them.
func embeddedFiles(dir string) ([]file, error) {
	cached, _ := parsedFolders.Load(dir)
	if files, ok := cached.([]file); ok {
		return files, nil
	}
	files, err := readFiles(embedded, dir)
	if err == nil {
		parsedFolders.Store(dir, files)
	}
	return files, err
}

// readFiles reads a folder of migrations: numbered from 1 without gaps, each
// with a way back.
func readFiles(fsys fs.FS, dir string) ([]file, error) {
	names, err := fs.Glob(fsys, dir+"/*.up.sql")
	if err != nil {
		return nil, err
	}
	var files []file
	var tables []string
	for i, name := range names {
		match := fileName.FindStringSubmatch(path.Base(name))
		if match == nil {
			return nil, fmt.Errorf("migrate: %s is not named NNNN_name.up.sql", name)
		}
		if v, _ := strconv.Atoi(match[1]); v != i+1 {
			return nil, fmt.Errorf("migrate: %s should have number %04d", name, i+1)
		}
		up, err := readFile(fsys, name)
		if err != nil {
			return nil, err
		}
		down, err := readFile(fsys, strings.TrimSuffix(name, ".up.sql")+".down.sql")
		if err != nil {
			return nil, err
		}
		for _, t := range createTable.FindAllSubmatch(up, -1) {
			tables = append(tables, string(t[1])+string(t[2]))
		}
		files = append(files, file{
			version: i + 1, name: match[2], up: string(up), down: string(down),
			checksum: checksumOf(up), tables: tables[:len(tables):len(tables)],
			optional: optionalLine.Match(up), listed: changesLine.FindAllStringSubmatch(string(up), -1),
		})
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("migrate: no migrations in %s", dir)
	}
	return files, nil
}

// readFile reads one. {{rows}} in it stands for the migration of the set Rows, with tables of
// its own: what is kept beside tasks is what is kept beside any table whose rows have a state.
func readFile(fsys fs.FS, name string) ([]byte, error) {
	text, err := readLF(fsys, name)
	if err != nil || !bytes.Contains(text, []byte("{{rows}}")) {
		return text, err
	}
	rows, err := readLF(fsys, strings.ReplaceAll(name, "tasks", "rows"))
	rows = bytes.ReplaceAll(bytes.TrimSpace(rows), []byte("outbox_row_"), []byte("outbox_task_"))
	return bytes.ReplaceAll(text, []byte("{{rows}}"), rows), err
}

// upSQL is what applies a migration: its file, then the row that tells of it,
// with the schema as it is right then.
func (m *migrator) upSQL(f file) string {
	return strings.TrimSpace(m.render(f.up)) + "\n-- Record the migration and a fingerprint of the resulting schema.\n" + m.recordSQL(f)
}

// recordSQL inserts the row of a migration, with a fingerprint of the current tables.
func (m *migrator) recordSQL(f file) string {
	return fmt.Sprintf("%sinsert into outbox_migrations (set_name, version, name, checksum, fingerprint)\nselect '%s', %d, '%s', '%s',\n%s;\n",
		m.fingerprintPrefix(), m.Set, f.version, f.name, f.checksum, indent(m.fingerprintSQL(f.tables)))
}

func (m *migrator) render(text string) string {
	if m.Dialect == outrider.MySQL {
		text = repeatableAlters(text)
	}
	return strings.ReplaceAll(text, "{{payload}}", m.Payload.String())
}

func indent(s string) string {
	return "    " + strings.ReplaceAll(strings.TrimSpace(s), "\n", "\n    ")
}

// SQL is all that Up would run on an empty database, for people who apply
// statements with a tool of their own: run it in one transaction. MySQL has none
// for tables: if it is interrupted there, run it again. It ends with the INSERT of
// TextInsert in a comment, followed by that of PlainInsert where binary payloads need it.
func SQL(o Options) (string, error) {
	if o.Schema != "" {
		return sqlInSchema(o, 0)
	}
	m, err := newMigrator(o)
	if err != nil {
		return "", err
	}
	how := "Run this script in one transaction."
	if m.Dialect == outrider.MySQL {
		how = "If this script is interrupted, run it again: MySQL commits each statement separately."
	}
	var b strings.Builder
	fmt.Fprintf(&b, "-- The outbox's tables (%s, %s). %s\n%s;\n", m.Dialect, m.Set, how, m.createMigrations())
	for _, f := range m.files {
		if o.To > 0 && f.version > o.To {
			break
		}
		fmt.Fprintf(&b, "\n-- Version %d: %s\n%s", f.version, f.name, m.upSQL(f))
	}
	if m.Set == Rows || m.Set == Ops || m.Set == Capture || m.Set == Positions {
		return b.String(), nil
	}
	what := "To enqueue, insert at least these columns in the application's transaction"
	if m.Set == Inbox {
		what = "Run this first in the consumer's transaction. If it inserts no row (on MySQL, fails with a duplicate key), the message was already handled"
	}
	b.WriteString("\n-- " + what + ":\n")
	b.WriteString(commentedOut(m.textInsert()) + duplicateCheck(o))
	if m.textInsert() != m.plainInsert() && m.Payload != outrider.PayloadJSON {
		b.WriteString("-- The statement above takes the payload as a string. For a binary payload, pass bytes to this one.\n" +
			"-- Do not pass it a string: PostgreSQL would interpret its backslashes as bytea escapes.\n")
		b.WriteString(commentedOut(m.plainInsert()))
	}
	return b.String(), nil
}

func commentedOut(statement string) string {
	return "--   " + strings.ReplaceAll(statement, "\n", "\n--   ") + ";\n"
}

// TextInsert is PlainInsert for a payload that is passed as a string, such as a
// JSON document. The string is stored unchanged. The two statements differ only
// on PostgreSQL.
func TextInsert(o Options) (string, error) {
	return insertStatement(o, (*migrator).textInsert)
}

func (m *migrator) textInsert() string {
	if m.Dialect != outrider.Postgres || m.Set == Inbox {
		return m.plainInsert()
	}
	parameter := "$4"
	if m.Set == Tasks {
		parameter = "$2"
	}
	payload := "convert_to(" + parameter + ", 'UTF8')"
	if m.Payload == outrider.PayloadJSON {
		// JDBC sends strings as varchar, which needs a cast. Casting to text first
		// keeps drivers that infer parameter types from encoding the JSON again.
		payload = parameter + "::text::json"
	}
	return strings.Replace(m.plainInsert(), parameter, payload, 1)
}

// PlainInsert is the INSERT that is enough to enqueue an event from any
// language, with the dialect's parameters: aggregate type, aggregate id, event
// type, payload, key. A key of NULL means the aggregate id, an empty one that
// the event waits for no other. On PostgreSQL with PayloadBytea the payload is
// bytes; use TextInsert to pass a string.
//
// With the set Tasks it adds a task: type, payload, and the key of which there is to be one
// task that is not over, or NULL. It adds none where there is one. On MySQL, precede it with the
// statements at the end of SQL, so that a duplicate does not block other tasks.
//
// With the set Inbox it is the INSERT by which a consumer finds out whether it has handled
// a message: consumer, event id.
func PlainInsert(o Options) (string, error) {
	return insertStatement(o, (*migrator).plainInsert)
}

func insertStatement(o Options, build func(*migrator) string) (string, error) {
	m, err := newPrinter(o)
	if err != nil {
		return "", err
	}
	if m.Set == Rows {
		return "", errors.New("migrate: the set Rows has no insert statement because events are stored in the adopted table")
	}
	if m.Set == Ops || m.Set == Capture || m.Set == Positions {
		return "", fmt.Errorf("migrate: the set %s has no insert statement because applications do not write to it", m.Set)
	}
	return m.qualifyInsert(build(m)), nil
}

func (m *migrator) plainInsert() string {
	if m.Set == Inbox {
		return inbox.SQL(m.Dialect)
	}
	if m.Set == Tasks {
		switch m.Dialect {
		case outrider.MySQL:
			return "insert into outbox_tasks (task_type, payload, unique_key)\nvalues (?, ?, ?) on duplicate key update asked = asked + 1"
		case outrider.SQLite:
			return "insert into outbox_tasks (task_type, payload, unique_key)\nvalues (?, ?, ?) on conflict do nothing"
		}
		return "insert into outbox_tasks (task_type, payload, unique_key)\nvalues ($1, $2, $3) on conflict do nothing"
	}
	return fmt.Sprintf("insert into %s\n    (aggregate_type, aggregate_id, event_type, payload, event_key)\nvalues (%s)",
		m.set.first, m.placeholders())
}
