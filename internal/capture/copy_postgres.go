package capture

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
)

// postgresCopy generates the PL/pgSQL that copies the row in the variable new. The trigger and
// the copying of existing rows share it, so that a row on which the mapping fails stops neither.
type postgresCopy struct{ copySQL }

func (s postgresCopy) declarations() string {
	text := expand("#failure text; #original text; #selected boolean; #look_up boolean := false; #changed boolean := false; #new_id boolean := false;\n")
	if s.Stamped {
		text += expand("#former text;\n")
	}
	for _, f := range s.fields() {
		text += f.name + " " + f.sqlType + ";\n"
	}
	return text
}

// evaluate assigns expressions over the row old or new to variables. It uses EXECUTE after an error, because
// a session keeps the plans that it made before ALTER COLUMN TYPE. onError runs if that fails too.
// These blocks write nothing, and therefore use no subtransaction ID.
func (s postgresCopy) evaluate(row, expressions, variables, onError string) string {
	var columns []string // a plan for new.* would read a dropped column as NULL
	for _, name := range s.inputsOf(expressions) {
		columns = append(columns, row+"."+s.db.Quote(name))
	}
	if s.ReadsWholeRow {
		columns = []string{row + ".*"}
	}
	return fmt.Sprintf("begin select %s into %s from (select %s) as %s; exception when others then %s end;\n",
		expressions, variables, strings.Join(columns, ", "), s.alias, s.execute(row, expressions, variables, onError))
}

func (s postgresCopy) execute(row, expressions, variables, onError string) string {
	return fmt.Sprintf("begin execute %s into %s using %s; exception when others then %s end;\n",
		s.db.literal("select "+expressions+" from (select ($1).*) as "+s.alias), variables, row, onError)
}

// recordFailure omits the message unless it concerns the table's definition, because it can quote the payload.
var recordFailure = expand(`#failure := case when sqlstate like '42%' then sqlerrm else 'the mapping fails on this row with SQLSTATE ' || sqlstate end;`)

// readFields reads each field separately after a failure, so that the FAILED copy has the row's ID and key.
func (s postgresCopy) readFields() string {
	var separately strings.Builder
	for _, f := range s.fields() {
		separately.WriteString(s.execute("new", f.expression, f.name, recordFailure))
	}
	names, expressions := s.fieldLists()
	return s.evaluate("new", expressions, names, separately.String()) + expand(`
		if #headers = '' then
			#headers := null;
		elsif #headers is not null then
			begin
				#headers := case json_typeof(#headers::json) when 'object' then #headers when 'null' then null else json_build_object('headers', #headers)::text end;
			exception when others then
				#headers := json_build_object('headers', #headers)::text;
			end;
		end if;
	`)
}

func (s postgresCopy) insert() string {
	return "insert into " + s.events + " (" + EventColumns + ") values (" + s.values() + ");\n"
}

// readSelected assumes that a row is selected if the condition fails, so that it gets a FAILED copy.
func (s postgresCopy) readSelected() string {
	return s.evaluate("new", isTrue(s.Selected), expand("#selected"), expand("#selected := true;")+recordFailure)
}

// readFormerID sets #former, and #new_id if the update has changed the event ID.
func (s postgresCopy) readFormerID() string {
	if !s.Stamped {
		return ""
	}
	return expand("if #changed then\n") + s.evaluate("old", s.ID, expand("#former"), "null;") + expand("#new_id := #new_id or coalesce(#former <> #id, false);\nend if;\n")
}

// trigger is the body of the trigger function. Most updates are the relay's, and end at one of the first two tests.
func (s postgresCopy) trigger() string {
	changed := "begin " + expand("#changed := ") + s.differs(s.MessageColumns) + expand("; #new_id := ") + s.differs(s.IDColumns) + "; exception when others then " +
		"begin execute " + s.db.literal("select "+s.differs(s.MessageColumns)+", "+s.differs(s.IDColumns)+" from (select ($1).*) as old, (select ($2).*) as new") +
		expand(" into #changed, #new_id using old, new; exception when others then #look_up := true; end; end;\n")
	revise := expand("#original := #id; #id := gen_random_uuid();")
	if s.ReadsDoneTable { // the row does not show whether it is still pending
		revise = "return null;"
	}
	return "#variable_conflict use_column\ndeclare\n" + s.declarations() + "begin\n" +
		s.evaluate("new", isTrue(s.Unfinished), expand("#selected"), expand("#selected := true;")) +
		expand("if not #selected then return null; end if;\nif tg_op = 'UPDATE' then\n") +
		s.evaluate("old", s.withheld(), expand("#look_up"), expand("#look_up := true;")) + changed +
		expand("if not (#look_up or #changed) then return null; end if;\nend if;\n") +
		s.readSelected() + expand("if not #selected then return null; end if;\n") +
		s.readFields() + s.readFormerID() +
		// No relay can have seen a copy that this transaction wrote.
		expand("if #changed then\nupdate ") + s.events + " set (" + EventColumns + ") = (" + s.values() + ") where event_id = " + s.formerID() +
		" and tx_id = pg_current_xact_id();\nif found then return null; end if;\nend if;\n" +
		expand("if #look_up then\nif not ") + s.copyExists(expand("#failure is not null")) + expand(" then #changed := false;\n"+
		"elsif not #changed then return null; end if;\nend if;\nif #changed and not #new_id then ") + revise + " end if;\n" +
		s.insert() + "return null;\nend"
}

