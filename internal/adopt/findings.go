package adopt

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

func (l *look) found(name, what, evidence, fix string) {
	l.Finding = append(l.Finding, Finding{name, what, evidence, fix})
}

// findings looks for danger signs, each by something that can be shown.
func (l *look) findings() error {
	t := &l.Table
	if l.kind == "view" {
		l.found("view", "the relay cannot use a view, because a view does not enforce unique ids", l.name+" is a view", "adopt the underlying table")
		return nil
	}
	rows := int64(len(l.sampled))
	if rows >= sampleRows {
		l.Rows = rows
	}
	if err := l.findRowSecurity(); err != nil {
		return err
	}
	l.findApplicationData()
	l.findLargeObjects()
	l.findTasks()
	l.findNullPayloads()
	l.findIndex()
	l.findTwins()
	l.findAgain()
	if t.Status == nil && t.PublishedAt == "" && t.Delivered != "delete" && !l.ambiguous {
		l.found("no-state", "no column records delivery, so every poll scans all rows", "columns: "+l.names(), l.insertOnlyAdvice())
	}
	l.findHistory(rows)
	if t.Attempts == "" {
		l.found("no-attempts", "no attempt counter is mapped; the relay counts attempts in its own table", "columns: "+l.names(), "")
	}
	if err := l.findWords(); err != nil {
		return err
	}
	l.findAmbiguousFailed()
	l.findAbandoned()
	l.findExcept()
	l.findStuck()
	if err := l.findJobs(); err != nil {
		return err
	}
	l.findOld()
	l.findGaps()
	l.findOrder()
	for _, c := range l.columns {
		if c.Name == t.Payload && strings.EqualFold(c.Type, "jsonb") {
			l.found("jsonb", "jsonb normalizes numbers, whitespace and key order, which invalidates signatures over the original text", c.Name+" has type jsonb", "if payloads are signed, use type json or text")
		}
	}
	l.findZone()
	if err := l.findBonds(); err != nil {
		return err
	}
	if l.slow > 0 {
		evidence := fmt.Sprintf("queries canceled after %[2]v: %[1]d", l.slow, patience)
		if l.slow >= mostSlow {
			evidence += "; the remaining queries were skipped"
		}
		l.found("not-seen", "this report is incomplete, because the table is locked or too slow to read", evidence, "run adopt again when the database is less busy")
	}
	return nil
}

// findTwins looks whether two rows can have one id.
func (l *look) findTwins() {
	i := slices.IndexFunc(l.columns, func(c rowstore.Column) bool { return c.Name == l.Table.ID })
	if i < 0 || l.columns[i].Unique {
		return
	}
	id := l.quote(l.Table.ID)
	fix := fmt.Sprintf("create unique index %s%s on %s (%s)", l.concurrently(), l.indexName("_id"), l.table, id)
	switch {
	case l.kind == "partitioned":
		fix = "create a unique index on " + id + " and the partition key"
	case l.columns[i].Key:
		fix = "set id to a column with its own unique index, or add an auto-increment column"
	}
	l.found("not-unique", "the relay refuses an id that is not unique, because marking one row could also mark another", "no single-column unique index on "+l.Table.ID, fix)
}

// findAgain looks whether SQLite gives the ids of deleted rows to new ones. Where the mapping is
// there already and the first row is, too, nobody deletes any.
func (l *look) findAgain() {
	t := &l.Table
	rowid := func(c rowstore.Column) bool {
		return c.Name == t.ID && c.Key && c.Unique && strings.EqualFold(c.Type, "integer")
	}
	if l.dialect != outrider.SQLite || t.EventID != "" || !slices.ContainsFunc(l.columns, rowid) ||
		l.number(`select count(*) from sqlite_master where name = `+l.text(l.bare)+` collate nocase and sql like '%autoincrement%'`) > 0 ||
		l.given && l.number(`select min(`+l.quote(t.ID)+`) from `+l.table) == 1 {
		return
	}
	l.found("ids-again", "SQLite can reuse the id of a deleted row; consumers then drop the new event as a duplicate, and it inherits the old event's failures",
		t.ID+" is integer primary key without autoincrement, and event_id is not mapped", "map a column with unique event ids as event_id, or declare "+t.ID+" integer primary key autoincrement")
}

func (l *look) names() string {
	var out []string
	for _, c := range l.columns {
		out = append(out, c.Name)
	}
	return strings.Join(out, ", ")
}

