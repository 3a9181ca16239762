package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore"
)

// review produces the findings and notes for a mapping.
type review struct {
	subject
	evidence   *evidence
	report     *Report
	exclusions []exclusion
	cleaned    bool // a trigger or scheduled job deletes rows
}

func reviewReport(r *Report, e *evidence, exclusions []exclusion) error {
	rv := &review{subject: e.subject, evidence: e, report: r, exclusions: exclusions}
	if err := rv.run(); err != nil {
		return fmt.Errorf("inspect table %s: %w", r.Table.Name, err)
	}
	r.Notes = slices.Concat(r.Notes, rv.afterChanges().notes(), rv.renamedHeaderNote())
	return nil
}

// afterChanges returns a review of the mapping as it is written, which must not query the new columns.
func (rv *review) afterChanges() *review {
	e := newEvidence(rv.table, &rv.report.Table)
	return &review{subject: e.subject, evidence: e, report: rv.report}
}

// NullPayloads names the finding for rows without a payload, which may stand for deletions.
const NullPayloads = "null-payloads"

func (rv *review) add(name, what, evidence, fix string) {
	rv.report.Finding = append(rv.report.Finding, Finding{name, what, evidence, fix})
}

// run adds the findings.
func (rv *review) run() error {
	t := rv.mapping
	if rv.table.Kind == "view" {
		rv.add("view", "the relay cannot use a view, because a view does not enforce unique ids", rv.table.Name+" is a view", "adopt the underlying table")
		return nil
	}
	rows := int64(len(rv.table.Rows))
	if rows >= sample.MaxRows {
		rv.report.Rows = rows
	}
	if err := rv.findRowSecurity(); err != nil {
		return err
	}
	rv.findWrittenColumns()
	rv.findExcludedRetries()
	rv.report.Finding = append(rv.report.Finding, rv.report.capacity().findings(t)...)
	rv.findLargeObjects()
	if err := rv.findLibraryRisks(); err != nil {
		return err
	}
	rv.findTasks()
	rv.findUnusedColumns()
	rv.findTextPriority()
	rv.findNullPayloads()
	rv.findBinaryKey()
	large, err := rv.isLarge()
	if err != nil {
		return err
	}
	rv.report.Large = large
	rv.afterChanges().findIndex()
	rv.findDuplicateIDs()
	rv.findReusedIDs()
	if rv.report.Table.Status == nil && t.PublishedAt == "" && t.Delivered != "delete" && !rv.report.asksForMarker() {
		rv.add("no-state", "no column records delivery, so every poll scans all rows", "columns: "+rv.table.ColumnList(), rv.insertOnlyAdvice())
	}
	rv.findHistory(rows)
	if rv.report.Table.Attempts == "" {
		rv.add("no-attempts", "no attempt counter is mapped; the relay counts attempts in its own table", "columns: "+rv.table.ColumnList(), "")
	}
	if err := rv.findUnknownValues(); err != nil {
		return err
	}
	rv.findAmbiguousFailed()
	rv.findAbandoned()
	rv.findExcept()
	if missing := rv.report.Missing; len(missing) > 0 {
		rv.add("no-task-state", "the table lacks columns or status values that a worker needs", "missing: "+strings.Join(missing, ", "), "run the statements that adopt prints before the mapping")
	} else {
		rv.findStuck()
	}
	rv.findHeldBack()
	rv.findPlaceholders()
	if err := rv.findJobs(); err != nil {
		return err
	}
	rv.findOldRows()
	rv.findGaps()
	rv.findOrder()
	for _, c := range rv.table.Columns {
		if c.Name == t.Payload && strings.EqualFold(c.Type, "jsonb") {
			rv.add("jsonb", "jsonb normalizes numbers, whitespace and key order, which invalidates signatures over the original text", c.Name+" has type jsonb", "if payloads are signed, use type json or text")
		}
	}
	rv.findZone()
	if err := rv.findConstraints(); err != nil {
		return err
	}
	if rv.db.Canceled > 0 {
		evidence := fmt.Sprintf("queries canceled after %[2]v: %[1]d", rv.db.Canceled, ctxtime.Limit(sample.Timeout))
		if rv.db.Canceled >= sample.MaxCanceled {
			evidence += "; the remaining queries were skipped"
		}
		rv.add("not-seen", "this report is incomplete, because the table is locked or too slow to read", evidence, "run adopt again when the database is less busy")
	}
	if rv.db.Failed > 0 {
		rv.add("not-seen", "this report is incomplete, because some queries of the table's rows failed", fmt.Sprintf("failed queries: %d", rv.db.Failed),
			"check that this user can read every column, and run adopt again")
	}
	return nil
}

const notUnique = "not-unique"

