package capture

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// updateTriggerSuffix distinguishes the second trigger of an adopted table, because a MySQL trigger has one event.
const updateTriggerSuffix = "_update"

// mysqlCopy generates the triggers that copy the rows of an adopted table.
type mysqlCopy struct{ copySQL }

// variableLength matches the column types whose values MariaDB finds through a length or a pointer.
var variableLength = regexp.MustCompile(`^var|text|blob|json|geom|point|linestring|polygon`)

// from presents the row old or new under the table's name. It converts a TIMESTAMP to UTC, which is
// the zone of the relay's sessions, but need not be that of the application's.
//
// MariaDB copies the default of each plain column of a derived table. For a column of the row old, it reads that default from
// unrelated memory, which can crash the server if the type has a variable length. An expression has no default.
func (s mysqlCopy) from(row, expressions string) string {
	list := []string{expand("1 as #one")}
	for _, name := range s.inputsOf(expressions) {
		value := row + "." + s.db.Quote(name)
		if precision, ok := strings.CutPrefix(s.Inputs[name], "timestamp"); ok {
			value = "cast(timestampadd(microsecond, nullif(unix_timestamp(" + value + "), 0) * 1000000, '1970-01-01 00:00:00') as datetime" + precision + ")"
		}
		if row == "old" && variableLength.MatchString(s.Inputs[name]) {
			value = "/*M! coalesce */ (" + value + ")"
		}
		list = append(list, value+" as "+s.db.Quote(name))
	}
	return " from (select " + strings.Join(list, ", ") + ") as " + s.alias
}

// guarded runs a statement, and onError instead of failing. A warning about an invalid value counts as an error, as in the relay.
func (s mysqlCopy) guarded(statement, onError string) string {
	conditions := "sqlexception"
	if s.HasSQL {
		conditions += ", 1292, 1366, 1411, 1365, 1264, 1265, 1300, 1301, 4037, 4038, 4039, 4040"
	}
	return "begin declare exit handler for " + conditions + " begin " + onError + " end; " + statement + "; end;\n"
}

func (s mysqlCopy) evaluate(row, expressions, variables, onError string) string {
	return s.guarded("select "+expressions+" into "+variables+s.from(row, expressions), onError)
}

// recordMySQLFailure omits the message unless it concerns the table's definition, because it can quote the payload.
var recordMySQLFailure = expand(`get diagnostics condition 1 #error = mysql_errno, #failure = message_text;
	set #failure = if(#error in (1054, 1305, 1370), #failure, concat('the mapping fails on this row with error ', #error));`)

// body is that of the trigger for inserts or for updates. Most updates are the relay's, and end at one of the first two tests.
func (s mysqlCopy) body(update bool) string {
	text := expand("#copy: begin\ndeclare #failure, #original, #transaction " + s.textType() + ";\ndeclare #error int;\ndeclare #own bigint;\ndeclare #selected, #look_up, #changed, #new_id, #exists boolean default false;\n")
	if s.Stamped {
		text += expand("declare #former " + s.textType() + ";\n")
	}
	var separately strings.Builder
	for _, f := range s.fields() {
		text += "declare " + f.name + " " + f.sqlType + ";\n"
		separately.WriteString(s.evaluate("new", f.expression, f.name, recordMySQLFailure))
	}
	// The application's statement must succeed even if the database of the copies was dropped, which relays report.
	text += "declare exit handler for 1049, 1146 begin end;\n"
	// A dump that is restored under another name has these triggers too, and its rows must not reach this outbox.
	text += "if cast(lower(database()) as binary) <> cast(lower(" + s.db.literal(s.schema) + ") as binary)" + expand(" then leave #copy; end if;\n")
	leaveUnlessSelected := expand("if not #selected then leave #copy; end if;\n")
	text += s.evaluate("new", isTrue(s.Unfinished), expand("#selected"), expand("set #selected = true;")) + leaveUnlessSelected
	if update {
		text += s.evaluate("old", s.withheld(), expand("#look_up"), expand("set #look_up = true;")) +
			s.guarded(expand("set #changed = ")+s.differs(s.MessageColumns)+expand(", #new_id = ")+s.differs(s.IDColumns), expand("set #look_up = true, #changed = false, #new_id = false;")) +
			expand("if not (#look_up or #changed) then leave #copy; end if;\n")
	}
	names, expressions := s.fieldLists()
	text += s.evaluate("new", isTrue(s.Selected), expand("#selected"), recordMySQLFailure+expand("set #selected = true;")) + leaveUnlessSelected +
		s.evaluate("new", expressions, names, separately.String()) +
		// JSON functions raise an error for a document that is nested too deeply.
		s.guarded(expand("set #exists = json_valid(#headers)"), recordMySQLFailure+expand("set #headers = null;")) +
		s.guarded("select "+mysqlTransaction+expand(" into #transaction"), "")
	if update {
		revise := expand("set #original = #id, #id = uuid();")
		if s.ReadsDoneTable { // the row does not show whether it is still pending
			revise = expand("leave #copy;")
		}
		// Unlike a subquery in SET or IF, SELECT takes no locks.
		text += s.readFormerID() + s.replaceOwnCopy() + expand("if #look_up then\nselect ") + s.copyExists(expand("#failure is not null")) + expand(" into #exists;\n"+
			"if not #exists then set #changed = false; elseif not #changed then leave #copy; end if;\nend if;\nif #changed and not #new_id then ") + revise + " end if;\n"
	}
	return text + "insert into " + s.events + " (" + EventColumns + ") values (" + s.values() + ");\nend"
}

