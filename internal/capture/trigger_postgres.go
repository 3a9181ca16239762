package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// postgresLockTimeout limits how long the application's writes queue behind a change of the trigger.
const postgresLockTimeout = `set local lock_timeout = '5s'`

const hintTableBusy = "a long transaction is using the table; run the command again when it has ended"

type postgresTrigger struct{}

// Attach blocks writers until the rows are copied, so that those precede all new events.
func (postgresTrigger) Attach(ctx context.Context, p *Plan, previous *State, rows Backfill) (int64, error) {
	tx, err := p.DB.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	var copied int64
	err = p.DB.cancelable(ctx, tx, func(ctx context.Context) (err error) {
		copied, err = p.replacePostgresTrigger(ctx, tx, previous, rows)
		return err
	})
	if err != nil {
		return 0, err
	}
	return copied, tx.Commit()
}

func (p *Plan) replacePostgresTrigger(ctx context.Context, tx *sql.Tx, previous *State, rows Backfill) (int64, error) {
	name, function := p.defaultName, p.own("outbox_capture_row")+"()"
	if previous != nil {
		name = previous.Object
	}
	var owner string
	if err := tx.QueryRowContext(ctx, `select relowner::regrole::text from pg_class where oid = to_regclass($1)`, p.QuotedTable()).Scan(&owner); err != nil {
		return 0, err
	}
	definition, events := p.postgresTriggerParts(function)
	err := execAll(ctx, tx, liftTimeouts, postgresLockTimeout,
		// Without this privilege, the trigger would reject the application's rows.
		"insert into outbox_events ("+EventColumns+") select "+EventColumns+" from outbox_events where false",
		definition,
		"revoke all on function "+function+" from public",
		"grant execute on function "+function+" to "+owner, // required to add partitions
		fmt.Sprintf("create or replace trigger %s after %s on %s for each row execute function %s", p.DB.Quote(name), events, p.QuotedTable(), function))
	if err != nil {
		return 0, p.DB.SuggestGrants(ctx, explainBusy(fmt.Errorf("create the capture trigger: %w", err)),
			"TRIGGER, SELECT ON "+p.QuotedTable(), "SELECT, INSERT ON "+p.own("outbox_events"), "CREATE ON SCHEMA "+p.own(""))
	}
	copied, err := p.CopyRows(ctx, tx, rows)
	if err != nil {
		return 0, err
	}
	return copied, p.Save(ctx, tx, name, 0)
}

// postgresTriggerParts returns the function's definition and the events that fire the trigger. It names no
// columns in the trigger, because the application could then neither drop them nor change their types.
func (p *Plan) postgresTriggerParts(function string) (definition, events string) {
	if p.Rows != nil {
		return copyPlan{p}.postgresCopyFunction(function), "insert or update"
	}
	return p.postgresFunction(function), "insert"
}

// postgresFunction runs with its owner's privileges, so the application needs none on the
// outbox. The exception block handles dropped and retyped columns. It writes nothing,
// and therefore uses no subtransaction ID.
func (p *Plan) postgresFunction(name string) string {
	variables := "e." + strings.ReplaceAll(EventColumns, ", ", ", e.")
	body := fmt.Sprintf(`
declare
	e %[1]s;
begin
	begin
		select %[2]s into %[3]s from (select %[4]s offset 0) f;
	exception when `+postgresMappingErrors+` then
		%[5]s
	end;
	insert into %[1]s (%[6]s) values (%[3]s);
	return null;
end`, p.own("outbox_events"), p.eventSQL().values("null"), variables, p.fieldSQL().selectList(), p.postgresFallback(variables), EventColumns)
	settings := "set search_path = pg_catalog, pg_temp set plan_cache_mode = force_generic_plan"
	for _, s := range OutputSettings {
		settings += fmt.Sprintf(" set %s = '%s'", s[0], s[1])
	}
	return fmt.Sprintf("create or replace function %s returns trigger language plpgsql security definer %s as %s", name, settings, p.DB.literal(body))
}

const postgresMappingErrors = "data_exception or syntax_error_or_access_rule_violation"

