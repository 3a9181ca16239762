package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// infer works out the mapping: names that people give such columns, types that could serve,
// and for the status the words that there are.
func (l *look) infer() error {
	t := &l.Table
	l.note("name", l.name, "")
	l.inferID()
	if err := l.readSample(); err != nil {
		return err
	}
	l.inferEventID()
	orderLine, counted := len(l.Lines), l.counted()
	for _, name := range counted {
		l.used[name] = true
	}
	l.inferTarget()
	l.inferSubject()
	l.inferPayload()
	l.take(&t.ContentType, "content_type", "", contentTypeRole, ofType(isText))
	l.take(&t.Headers, "headers", "JSON object of message headers", headersRole, l.asHeaders)
	l.inferCreationTime()
	lib := known(l.columns)
	l.Preset = lib.name
	l.inferState(lib)
	l.inferThing()
	if t.AggregateID == "" && t.Key == "" {
		t.Key = l.Target.RoutingKey
		l.note("key", t.Key, "events with the same key are delivered in order")
	}
	l.inferRemainingPayload()
	l.inferBinaryContent()
	l.inferLargeObjects()
	if column, why := l.chooseOrder(counted); column != "" {
		t.Order = []string{column}
		l.Lines = slices.Insert(l.Lines, orderLine, Line{Key: "order", Value: flowList(column), Why: why, list: true})
	}
	l.takeWritten(&t.Version, "version", "optimistic lock; the relay increments it with each update", versionRole, func(c rowstore.Column) bool {
		return isNumber(c) && !strings.HasPrefix(plain(c.Name), "event") && !strings.HasPrefix(plain(c.Name), "message")
	})
	if t.AggregateID == "" && t.Key == "" {
		why := "events may be delivered in any order: no ordering key was recognized" + l.maybeKeys()
		t.Unordered = true
		t.Order = nil
		l.Lines = slices.DeleteFunc(l.Lines, func(x Line) bool { return x.Key == "order" })
		l.note("unordered", "true", why)
		l.findNoKey()
	}
	l.askForTaskState()
	l.inferTimes()
	return nil
}

func (l *look) inferEventID() {
	const why = "consumers use it to detect duplicates"
	t := &l.Table
	l.take(&t.EventID, "event_id", why, eventIDRole, l.asEventID)
	if t.EventID == "" && isNumber(l.column(t.ID)) {
		l.take(&t.EventID, "event_id", why, idempotencyRole, ofType(func(c rowstore.Column) bool { return c.Unique && isID(c) }))
	}
}

func (l *look) inferCreationTime() {
	t := &l.Table
	if l.take(&t.CreatedAt, "created_at", "", createdRole, l.asCreationTime); t.CreatedAt != "" {
		return
	}
	// Some libraries regard an event as sent once the application has stored it.
	if c := l.find(func(c rowstore.Column) bool { return l.isTime(c) && (!c.Null || known(l.columns).name != "") }, "publicationdate", "senttime"); c != nil {
		t.CreatedAt = c.Name
		l.note("created_at", c.Name, "")
	}
}

func (l *look) inferID() {
	take := func(why string, serves func(rowstore.Column) bool) bool {
		i := slices.IndexFunc(l.columns, serves)
		if i >= 0 {
			c := l.columns[i]
			l.Table.ID, l.used[c.Name] = c.Name, true
			l.note("id", c.Name, why+" ("+c.Type+")")
		}
		return i >= 0
	}
	single := 0
	for _, c := range l.columns {
		if c.Key {
			single++
		}
	}
	// Part of a key is the same in many rows, as a tenant's number is.
	if single == 1 && take("primary key", func(c rowstore.Column) bool { return c.Key }) ||
		take("part of the primary key", func(c rowstore.Column) bool { return c.Key && c.Unique && plain(c.Name) == "id" }) ||
		take("unique and NOT NULL", func(c rowstore.Column) bool { return c.Unique && !c.Null && (isNumber(c) || isID(c)) }) ||
		take("part of the primary key", func(c rowstore.Column) bool { return c.Key && plain(c.Name) == "id" }) ||
		take("part of the primary key", func(c rowstore.Column) bool { return c.Key }) {
		return
	}
	if c := l.find(nil, "id", "eventid", "messageid"); c != nil {
		l.Table.ID = c.Name
		l.note("id", c.Name, "the table has no primary key; this column needs a unique index")
	}
}

// counted are the columns that the database itself counts up. In SQLite that is the id alone.
func (l *look) counted() []string {
	var query string
	switch l.dialect {
	case outrider.Postgres:
		query = `select a.attname from pg_attribute a left join pg_attrdef d on d.adrelid = a.attrelid and d.adnum = a.attnum
			where a.attrelid = to_regclass(` + l.text(l.table) + `) and a.attnum > 0 and (a.attidentity <> '' or pg_get_expr(d.adbin, d.adrelid) like 'nextval(%')`
	case outrider.MySQL:
		query = `select column_name from information_schema.columns where table_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare) + ` and extra like '%auto_increment%'`
	default:
		if i := slices.IndexFunc(l.columns, l.isRowID); i >= 0 {
			return []string{l.columns[i].Name}
		}
		return nil
	}
	names, _ := l.list(query) // without an answer names of columns tell
	return names
}

// inferState finds what tells of an event's state. lib is the library whose table it is.
func (l *look) inferState(lib library) {
	t := &l.Table
	for _, c := range l.columns {
		l.used[c.Name] = l.used[c.Name] || c.Generated // what follows is written to
	}
	l.inferMarker(lib)
	l.askForRunningStatus(lib)
	attempts := l.takeWritten(&t.Attempts, "attempts", "the relay writes the attempt count", attemptsRole, isNumber)
	if attempts != nil && l.marksClaims() && strings.Contains(plain(attempts.Name), "attempt") {
		t.AttemptsCount = "claims"
		l.note("attempts_count", "claims", "assumes that every attempt is counted; use failures if only failed attempts are")
	}
	l.takeWritten(&t.Error, "error", "the relay writes the last delivery error", errorRole, isText)
	const retry = "the relay writes the time of the next retry"
	if l.takeWritten(&t.NextAttempt, "next_attempt", retry, nextAttemptRole, l.isTime) == nil && attempts != nil {
		l.takeWritten(&t.NextAttempt, "next_attempt", retry, availableRole, func(c rowstore.Column) bool {
			return l.isTime(c) && plain(c.Name) == "runat" || l.isRetryTime(c)
		})
	}
	l.take(&t.AvailableAt, "available_at", "earliest delivery time", availableRole, l.asSchedule)
	if l.marksClaims() {
		l.takeWritten(&t.ClaimedBy, "claimed_by", "the relay writes its lease id when it claims a row", claimedByRole, isText)
		l.takeWritten(&t.ClaimedAt, "claimed_at", "the relay writes the claim time", claimedAtRole, l.isTime)
	}
	l.inferExcept()
	l.askForHiddenState()
	if t.Status == nil && t.PublishedAt == "" && !l.ambiguous {
		t.Delivered = "note"
		l.note("delivered", "note", "no column records delivery, so the relay stores delivered ids in its own table; use delete to remove delivered rows instead")
	}
}
