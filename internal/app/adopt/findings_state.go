package adopt

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
)

// overtakenAfter is how many seconds older than a delivered row a failed row must be to appear abandoned.
const overtakenAfter = 3600

// findAbandoned reports pending rows that the previous publisher no longer selects, typically
// because of a condition such as retry_count < 5.
func (rv *review) findAbandoned() {
	t := rv.mapping
	stale := rv.staleCondition()
	if stale == "" || t.Where != "" || rv.report.asksForMarker() || rv.report.asks("where") || t.Status != nil && (t.Status.Pending == "" || t.Status.Published == "") ||
		rv.relayWrote("outbox_row_exceptions") { // the relay's own failures look the same
		return
	}
	where := strings.Join(append(rv.evidence.sendConditions(), stale), " and ")
	query, among := `select count(*) from `+rv.table.Quoted+` where `+where, ""
	if marker, _ := rv.evidence.marker(); marker == "" || slices.ContainsFunc(rv.report.Finding, func(f Finding) bool { return f.Name == NoIndex && f.What != onlyPendingIndexed }) {
		query, among = `select count(x) from `+rv.table.Subquery("case when "+where+" then 1 end as x"), rv.table.Scope()
	}
	n := rv.db.Number(query)
	if n == 0 {
		return
	}
	fix := "to keep them back, add the condition of your publisher's query as where"
	if s := t.Status; s != nil && s.Failed != "" {
		fix = fmt.Sprintf("to keep them back, run: update %s set %s = %s where %s", rv.table.Quoted, rv.db.Quote(s.Column), rv.evidence.statusLiteral(s.Failed), where)
	}
	rv.add("abandoned", "the previous publisher appears to have given up on some rows, but they are still pending and will be sent",
		countRows(n)+" with failures, long overtaken or out of attempts"+among, fix)
}

// staleCondition selects rows that failed long ago or reached their own limit. It is "" if the
// table records no failures.
func (rv *review) staleCondition() string {
	t := rv.mapping
	var failed string
	switch {
	case t.Attempts != "":
		failed = rv.db.Quote(t.Attempts) + " > 0"
	case t.Error != "":
		failed = rv.db.Quote(t.Error) + " <> ''"
	default:
		return ""
	}
	if limit := rv.evidence.attemptLimit(); limit != "" && t.Attempts != "" {
		return rv.evidence.exhaustedSQL(t.Attempts, limit)
	}
	if t.NextAttempt != "" {
		failed += fmt.Sprintf(" and (%s is null or %s > %d)", rv.db.Quote(t.NextAttempt), rv.evidence.age(t.NextAttempt), overtakenAfter)
	}
	if t.CreatedAt != "" {
		newest := rv.db.Number(`select min(age) from ` + rv.table.Subquery("case when "+rv.evidence.deliveredSQL()+" then "+rv.evidence.age(t.CreatedAt)+" end as age"))
		return fmt.Sprintf("%s and %s > %d", failed, rv.evidence.age(t.CreatedAt), newest+overtakenAfter)
	}
	if delivered := rv.evidence.deliveredRows(); len(delivered) > 0 && isNumber(rv.table.Column(t.ID)) {
		_, newest := delivered.Bounds(t.ID)
		return fmt.Sprintf("%s and %s < %d", failed, rv.db.Quote(t.ID), newest)
	}
	return ""
}

// insertOnlyAdvice returns the alternatives to polling a table that does not record delivery.
func (rv *review) insertOnlyAdvice() string {
	if rv.db.Dialect == outrider.SQLite || rv.mapping.LargeObjects == "read" || len(rv.mapping.Except) > 0 { // capture supports none of these
		return "set delivered: delete, or keep the table small"
	}
	mode := "capture: trigger"
	if rv.db.Dialect == outrider.Postgres {
		mode = "capture: log (or trigger, without a replication slot)"
	}
	return "if the table is insert-only, add " + mode + " to the source and remove delivered (see docs/guides/capture.md); if your publisher deletes sent rows, set delivered: delete"
}

// findHistory reports existing rows in a table that does not record delivery, unless a relay has
// already recorded deliveries in its own table.
func (rv *review) findHistory(rows int64) {
	t := rv.mapping
	if rv.report.asksForMarker() || rv.report.Table.Status != nil || t.PublishedAt != "" || t.Delivered == "delete" || rows == 0 ||
		rv.relayWrote("outbox_row_done") {
		return
	}
	evidence := "the table has " + countRows(rows)
	if rv.report.Rows > 0 {
		evidence += " or more"
	}
	rv.add("history", "delivered and undelivered rows cannot be distinguished: from: earliest sends all existing rows, and from: now skips them all", evidence,
		"map the column that records delivery as status or published_at; if there is none, delete the delivered rows before starting the relay")
}

