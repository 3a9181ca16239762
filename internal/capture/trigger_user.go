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

// A trigger runs with the privileges of the user that installed it. If that user cannot
// insert the event, the application's statement fails.

func (s *Status) rejectWrites(user, problem, statements string) {
	s.WriteErr = outrider.WithHint(fmt.Errorf("table %s cannot be written, because its capture trigger runs as %s, which %s", s.Table, user, problem),
		"as an administrator, run: "+statements)
	if s.Health == Active {
		s.Health = Failing
	}
}

const postgresMissingPrivileges = `
	select proowner::regrole::text, string_agg(privilege, ', '), string_agg(format('GRANT %s TO %s;', privilege, proowner::regrole), ' ')
	from pg_proc p join pg_class e on e.relnamespace = pronamespace and e.relname = 'outbox_events', lateral (
		select 'USAGE ON SCHEMA ' || pronamespace::regnamespace::text where not has_schema_privilege(proowner, pronamespace, 'usage')
		union all
		select 'INSERT ON ' || e.oid::regclass::text where not has_any_column_privilege(proowner, e.oid, 'insert')
		union all
		select 'USAGE ON SEQUENCE ' || seqrelid::regclass::text
		from pg_attrdef a join pg_depend d on d.classid = a.tableoid and d.objid = a.oid join pg_sequence on seqrelid = d.refobjid
		where a.adrelid = e.oid and not has_sequence_privilege(proowner, seqrelid, 'usage, update')
	) as missing (privilege)
	where p.oid in (select tgfoid from pg_trigger where tgname = $1 and tgrelid in (
		select c.oid from pg_class c join pg_namespace n on n.oid = c.relnamespace where n.nspname = $2 and c.relname = $3))
	group by proowner`

func inspectFunctionOwner(ctx context.Context, q sqldb.Conn, s *Status) error {
	var owner, missing, grants string
	err := q.QueryRowContext(ctx, postgresMissingPrivileges, s.Object, s.Schema, s.Table).Scan(&owner, &missing, &grants)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err == nil {
		s.rejectWrites(owner, "lacks "+missing, grants)
	}
	return err
}

// mysqlHoldsPrivilege finds a privilege that was granted directly, rather than through a role.
const mysqlHoldsPrivilege = `
	select exists (select 1 from information_schema.user_privileges where privilege_type = w.privilege and grantee = w.name)
		or exists (select 1 from information_schema.schema_privileges where privilege_type = w.privilege and grantee = w.name and w.db like table_schema)
		or exists (select 1 from information_schema.table_privileges where privilege_type = w.privilege and grantee = w.name and table_schema = w.db and table_name = w.tbl)
		or exists (select 1 from information_schema.column_privileges where privilege_type = w.privilege and grantee = w.name and table_schema = w.db and table_name = w.tbl)
	from (select cast(concat(char(39), replace(coalesce(?, current_user()), '@', char(39, 64, 39)), char(39)) as binary) as name,
		cast(? as binary) as privilege, cast(? as binary) as db, cast(? as binary) as tbl) as w`

// inspectDefiner allows for a server that shows another user's privileges only with SELECT on the database mysql.
func (db DB) inspectDefiner(ctx context.Context, s *Status, definer string) error {
	if definer == "" { // MariaDB shows it only to users with the TRIGGER privilege
		s.UnverifiedUser = "the trigger's user"
		return nil
	}
	at := strings.LastIndex(definer, "@")
	user, host := definer[:max(0, at)], definer[at+1:]
	account := db.Quote(user) // without a host, it is a role of MariaDB
	if host != "" {
		account += "@" + db.Quote(host)
	}
	var outbox string
	var roles bool
	if err := db.QueryRowContext(ctx, `select database(), /*!80000 @@mandatory_roles <> '' or */ false`).Scan(&outbox, &roles); err != nil {
		return err
	}
	grants := fmt.Sprintf("GRANT SELECT, TRIGGER ON %[1]s.* TO %[3]s; GRANT SELECT, INSERT, UPDATE ON %[2]s.* TO %[3]s;", db.Quote(s.Schema), db.Quote(outbox), account)
	granted, err := db.hasRoles(ctx, account)
	exists := !sqldb.IsMySQLError(err, mysqlNoGrant)
	if sqldb.IsDenied(err) {
		// A grant on two columns is enough for this query.
		err = db.QueryRowContext(ctx, `select count(user) > 0 from mysql.user where user = ? and host = ?`, user, host).Scan(&exists)
		if sqldb.IsDenied(err) || err == nil && exists {
			s.UnverifiedUser = account
			return nil
		}
	}
	if !exists {
		s.rejectWrites(account, "does not exist", "CREATE USER "+account+" ACCOUNT LOCK; "+grants)
		return nil
	}
	for _, need := range [][3]string{{"TRIGGER", s.Schema, s.Table}, {"INSERT", outbox, "outbox_events"}} {
		var held bool
		if err == nil {
			err = db.QueryRowContext(ctx, mysqlHoldsPrivilege, definer, need[0], need[1], need[2]).Scan(&held)
		}
		switch {
		case err != nil:
			return err
		case held:
		case roles || granted || strings.Count(definer, "@") > 1 || host == "": // the query cannot find its privileges
			s.UnverifiedUser = account
		default:
			s.rejectWrites(account, "lacks "+need[0]+" on "+db.Quote(need[1], need[2]), grants)
		}
	}
	return nil
}

func (db DB) hasRoles(ctx context.Context, account string) (found bool, _ error) {
	rows, err := db.QueryContext(ctx, "show grants for "+account)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	for rows.Next() {
		var grant string
		if err := rows.Scan(&grant); err != nil {
			return false, err
		}
		found = found || !strings.Contains(grant, " ON ")
	}
	return found, rows.Err()
}
