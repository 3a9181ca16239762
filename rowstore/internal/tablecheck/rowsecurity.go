package tablecheck

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// ErrRowSecurity is the value of rowstore.ErrRowSecurity.
var ErrRowSecurity = errors.New("row-level security restricts access")

// rowSecurityInterval is how long a successful check remains valid.
const rowSecurityInterval = time.Second

// RowSecurity detects PostgreSQL policies that hide rows from the current role, or prevent it from
// changing them. Setting row_security to off, as the stream store does, would also reject policies
// that allow every row.
type RowSecurity struct {
	o      *state.Outbox
	passed atomic.Pointer[time.Time]
}

// NewRowSecurity returns the check for a table.
func NewRowSecurity(o *state.Outbox) *RowSecurity { return &RowSecurity{o: o} }

// Check checks the table, for the SQL commands of delivery and any extra ones, and the tables that
// hold its delivery state. On other databases it does nothing.
func (r *RowSecurity) Check(ctx context.Context, extra ...string) error {
	if r.o.Kind() != outrider.Postgres {
		return nil
	}
	db := r.o.Background.DB
	if err := CheckPolicies(ctx, db, r.o.Spec, extra...); err != nil {
		return err
	}
	tables := []string{"sources", "relays", "leases", "claims", "exceptions", "done", "rates"}
	for i, name := range tables {
		tables[i] = db.Prefix + name
	}
	return checkTables(ctx, db, tables, "SELECT", "UPDATE", "DELETE")
}

// Enforce runs Check on PostgreSQL, and makes db repeat it.
func (r *RowSecurity) Enforce(ctx context.Context, db *sqldb.DB) error {
	if r.o.Kind() != outrider.Postgres {
		return nil
	}
	db.Guard = r.Guard
	return r.Guard(ctx)
}

// Guard repeats Check if it is due. As a sqldb.DB.Guard, it detects policies that change while a
// store is open.
func (r *RowSecurity) Guard(ctx context.Context) error {
	if passed := r.passed.Load(); passed != nil && (time.Since(*passed) < rowSecurityInterval || dbserver.Trusts(ctx, *passed)) {
		return nil
	}
	if err := r.Check(ctx); err != nil {
		return err
	}
	now := time.Now()
	r.passed.Store(&now)
	return nil
}

// CheckPolicies checks only the event table, for the SQL commands of delivery and any extra ones.
func CheckPolicies(ctx context.Context, db *sqldb.DB, spec *mapping.Spec, extra ...string) error {
	commands := []string{"SELECT"}
	if len(spec.Written()) > 0 || spec.MarksClaims() || spec.HasFailedStatus() {
		commands = append(commands, "UPDATE")
	}
	if spec.Delivered == mapping.ByDelete {
		commands = append(commands, "DELETE")
	}
	return checkTables(ctx, db, []string{db.QuoteTable(spec.Name)}, append(commands, extra...)...)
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

// checkTables fails if row security restricts one of the commands on one of the tables.
func checkTables(ctx context.Context, db *sqldb.DB, tables []string, commands ...string) error {
	var secured []securedCommand
	err := db.Rows(ctx, func(r *sql.Rows) error {
		var doc []byte
		if err := r.Scan(&doc); err != nil {
			return err
		}
		secured = append(secured, securedCommand{})
		return json.Unmarshal(doc, &secured[len(secured)-1])
	}, securedCommandsSQL, tables, commands)
	if err != nil {
		return db.Explain(err)
	}
	for _, c := range secured {
		var allowed bool
		// The query is not passed to Bind: in a policy, ? is an operator.
		err := db.Read(ctx, func(t *sqldb.Tx) error { return t.Conn.QueryRowContext(ctx, c.allowedSQL()).Scan(&allowed) })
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

// allowedSQL returns the query for whether the command is allowed on every row.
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

// policyToken splits the output of pg_get_expr into string literals, quoted
// identifiers, words and single characters.
var policyToken = regexp.MustCompile(`(?s)'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|.`)

// forEveryRow returns a condition that refers to no row and is true only if the
// policy expression is true for every row. It replaces each operand of AND and OR
// that mentions one of rowNames (the table and its columns, as quote_ident writes
// them) with false.
//
// expr must come from pg_get_expr, which puts every AND and OR in parentheses.
func forEveryRow(expr string, rowNames []string) string {
	tokens := policyToken.FindAllString(strings.TrimSpace(expr), -1)
	if !slices.ContainsFunc(tokens, func(token string) bool { return slices.Contains(rowNames, token) }) {
		return "(" + expr + ")"
	}
	operator, operands := splitBoolean(tokens)
	if operator == "" {
		return "false"
	}
	for i, operand := range operands {
		operands[i] = forEveryRow(operand, rowNames)
	}
	return "(" + strings.Join(operands, " "+operator+" ") + ")"
}

// splitBoolean splits "(a OR b ...)" or "(a AND b ...)". For any other
// expression, operator is empty.
func splitBoolean(tokens []string) (operator string, operands []string) {
	depth, start, last := 0, 1, len(tokens)-1
	for i, token := range tokens[:last] {
		switch {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case depth == 1 && (token == "AND" || token == "OR"):
			operands = append(operands, strings.Join(tokens[start:i], ""))
			operator, start = token, i+1
		}
		if depth == 0 {
			return "", nil
		}
	}
	if operator == "" {
		return "", nil
	}
	return operator, append(operands, strings.Join(tokens[start:last], ""))
}
