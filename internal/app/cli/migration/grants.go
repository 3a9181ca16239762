package migration

import (
	"cmp"
	"database/sql"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
)

type migrateGrantsCmd struct {
	selection.Flags
	Role []string `placeholder:"ROLE[=USER]" help:"Roles to print: owner, app, relay, operator, viewer, worker or consumer. USER defaults to outrider_ROLE; on MySQL it can be NAME@HOST. Default: all roles that apply."`
	With []string `enum:"ops,tasks,schedules,endpoint-schedules,batches,task-lookup,inbox,retention,insert,doorbell,partitions,positions" placeholder:"FEATURE" help:"Features to cover in addition to those in the configuration file: ops, tasks, schedules, endpoint-schedules, batches, task-lookup, inbox, retention, insert, doorbell, partitions or positions (MySQL's stream layout)."`
}

func (*migrateGrantsCmd) Help() string {
	return "This command does not connect to the database, and the users must already exist. " +
		"As an administrator, run the owner's statements before migrate up, and the others after it."
}

type grantsView struct {
	Features []grants.Feature `json:"features"`
	Roles    []roleGrantsView `json:"roles"`
}

type roleGrantsView struct {
	Role       grants.Role `json:"role"`
	User       string      `json:"user"`
	Statements []string    `json:"statements"`
}

func (c *migrateGrantsCmd) Run(t *selection.Table) (*output.Result, error) {
	view, err := c.view(t)
	if err != nil {
		return nil, err
	}
	return t.Result(view, view.write, ""), nil
}

// grantRelay gives a user the privileges of a relay.
func grantRelay(t *selection.Table, db *sql.DB, user string) error {
	view, err := (&migrateGrantsCmd{Role: []string{string(grants.Relay) + "=" + user}}).view(t)
	if err != nil {
		return err
	}
	for _, statement := range view.Roles[0].Statements {
		if _, err := db.ExecContext(t.Ctx, statement); err != nil {
			return outrider.WithHint(fmt.Errorf("the tables are migrated, but %q failed: %w", statement, err),
				"check that the user exists, and repeat the command as an administrator, or another user who can grant this")
		}
	}
	t.Say("granted the privileges of a relay to %s", output.Printable(user))
	return nil
}

func (c *migrateGrantsCmd) view(t *selection.Table) (view grantsView, _ error) {
	d, err := c.deployment(t)
	if err != nil {
		return view, err
	}
	copies, err := c.copiesDeployment(t, d)
	if err != nil {
		return view, err
	}
	view = grantsView{Features: slices.Sorted(maps.Keys(d.Features))}
	for _, role := range grants.Roles() {
		_, selected := d.Users[role]
		unused := role == grants.Worker && !d.Features[grants.Tasks] || role == grants.Consumer && !d.Features[grants.Inbox]
		if selected || len(d.Users) == 0 && !unused {
			statements := d.Statements(role)
			if copies != nil {
				statements = append(statements, copies.Statements(role)...)
			}
			view.Roles = append(view.Roles, roleGrantsView{role, d.User(role), statements})
		}
	}
	return view, nil
}

func (v grantsView) write(w io.Writer) {
	fmt.Fprintf(w, "-- Grants for %v. Add features with --with.\n", v.Features)
	for _, r := range v.Roles {
		fmt.Fprintf(w, "\n-- %s\n", r.Role)
		for _, statement := range r.Statements {
			fmt.Fprintf(w, "%s;\n", statement)
		}
	}
}

func (c *migrateGrantsCmd) deployment(t *selection.Table) (d grants.Deployment, err error) {
	src, err := t.OneSource()
	switch {
	case err != nil:
		return d, err
	case src.SQLite != nil:
		return d, command.Usagef("SQLite has no grants; give each process write access to the file and its directory")
	case src.Postgres == nil && (t.Given["schema"] || slices.Contains(c.With, string(grants.Doorbell))):
		return d, command.Usagef("--schema and --with doorbell require PostgreSQL")
	case src.MySQL == nil && slices.Contains(c.With, string(grants.Positions)):
		return d, command.Usagef("--with positions requires MySQL or MariaDB")
	}
	if d, err = drivers.Deployment(t.Config, src); err != nil {
		return d, err
	}
	if t.Given["schema"] {
		d.Schema = cmp.Or(t.Schema, d.Schema)
	}
	d.Schema = cmp.Or(d.Schema, "public")
	maps.DeleteFunc(d.Features, func(_ grants.Feature, used bool) bool { return !used })
	for _, feature := range c.With {
		d.Features[grants.Feature(feature)] = true
	}
	if d.Users, err = c.users(); err != nil {
		return d, err
	}
	if _, named := d.Users[grants.Owner]; src.Postgres != nil && d.Features[grants.Partitions] && d.Users[grants.Relay] != "" && !named {
		return d, command.Usagef("--with partitions makes the relay a member of the owner role; name it with --role owner=USER")
	}
	return d, nil
}

// copiesDeployment describes the outbox for the further destinations of an adopted table. It is nil if there are none.
func (c *migrateGrantsCmd) copiesDeployment(t *selection.Table, table grants.Deployment) (*grants.Deployment, error) {
	src, err := t.OneSource()
	if err != nil {
		return nil, err
	}
	copies, ok := t.Config.CopiesOf(src)
	if !ok {
		return nil, nil
	}
	d, err := drivers.Deployment(t.Config, copies)
	d.Users, d.Features[grants.Partitions] = table.Users, table.Features[grants.Partitions]
	return &d, err
}

func (c *migrateGrantsCmd) users() (map[grants.Role]string, error) {
	users := map[grants.Role]string{}
	for _, argument := range c.Role {
		name, user, named := strings.Cut(argument, "=")
		role := grants.Role(name)
		switch _, repeated := users[role]; {
		case !slices.Contains(grants.Roles(), role):
			return nil, command.Usagef("unknown role %q; expected ROLE or ROLE=USER, where ROLE is one of %v", name, grants.Roles())
		case named && user == "":
			return nil, command.Usagef("--role %s has no user name", argument)
		case repeated:
			return nil, command.Usagef("--role %s is given twice; run the command once for each user", role)
		}
		users[role] = user
	}
	return users, nil
}
