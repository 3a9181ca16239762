package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// Review reports weaknesses of the table and its mapping. Capture need not be installed.
func (db DB) Review(ctx context.Context, spec Spec) (findings []store.Finding, _ error) {
	spec.Mapping = spec.withDefaults()
	p := &Plan{Spec: spec, DB: db, Columns: map[string]Column{}}
	installed, err := db.State(ctx)
	if err != nil {
		return nil, err
	}
	err = p.readColumns(ctx)
	if errors.Is(err, errNoColumns) && db.Dialect == outrider.MySQL && installed != nil {
		// MySQL shows columns only to a role that has a privilege on them, which capture does not need.
		return []store.Finding{{Code: "capture-unverified",
			Message: "the mapping was not checked, because this role cannot see the columns of table " + p.QuotedTable(),
			Fix:     "if the table exists, grant this role REFERENCES on it"}}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := p.checkColumns(); err != nil {
		return nil, err
	}
	if installed != nil {
		p.Publication = installed.Publication
	}
	shape, err := p.readShape(ctx)
	if err != nil {
		return nil, err
	}
	if problem, _ := p.idProblem(shape); problem != "" && spec.CompileRows == nil {
		findings = append(findings, store.Finding{Code: "capture-id-not-unique", Message: problem, Fix: hintUniqueID})
	}
	if problem, fix := p.orderProblem(); problem != "" {
		findings = append(findings, store.Finding{Code: "capture-no-order", Message: problem, Fix: fix})
	}
	if shape.child != "" && (installed != nil || p.Mode == Trigger) { // a new publication includes the existing children
		findings = append(findings, store.Finding{Code: "capture-child-table", Message: "table " + shape.child + " inherits from " + p.QuotedTable() + ", but its rows are not captured",
			Fix: "unless that is intended, use capture: log, add that table to the publication, and run: outrider capture resync"})
	}
	return findings, nil
}

// shape is what the catalog declares about a table beyond its columns.
type shape struct {
	keys        [][]string // the columns of each unique index
	partitioned bool
	child       string // an inheritance child that is not captured
}

const postgresShape = `
	select c.relkind = 'p',
		(select coalesce(min(inhrelid::regclass::text), '') from pg_inherits where inhparent = c.oid and c.relkind = 'r'
			and not exists (select from pg_publication_tables where pubname = $3 and format('%I.%I', schemaname, tablename) = inhrelid::regclass::text))
	from pg_class c join pg_namespace n on n.oid = c.relnamespace where n.nspname = $1 and c.relname = $2`

const mysqlShape = `
	select exists (select 1 from information_schema.partitions where table_schema = ? and table_name = ? and partition_name is not null), ''`

func (p *Plan) readShape(ctx context.Context) (s shape, err error) {
	query, args := postgresShape, []any{p.Schema, p.Table, p.Publication}
	if p.DB.Dialect == outrider.MySQL {
		query, args = mysqlShape, []any{p.Schema, p.Table}
	}
	err = p.DB.inspecting(ctx, func(q sqldb.Conn) error {
		tx := sqldb.New(p.DB.DB, p.DB.Dialect, sqldb.Options{}).On(ctx, q)
		if s.keys, err = sqldb.UniqueKeys(tx, tx.Dialect, p.Schema, p.Table); err != nil {
			return err
		}
		return q.QueryRowContext(ctx, query, args...).Scan(&s.partitioned, &s.child)
	})
	if err != nil {
		return s, fmt.Errorf("read the keys of table %s: %w", p.QuotedTable(), err)
	}
	return s, nil
}

const hintUniqueID = "add a unique constraint on that column, or map a unique column or a UUID column as table.event_id"

// idProblem returns why two rows can have the same event ID, or "". It also reports whether the table's keys contradict the mapping.
func (p *Plan) idProblem(s shape) (problem string, contradicted bool) {
	name := p.idColumn()
	c := p.Columns[name]
	isKey := func(key []string) bool { return slices.Equal(key, []string{name}) }
	isPart := func(key []string) bool { return slices.Contains(key, name) }
	switch {
	case c.uuid, slices.ContainsFunc(s.keys, isKey):
		return "", false
	case c.sequence && (s.partitioned || !slices.ContainsFunc(s.keys, isPart)): // a partitioned table cannot have such a key
		return "", false
	}
	return fmt.Sprintf("ID column %q of table %s is not unique, so different events can get the same ID", name, p.QuotedTable()),
		len(s.keys) > 0 && p.EventID == "" && (c.Kind == integer || !s.partitioned)
}

func (p *Plan) idColumn() string {
	if p.EventID != "" {
		return p.EventID
	}
	return p.ID
}

// checkID refuses an ID column that the table's keys or rows show not to be unique. Without such evidence, it returns a warning.
func (p *Plan) checkID(ctx context.Context, rows Backfill) (warning string, _ error) {
	s, err := p.readShape(ctx)
	if err != nil {
		return "", err
	}
	problem, refuse := p.idProblem(s)
	if problem == "" {
		return "", nil
	}
	if !refuse && !rows.Skip && p.Start != FromSlot {
		id := p.fieldSQL().text(p.idColumn())
		query := fmt.Sprintf("select count(%[1]s) > count(distinct %[1]s) from %[2]s as new", id, p.QuotedTable())
		if err := p.reading(ctx, func(tx *sql.Tx) error { return tx.QueryRowContext(ctx, query).Scan(&refuse) }); err != nil {
			return "", err
		}
	}
	if refuse {
		return "", outrider.WithHint(errors.New(problem), hintUniqueID)
	}
	return problem + "; " + hintUniqueID, nil
}

var creationTimeName = regexp.MustCompile(`(?i)creat|occur|insert|^(timestamp|ts)$`)

// inferredOrder returns a column that follows the order of insertion, or "".
func (p *Plan) inferredOrder() (found string) {
	for _, name := range slices.Sorted(maps.Keys(p.Columns)) {
		switch c := p.Columns[name]; {
		case c.sequence:
			return name
		case found == "" && (c.Kind == instant || c.Kind == localTime) && creationTimeName.MatchString(name):
			found = name
		}
	}
	return found
}

// sortColumns prefers a sequence or the creation time to an ID that may be random.
func (p *Plan) sortColumns() []string {
	switch inferred := p.inferredOrder(); {
	case len(p.Order) > 0 || p.Columns[p.ID].Kind == integer:
		return append(slices.Clone(p.Order), p.ID)
	case p.CreatedAt != "":
		return []string{p.CreatedAt, p.ID}
	case inferred != "":
		return []string{inferred, p.ID}
	}
	return []string{p.ID}
}

// orderProblem returns why copied rows may be sent out of order, or "", and the fix.
func (p *Plan) orderProblem() (problem, fix string) {
	if p.CompileRows != nil { // the rows are sorted as for the table's first destination
		return "", ""
	}
	if len(p.Order) > 0 || p.CreatedAt != "" || p.inferredOrder() != "" || p.Columns[p.ID].Kind == integer || p.Unordered || p.Key == "" && p.AggregateID == p.ID {
		return "", ""
	}
	fix = "if the IDs ascend, or the order of the existing rows does not matter, add to the mapping: order: [" + p.ID + "]"
	return fmt.Sprintf("existing rows cannot be copied without order, because the events have a key and %s is not a number", p.ID), fix
}

// CheckOrder refuses to copy rows in an order that may be random.
func (p *Plan) CheckOrder() error {
	if problem, fix := p.orderProblem(); problem != "" {
		return outrider.WithHint(errors.New(problem), fix)
	}
	return nil
}