// postgresRowQuery builds a query for the row $1 as a JSON object of text forms, as in log capture.
// The function to_json would call casts that the table's owner defines.
const postgresRowQuery = `select format('select convert_to(json_strip_nulls(json_object(array[%s]::text[]))::text, %L)',
	string_agg(format('%L, case when num_nulls(($1).%1$I) = 0 then concat(($1).%1$I) collate "C" end', attname), ', ' order by attnum), 'UTF8')
	from pg_attribute where attrelid = tg_relid and attnum > 0 and not attisdropped`

// postgresFallback reads each field separately, so that the key survives another column's removal.
// It uses EXECUTE, because a session keeps the plans that it made before ALTER COLUMN TYPE.
func (p *Plan) postgresFallback(variables string) string {
	var declarations, assignments strings.Builder
	for _, f := range p.fieldSQL().fields() {
		fmt.Fprintf(&declarations, "%s %s;\n", f.name, f.sqlType)
		fmt.Fprintf(&assignments, "begin execute %s into %s using new; exception when %s then failure := sqlerrm; end;\n",
			p.DB.literal("select "+f.expression+" from (select ($1).*) as new"), f.name, postgresMappingErrors)
	}
	return fmt.Sprintf(`declare
		failure text;
		%s
	begin
		%s
		if failure is not null then
			execute (%s) into f_payload using new;
			f_content_type := 'application/json';
		end if;
		select %s into %s;
	end;`, &declarations, &assignments, postgresRowQuery, p.eventSQL().values("failure"), variables)
}

func (postgresTrigger) Detach(ctx context.Context, db DB, _ *State) error {
	return explainBusy(execAll(ctx, db, postgresLockTimeout+`; drop function if exists outbox_capture_row() cascade`))
}

func explainBusy(err error) error {
	if sqldb.IsLockTimeout(err) {
		return outrider.WithHint(err, hintTableBusy)
	}
	return err
}

// inspectPostgresTrigger also requires the trigger to be enabled on every partition.
// Creating a trigger writes its rows in pg_trigger and pg_depend, but disabling it changes only the
// former. Different transaction IDs therefore reveal a gap, unless ENABLE ALWAYS explains them.
func (db DB) inspectPostgresTrigger(ctx context.Context, s *Status) error {
	var fires, interrupted bool
	err := db.inspecting(ctx, func(q sqldb.Conn) error {
		if err := inspectFunctionOwner(ctx, q, s); err != nil {
			return err
		}
		return q.QueryRowContext(ctx, `select coalesce(bool_or(n.nspname = $1 and c.relname = $2) and bool_and(tgenabled in ('O', 'A')), false),
			coalesce(bool_or(tgenabled = 'O' and not exists (
				select from pg_depend d where d.classid = t.tableoid and d.objid = t.oid and d.xmin = t.xmin)), false),
			coalesce(min(c.relowner::regrole::text) filter (where c.relkind = 'p' and not has_function_privilege(c.relowner, tgfoid, 'execute')), '')
		from pg_trigger t join pg_class c on c.oid = tgrelid join pg_namespace n on n.oid = c.relnamespace
		where tgname = $3`, s.Schema, s.Table, s.Object).Scan(&fires, &interrupted, &s.deniedOwner)
	})
	switch {
	case !fires:
		s.Health, s.Problem, s.WriteErr = Lost, "trigger "+s.Object+" is missing or disabled", nil
	case interrupted:
		s.Health, s.Continues = Lost, true
		s.Problem = "trigger " + s.Object + " was disabled and enabled again; only the rows inserted in between are missing"
	}
	return err
}

// grantToOwner lets a role add partitions, each of which gets a copy of the trigger.
func (p *Plan) grantToOwner(ctx context.Context, owner string) error {
	function := p.own("outbox_capture_row") + "()"
	statement := "GRANT EXECUTE ON FUNCTION " + function + " TO " + owner + ";"
	var granted bool // without the grant option, the statement only warns
	err := execAll(ctx, p.DB, statement)
	if err == nil {
		err = p.DB.QueryRowContext(ctx, `select has_function_privilege($1::text::regrole::oid, $2::text, 'execute')`, owner, function).Scan(&granted)
	}
	if granted {
		return nil
	}
	return outrider.WithHint(errors.Join(fmt.Errorf("role %s still cannot add partitions", owner), err), "as the function's owner, run: "+statement)
}
