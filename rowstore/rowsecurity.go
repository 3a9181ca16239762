package rowstore

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
)

// ErrRowSecurity reports that PostgreSQL row security policies can hide rows from
// the current role or prevent it from changing them.
var ErrRowSecurity = errors.New("row-level security restricts access")

// CheckRowSecurity returns an error that wraps ErrRowSecurity unless the current
// role of a PostgreSQL connection can process every row of the table. Policies are
// accepted if they allow the role every row regardless of its content, as
// USING (true) does. A Store makes the same check while it is in use.
func CheckRowSecurity(ctx context.Context, pool *sql.DB, t Table) error {
	d := &db{pool: pool, dialect: dialects[outrider.Postgres], errs: plainErrors{}}
	e := &events{Table: t.withDefaults()}
	return d.checkPolicies(ctx, []string{d.name(t.Name)}, e.commands()...)
}

// commands lists the SQL commands that delivery runs on the table.
func (e *events) commands() []string {
	commands := []string{"SELECT"}
	if slices.ContainsFunc(e.written(), func(w [2]string) bool { return w[1] != "" }) ||
		e.Status != nil && (e.Status.Publishing != "" || e.Status.Failed != "") {
		commands = append(commands, "UPDATE")
	}
	if e.Delivered == byDelete {
		commands = append(commands, "DELETE")
	}
	return commands
}

// checkRowSecurity checks the table, for the commands of delivery and any extra
// ones, and the tables that hold its delivery state. Setting row_security to off,
// as the native outbox does, would also reject policies that allow every row.
func (s *Store) checkRowSecurity(ctx context.Context, extra ...string) error {
	if s.kind != outrider.Postgres {
		return nil
	}
	if err := s.aside.checkPolicies(ctx, []string{s.events.table}, append(s.events.commands(), extra...)...); err != nil {
		return err
	}
	tables := []string{"sources", "relays", "leases", "claims", "exceptions", "done", "rates"}
	for i, name := range tables {
		tables[i] = s.prefix + name
	}
	return s.aside.checkPolicies(ctx, tables, "SELECT", "UPDATE", "DELETE")
}

// rowSecurityInterval is how long a successful check remains valid.
const rowSecurityInterval = time.Second

// rowSecurityGuard detects policies that change while a Store is open.
type rowSecurityGuard struct {
	store  *Store
	passed atomic.Pointer[time.Time]
}

// check repeats the check if it is due. A nil guard checks nothing.
func (g *rowSecurityGuard) check(ctx context.Context) error {
	if g == nil {
		return nil
	}
	if passed := g.passed.Load(); passed != nil && time.Since(*passed) < rowSecurityInterval {
		return nil
	}
	if err := g.store.checkRowSecurity(ctx); err != nil {
		return err
	}
	now := time.Now()
	g.passed.Store(&now)
	return nil
}

// securedCommand is a command on a table whose row security applies to the role.
type securedCommand struct {
	Table, Role, Command string
	RowNames             []string // see forEveryRow
	Policies             []policy
}

// policy is a row security policy. An expression that it lacks is empty.
type policy struct {
	Permissive   bool
	Using, Check string
}

// securedCommandsSQL returns each securedCommand as JSON. It omits commands for
// which the role has no privilege: those fail with an error of their own, and a
// read-only operator does not need them.
const securedCommandsSQL = `
	select json_build_object('Table', c.oid::regclass::text, 'Role', quote_ident(current_user), 'Command', k.command,
		'RowNames', array(select quote_ident(attname) from pg_attribute where attrelid = c.oid) || quote_ident(c.relname),
		'Policies', array(
			select json_build_object('Permissive', p.polpermissive, 'Using', pg_get_expr(p.polqual, c.oid),
				'Check', pg_get_expr(coalesce(p.polwithcheck, p.polqual), c.oid))
			from pg_policy p
			where p.polrelid = c.oid and p.polcmd::text in ('*', k.code)
				and exists (select from unnest(p.polroles) r where case r when 0 then true else pg_has_role(r, 'USAGE') end)))::text
	from unnest(?::text[]) name
	join pg_class c on c.oid = to_regclass(name)
	join (values ('SELECT', 'r'), ('UPDATE', 'w'), ('DELETE', 'd')) k (command, code) on k.command = any(?::text[])
	where c.relrowsecurity and row_security_active(c.oid)
		and case k.command when 'DELETE' then has_table_privilege(c.oid, k.command) else has_any_column_privilege(c.oid, k.command) end
	order by k.command <> 'SELECT'`

// checkPolicies fails if row security restricts one of the commands on one of the tables.
func (d *db) checkPolicies(ctx context.Context, tables []string, commands ...string) error {
	var secured []securedCommand
	err := d.rows(ctx, func(r *sql.Rows) error {
		var doc []byte
		if err := r.Scan(&doc); err != nil {
			return err
		}
		secured = append(secured, securedCommand{})
		return json.Unmarshal(doc, &secured[len(secured)-1])
	}, securedCommandsSQL, tables, commands)
	if err != nil {
		return d.explain(err)
	}
	for _, c := range secured {
		var allowed bool
		// The query is not passed to bind: in a policy, ? is an operator.
		err := d.read(ctx, func(q querier) error { return q.QueryRowContext(ctx, c.allowedSQL()).Scan(&allowed) })
		if err != nil {
			return outrider.WithHint(fmt.Errorf("evaluate the row-level security policies of table %s: %w", c.Table, err), c.remedy())
		}
		if !allowed {
			return outrider.WithHint(fmt.Errorf("%w: the policies of table %s do not allow role %s to %s every row",
				ErrRowSecurity, c.Table, c.Role, c.Command), c.remedy())
		}
	}
	return nil
}

// allowedSQL returns a query that tells whether the command is allowed on every row.
func (c securedCommand) allowedSQL() string {
	condition := c.combine(func(p policy) string { return p.Using })
	if c.Command == "UPDATE" {
		condition += ` and ` + c.combine(func(p policy) string { return p.Check })
	}
	return `select (` + condition + `) is true`
}

// combine joins one expression of each policy as PostgreSQL does: at least one
// permissive policy and all restrictive policies must pass.
func (c securedCommand) combine(expression func(policy) string) string {
	permissive, restrictive := []string{"false"}, []string{"true"}
	for _, p := range c.Policies {
		switch expr := expression(p); {
		case expr == "":
		case p.Permissive:
			permissive = append(permissive, forEveryRow(expr, c.RowNames))
		default:
			restrictive = append(restrictive, forEveryRow(expr, c.RowNames))
		}
	}
	return `(` + strings.Join(permissive, ` or `) + `) and ` + strings.Join(restrictive, ` and `)
}

func (c securedCommand) remedy() string {
	return fmt.Sprintf("exempt the role from row security with `alter role %[1]s bypassrls`, or allow it every row with "+
		"`create policy outrider on %[2]s to %[1]s using (true)` and exclude it from restrictive policies", c.Role, c.Table)
}
