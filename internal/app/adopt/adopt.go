// Package adopt infers the mapping of an existing outbox table, asks what the evidence cannot
// decide, and reports risks. It changes nothing in the database.
//
// Package sample reads the table. An inference builds a draft from the Facts and the evidence,
// and a review produces the findings for an inferred or configured mapping.
package adopt

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// Report is the mapping of a table, with the open questions and the findings.
type Report struct {
	Table   rowstore.Table
	Target  Target
	Lines   []Line   // of the mapping, in order
	Preset  string   // the library that owns the table, or ""
	Tasks   bool     // the rows are tasks for a worker, not messages for a relay
	Notes   []string // remarks on the mapping as a whole
	Rows    int64    // the size of the sample, or 0 if it contains all rows
	Large   bool     // the table has more than sqldb.LargeTable rows
	Finding []Finding
	Columns []ColumnUse // empty for a configured mapping

	Assumptions []Assumption // empty for a configured mapping

	// Changes are the statements that must run before a worker can use Table.
	Changes []string
	// Missing lists the keys for which Changes add a column or a status value.
	Missing []string

	questions []Question
	present   *rowstore.Table   // see Present
	reasons   map[string]string // the comment for each key
	table     *sample.Table
	facts     Facts // including the answers so far
}

// Finding is a risk, with its evidence.
type Finding struct {
	// Name identifies its kind, such as no-index.
	Name string `json:"name"`
	// What is wrong, and why that matters.
	What string `json:"what"`
	// Evidence is what was observed.
	Evidence string `json:"evidence"`
	// Fix is what to do, as a statement if possible.
	Fix string `json:"fix,omitempty"`
}

// Infer proposes a mapping from the facts, the table's definition and a bounded sample of its
// rows. Report.Answer uses ctx and db again.
func Infer(ctx context.Context, db *sql.DB, dialect outrider.Dialect, name string, facts Facts) (*Report, error) {
	table, err := sample.Open(ctx, db, dialect, name)
	if err != nil {
		return nil, err
	}
	id, _ := chooseID(table.Columns)
	if err := table.ReadRows(cmp.Or(facts.Table.ID, id)); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", name, err)
	}
	facts = facts.clone()
	if err := facts.addLibrary(table); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", name, err)
	}
	r, err := propose(table, facts)
	switch {
	case err != nil:
		return nil, err
	case !r.HasMessages() && r.Present().Status == nil && (!facts.Tasks || r.Table.PublishedAt == "" && !r.asksForMarker()):
		return nil, outrider.WithHint(fmt.Errorf("cannot adopt table %s: no payload, event type or status column was recognized", name), "check the table name; if its rows are messages, pass --to URL and adopt asks for their body; see docs/guides/adopting.md")
	}
	return r, nil
}

// Look is Infer without facts.
func Look(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string) (*Report, error) {
	return Infer(ctx, db, dialect, table, Facts{})
}

// LookTasks is Look for a table whose rows are known to be tasks.
func LookTasks(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string) (*Report, error) {
	return Infer(ctx, db, dialect, table, Facts{Tasks: true})
}

// propose infers and reviews a mapping from a sample that was already read.
func propose(table *sample.Table, facts Facts) (*Report, error) {
	r, in := infer(table, facts)
	r.Lines = r.lines()
	return r, reviewReport(r, newEvidence(table, cmp.Or(r.present, &r.Table)), in.exclusions)
}

// infer returns a report that has no lines and was not reviewed. The zone is inferred after the
// roles, whose evidence depends on it, so an unexpected zone takes a second pass.
func infer(table *sample.Table, facts Facts) (*Report, *inference) {
	r, in := inferInZone(table, facts, "")
	if r.Table.Zone == facts.Table.Zone {
		return r, in
	}
	if server, _ := table.DB.ServerZone(); r.Table.Zone == server {
		return r, in
	}
	return inferInZone(table, facts, r.Table.Zone)
}

// inferInZone is one pass of infer. zone is the value of subject.expectedZone.
func inferInZone(table *sample.Table, facts Facts, zone string) (*Report, *inference) {
	r := &Report{table: table, facts: facts, Table: facts.clone().Table, Preset: facts.Library, Tasks: facts.Tasks,
		Notes: slices.Clone(facts.Notes), Finding: slices.Clone(facts.Findings)}
	r.Table.Name = table.Name
	in := newInference(r, zone)
	if facts.ConvertWhere != nil {
		r.Table.Where = facts.ConvertWhere(r.Table.Where, in.localNow)
	}
	in.run()
	r.reasons = in.draft.reasons
	return r, in
}

