package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// An adopted table records the deliveries of one destination. Its further destinations receive
// copies: events that a trigger writes to a separate outbox when a row first becomes pending.
// The row store supplies the SQL, so that a copy has the same content as the row's own message.

// RowSQL is the mapping of an adopted table, as SQL expressions over the table's columns.
type RowSQL struct {
	Registration

	// These are text, except for Payload (bytes), and Created and Available (microseconds since 1970).
	Row, ID, AggregateType, AggregateID, Type, Key, ContentType string
	Payload, Headers, Created, Available                        string
	// HeaderColumns have an expression in place of the column.
	HeaderColumns []HeaderColumn
	// Problem is the reason why a row must not be sent, or NULL.
	Problem string

	// Unfinished rows are pending, claimed or failed, if the mapping selects them. It cannot raise an error.
	Unfinished string
	// Selected rows are the unfinished ones that the first destination sends.
	Selected string
	// Finished rows have been delivered or discarded.
	Finished string

	// Undelivered and Delivered select existing rows, and OrderBy sorts them. These three need the
	// table itself in FROM. Delivered omits the rows whose payload was erased.
	Undelivered, Delivered, OrderBy string
	// ReadsDoneTable reports that they also read outbox_row_done, as d.
	ReadsDoneTable bool

	// Inputs has the type of each column that the expressions read.
	Inputs map[string]string
	// ReadsWholeRow reports that an expression refers to the row itself.
	ReadsWholeRow bool
	// MessageColumns are those whose change makes a row another message. IDColumns determine the event ID.
	MessageColumns, IDColumns []string
	// Stamped reports that other columns can change the event ID too.
	Stamped bool
	// HasSQL reports that the user wrote some of the expressions.
	HasSQL bool
}

// Registration is the row of an adopted table in outbox_row_sources.
type Registration struct {
	// StateSchema contains outbox_row_sources, and Source is the table's name in it.
	StateSchema, Source string
	// Destination maintains the table's status. It is empty if no relay has served the table yet.
	Destination string
	// Number is the random number from which event IDs are derived.
	Number int64
}

// Registration reads the registration of a table. db must resolve the tables of the migration set rows.
// It returns the zero value if those tables do not exist.
func (db DB) Registration(ctx context.Context, schema, table string) (r Registration, err error) {
	err = db.QueryRowContext(ctx, db.choose(
		`select nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = to_regclass('outbox_row_sources')`,
		`select table_schema from information_schema.tables where table_schema = database() and table_name = 'outbox_row_sources'`)).Scan(&r.StateSchema)
	if errors.Is(err, sql.ErrNoRows) {
		return r, nil
	} else if err != nil {
		return r, err
	}
	p := &Plan{DB: db, Spec: Spec{Schema: schema, Table: table}, Columns: map[string]Column{}}
	if err := p.readColumns(ctx); err != nil {
		return r, err
	}
	if r.Source = table; strings.Contains(table, ".") {
		r.Source = `"` + table + `"`
	}
	if p.Schema != r.StateSchema {
		r.Source = p.Schema + "." + r.Source
	}
	return r, r.read(ctx, db)
}

func (r *Registration) read(ctx context.Context, db DB) error {
	err := db.QueryRowContext(ctx, `select destination, number from `+db.Quote(r.StateSchema, "outbox_row_sources")+
		` where source = `+db.choose("$1", "?"), r.Source).Scan(&r.Destination, &r.Number)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}

// HasSchema reports whether this role can see a PostgreSQL schema or a MySQL database.
func (db DB) HasSchema(ctx context.Context, name string) (found bool, err error) {
	err = db.QueryRowContext(ctx, db.choose(`select exists (select from pg_catalog.pg_namespace where nspname = $1)`,
		`select count(*) from information_schema.schemata where schema_name = ?`), name).Scan(&found)
	return found, err
}

// copyPlan has the methods that apply only to the Plan for the copies of an adopted table.
type copyPlan struct{ *Plan }

// copySuffix separates the digests in outbox_capture.mapping from the number in the trigger's event IDs.
// The trigger does not read that number from its table, because doing so would take locks on MySQL.
const copySuffix = ":"

// IsCopy reports whether the outbox holds the copies of an adopted table.
func (s *State) IsCopy() bool { return s.Mode == Trigger && strings.Contains(s.mapping, copySuffix) }

// registrationPrefix begins the name of the row in outbox_capture_namespaces that locates the
// Registration. The rest of the name is its Source, and the row's namespace is its StateSchema.
const registrationPrefix = "source "