// findExcept reports exclusions that the mapping does not list.
func (rv *review) findExcept() {
	for _, k := range rv.exclusions {
		// The fix adds a generated column with this prefix.
		if slices.ContainsFunc(rv.mapping.Except, func(name string) bool { return strings.HasPrefix(name, k.Name) }) {
			continue
		}
		fix := "add " + k.Name + " to except"
		if !k.usable() {
			stored := ""
			if rv.db.Dialect == outrider.Postgres {
				stored = " stored"
			}
			fix = fmt.Sprintf("alter table %s add column %s int generated always as (nullif(%s, 0))%s; then add the new column to except", rv.table.Quoted, rv.db.Quote(k.Name+"_set"), rv.db.Quote(k.Name), stored)
		}
		rv.add("not-except", "the relay may send rows that the application has excluded or that another publisher has claimed", "column "+k.Name+" ("+k.Type+") is not listed in except", fix)
	}
}

// findStuck reports rows that were claimed long ago. Without a claim time, it uses the creation time.
func (rv *review) findStuck() {
	t := rv.mapping
	if t.Status == nil || t.Status.Publishing == "" {
		rv.findStaleClaims()
		return
	}
	tell := func(age string, long int, seen, fix string) {
		if n, among := rv.countClaimed(age, long); n > 0 {
			rv.add("stuck", "rows were claimed but never completed, probably because a publisher crashed", countRows(n)+" "+seen+among, fix)
		}
	}
	status := rv.db.Quote(t.Status.Column) + " = "
	back := "stop all publishers, then run: update " + rv.table.Quoted + " set " + status + rv.db.Literal(cmp.Or(t.Status.Pending, "...")) + " where " + status + rv.db.Literal(t.Status.Publishing)
	if t.ClaimedAt == "" {
		if !rv.report.Tasks {
			fix := "map the time of the claim as claimed_at"
			if t.ClaimedBy == "" && t.AttemptsCount != "claims" { // these require status.publishing
				fix += ", or move " + t.Status.Publishing + " from status.publishing to the status.pending list"
			}
			rv.add("no-claim-time", "the relay never sends a row that your publisher leaves in status "+t.Status.Publishing+", and later events overtake it",
				"status.publishing is mapped without claimed_at", fix)
		}
		tell(rv.evidence.age(t.CreatedAt), 3600, "in status "+t.Status.Publishing+", created more than an hour ago", "the relay cannot recover these rows without claimed_at; "+back)
		return
	}
	tell(rv.evidence.age(t.ClaimedAt), 600, "in status "+t.Status.Publishing+" for more than ten minutes", "none needed: the relay recovers a row once claimed_at is older than stuck_after")
	unknown := rv.db.Quote(t.ClaimedAt) + " is null"
	tell("case when "+unknown+" then "+rv.evidence.age(t.CreatedAt)+" end", 600, "in status "+t.Status.Publishing+" with no "+t.ClaimedAt+", created more than ten minutes ago", "the relay does not recover a row that has no claim time; "+back+" and "+unknown)
}

// countClaimed counts the claimed rows whose age exceeds a number of seconds.
func (rv *review) countClaimed(age string, long int) (n int64, among string) {
	s := rv.mapping.Status
	publishing := rv.db.Literal(rv.evidence.storedValue(s.Publishing))
	from := fmt.Sprintf("(select %s as age from %s where %s = %s limit %d) s", age, rv.table.Quoted, rv.db.Quote(s.Column), publishing, sample.MaxRows)
	if !rv.table.LeadsIndex(s.Column) {
		from, among = rv.table.Subquery("case when "+rv.evidence.statusText()+" = "+publishing+" then "+age+" end as age"), rv.table.Scope()
	}
	return rv.db.Number(fmt.Sprintf("select count(*) from %s where age > %d", from, long)), among
}

// findStaleClaims reports rows that an old claim in an except column holds back.
func (rv *review) findStaleClaims() {
	for _, k := range rv.exclusions {
		if !k.claim || !slices.Contains(rv.mapping.Except, k.Name) || !rv.table.CanHoldTime(k.Column) {
			continue
		}
		n := rv.db.Number(`select count(*) from ` + rv.table.Subquery("case when "+rv.evidence.pendingSQL()+" then "+rv.evidence.age(k.Name)+" end as age") + ` where age > 600`)
		if n > 0 {
			rv.add("stuck", "the relay skips rows that are still marked as claimed, probably by a publisher that crashed", fmt.Sprintf("%s is older than ten minutes in %s%s", k.Name, countRows(n), rv.table.Scope()),
				"set "+k.Name+" to NULL in rows that no publisher is processing")
		}
	}
}

