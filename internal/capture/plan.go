package capture

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Kind is how the values of a column are converted.
type Kind int

// The kinds. Any type that is not listed is used in its text form.
const (
	Text Kind = iota
	Bytes
	Boolean
	integer
	instant
	localTime
	largeObject
)

var postgresKinds = map[string]Kind{"bytea": Bytes, "bool": Boolean, "int2": integer, "int4": integer, "int8": integer,
	"timestamptz": instant, "timestamp": localTime, "oid": largeObject}

var mysqlKinds = map[string]Kind{"binary": Bytes, "varbinary(16)": Bytes, "tinyblob": Bytes, "blob": Bytes, "mediumblob": Bytes,
	"longblob": Bytes, "bit": Bytes, "int": integer, "bigint": integer, "timestamp": instant, "datetime": localTime}

// Column describes a column of the captured table.
type Column struct {
	Kind      Kind
	generated bool
	sequence  bool // the server numbers the rows in this column
	uuid      bool // its type holds UUIDs
	collated  bool // a collation decides its order
}

// Plan is a Spec that has been checked against a database, with all defaults filled in.
type Plan struct {
	Spec
	DB       DB
	Columns  map[string]Column
	Location *time.Location
	// Namespace is hashed with a row ID that is not a UUID. It is empty before installation.
	Namespace string
	// Origin is the history of the columns, for log capture.
	Origin Origin
	// Rows is the result of Spec.CompileRows, or nil.
	Rows *RowSQL

	applicationPath string // the schemas in which the SQL of Rows is resolved, each followed by a comma
	timestamps      *sqldb.TimestampZone
	resync          bool
	outboxSchema    string
	defaultName     string // of slots, publications and triggers; unique within the server
}

// PlanFor checks a spec against the table and against what is installed; status is nil if
// nothing is. It requires the migration sets stream and capture.
func (db DB) PlanFor(ctx context.Context, spec Spec, status *Status) (p *Plan, err error) {
	spec.Mapping = spec.withDefaults()
	p = &Plan{Spec: spec, DB: db, Columns: map[string]Column{}}
	if p.Location, err = p.location(); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{p.readColumns, p.readTimestampZone, p.readOutbox, p.readNamespace, p.compileRows} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	if err := p.bind(status.Stored()); err != nil {
		return nil, err
	}
	if status != nil {
		p.Origin = status.Origin
	}
	return p, p.checkColumns()
}

// readTimestampZone leaves the copies of an adopted table to the row store, which maps more times.
func (p *Plan) readTimestampZone(context.Context) (err error) {
	z := p.TimestampZone
	if z == nil || p.CompileRows != nil {
		return nil
	}
	p.timestamps, err = sqldb.NewTimestampZone(p.DB.Dialect, z.Zone, z.Columns, []string{p.CreatedAt, p.AvailableAt})
	for _, name := range z.Columns {
		if err == nil && p.Columns[name].Kind != instant {
			err = sqldb.NotTimestamp(name)
		}
	}
	return err
}

// QuotedTable is the captured table's name for SQL.
func (p *Plan) QuotedTable() string { return p.DB.Quote(p.Schema, p.Table) }

func (p *Plan) own(object string) string { return p.DB.Quote(p.outboxSchema, object) }

const postgresColumns = `
	select n.nspname, a.attname, a.attgenerated <> '',
		a.attidentity <> '' or exists (select from pg_attrdef where adrelid = c.oid and adnum = a.attnum and pg_get_expr(adbin, adrelid) like 'nextval(%'),
		pg_catalog.format_type(a.atttypid, a.atttypmod) in ('uuid', 'character(36)', 'character varying(36)'), a.attcollation <> 0,
		(with recursive chain as (select typname, typbasetype from pg_type where oid = a.atttypid
			union all select t.typname, t.typbasetype from pg_type t join chain on t.oid = chain.typbasetype)
		 select typname from chain where typbasetype = 0)
	from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_attribute a on a.attrelid = c.oid
	where c.oid = to_regclass($1) and c.relkind in ('r', 'p') and a.attnum > 0 and not a.attisdropped`

const mysqlColumns = `
	select table_schema, column_name, false, extra like '%auto_increment%',
		column_type in ('uuid', 'binary(16)', 'varbinary(16)', 'char(36)', 'varchar(36)'), collation_name is not null and data_type <> 'enum',
		if(data_type = 'varbinary', column_type, data_type)
	from information_schema.columns where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`

var errNoColumns = errors.New("does not exist or is not accessible")

// resolveSchema looks up an unqualified table in the default search path, which the schema setting replaces.
func (p *Plan) resolveSchema(ctx context.Context) error {
	if p.DB.Dialect != outrider.Postgres || p.Schema != "" {
		return nil
	}
	err := p.DB.inspecting(ctx, func(q sqldb.Conn) error {
		if err := execAll(ctx, q, `set local search_path to default`); err != nil {
			return err
		}
		return q.QueryRowContext(ctx, `select nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = to_regclass($1)`,
			p.QuotedTable()).Scan(&p.Schema)
	})
	if errors.Is(err, sql.ErrNoRows) {
		return p.errNoTable()
	}
	return err
}

