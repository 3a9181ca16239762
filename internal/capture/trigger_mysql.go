package capture

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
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
	var copied int64
	err = p.DB.cancelable(ctx, conn, func(ctx context.Context) (err error) {
		copied, err = p.replaceMySQLTrigger(ctx, conn, previous, rows)
		return err
	})
	return copied, p.DB.SuggestGrants(ctx, explainTriggerChange(err),
		"SELECT, TRIGGER, LOCK TABLES ON "+p.DB.Quote(p.Schema)+".*", "SELECT, INSERT, DELETE, LOCK TABLES ON "+p.own("")+".*")
}

func explainTriggerChange(err error) error {
	if sqldb.IsMySQLError(err, mysqlUntrusted) {
		return outrider.WithHint(err, "run this command as a user with SUPER, or first run: SET GLOBAL log_bin_trust_function_creators = 1;")
	}
	return explainBusy(err)
}

// replaceMySQLTrigger blocks writers throughout, because DDL is not transactional. It
// drops the old trigger last, so that an interruption cannot leave the table without one.
func (p *Plan) replaceMySQLTrigger(ctx context.Context, conn *sql.Conn, previous *State, rows Backfill) (int64, error) {
	obsolete, err := p.mysqlTriggers(ctx, previous)
	if err != nil {
		return 0, err
	}
	if err := liftMySQLTimeouts(ctx, conn); err != nil {
		return 0, err
	}
	err = execAll(ctx, conn, mysqlSession,
		// Without this privilege, the trigger would reject the application's rows.
		"insert into outbox_events ("+EventColumns+") select "+EventColumns+" from outbox_events where false",
		fmt.Sprintf(`lock tables %[1]s write, %[1]s as new read, outbox_events write, outbox_events as copied read,
			outbox_events as renamed read, outbox_capture write%[2]s`, p.QuotedTable(), copyPlan{p}.mysqlCopyLocks()))
	if err != nil {
		return 0, fmt.Errorf("lock table %s: %w", p.QuotedTable(), err)
	}
	copied, err := p.CopyRows(ctx, conn, rows)
	if err != nil {
		return 0, err
	}
	name := p.defaultName + "_" + digest(rand.Text())
	statements := p.mysqlDefinitions(name)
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

func (p *Plan) mysqlDefinitions(name string) []string {
	if p.Rows != nil {
		return copyPlan{p}.mysqlCopyTriggers(name)
	}
	return []string{p.mysqlDefinition(name)}
}

// mysqlDefinition reads each field separately, so that the others survive a dropped column.
func (p *Plan) mysqlDefinition(name string) string {
	var declarations, assignments strings.Builder
	for _, f := range p.fieldSQL().fields() {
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
	end`, p.DB.Quote(p.Schema, name), p.QuotedTable(), &declarations, &assignments, p.own("outbox_events"), EventColumns, p.eventSQL().values("failure"))
}

func (p *Plan) checkMySQLZone(ctx context.Context) error {
	var known bool
	if err := p.DB.QueryRowContext(ctx, "select "+p.fieldSQL().fromZone("now()")+" is not null").Scan(&known); err != nil || known {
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
	if err == nil && s.IsCopy() {
		err = execAll(ctx, conn, "drop trigger if exists "+db.Quote(s.Schema, s.Object+updateTriggerSuffix))
	}
	table := s.Table
	if err != nil {
		if match := deniedTable.FindStringSubmatch(err.Error()); match != nil { // the trigger may have moved
			table = match[1]
		}
	}
	return db.SuggestGrants(ctx, explainTriggerChange(err), "TRIGGER ON "+db.Quote(s.Schema, table))
}

var deniedTable = regexp.MustCompile("for table (?:`.*`\\.)?['`](.*)['`]$")

// dropMovedTrigger drops the trigger that a resync replaced, if a renamed table took it along.
func (a Admin) dropMovedTrigger(ctx context.Context, previous *Status) {
	if a.DB.Dialect != outrider.MySQL {
		return
	}
	if err := (mysqlTrigger{}).Detach(ctx, a.DB, previous.Stored()); err != nil {
		a.warn(fmt.Sprintf("the previous trigger still captures inserts into another table (%v); as an administrator, run: DROP TRIGGER %s;",
			err, a.DB.Quote(previous.Schema, previous.Object)))
	}
}

// inspectMySQLTrigger allows for a catalog that lists a trigger only to users with the TRIGGER privilege
// on its table. Other users learn only whether it exists, and RENAME TABLE takes a trigger along.
func (db DB) inspectMySQLTrigger(ctx context.Context, s *Status) error {
	moved := "trigger " + s.Object + " is on another table, because " + s.Table + " was renamed or replaced"
	var onTable, privileged bool
	var definer string
	// With trigger_schema, which has the same value, MariaDB would read the triggers of all databases.
	err := db.QueryRowContext(ctx, `select event_object_table = ?, coalesce(definer, '') from information_schema.triggers where event_object_schema = ? and trigger_name = ?`,
		s.Table, s.Schema, s.Object).Scan(&onTable, &definer)
	if onTable {
		return db.inspectDefiner(ctx, s, definer)
	}
	if !errors.Is(err, sql.ErrNoRows) {
		s.Health, s.Problem = Lost, moved
		return err
	}
	hidden := execAll(ctx, db, "show create trigger "+db.Quote(s.Schema, s.Object))
	if sqldb.IsMySQLError(hidden, mysqlNoTrigger) {
		s.Health, s.Problem = Lost, "trigger "+s.Object+" is missing or disabled"
		return nil
	}
	if !sqldb.IsDenied(hidden) {
		return hidden
	}
	err = db.QueryRowContext(ctx, mysqlHoldsPrivilege, nil, "TRIGGER", s.Schema, s.Table).Scan(&privileged)
	if privileged {
		s.Health, s.Problem = Lost, moved
		return err
	}
	s.Health, s.Problem = Unknown, "trigger "+s.Object+" exists, but without the TRIGGER privilege this role cannot see whether it is still on table "+s.Table
	s.fix = outrider.Hint(db.SuggestGrants(ctx, hidden, "TRIGGER ON "+db.Quote(s.Schema, s.Table)))
	return err
}