// RequiredChange returns the change to the table without which the relay refuses it, or "".
func (r *Report) RequiredChange() string {
	if i := slices.IndexFunc(r.Finding, func(f Finding) bool { return f.Name == notUnique }); i >= 0 {
		return r.Finding[i].Fix
	}
	return ""
}

// findDuplicateIDs reports an ID column without a unique index.
func (rv *review) findDuplicateIDs() {
	i := slices.IndexFunc(rv.table.Columns, func(c rowstore.Column) bool { return c.Name == rv.mapping.ID })
	if i < 0 || rv.table.Columns[i].Unique {
		return
	}
	id := rv.db.Quote(rv.mapping.ID)
	fix := fmt.Sprintf("create unique index %s%s on %s (%s)", rv.concurrently(), rv.indexName("_id"), rv.table.Quoted, id)
	switch {
	case rv.table.Kind == "partitioned":
		fix = "create a unique index on " + id + " and the partition key"
	case rv.table.Columns[i].Key:
		fix = "set id to a column with its own unique index, or add an auto-increment column"
	}
	rv.add(notUnique, "the relay refuses an id that is not unique, because marking one row could also mark another", "no single-column unique index on "+rv.mapping.ID, fix)
}

// findReusedIDs reports that SQLite can reuse the IDs of deleted rows. It skips a configured table
// that still has its first row.
func (rv *review) findReusedIDs() {
	t := rv.mapping
	rowid := func(c rowstore.Column) bool {
		return c.Name == t.ID && c.Key && c.Unique && strings.EqualFold(c.Type, "integer")
	}
	if rv.db.Dialect != outrider.SQLite || t.EventID != "" || !slices.ContainsFunc(rv.table.Columns, rowid) ||
		rv.db.Number(`select count(*) from sqlite_master where name = `+rv.db.Literal(rv.table.BareName)+` collate nocase and sql like '%autoincrement%'`) > 0 ||
		rv.evidence.configured && rv.db.Number(`select min(`+rv.db.Quote(t.ID)+`) from `+rv.table.Quoted) == 1 {
		return
	}
	rv.add("ids-again", "SQLite can reuse the id of a deleted row; consumers then drop the new event as a duplicate, and it inherits the old event's failures",
		t.ID+" is integer primary key without autoincrement, and event_id is not mapped", "map a column with unique event ids as event_id, or declare "+t.ID+" integer primary key autoincrement")
}

// findOrder reports why the order within a key is not guaranteed.
func (rv *review) findOrder() {
	t := rv.mapping
	key := cmp.Or(t.Key, t.AggregateID, t.ID)
	if t.Unordered || rv.report.Tasks || key == t.ID || strings.HasPrefix(key, "=") {
		return
	}
	rv.findIDOrder()
	if len(t.Order) == 0 {
		return
	}
	if evidence := rv.evidence.randomOrder(rv.table.Column(t.Order[0])); evidence != "" {
		rv.add("random-order", "events are ordered by random values, so events with the same key are delivered out of order", evidence,
			"set order to an auto-increment column, a per-aggregate version or the creation time")
		return
	}
	evidence, fix := "", "add an identity or auto-increment column, and set order to it"
	if value := rv.table.Default(t.Order[0]); rv.db.Dialect == outrider.Postgres && currentTime.MatchString(value) {
		fix = sqldb.SetClockDefault(rv.table.Quoted, rv.db.Quote(t.Order[0]), value)
	}
	if n := rv.db.Number(`select count(*) from (select k, o from ` + rv.table.Subquery(rv.db.Value(key)+" as k, "+rv.db.Quote(t.Order[0])+" as o") + ` group by k, o having count(*) > 1) x`); n > 0 {
		if _, ok := rowstore.Expression(key); ok {
			key = "key"
		}
		evidence = fmt.Sprintf("duplicate (%s, %s) pairs: %d%s", key, t.Order[0], n, rv.table.Scope())
	} else if value := rv.table.Default(t.Order[0]); currentTime.MatchString(value) {
		evidence = t.Order[0] + " is " + value + " by default, which is the same for all rows of a statement"
		if rv.db.Dialect == outrider.Postgres {
			evidence = t.Order[0] + " is " + value + " by default, which is the same for all rows of a transaction"
		}
	}
	if evidence != "" {
		rv.add("ties", "events with the same key can have equal order values; they are then delivered in id order, which may differ from insertion order", evidence, fix)
	}
}