// findStuck looks for rows that somebody has had in hand for long. Where nobody wrote since
// when, it was not before they were made.
func (l *look) findStuck() {
	t := &l.Table
	if t.Status == nil || t.Status.Publishing == "" {
		l.findLeft()
		return
	}
	tell := func(age string, long int, seen, fix string) {
		if n, among := l.inHand(age, long); n > 0 {
			l.found("stuck", "rows were claimed but never completed, probably because a publisher crashed", countRows(n)+" "+seen+among, fix)
		}
	}
	status := l.quote(t.Status.Column) + " = "
	back := "stop all publishers, then run: update " + l.table + " set " + status + l.text(cmp.Or(t.Status.Pending, "...")) + " where " + status + l.text(t.Status.Publishing)
	if t.ClaimedAt == "" {
		tell(l.age(t.CreatedAt), 3600, "in status "+t.Status.Publishing+", created more than an hour ago", "the relay cannot recover these rows without claimed_at; "+back)
		return
	}
	tell(l.age(t.ClaimedAt), 600, "in status "+t.Status.Publishing+" for more than ten minutes", "none needed: the relay recovers a row once claimed_at is older than stuck_after")
	unknown := l.quote(t.ClaimedAt) + " is null"
	tell("case when "+unknown+" then "+l.age(t.CreatedAt)+" end", 600, "in status "+t.Status.Publishing+" with no "+t.ClaimedAt+", created more than ten minutes ago", "the relay does not recover a row that has no claim time; "+back+" and "+unknown)
}

// inHand counts the rows in hand for which an age is greater than so many seconds.
func (l *look) inHand(age string, long int) (n int64, among string) {
	s := l.Table.Status
	publishing := l.text(l.stored(s.Publishing))
	from := fmt.Sprintf("(select %s as age from %s where %s = %s limit %d) s", age, l.table, l.quote(s.Column), publishing, sampleRows)
	if !l.leads(s.Column) {
		from, among = l.sample("case when "+l.word()+" = "+publishing+" then "+age+" end as age"), l.among()
	}
	return l.number(fmt.Sprintf("select count(*) from %s where age > %d", from, long)), among
}

// findLeft looks for rows that a column says somebody has in hand, though he has died.
func (l *look) findLeft() {
	for _, k := range l.keepers {
		if !k.hand || !slices.Contains(l.Table.Except, k.Name) || !l.isTime(k.Column) {
			continue
		}
		n := l.number(`select count(*) from ` + l.sample("case when "+l.pending()+" then "+l.age(k.Name)+" end as age") + ` where age > 600`)
		if n > 0 {
			l.found("stuck", "the relay skips rows that are still marked as claimed, probably by a publisher that crashed", fmt.Sprintf("%s is older than ten minutes in %s%s", k.Name, countRows(n), l.among()),
				"set "+k.Name+" to NULL in rows that no publisher is processing")
		}
	}
}

// findOld looks for rows that were delivered long ago: if they are there, nobody cleans up.
func (l *look) findOld() {
	t := &l.Table
	if t.CreatedAt == "" || l.removed {
		return
	}
	const month = 30 * 86400
	old := l.number(`select max(age) from ` + l.sample("case when "+l.delivered()+" then "+l.age(t.CreatedAt)+" end as age"))
	if old > month {
		l.found("no-retention", "no cleanup of delivered rows was found, so the table may grow without limit", fmt.Sprintf("a delivered row is %d days old%s", old/86400, l.among()), "choose a retention period, and delete older delivered rows in batches of about 1,000")
	}
}

// findGaps looks for ids that are missing. Those that are not counted up, but made of the
// time, are far apart.
func (l *look) findGaps() {
	i := slices.IndexFunc(l.columns, func(c rowstore.Column) bool { return c.Name == l.Table.ID && c.Is("number") })
	if i < 0 || l.removed || l.Table.Delivered == "delete" || !l.leads(l.Table.ID) || l.outOfOrder(l.Table.ID, l.counted()) != "" {
		return
	}
	id := l.quote(l.Table.ID)
	steps := fmt.Sprintf("(select id - lag(id) over (order by id) as step from (select %s as id from %s order by %[1]s desc limit %[3]d) s) s", id, l.table, sampleRows)
	rows := l.number("select count(*) from " + steps)
	missing := l.number("select sum(step) / min(step) - count(step) from " + steps)
	if missing > l.reserved(rows) && missing < 1000*rows {
		l.found("gaps", "the ids have gaps, caused by deleted rows, rollbacks or ids allocated in blocks", fmt.Sprintf("%d missing among the %d highest ids", missing, rows), "verify that no job deletes undelivered rows")
	}
}

// reserved is how many ids may be missing among so many rows though nothing was deleted. MySQL
// takes them in blocks for an INSERT ... SELECT, each twice as large as the last: fewer are left
// over than rows were written. Of the first block that is seen, most rows may be out of sight.
func (l *look) reserved(rows int64) int64 {
	const largest = 1<<16 - 1
	switch {
	case l.dialect != outrider.MySQL:
		return 0
	case rows >= sampleRows:
		return rows + largest
	}
	return rows
}