// mysqlTransaction identifies the current transaction, also across restarts. It is NULL on MariaDB, which ignores the
// comment, and if the Performance Schema does not record transactions. innodb_trx is cached, so it can show an earlier one.
const mysqlTransaction = `coalesce(/*!80016 (select concat_ws('.', thread_id, event_id, timer_start) from performance_schema.events_transactions_current
	where thread_id = ps_current_thread_id() and state = 'ACTIVE'), */ null)`

// readFormerID sets #former, and #new_id if the update has changed the event ID.
func (s mysqlCopy) readFormerID() string {
	if !s.Stamped {
		return ""
	}
	return expand("if #changed then\n") + s.evaluate("old", s.ID, expand("#former"), "") + expand("set #new_id = #new_id or coalesce(#former <> #id, false);\nend if;\n")
}

// replaceOwnCopy updates a copy that this transaction wrote, which no relay can have seen.
// It updates by primary key, because a gap lock would block the inserts of other transactions.
func (s mysqlCopy) replaceOwnCopy() string {
	return expand("if #changed and #transaction is not null then\nselect max(copied.id) into #own from ") + s.events + " as copied where copied.event_id = " + s.formerID() +
		expand(` and position(concat('"`+header.CopyTransaction+`":"', #transaction, '"') in copied.headers) > 0;`+"\nif #own is not null then update ") +
		s.events + " set " + s.assignments() + expand(" where id = #own; leave #copy; end if;\nend if;\n")
}

func (s mysqlCopy) assignments() string {
	assignments := s.valueList()
	for i, name := range strings.Split(EventColumns, ", ") {
		assignments[i] = name + " = " + assignments[i]
	}
	return strings.Join(assignments, ",\n")
}

// identifiesTransactions reports whether a trigger that this role installs can evaluate mysqlTransaction.
func (p copyPlan) identifiesTransactions(ctx context.Context) bool {
	tx, err := p.DB.BeginTx(ctx, nil)
	if err != nil {
		return false
	}
	defer tx.Rollback()
	var known bool
	return tx.QueryRowContext(ctx, "select "+mysqlTransaction+" is not null").Scan(&known) == nil && known
}

func (p copyPlan) mysqlCopyTriggers(name string) []string {
	const create = "create trigger %s after %s on %s for each row %s"
	s := mysqlCopy{p.copySQL()}
	return []string{
		fmt.Sprintf(create, p.DB.Quote(p.Schema, name), "insert", p.QuotedTable(), s.body(false)),
		fmt.Sprintf(create, p.DB.Quote(p.Schema, name+updateTriggerSuffix), "update", p.QuotedTable(), s.body(true)),
	}
}

// mysqlCopyLocks continues the list of tables that must be locked while existing rows are copied.
func (p copyPlan) mysqlCopyLocks() string {
	if p.Rows == nil || !p.Rows.ReadsDoneTable {
		return ""
	}
	return ", " + p.DB.Quote(p.Rows.StateSchema, "outbox_row_done") + " as d read"
}

// copyMySQLRows copies the existing rows that have no copy, or only counts them. It changes the session, which the caller must discard.
func (p copyPlan) copyMySQLRows(ctx context.Context, conn Querier, rows Backfill, write bool) (n int64, err error) {
	s := mysqlCopy{p.copySQL()}
	where := "(" + s.Undelivered + ") and " + isTrue("("+s.Undelivered+") and ("+s.Selected+")") // an index can serve the first term
	if !rows.Undelivered {
		where += " or " + isTrue(s.Delivered)
	}
	if p.Rows.ReadsDoneTable { // LOCK TABLES allows the alias d only once in a statement
		where = isTrue(s.Selected)
		if rows.Undelivered {
			where += " and " + s.Undelivered
		}
	}
	list := expand("convert(null using utf8mb4) as #failure, convert(null using utf8mb4) as #original, convert(null using utf8mb4) as #transaction")
	if write { // a count would read all rows before it stops
		list += ", row_number() over (order by " + s.OrderBy + expand(") as #position")
	}
	for _, f := range s.fields() {
		list += ", " + f.expression + " as " + f.name
	}
	fields := "(select " + list + " from " + p.QuotedTable() + " where " + where + ") as f"
	from := " from " + fields + " where not " + s.copyExists(fmt.Sprint(rows.Undelivered)) + " and " + rows.timeCondition(expand("#created"))
	statement := "insert into " + s.events + " (" + EventColumns + ") select " + s.values() + from + expand(" order by #position")
	if rows.replace != "" {
		joined := fields + " join " + s.events + " as copied on " + s.replaceable(rows)
		from, statement = " from "+joined, "update "+joined+" set "+s.assignments()
	}
	if rows.countUpTo > 0 {
		from = fmt.Sprintf(" from (select 1%s limit %d) as counted", from, rows.countUpTo)
	}
	if !write {
		err = conn.QueryRowContext(ctx, "select count(*)"+from).Scan(&n)
		return n, err
	}
	if s.HasSQL { // an invalid value must not be copied as NULL or 0
		if err := execAll(ctx, conn, `set session sql_mode = 'STRICT_ALL_TABLES'`); err != nil {
			return 0, err
		}
	}
	result, err := conn.ExecContext(ctx, statement)
	if err != nil && s.HasSQL && !sqldb.IsDenied(err) {
		return 0, outrider.WithHint(err, "if the mapping's SQL fails on a row, correct or skip that row, or set from: now for the new destinations")
	} else if err != nil {
		return 0, err
	}
	if err := execAll(ctx, conn, mysqlSession); err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// inspectUpdateTrigger checks the second trigger of an adopted table.
func (db DB) inspectUpdateTrigger(ctx context.Context, s *Status) error {
	second := Status{State: s.State, Health: Active}
	second.Object += updateTriggerSuffix
	err := db.inspectMySQLTrigger(ctx, &second)
	if second.Health == Lost {
		s.Health, s.Problem = Lost, second.Problem
	}
	return err
}