// findIDOrder reports a mapping that orders events by a number that may not increase.
func (rv *review) findIDOrder() {
	t := rv.mapping
	var evidence string
	switch {
	case len(t.Order) > 0 && t.Order[0] != t.ID:
		evidence = rv.table.SequenceBlocks(t.Order[0])
	case !isNumber(rv.table.Column(t.ID)):
	case len(t.Order) > 0: // the user has confirmed that the application's ids increase
		evidence = rv.evidence.outOfOrder(t.ID, rv.table.AutoIncrement())
	default:
		evidence = rv.evidence.orderDoubt(t.ID, rv.table.AutoIncrement())
	}
	if evidence != "" {
		rv.add("id-order", "events are ordered by a number that may not increase with each insert, so events with the same key can be delivered out of order", evidence,
			"set order to a per-aggregate version or the creation time; if the application assigns increasing ids, set order: "+flowList(t.ID))
	}
}

// findNullPayloads ignores delivered rows whose payload may have been erased: all of them, unless
// their event type never has a payload while another does.
func (rv *review) findNullPayloads() {
	t := rv.mapping
	if rv.table.Column(t.Payload).Name == "" || rv.report.Tasks { // the sample has no values of expressions
		return
	}
	isNull := func(r sample.Row) bool { _, set := r[t.Payload]; return !set }
	rows := rv.evidence.pendingRows().Where(isNull)
	if len(rows) == 0 && len(rv.table.Rows.Where(isNull)) < len(rv.table.Rows) {
		for _, ofType := range rv.table.Rows.GroupBy(t.Type) {
			if len(ofType.Where(isNull)) == len(ofType) {
				rows = append(rows, ofType...)
			}
		}
	}
	if len(rows) == 0 {
		return
	}
	evidence, filter := t.Payload+" is NULL in "+countRows(int64(len(rows)))+rv.table.Scope(), "a filter that selects them"
	if types := slices.Sorted(maps.Keys(rows.GroupBy(t.Type))); types[0] != "" {
		evidence += "; event types: " + strings.Join(types[:min(len(types), 5)], ", ")
		filter = fmt.Sprintf("a filter such as %q", "type:"+types[0])
	}
	rv.add(NullPayloads, "a row without a payload is sent with an empty body, which does not delete its key from a compacted Kafka topic", evidence,
		"are these rows deletions? If so, set kafka.tombstones in the destination to "+filter)
}

// findRowSecurity reports policies that restrict the relay. A configured mapping is checked with
// the relay's own role; otherwise that role is unknown.
func (rv *review) findRowSecurity() error {
	if rv.db.Dialect != outrider.Postgres || rv.db.Number(`select relrowsecurity::int from pg_class where oid = to_regclass(`+rv.db.Literal(rv.table.Quoted)+`)`) == 0 {
		return nil
	}
	switch err := rowstore.CheckRowSecurity(rv.db.Context, rv.db.Pool, *rv.mapping); {
	case errors.Is(err, rowstore.ErrRowSecurity):
		rv.add("row-security", "row-level security restricts this role, so the relay cannot deliver all events and this report may be incomplete", err.Error(), outrider.Hint(err))
	case err != nil:
		return err
	case !rv.evidence.configured:
		rv.add("row-security", "row-level security is enabled; it does not restrict this role, but may restrict the relay's role", "pg_class.relrowsecurity is true for "+rv.table.Name,
			"run adopt --check -c FILE with the relay's role; if that role is restricted: alter role ROLE bypassrls")
	}
	return nil
}

func (rv *review) findLargeObjects() {
	if mode := rv.mapping.LargeObjects; mode == "read" || mode == "none" {
		return
	}
	if column, _ := rv.evidence.largeObjectColumn(); column != "" {
		rv.add("large-object", "column "+column+" appears to refer to large objects; the relay refuses to send such references", "some of its values are in pg_largeobject_metadata",
			"set large_objects: read to send the objects' content, or large_objects: none if the numbers are the data")
	}
}

func countRows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}

// findTasks reports rows that are tasks or jobs instead of messages.
func (rv *review) findTasks() {
	t := rv.mapping
	if rv.report.Tasks || t.NoPayload || t.Payload != "" || !rv.evidence.configured && rv.report.HasMessages() {
		return
	}
	const what = "a relay would send empty messages and mark the rows as delivered"
	if rv.report.Tasks = rv.report.holdsTasks(); !rv.report.Tasks {
		rv.add("no-payload", "no payload column was recognized; "+what, "columns: "+rv.table.ColumnList(), "set payload to the column that holds the message, or no_payload: true to send empty messages; if the rows are tasks, see docs/guides/tasks.md")
		return
	}
	fix := "process them with a workers section or the Go package task, not with a destination; see docs/guides/tasks.md"
	if rv.evidence.configured && (t.Status.Failed == "" || t.ClaimedAt == "") {
		fix += "; the mapping must include status.failed and claimed_at"
	}
	rv.add("tasks", "the rows are tasks, not messages; "+what, "no payload or event type among the columns "+rv.table.ColumnList(), fix)
}