// Judge reports the risks of a configured mapping, whose defaults must be filled in.
func Judge(ctx context.Context, db *sql.DB, dialect outrider.Dialect, t rowstore.Table) (*Report, error) {
	return JudgeWithState(ctx, db, dialect, t, "", 0)
}

// JudgeWithState is like Judge for a table whose delivery state is in the PostgreSQL schema stateSchema.
// maxAttempts is the highest limit of the table's workers or destinations, or 0.
func JudgeWithState(ctx context.Context, db *sql.DB, dialect outrider.Dialect, t rowstore.Table, stateSchema string, maxAttempts int) (*Report, error) {
	table, err := sample.Open(ctx, db, dialect, t.Name)
	if err != nil {
		return nil, err
	}
	if err := rowstore.Check(ctx, db, dialect, t); err != nil {
		return nil, err
	}
	if err := table.ReadRows(t.ID); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", t.Name, err)
	}
	t.Zone = cmp.Or(t.Zone, "UTC") // as the store reads the times that decide nothing
	r := &Report{table: table, Table: t, Tasks: t.Workers, facts: Facts{MaxAttempts: maxAttempts}}
	e := newEvidence(table, &r.Table)
	e.configured, e.stateSchema = true, stateSchema
	t.Except = nil // these columns are reviewed as exclusions
	p := newPicker(e, mappedColumns(&t, table.Columns))
	s := t.Status
	return r, reviewReport(r, e, findExclusions(p, s != nil && s.Failed != "", s != nil && s.Publishing != "" || slices.ContainsFunc(t.AlsoPending, IsClaimedStatus)))
}

// Same reports whether two names refer to one table. Either can omit the schema.
func Same(ctx context.Context, pool *sql.DB, dialect outrider.Dialect, one, other string) bool {
	if one == other || dialect == outrider.SQLite {
		_, a := rowstore.CutName(one)
		_, b := rowstore.CutName(other)
		return strings.EqualFold(a, b)
	}
	db := sample.NewDB(ctx, pool, dialect)
	if dialect == outrider.Postgres {
		return db.Number(`select (to_regclass(`+db.Literal(db.QuoteTable(one))+`) = to_regclass(`+db.Literal(db.QuoteTable(other))+`))::int`) == 1
	}
	schemas, _ := db.Strings(`select database()`) // after an error, the names count as different
	qualified := func(name string) string {
		schema, table := rowstore.CutName(name)
		return cmp.Or(schema, strings.Join(schemas, "")) + "." + table
	}
	return len(schemas) == 1 && qualified(one) == qualified(other)
}

// HasMessages reports whether the rows have a payload or an event type to send.
func (r *Report) HasMessages() bool {
	return r.Table.Payload != "" || r.Table.Type != "" || r.Table.NoPayload || r.asks("payload") || r.asks("type")
}

// MaxAttempts returns the limit of the query or the configuration, or else the default of a worker.
// It is 0 for messages whose limit is unknown.
func (r *Report) MaxAttempts() int {
	if r.Tasks {
		return cmp.Or(r.facts.MaxAttempts, 5)
	}
	return r.facts.MaxAttempts
}

// LocalNow returns SQL for the current time as the application stores it in a column. It returns ""
// if current_timestamp needs no conversion.
func (r *Report) LocalNow(c rowstore.Column) string {
	return subject{db: r.table.DB, table: r.table, mapping: &r.Table}.localNow(c)
}

// Configured reports whether the mapping came from a configuration instead of being inferred.
func (r *Report) Configured() bool { return len(r.Lines) == 0 }

// marksClaims reports whether claimed rows have their own status, even if its value is unknown.
func (r *Report) marksClaims() bool {
	s := r.Table.Status
	return s != nil && (s.Publishing != "" || r.asks("status.publishing"))
}

// holdsTasks reports whether rows are claimed and retried but have no message to send.
func (r *Report) holdsTasks() bool {
	return !r.HasMessages() && r.marksClaims() && r.Table.Attempts != ""
}
