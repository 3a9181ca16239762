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
		l.found("view", "it is a view: nothing keeps two of its rows from having one id, and the relay refuses it", "the kind of "+l.name, "name the table that it reads")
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
	l.findIndex()
	l.findTwins()
	l.findAgain()
	if t.Status == nil && t.PublishedAt == "" && t.Delivered != "delete" && !l.ambiguous {
		l.found("no-state", "nothing says whether an event was delivered: each look goes over all rows that are kept", "the columns "+l.names(), "delete delivered rows (delivered: delete), or keep the table short")
	}
	l.findHistory(rows)
	if t.Attempts == "" {
		l.found("no-attempts", "the table does not count failures: the relay does, in a table of its own", "the columns "+l.names(), "")
	}
	if err := l.findWords(); err != nil {
		return err
	}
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
			l.found("jsonb", "jsonb rewrites numbers, spaces and the order of members: signatures over the text do not hold", "the type of "+c.Name, "type json or text, if somebody signs payloads")
		}
	}
	l.findZone()
	if err := l.findBonds(); err != nil {
		return err
	}
	if l.slow > 0 {
		evidence := fmt.Sprintf("%d queries took longer than %v, and were ended", l.slow, patience)
		if l.slow >= mostSlow {
			evidence += "; then it was left alone"
		}
		l.found("not-seen", "the table is locked, or too large: there may be more danger signs", evidence, "look again when it is at rest")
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
		fix = "create a unique index on " + id + " and what the table is partitioned by"
	case l.columns[i].Key:
		fix = "name a column that is unique by itself; if there is none, add one that is counted up"
	}
	l.found("not-unique", "two rows can have one id, and the relay refuses such a table: what it writes to one would reach the other", "no unique index on "+l.Table.ID+" alone", fix)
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
	l.found("ids-again", "the ids of deleted rows come again, and with them those of events: consumers take a new event for an old one, and so does the relay with what it has noted of failures",
		t.ID+" is integer primary key without autoincrement, and no column has an id of the event", "name a column with an id of its own as event_id, or declare "+t.ID+" integer primary key autoincrement")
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
			l.found("stuck", "a publisher has died with events in hand, and nobody takes them", fmt.Sprintf("%d rows %s%s", n, seen, among), fix)
		}
	}
	status := l.quote(t.Status.Column) + " = "
	back := "when no publisher is at work, update " + l.table + " set " + status + l.text(cmp.Or(t.Status.Pending, "...")) + " where " + status + l.text(t.Status.Publishing)
	if t.ClaimedAt == "" {
		tell(l.age(t.CreatedAt), 3600, "are "+t.Status.Publishing+", and were made more than an hour ago; no column tells since when somebody has them", "no relay takes them without claimed_at: "+back)
		return
	}
	tell(l.age(t.ClaimedAt), 600, "have been "+t.Status.Publishing+" for more than ten minutes", "the relay takes them once claimed_at is older than stuck_after")
	unknown := l.quote(t.ClaimedAt) + " is null"
	tell("case when "+unknown+" then "+l.age(t.CreatedAt)+" end", 600, "are "+t.Status.Publishing+" with no "+t.ClaimedAt+", and were made more than ten minutes ago", "no relay takes them, as it cannot know since when: "+back+" and "+unknown)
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
			l.found("stuck", "who had events in hand has died, and the relay leaves them to him", fmt.Sprintf("%s is older than ten minutes in %d rows%s", k.Name, n, l.among()),
				"set "+k.Name+" to NULL where nobody is at work")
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
		l.found("no-retention", "nothing removes what was delivered: the table grows for ever", fmt.Sprintf("a delivered row is %d days old%s", old/86400, l.among()), "delete what is delivered and older than your longest investigation, a thousand rows at a time")
	}
}

// findGaps looks for ids that are missing. Those that are not counted up, but made of the
// time, are far apart.
func (l *look) findGaps() {
	i := slices.IndexFunc(l.columns, func(c rowstore.Column) bool { return c.Name == l.Table.ID && c.Is("number") })
	if i < 0 || l.removed || l.Table.Delivered == "delete" || !l.leads(l.Table.ID) || l.outOfOrder(l.Table.ID) != "" {
		return
	}
	id := l.quote(l.Table.ID)
	steps := fmt.Sprintf("(select id - lag(id) over (order by id) as step from (select %s as id from %s order by %[1]s desc limit %[3]d) s) s", id, l.table, sampleRows)
	rows := l.number("select count(*) from " + steps)
	missing := l.number("select sum(step) / min(step) - count(step) from " + steps)
	if missing > l.reserved(rows) && missing < 1000*rows {
		l.found("gaps", "ids are missing: something deletes rows, or transactions were rolled back", fmt.Sprintf("%d between the %d greatest", missing, rows), "find out what it is, if nothing should delete rows")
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
			l.found("no-order", "the ids do not grow and no column tells the order: events of one thing may be sent in any", "id "+t.ID+", and no time of creation",
				"add a column that grows, such as bigint generated always as identity, and name it in order")
		}
		return
	}
	evidence := ""
	if n := l.number(`select count(*) from (select k, o from ` + l.sample(l.quote(key)+" as k, "+l.quote(t.Order[0])+" as o") + ` group by k, o having count(*) > 1) x`); n > 0 {
		evidence = fmt.Sprintf("%d places are taken more than once%s", n, l.among())
	} else if value := l.defaultOf(t.Order[0]); now.MatchString(value) {
		evidence = t.Order[0] + " is " + value + " by default, which is one time for all rows of a statement"
		if l.dialect == outrider.Postgres {
			evidence = t.Order[0] + " is " + value + " by default, which is one time for all rows of a transaction"
		}
	}
	if evidence != "" {
		l.found("ties", "events of one thing have the same place: which comes first is chance, though always the same", evidence, "add a column that grows, and name it in order")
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
	for _, x := range [][2]string{{t.Attempts, "how often an event was tried"}, {t.Error, "why it failed"}, {t.NextAttempt, "when it is tried again"}, {t.ClaimedBy, "who has it in hand"}, {t.ClaimedAt, "since when"}} {
		if x[0] == "" {
			missing = append(missing, x[1])
		}
	}
	var notes []string
	if len(missing) > 0 {
		notes = append(notes, "The mapping has no column for "+strings.Join(missing, ", ")+": relays keep that in outbox_row_exceptions and outbox_row_claims.")
	}
	renews, fence := "expires_at in outbox_row_relays", "the row is still to be sent"
	if t.ClaimedAt != "" {
		renews += ", and " + t.ClaimedAt
	}
	switch {
	case t.ClaimedBy != "":
		fence = t.ClaimedBy + " still names it"
	case t.Status != nil && t.Status.Publishing != "":
		fence = t.Status.Column + " is still " + t.Status.Publishing
	case t.Version != "":
		fence = t.Version + " is as it was read"
	}
	return append(notes, "While it sends, a relay renews "+renews+". It writes the outcome only if outbox_row_leases still has its epoch, and "+fence+".")
}