func (p *Plan) readColumns(ctx context.Context) error {
	if err := p.resolveSchema(ctx); err != nil {
		return err
	}
	query, args, kinds := postgresColumns, []any{p.QuotedTable()}, postgresKinds
	if p.DB.Dialect == outrider.MySQL {
		query, args, kinds = mysqlColumns, []any{p.Schema, p.Table}, mysqlKinds
	}
	rows, err := p.DB.QueryContext(ctx, query, args...)
	if err != nil {
		return fmt.Errorf("inspect table %s: %w", p.QuotedTable(), err)
	}
	defer rows.Close()
	for rows.Next() {
		var name, dataType string
		var c Column
		if err := rows.Scan(&p.Schema, &name, &c.generated, &c.sequence, &c.uuid, &c.collated, &dataType); err != nil {
			return err
		}
		c.Kind = kinds[dataType]
		p.Columns[name] = c
	}
	if err := rows.Err(); err != nil || len(p.Columns) > 0 {
		return err
	}
	return p.errNoTable()
}

func (p *Plan) errNoTable() error {
	return outrider.WithHint(fmt.Errorf("table %s %w", p.QuotedTable(), errNoColumns),
		"check table.name, including its case and schema; views cannot be captured")
}

func (p *Plan) readOutbox(ctx context.Context) error {
	var database string
	var binaryPayload bool
	err := p.DB.QueryRowContext(ctx, p.DB.choose(`
		select current_database(), n.nspname, a.atttypid = 'bytea'::regtype
		from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_attribute a on a.attrelid = c.oid
		where c.oid = 'outbox_events'::regclass and a.attname = 'payload'`,
		`select database(), database(), true`)).Scan(&database, &p.outboxSchema, &binaryPayload)
	switch {
	case err != nil:
		return fmt.Errorf("inspect outbox_events: %w", err)
	case p.Schema == p.outboxSchema && p.Table == "outbox_events":
		return outrider.WithHint(errors.New("the outbox cannot capture its own table outbox_events"),
			"if your table has the same name in another schema, add that schema to table.name")
	case !binaryPayload:
		return outrider.WithHint(errors.New("capture requires an outbox whose payload column is bytea, but this one is json"), hintSeparateOutbox)
	}
	p.defaultName = namePrefix + digest(p.DB.Quote(database, p.outboxSchema))
	return nil
}

// namePrefix starts the names of the objects that capture creates by default.
const namePrefix = "outrider_"

const hintSeparateOutbox = "give this source its own outbox: set postgres.schema to another schema, or name another MySQL database in its DSN"

var defaultNameForm = regexp.MustCompile("^" + namePrefix + "[0-9a-f]{12}$")

// IsDefaultName reports whether capture chose an object's name, so that no other program uses the object.
func IsDefaultName(name string) bool { return defaultNameForm.MatchString(name) }

func (p *Plan) readNamespace(ctx context.Context) error {
	err := p.DB.QueryRowContext(ctx, `select namespace from outbox_capture_namespaces where table_name = `+p.DB.literal(p.QuotedTable())).Scan(&p.Namespace)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return p.DB.SuggestGrants(ctx, fmt.Errorf("read outbox_capture_namespaces: %w", err), "SELECT ON "+p.own("outbox_capture_namespaces"))
	}
	return nil
}

func (p *Plan) ensureNamespace(ctx context.Context) error {
	if p.Namespace != "" {
		return nil
	}
	if p.Namespace = rand.Text(); p.hasCounterIDs() {
		p.Namespace = contentPrefix + p.Namespace
	}
	_, err := p.DB.ExecContext(ctx, `insert into outbox_capture_namespaces (table_name, namespace) values `+p.DB.choose(`($1, $2)`, `(?, ?)`),
		p.QuotedTable(), p.Namespace)
	return err
}

func (p *Plan) checkColumns() error {
	if p.CompileRows != nil { // the row store checks the mapping
		return nil
	}
	sent := p.sentColumns()
	for i, name := range slices.Concat(sent, p.Order) {
		c, ok := p.Columns[name]
		isTime := c.Kind == integer || c.Kind == instant || c.Kind == localTime
		switch {
		case !ok:
			return outrider.WithHint(fmt.Errorf("table %s has no column %q", p.QuotedTable(), name),
				"map one of its columns: "+strings.Join(slices.Sorted(maps.Keys(p.Columns)), ", "))
		case c.generated && p.Mode == Log && i < len(sent):
			return outrider.WithHint(fmt.Errorf("column %q is generated, so logical replication omits it", name), "map another column, or use capture: trigger")
		case c.Kind == largeObject && (name == p.Payload || name == p.Headers):
			return outrider.WithHint(fmt.Errorf("column %q refers to large objects, which cannot be captured", name), "remove capture, so that the relay polls the table")
		case c.Kind == Bytes && name == p.Headers:
			return outrider.WithHint(fmt.Errorf("column %q is binary, so it cannot be captured as headers", name), "map a text or JSON column")
		case !isTime && (name == p.CreatedAt || name == p.AvailableAt):
			return outrider.WithHint(fmt.Errorf("column %q does not contain times", name), "map a timestamp or integer column")
		}
	}
	return nil
}

// checkPartitions refuses log capture of a table whose rows can bypass the log.
func (p *Plan) checkPartitions(ctx context.Context) error {
	if p.Mode != Log {
		return nil
	}
	source, err := p.DB.readLogSource(ctx, p.Publication, p.Schema, p.Table)
	if problem, fix := source.partitionProblem(); err == nil && problem != "" {
		return outrider.WithHint(errors.New(problem), fix)
	}
	return err
}

// bind fills in the names of the slot and publication. s is nil before installation.
func (p *Plan) bind(s *State) error {
	if s == nil {
		if p.Mode == Log {
			p.Slot, p.Publication = cmp.Or(p.Slot, p.defaultName), cmp.Or(p.Publication, p.defaultName)
		}
		return nil
	}
	err := s.conflict(p.Spec)
	p.Slot, p.Publication = s.Object, s.Publication
	return err
}