// copySettings are in effect while a row is copied. Without statistics, the server would scan the outbox for an event ID.
func (p copyPlan) copySettings() [][2]string {
	return [][2]string{{"search_path", "pg_catalog, " + p.applicationPath + "pg_temp"}, {"plan_cache_mode", "force_generic_plan"}, {"enable_seqscan", "off"}, {"jit", "off"}}
}

// postgresCopyFunction formats values as a session of the relay does, whatever the application's session has set.
func (p copyPlan) postgresCopyFunction(name string) string {
	var settings string
	for _, s := range p.copySettings() {
		settings += " set " + s[0] + " = " + s[1]
	}
	for _, s := range OutputSettings {
		settings += " set " + s[0] + " from current"
	}
	return fmt.Sprintf("create or replace function %s returns trigger language plpgsql security definer%s as %s",
		name, settings, p.DB.literal(postgresCopy{p.copySQL()}.trigger()))
}

// copyPostgresRows copies the existing rows that have no copy, or only counts them. tx must be a transaction.
func (p copyPlan) copyPostgresRows(ctx context.Context, tx Querier, rows Backfill, write bool) (n int64, err error) {
	s := postgresCopy{p.copySQL()}
	delivered, action := s.Delivered, ""
	if rows.Undelivered {
		delivered = "false"
	}
	wanted := rows.timeCondition(expand("#created")) + " and not " + s.copyExists(fmt.Sprint(rows.Undelivered)+expand(" or #failure is not null"))
	if write {
		action = s.insert()
	}
	if rows.replace != "" {
		target := s.events + " as copied"
		wanted = "exists (select 1 from " + target + " where " + s.replaceable(rows) + ")"
		if write {
			action = "update " + target + " set (" + EventColumns + ") = (" + s.values() + ") where " + s.replaceable(rows) + ";\n"
		}
	}
	order, stop := " order by "+s.OrderBy, ""
	if !write { // a sort would read all rows before the first is counted
		order = ""
	}
	if rows.countUpTo > 0 {
		stop = fmt.Sprintf(expand("exit when #count >= %d;\n"), rows.countUpTo)
	}
	block := "#variable_conflict use_column\n" + expand("declare #item record; new record; #count bigint := 0;\nbegin\nfor #item in ") +
		fmt.Sprintf("select row(%[1]s.*)::%[1]s as content, %[2]s as delivered from %[1]s where (%[3]s) or (%[4]s)%[5]s loop\n",
			p.QuotedTable(), isTrue(delivered), s.Undelivered, delivered, order) +
		"declare\n" + s.declarations() + expand("begin\nnew := #item.content;\nif not #item.delivered then\n") +
		s.readSelected() + expand("continue when not #selected;\nend if;\n") + s.readFields() +
		"if " + wanted + " then\n" + action +
		expand("#count := #count + 1;\n") + stop + expand("end if;\nend;\nend loop;\nperform set_config('outrider.copied', #count::text, true);\nend")
	statements := []string{liftTimeouts, "set local row_security = off"}
	for _, setting := range p.copySettings() {
		statements = append(statements, "set local "+setting[0]+" = "+setting[1])
	}
	if err := execAll(ctx, tx, append(statements, "do "+p.DB.literal(block))...); err != nil {
		return 0, err
	}
	err = tx.QueryRowContext(ctx, `select current_setting('outrider.copied')::bigint`).Scan(&n)
	return n, err
}

// copyAdoptedRows is CopyRows for the copies of an adopted table. Unless write is true, it only counts.
func (p copyPlan) copyAdoptedRows(ctx context.Context, tx Querier, rows Backfill, write bool) (n int64, err error) {
	copyRows := p.copyPostgresRows
	if p.DB.Dialect == outrider.MySQL {
		copyRows = p.copyMySQLRows
	}
	if n, err = copyRows(ctx, tx, rows, write); err != nil {
		return 0, p.explainCopyError(ctx, fmt.Errorf("copy the rows of %s: %w", p.QuotedTable(), err))
	}
	return n, nil
}