// installCopies needs none of the checks of IDs and order, because the row store has made its own.
func (a Admin) installCopies(ctx context.Context, p *Plan, rows Backfill) (r Result, err error) {
	if err := (copyPlan{p}).refuseOtherCopies(ctx); err != nil {
		return r, err
	}
	_, err = p.DB.ExecContext(ctx, `insert into outbox_capture_namespaces (table_name, namespace) values `+
		p.DB.choose(`($1, $2) on conflict do nothing`, `(?, ?) on duplicate key update namespace = namespace`), registrationPrefix+p.Rows.Source, p.Rows.StateSchema)
	if err == nil {
		r.Copied, err = a.attachCopies(ctx, p, nil, rows)
	}
	r.Changed = err == nil
	return r, err
}

// refuseOtherCopies refuses a table whose rows are already copied to another outbox, which would then grow unnoticed.
func (p copyPlan) refuseOtherCopies(ctx context.Context) error {
	var other string
	err := p.DB.QueryRowContext(ctx, p.DB.choose(`select tgname from pg_trigger join pg_proc f on f.oid = tgfoid
		where tgrelid = to_regclass(quote_ident($1) || '.' || quote_ident($2)) and tgname not like $3 and strpos(prosrc, 'outrider_look_up') > 0`,
		`select trigger_name from information_schema.triggers
		where event_object_schema = ? and event_object_table = ? and trigger_name not like ? and locate('outrider_look_up', action_statement) > 0`),
		p.Schema, p.Table, p.defaultName+"%").Scan(&other)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("trigger %s already copies the rows of table %s to another outbox", other, p.QuotedTable()),
		"the outbox is named after table.name and the source's schema or database; restore those settings, or first run outrider capture remove with them")
}

// inspectCopies makes the checks that apply only to the copies of an adopted table.
func (db DB) inspectCopies(ctx context.Context, s *Status) error {
	if db.Dialect == outrider.MySQL && s.Health != Lost {
		if err := db.inspectUpdateTrigger(ctx, s); err != nil {
			return err
		}
	}
	if s.Health == Lost {
		return nil
	}
	return db.inspectNumber(ctx, s)
}

// inspectNumber reports a trigger that derives other event IDs than the table's first destination.
func (db DB) inspectNumber(ctx context.Context, s *Status) error {
	_, installed, _ := strings.Cut(s.mapping, copySuffix)
	if installed == "" { // the event IDs are not derived
		return nil
	}
	var r Registration
	err := db.QueryRowContext(ctx, `select table_name, namespace from outbox_capture_namespaces where table_name like '`+registrationPrefix+`%'`).
		Scan(&r.Source, &r.StateSchema)
	if r.Source = strings.TrimPrefix(r.Source, registrationPrefix); err == nil {
		err = r.read(ctx, db)
	}
	switch {
	case sqldb.IsDenied(err):
		s.Health, s.Problem = Unknown, "this role cannot read the number from which the event IDs of table "+s.Table+" are derived"
		s.fix = "apply the statements that outrider migrate grants prints"
	case err != nil && !errors.Is(err, sql.ErrNoRows):
		return err
	case r.Destination == "" || strconv.FormatInt(r.Number, 10) != installed:
		s.Health, s.Continues, s.fix = Lost, true, ""
		s.Problem = "the event IDs of table " + s.Table + " now come from a new range, but its copies still use the previous one; consumers can drop them as duplicates"
	}
	return nil
}

// compileRows sets p.Rows if the Spec describes the copies of an adopted table.
func (p *Plan) compileRows(ctx context.Context) (err error) {
	if p.CompileRows == nil {
		return nil
	}
	if p.Rows, err = p.CompileRows(ctx); err != nil {
		return err
	}
	if p.DB.Dialect != outrider.Postgres {
		return nil
	}
	if p.Rows.HasSQL { // the user's SQL can name the application's functions and types
		return p.DB.inspecting(ctx, func(q sqldb.Conn) error {
			if err := execAll(ctx, q, `set local search_path to default`); err != nil {
				return err
			}
			return q.QueryRowContext(ctx, `select coalesce(pg_catalog.string_agg(pg_catalog.quote_ident(s) || ', ', '' order by n), '')
				from pg_catalog.unnest(pg_catalog.current_schemas(false)) with ordinality as path (s, n)`).Scan(&p.applicationPath)
		})
	}
	return nil
}

// copyFingerprint is the part of the fingerprint that depends on the table.
func (p copyPlan) copyFingerprint() string {
	definition, number := p.postgresCopyFunction(""), ""
	if p.DB.Dialect == outrider.MySQL {
		definition = strings.Join(p.mysqlCopyTriggers(""), "")
	}
	if p.Rows.Number != 0 {
		number = fmt.Sprint(p.Rows.Number)
	}
	return digest(definition) + copySuffix + number
}
