// Package grants lists the database privileges that each role of a deployment needs.
package grants

import (
	"cmp"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// Role is the purpose of a database user.
type Role string

// The roles.
const (
	Owner    Role = "owner"    // runs migrations
	App      Role = "app"      // enqueues events and tasks
	Relay    Role = "relay"    // runs outrider run
	Operator Role = "operator" // inspects and changes delivery state
	Viewer   Role = "viewer"   // inspects
	Worker   Role = "worker"   // processes outbox_tasks
	Consumer Role = "consumer" // deduplicates with the inbox
)

// Roles lists all roles.
func Roles() []Role { return []Role{Owner, App, Relay, Operator, Viewer, Worker, Consumer} }

// Feature is an optional set of tables, or a function that needs more privileges.
type Feature string

// The features.
const (
	Outbox     Feature = "outbox" // the native outbox or an adopted table
	Ops        Feature = "ops"
	Tasks      Feature = "tasks"
	Schedules  Feature = "schedules"          // recurring tasks, in addition to Tasks
	Declared   Feature = "endpoint-schedules" // the part of Schedules that workers need for their handlers' declarations
	TaskLookup Feature = "task-lookup"        // the application reads its tasks, in addition to Tasks
	Batches    Feature = "batches"            // batches and failure handlers, in addition to Tasks
	Inbox      Feature = "inbox"
	Retention  Feature = "retention" // implies Ops
	Insert     Feature = "insert"    // Outrider itself adds events
	Doorbell   Feature = "doorbell"
	Partitions Feature = "partitions"
	Positions  Feature = "positions" // MySQL's stream layout
	Capture    Feature = "capture"
	LogCapture Feature = "log-capture" // in addition to Capture
)

// Deployment describes one PostgreSQL or MySQL database.
type Deployment struct {
	Dialect  outrider.Dialect
	Database string
	Schema   string          // of Outrider's tables on PostgreSQL
	Table    *rowstore.Table // nil for the native outbox
	// CreateSchema adds a statement that creates Schema to those of the owner.
	CreateSchema bool
	// TableSchema is the schema of a Table or Captured whose name has none. Default: Schema.
	TableSchema string
	Captured    string // the name of the table that capture reads, if it is known
	// Copies means that the outbox holds the copies of the adopted table Captured.
	Copies bool
	// TableDatabase is the MySQL database of a Captured whose name has none. Default: Database.
	TableDatabase string
	Features      map[Feature]bool
	Users         map[Role]string // default: outrider_ROLE; on MySQL, NAME or NAME@HOST
}

// User returns the name of the database user that has role.
func (d Deployment) User(role Role) string { return cmp.Or(d.Users[role], "outrider_"+string(role)) }

// Statements returns the GRANT statements for role, without semicolons.
func (d Deployment) Statements(role Role) []string {
	if d.Copies && (role == App || role == Worker || role == Consumer) { // the trigger has its owner's privileges
		return nil
	}
	p := &plan{Deployment: d, privileges: map[string][]string{}}
	if p.postgres() {
		p.onDatabase("connect")
		p.add("usage", "schema "+p.quote(p.Schema))
	}
	if d.TableSchema != "" && d.Captured != "" && role != Worker && role != Consumer { // to look up the captured table
		schema, _ := rowstore.CutName(d.Captured)
		p.add("usage", "schema "+p.quote(cmp.Or(schema, d.TableSchema)))
	}
	switch role {
	case Owner:
		p.owner()
	case App:
		p.app()
	case Viewer:
		p.viewer()
	case Operator:
		p.operator()
	case Relay:
		p.relay()
	case Worker:
		p.worker()
	case Consumer:
		p.onTables("select, insert, delete", "inbox_events")
	}
	statements := p.statements(d.User(role))
	if role == Owner && d.CreateSchema { // the owner's grants precede migrate up
		statements = append([]string{"create schema if not exists " + p.quote(p.Schema)}, statements...)
	}
	if role == Relay && p.postgres() && d.Features[Partitions] && d.User(Owner) != d.User(Relay) {
		statements = append(statements, "grant "+p.quote(d.User(Owner))+" to "+p.quote(d.User(Relay)))
	}
	return statements
}