// now is the default of a column that many rows have in common.
var now = regexp.MustCompile(`(?i)\b(?:now\(\)|current_timestamp|localtimestamp|transaction_timestamp)`)

// findOrder says where the order of events cannot be promised.
func (l *look) findOrder() {
	t := &l.Table
	key := cmp.Or(t.Key, t.AggregateID, t.ID)
	if t.Unordered || key == t.ID || strings.HasPrefix(key, "=") {
		return
	}
	l.findIDOrder()
	if len(t.Order) == 0 {
		if !slices.ContainsFunc(l.columns, func(c rowstore.Column) bool { return c.Name == t.ID && c.Is("number") }) {
			l.found("no-order", "no column defines the order, so events with the same key can be delivered out of order", t.ID+" is not a sequential number, and order is not set",
				"add an identity or auto-increment column, and set order to it")
		}
		return
	}
	evidence := ""
	if n := l.number(`select count(*) from (select k, o from ` + l.sample(l.quote(key)+" as k, "+l.quote(t.Order[0])+" as o") + ` group by k, o having count(*) > 1) x`); n > 0 {
		evidence = fmt.Sprintf("duplicate (%s, %s) pairs: %d%s", key, t.Order[0], n, l.among())
	} else if value := l.defaultOf(t.Order[0]); now.MatchString(value) {
		evidence = t.Order[0] + " is " + value + " by default, which is the same for all rows of a statement"
		if l.dialect == outrider.Postgres {
			evidence = t.Order[0] + " is " + value + " by default, which is the same for all rows of a transaction"
		}
	}
	if evidence != "" {
		l.found("ties", "events with the same key can have equal order values; they are then delivered in id order, which may differ from insertion order", evidence, "add an identity or auto-increment column, and set order to it")
	}
}

// defaultOf is what the database gives to a column.
func (l *look) defaultOf(column string) string {
	query := `select dflt_value from pragma_table_xinfo(` + l.text(l.bare) + `) where name = ` + l.text(column)
	switch l.dialect {
	case outrider.Postgres:
		query = `select pg_get_expr(d.adbin, d.adrelid) from pg_attrdef d join pg_attribute a on a.attrelid = d.adrelid and a.attnum = d.adnum
			where d.adrelid = to_regclass(` + l.text(l.table) + `) and a.attname = ` + l.text(column)
	case outrider.MySQL:
		query = `select column_default from information_schema.columns where table_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare) + ` and column_name = ` + l.text(column)
	}
	values, _ := l.list(query) // what cannot be looked at is no finding
	return strings.Join(values, "")
}

// notes say what is kept beside the table, what keeps two from sending an event, and what has
// to be as it was for the outcome to be written.
func (l *look) notes() []string {
	t := &l.Table
	if l.Tasks {
		return l.taskNotes()
	}
	var missing []string
	for _, x := range [][2]string{{t.Attempts, "attempts"}, {t.Error, "error"}, {t.NextAttempt, "next_attempt"}, {t.ClaimedBy, "claimed_by"}, {t.ClaimedAt, "claimed_at"}} {
		if x[0] == "" {
			missing = append(missing, x[1])
		}
	}
	var notes []string
	if len(missing) > 0 {
		notes = append(notes, "The mapping has no column for "+strings.Join(missing, ", ")+". The relay stores this state in outbox_row_exceptions and outbox_row_claims.")
	}
	renews, fence := "expires_at in outbox_row_relays", "the row is still pending"
	if t.ClaimedAt != "" {
		renews += " and " + t.ClaimedAt
	}
	switch {
	case t.ClaimedBy != "":
		fence = t.ClaimedBy + " still identifies that lease"
	case t.Status != nil && t.Status.Publishing != "":
		fence = t.Status.Column + " is still " + t.Status.Publishing
	case t.Version != "":
		fence = t.Version + " is unchanged"
	}
	return append(notes, "During delivery, the relay renews "+renews+". It records the result only if it still holds its lease in outbox_row_leases and "+fence+".")
}

// discardNote points out that a discarded row looks delivered unless it has a status of its own.
func (l *look) discardNote() []string {
	s := l.Table.Status
	if s == nil || s.Published == "" || l.Table.Delivered == "delete" || s.Discarded != "" && s.Discarded != s.Published {
		return nil
	}
	return []string{"outrider skip and discard set " + s.Column + " to " + s.Published + ", as if the row had been delivered. " +
		"If the column accepts another value, map it as status.discarded."}
}
