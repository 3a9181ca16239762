package adopt

import (
	"cmp"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// findOldRows reports old delivered rows, which indicate that there is no cleanup.
func (rv *review) findOldRows() {
	t := rv.mapping
	if t.CreatedAt == "" || rv.cleaned {
		return
	}
	const month = 30 * 86400
	old := rv.db.Number(`select max(age) from ` + rv.table.Subquery("case when "+rv.evidence.deliveredSQL()+" then "+rv.evidence.age(t.CreatedAt)+" end as age"))
	if old > month {
		rv.add("no-retention", "no cleanup of delivered rows was found, so the table may grow without limit", fmt.Sprintf("a delivered row is %d days old%s", old/86400, rv.table.Scope()), "choose a retention period, and delete older delivered rows in batches of about 1,000")
	}
}

// findGaps reports missing IDs. It ignores IDs that are far apart, such as those derived from time.
func (rv *review) findGaps() {
	i := slices.IndexFunc(rv.table.Columns, func(c rowstore.Column) bool { return c.Name == rv.mapping.ID && c.Is("number") })
	if i < 0 || rv.cleaned || rv.mapping.Delivered == "delete" || !rv.table.LeadsIndex(rv.mapping.ID) || rv.evidence.outOfOrder(rv.mapping.ID, rv.table.AutoIncrement()) != "" {
		return
	}
	id := rv.db.Quote(rv.mapping.ID)
	steps := fmt.Sprintf("(select id - lag(id) over (order by id) as step from (select %s as id from %s order by %[1]s desc limit %[3]d) s) s", id, rv.table.Quoted, sample.MaxRows)
	rows := rv.db.Number("select count(*) from " + steps)
	missing := rv.db.Number("select sum(step) / min(step) - count(step) from " + steps)
	if missing > rv.reserved(rows) && missing < 1000*rows {
		rv.add("gaps", "the ids have gaps, caused by deleted rows, rollbacks or ids allocated in blocks", fmt.Sprintf("%d missing among the %d highest ids", missing, rows), "verify that no job deletes undelivered rows")
	}
}

// reserved returns how many IDs can be missing without a deletion. For INSERT ... SELECT, MySQL
// allocates blocks of doubling size, so it skips fewer IDs than it inserts rows. Most of the
// oldest block can be outside the sample.
func (rv *review) reserved(rows int64) int64 {
	const largest = 1<<16 - 1
	switch {
	case rv.db.Dialect != outrider.MySQL:
		return 0
	case rows >= sample.MaxRows:
		return rows + largest
	}
	return rows
}

// findIndex reports the lack of an index that selects the rows that are due.
func (rv *review) findIndex() {
	t := rv.mapping
	marker, pending := rv.evidence.marker()
	if marker == "" {
		return
	}
	var names []string
	var usable []sqldb.Index
	for _, x := range rv.table.Indexes {
		names = append(names, x.String())
		if x.Where == "" && x.Columns[0] == marker || x.Where != "" && len(t.AlsoPending) == 0 && sqldb.Selects(x.Where, marker, pending) {
			usable = append(usable, x)
		}
	}
	evidence := "the table has no index"
	if len(names) > 0 {
		evidence = "existing indexes: " + strings.Join(names, "; ")
	}
	due := t.AvailableAt
	if rv.report.Tasks { // a relay reads next_attempt from the rows that it has selected
		due = cmp.Or(due, t.NextAttempt)
	}
	switch claim := claimColumns(t); {
	case len(claim) > 0 && !slices.ContainsFunc(usable, func(x sqldb.Index) bool { return rv.searchesBy(x, claim[0]) }):
		rv.add(NoIndex, "no index orders the pending rows by "+claim[0]+", so every claim sorts all of them", evidence, rv.createIndex("_by_priority", ""))
	case len(usable) == 0:
		rv.add(NoIndex, "no index selects the pending rows, so every poll scans the whole table", evidence, rv.createIndex("_pending", due))
	case len(claim) == 0 && due != "" && !slices.ContainsFunc(usable, func(x sqldb.Index) bool { return rv.searchesBy(x, due) }):
		rv.add(NoIndex, "no index selects the pending rows by "+due+", so every poll reads all scheduled rows", evidence, rv.createIndex("_due", due))
	case rv.table.Partial() && t.Status != nil && (rv.lacksIndex(t.Status.Publishing) || rv.lacksIndex(t.Status.Failed)):
		name := "partial-index"
		if rv.report.Large {
			name = NoIndex
		}
		rv.add(name, onlyPendingIndexed, evidence, rv.createIndex("_by_status", due))
	}
}

// NoIndex is the name of the finding that a table needs an index.
const NoIndex = "no-index"

const onlyPendingIndexed = "no index selects the claimed and failed rows, so metrics and maintenance scan the whole table"

// isLarge reports whether the table has more than sqldb.LargeTable rows by the server's estimate.
func (rv *review) isLarge() (large bool, err error) {
	if !rv.table.Partial() {
		return false, nil
	}
	query := fmt.Sprintf(`select %s > %d`, sqldb.EstimateRows(sqldb.For(rv.db.Dialect), rv.table.Name), sqldb.LargeTable)
	err = rv.db.Query(query, func(r *sql.Rows) error { return r.Scan(&large) })
	return large, err
}

// searchesBy reports whether an index has a column, and no column with mostly distinct values precedes it.
func (rv *review) searchesBy(x sqldb.Index, column string) bool {
	t, i := rv.mapping, slices.Index(x.Key, column)
	return i >= 0 && !slices.ContainsFunc(x.Key[:i], func(c string) bool { return c == t.ID || c == t.CreatedAt || slices.Contains(t.Order, c) })
}

// lacksIndex reports whether a status value is mapped, and no index selects its rows.
func (rv *review) lacksIndex(value string) bool {
	status := rv.mapping.Status.Column
	return value != "" && !slices.ContainsFunc(rv.table.Indexes, func(x sqldb.Index) bool { return x.Finds(status, value) })
}

// createIndex returns the statement for the advised index. due can be empty.
func (rv *review) createIndex(suffix, due string) string {
	t := rv.mapping
	marker, _ := rv.evidence.marker()
	first, where := []string{marker, due}, ""
	switch {
	case rv.report.Tasks:
		first = []string{marker, cmp.Or(t.NextAttempt, t.ClaimedAt), due}
	case due != "" && t.Status == nil && rv.db.Dialect == outrider.Postgres: // IS NULL on the first column would not preserve the order of the second
		first, where = []string{due}, " where "+rv.db.Quote(marker)+" is null"
	}
	var quoted []string
	for _, c := range slices.Concat(first, t.Order, []string{t.ID}) {
		if name := rv.db.Quote(c); c != "" && !slices.Contains(quoted, name) {
			quoted = append(quoted, name)
		}
	}
	if _, terms := t.ClaimIndex(rv.db.Dialect); terms != nil {
		quoted = terms
	}
	fix := fmt.Sprintf("create index %s%s on %s (%s)%s", rv.concurrently(), rv.indexName(suffix), rv.table.Quoted, strings.Join(quoted, ", "), where)
	if rv.db.Dialect == outrider.Postgres && rv.table.Kind == "partitioned" {
		fix += "; to avoid blocking writes, first create the same index concurrently on each partition"
	}
	return fix
}

// concurrently returns the option that builds an index without blocking writes. PostgreSQL does not
// allow it for a partitioned table.
func (rv *review) concurrently() string {
	if rv.db.Dialect == outrider.Postgres && rv.table.Kind == "table" {
		return "concurrently "
	}
	return ""
}

// indexName names an index after its table.
func (rv *review) indexName(end string) string {
	return rv.db.Quote(strings.NewReplacer(".", "_", `"`, "", "`", "").Replace(rv.table.Name) + end)
}

// findJobs reports triggers and scheduled statements that delete rows.
func (rv *review) findJobs() error {
	jobs, err := rv.table.Jobs()
	if err != nil {
		return err
	}
	// Only a statement that deletes from the table, not one that mentions it.
	removes := regexp.MustCompile("(?i)\\b(?:delete\\s+(?:\\w+\\s+){0,2}from|truncate(?:\\s+table)?)\\s+(?:only\\s+)?[\\w\"`.]*\\b" + regexp.QuoteMeta(rv.table.BareName) + `\b`)
	marker, _ := rv.evidence.marker()
	for _, job := range jobs {
		if !removes.MatchString(job) {
			continue
		}
		rv.cleaned = true
		switch s := rv.mapping.Status; {
		case marker != "" && !strings.Contains(strings.ToLower(job), strings.ToLower(marker)):
			rv.add("deletes", "a trigger or scheduled job deletes rows regardless of their status, so undelivered events can be lost", oneLine(job), "restrict the statement to delivered rows")
		case s != nil && s.Failed != "" && sqldb.Selects(job, s.Column, s.Failed):
			rv.add("failed-deleted", "a trigger or scheduled job deletes failed events, so they cannot be investigated or retried", oneLine(job), "keep failed rows until an operator retries or skips them")
		default:
			rv.add("deletes", "a trigger or scheduled job deletes rows; verify that it keeps undelivered events", oneLine(job), "")
		}
	}
	return nil
}

// findConstraints reports constraints that interfere with a worker, partitioning or deletion.
func (rv *review) findConstraints() error {
	rv.findTaskChecks()
	for _, x := range rv.table.Indexes {
		if x.Unique && !x.Primary && !rv.findTaskConflicts(x) && rv.table.Kind == "table" {
			rv.add("unique", "a unique index prevents partitioning by time, and no longer rejects a duplicate once the original row is deleted", "index "+x.String(), "")
		}
	}
	keys, err := rv.table.ForeignKeys()
	for _, k := range keys {
		rv.add("foreign-key", "a foreign key can make deletions fail or cascade", oneLine(k), "")
	}
	return err
}

func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	if r := []rune(s); len(r) > 200 {
		return string(r[:200]) + "..."
	}
	return s
}