// findAmbiguousFailed reports rows that are mapped as permanent failures but have a retry time.
func (rv *review) findAmbiguousFailed() {
	s := rv.mapping.Status
	if s == nil || !isFailure(s.Failed) {
		return
	}
	column := rv.evidence.retryTimeColumn()
	current := rv.evidence.storedNow(column)
	waiting := rv.table.RowsWith(s.Column, s.Failed).Where(func(r sample.Row) bool {
		if limit := int64(rv.report.facts.MaxAttempts); rv.evidence.configured && limit > 0 && r.Integer(rv.mapping.Attempts) >= limit {
			return false // a publisher can schedule the retry before it tests the limit
		}
		at, _ := r.Seconds(column)
		// With a configured mapping, a past time may be that of the relay's own last attempt.
		return at > current+1 || !rv.evidence.configured && rv.evidence.retryScheduled(sample.Rows{r})
	})
	sign := " with a recent or future " + column
	if len(waiting) == 0 && !rv.evidence.configured {
		waiting, sign = rv.evidence.mayHaveAttemptsLeft(rv.table.RowsWith(s.Column, s.Failed), rv.mapping.Attempts), " with a low "+rv.mapping.Attempts
	}
	limit := "add its limit on attempts as where"
	if rv.report.Tasks {
		limit = "set status.failed to another value and max_attempts to its limit"
	}
	if len(waiting) > 0 {
		rv.add("ambiguous-failed", "cannot determine whether "+s.Failed+" in column "+s.Column+" is final; the relay does not retry these rows, and later events can overtake them",
			countRows(int64(len(waiting)))+" in status "+s.Failed+sign+rv.table.Scope(),
			"if your publisher retries these rows, move "+s.Failed+" from status.failed to the status.pending list, and "+limit+"; if they are final, keep the mapping")
	}
}

// findUnknownValues reports status values that the mapping does not name.
func (rv *review) findUnknownValues() error {
	s := rv.mapping.Status
	if s == nil {
		return nil
	}
	var known []string
	for _, w := range slices.Concat([]string{s.Pending, s.Publishing, s.Published, s.Failed, s.Discarded}, rv.mapping.AlsoPending, rv.mapping.IgnoreStatus) {
		if w != "" {
			known = append(known, rv.db.Literal(rv.evidence.storedValue(w)))
		}
	}
	strange := "1 = 1"
	if len(known) > 0 {
		strange = "w not in (" + strings.Join(known, ", ") + ")"
	}
	var others []string
	err := rv.db.Query(fmt.Sprintf(`select w, count(*) from %s where %s group by w order by w`, rv.table.Subquery(rv.evidence.statusText()+" as w"), strange), func(rows *sql.Rows) error {
		var word string
		var n int
		err := rows.Scan(&word, &n)
		others = append(others, fmt.Sprintf("%d %s", n, word))
		return err
	})
	if len(others) > 0 {
		rv.add("unknown-state", "rows whose status value is not in the mapping are never sent", strings.Join(others, ", ")+rv.table.Scope(), "if these rows should be sent, add the value to the status.pending list; if they are final, add it to ignore_status")
	}
	return err
}

// HeldBack names the finding for due rows that wait behind a retry of their key.
const HeldBack = "held-back"

// findHeldBack reports due rows that a publisher which only tests the retry time would send now.
func (rv *review) findHeldBack() {
	t := rv.mapping
	key := rv.table.Column(cmp.Or(t.Key, t.AggregateID)).Name
	if key == "" || t.Unordered || t.NextAttempt == "" || rv.report.Tasks {
		return
	}
	position := func(r sample.Row) float64 {
		at, _ := r.Seconds(append(slices.Clone(t.Order), t.ID)[0])
		return at
	}
	held := 0
	for _, rows := range newProfile(rv.evidence).pending.GroupBy(key) {
		waiting := rv.evidence.awaitingRetry(rows)
		if len(waiting) == 0 || !waiting[0].Has(key) {
			continue
		}
		first := position(slices.MinFunc(waiting, func(a, b sample.Row) int { return cmp.Compare(position(a), position(b)) }))
		later := func(r sample.Row) bool { return position(r) > first }
		held += len(rows.Where(later)) - len(waiting.Where(later))
	}
	fix := "none needed if the events of a key must stay in order; otherwise set key: " + None + ", which also removes the message key"
	if rv.evidence.configured { // any retry causes this, so it says nothing about the chosen key
		fix = "none needed: this keeps the events of each key in order"
	}
	if held > 0 {
		rv.add(HeldBack, "the relay holds back due rows while an earlier row of their key waits for a retry; your publisher may send them at once",
			countRows(int64(held))+" behind a row with the same "+key+" and a future "+t.NextAttempt+rv.table.Scope(), fix)
	}
}

// relayWrote reports whether one of the relay's tables has rows that can belong to the mapping.
func (rv *review) relayWrote(table string) bool {
	if schema := rv.evidence.stateSchema; schema != "" {
		table = rv.db.Quote(schema) + "." + table
	}
	return rv.evidence.configured && rv.db.Number(`select count(*) from (select 1 as x from `+table+` limit 1) s`) > 0
}
