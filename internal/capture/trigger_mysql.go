package capture

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dbcheck"
)

// A trigger keeps the sql_mode of its creation. In strict mode, a conversion
// warning would reject the application's row.
const mysqlSession = `set session sql_mode = '', lock_wait_timeout = 5`

type mysqlTrigger struct{}

func (mysqlTrigger) Attach(ctx context.Context, p *Plan, previous *State, rows Backfill) (int64, error) {
	if err := p.checkMySQLZone(ctx); err != nil {
		return 0, err
	}
	conn, err := p.DB.Conn(ctx)
	if err != nil {
		return 0, err
	}
	defer discard(conn)
	copied, err := p.replaceMySQLTrigger(ctx, conn, previous, rows)
	if isMySQLError(err, mysqlUntrusted) {
		return 0, outrider.WithHint(err, "run this command as a user with SUPER, or first run: SET GLOBAL log_bin_trust_function_creators = 1;")
	}
	return copied, p.DB.SuggestGrants(ctx, explainBusy(err),
		"SELECT, TRIGGER, LOCK TABLES ON "+p.DB.Quote(p.Schema)+".*", "SELECT, INSERT, DELETE, LOCK TABLES ON "+p.own("")+".*")
}

// replaceMySQLTrigger blocks writers throughout, because DDL is not transactional. It
// drops the old trigger last, so that an interruption cannot leave the table without one.
func (p *Plan) replaceMySQLTrigger(ctx context.Context, conn *sql.Conn, previous *State, rows Backfill) (int64, error) {
	obsolete, err := p.mysqlTriggers(ctx, previous)
	if err != nil {
		return 0, err
	}
	err = execAll(ctx, conn, mysqlSession,
		// Without this privilege, the trigger would reject the application's rows.
		"insert into outbox_events ("+EventColumns+") select "+EventColumns+" from outbox_events where false",
		fmt.Sprintf(`lock tables %[1]s write, %[1]s as new read, outbox_events write, outbox_events as copied read, outbox_capture write`, p.QuotedTable()))
	if err != nil {
		return 0, fmt.Errorf("lock table %s: %w", p.QuotedTable(), err)
	}
	copied, err := p.CopyRows(ctx, conn, rows)
	if err != nil {
		return 0, err
	}
	name := p.defaultName + "_" + digest(rand.Text())
	statements := []string{p.mysqlDefinition(name)}
	for _, old := range obsolete {
		statements = append(statements, "drop trigger "+p.DB.Quote(p.Schema, old))
	}
	if err := execAll(ctx, conn, statements...); err != nil {
		return 0, fmt.Errorf("create the capture trigger: %w", err)
	}
	return copied, p.Save(ctx, conn, name, 0)
}

// mysqlTriggers lists this outbox's triggers on the table, including those of an interrupted command.
func (p *Plan) mysqlTriggers(ctx context.Context, previous *State) ([]string, error) {
	var installed, names string
	if previous != nil {
		installed = previous.Object
	}
	err := p.DB.QueryRowContext(ctx, `select coalesce(group_concat(trigger_name separator ' '), '') from information_schema.triggers
		where event_object_schema = ? and event_object_table = ? and (trigger_name like ? or trigger_name = ?)`,
		p.Schema, p.Table, p.defaultName+"%", installed).Scan(&names)
	return strings.Fields(names), err
}

// mysqlDefinition reads each field separately, so that the others survive a dropped column.
func (p *Plan) mysqlDefinition(name string) string {
	var declarations, assignments strings.Builder
	for _, f := range p.fields() {
		fmt.Fprintf(&declarations, "declare %s %s;\n", f.name, f.sqlType)
		fmt.Fprintf(&assignments, "set %s = %s;\n", f.name, f.expression)
	}
	return fmt.Sprintf(`create trigger %s after insert on %s for each row begin
		declare failure text character set utf8mb4 collate utf8mb4_bin;
		%s
		begin
			declare continue handler for sqlexception get diagnostics condition 1 failure = message_text;
			%s
		end;
		insert into %s (%s) values (%s);
	end`, p.DB.Quote(p.Schema, name), p.QuotedTable(), &declarations, &assignments, p.own("outbox_events"), EventColumns, p.eventValues("failure"))
}

func (p *Plan) checkMySQLZone(ctx context.Context) error {
	var known bool
	if err := p.DB.QueryRowContext(ctx, "select "+p.fromZone("now()")+" is not null").Scan(&known); err != nil || known {
		return err
	}
	return outrider.WithHint(fmt.Errorf("the server does not know the time zone %s", p.Zone),
		"load its time zone tables with mysql_tzinfo_to_sql, or set table.zone to an offset such as +09:00")
}

func (mysqlTrigger) Detach(ctx context.Context, db DB, s *State) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discard(conn)
	err = execAll(ctx, conn, mysqlSession, "drop trigger if exists "+db.Quote(s.Schema, s.Object))
	return db.SuggestGrants(ctx, explainBusy(err), "TRIGGER ON "+db.Quote(s.Schema, s.Table))
}

func (db DB) mysqlTriggerFires(ctx context.Context, s *State) (fires bool, err error) {
	err = db.QueryRowContext(ctx, `select event_object_table = ? from information_schema.triggers where trigger_schema = ? and trigger_name = ?`,
		s.Table, s.Schema, s.Object).Scan(&fires)
	if !errors.Is(err, sql.ErrNoRows) {
		return fires, err
	}
	// The catalog hides triggers from users without the TRIGGER privilege.
	switch err := execAll(ctx, db, "show create trigger "+db.Quote(s.Schema, s.Object)); {
	case isMySQLError(err, mysqlNoTrigger):
		return false, nil
	case dbcheck.IsDenied(err):
		return true, nil
	default:
		return err == nil, err
	}
}
