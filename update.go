package outrider

import "cmp"

const (
	// unfinished repeats a term of the unique index's predicate, so that the database can use that index.
	unfinished = "status IN ('PENDING', 'RUNNING', 'FAILED')"

	// replaced matches a running task whose row holds a replacement, which a + after the worker's
	// name marks. The changed name also keeps a worker of any release from completing the row.
	replaced = "status = 'RUNNING' AND claimed_by LIKE '%+'"

	// replacedMark and stoppedMark follow the worker's name. The second also asks the handler of the replaced task
	// to stop, which cancel_requested_at cannot do: in a row with a replacement, that column cancels the replacement.
	replacedMark, stoppedMark = "+", "++"

	// lockDuplicate ends an INSERT on PostgreSQL. Unlike DO NOTHING, it locks the existing row.
	lockDuplicate = " ON CONFLICT (task_type, unique_key) WHERE unique_kept OR " + unfinished + " DO UPDATE SET attempts = 0 WHERE false"
)

// taskUpdate is an UPDATE of an unfinished task, up to its WHERE clause.
type taskUpdate struct {
	statement
	only string // a further condition; empty: none
}

func (o *Outbox) newUpdate(only string) *taskUpdate {
	u := &taskUpdate{statement: statement{dialect: o.config.Dialect}, only: only}
	u.WriteString("UPDATE " + o.table + " SET ")
	return u
}

// cancellation assigns status last, because on MySQL an assignment sees the earlier ones. A repeated
// request overwrites its time, which the role app cannot read. MySQL therefore counts the row as changed.
func (o *Outbox) cancellation(only string) *taskUpdate {
	now := map[Dialect]string{Postgres: "clock_timestamp()", MySQL: mysqlNow, SQLite: sqliteNow}[o.config.Dialect]
	u := o.newUpdate(only)
	u.WriteString("cancel_requested_at = CASE WHEN status = 'RUNNING' THEN " + now + " END" +
		", done_at = CASE WHEN status <> 'RUNNING' THEN " + now + " END" +
		", unique_kept = (unique_kept AND status = 'RUNNING')" +
		", status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'DISCARDED' END")
	return u
}

func (o *Outbox) move(r *row) *taskUpdate {
	u := o.newUpdate("status = 'PENDING' OR " + replaced)
	u.WriteString("available_at = ")
	writeAvailableAt(&u.statement, r)
	if u.dialect == MySQL { // which counts only the rows that change
		u.WriteString(", asked = asked + 1")
	}
	return u
}

func (o *Outbox) replacement(r *row, mark string) *taskUpdate {
	u := o.newUpdate("")
	set := func(assignment string, arg any, cast string) {
		u.WriteString(assignment)
		u.param(arg, cast)
	}
	var headers any
	if r.headers != "" {
		headers = r.headers
	}
	set("task_id = ", eventID(u.dialect, r.id), "::uuid")
	set(", payload = ", o.payload(r), "::"+o.config.Payload.String())
	set(", content_type = ", cmp.Or(r.ContentType, defaultContentType), "")
	set(", headers = ", headers, "::json")
	u.WriteString(", available_at = ")
	writeAvailableAt(&u.statement, r)
	set(", group_key = ", r.task.Group, "")
	set(", priority = ", int64(r.task.Priority), "::smallint")

	now := "DEFAULT"
	if u.dialect == SQLite {
		now = sqliteNow
	}
	u.WriteString(", created_at = " + now + ", attempts = 0, error = NULL, errors = NULL, cancel_requested_at = NULL" +
		", status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'PENDING' END, " + markClaim(u.dialect, mark))
	return u
}

// markClaim returns the assignment that marks a running task as replaced.
func markClaim(d Dialect, mark string) string {
	if d == MySQL {
		return "claimed_by = concat(trim(TRAILING '+' FROM claimed_by), '" + mark + "')"
	}
	return "claimed_by = rtrim(claimed_by, '+') || '" + mark + "'"
}

func (u *taskUpdate) whereID(id int64) *statement {
	u.WriteString(" WHERE id = ")
	u.param(id, "")
	return u.end()
}

func (u *taskUpdate) whereKey(r *row) *statement {
	u.WriteString(" WHERE ")
	u.writeKey(r)
	return u.end()
}

// writeKey writes the condition for the type and unique key of r.
func (s *statement) writeKey(r *row) {
	s.WriteString("task_type = ")
	s.param(r.Type, "")
	if s.dialect == MySQL {
		s.WriteString(" AND unique_now = ")
		s.param(r.indexKey(), "")
	} else {
		s.WriteString(" AND unique_key = ")
		s.param(r.task.Unique, "")
	}
}

func (u *taskUpdate) end() *statement {
	u.WriteString(" AND " + unfinished)
	if u.only != "" {
		u.WriteString(" AND (" + u.only + ")")
	}
	return &u.statement
}
