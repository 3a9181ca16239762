//go:build linux

package failover

import (
	"fmt"
)

type kind string

const (
	stream    kind = "stream" // PostgreSQL's native outbox, or MySQL's stream layout
	rowLayout kind = "rows"
	adopted   kind = "adopted"
	copies    kind = "copies" // an adopted table with a second destination
	tasks     kind = "tasks"
	capture   kind = "capture" // by a trigger
)

// source exports what the template of the configuration reads.
type source struct {
	Engine engine
	Kind   kind
}

var sources = []source{
	{mySQL, stream}, {mariaDB, stream}, {postgres, stream},
	{mySQL, rowLayout}, {mariaDB, rowLayout},
	{postgres, adopted}, {mySQL, adopted}, {mariaDB, adopted},
	{postgres, tasks}, {mySQL, tasks}, {mariaDB, tasks},
	{postgres, copies}, {mySQL, copies},
	{postgres, capture}, {mariaDB, capture},
}

func (s source) name() string { return fmt.Sprint(s.Engine, "-", s.Kind) }

// Table is where the application inserts.
func (s source) Table() string {
	switch s.Kind {
	case stream, rowLayout:
		return "outbox_events"
	case tasks:
		return "outbox_tasks"
	}
	return "orders"
}

// Destinations returns two names if the source can have several destinations.
func (s source) Destinations() []string {
	if s.Kind == stream || s.Kind == copies || s.Kind == capture {
		return []string{"first", "second"}
	}
	return []string{"first"}
}

// schema creates the application's tables.
func (s source) schema() []string {
	statements := []string{"create table ledger (n int primary key, event_key int not null)"}
	if s.Table() != "orders" {
		return statements
	}
	return append(statements, "create table orders ("+s.Engine.either(
		"id bigserial primary key, event_id uuid not null unique, created_at timestamptz default now()",
		"id bigint auto_increment primary key, event_id char(36) not null unique, created_at datetime(6) default (utc_timestamp(6))")+
		", aggregate_id varchar(20), event_key varchar(20), event_type varchar(20), payload text, status varchar(20) not null default 'PENDING')",
		"create index orders_status on orders (status, id)")
}

// insert leaves the event ID to Outrider in its own tables. The payload is the event's number.
func (s source) insert(e event) string {
	switch s.Table() {
	case "outbox_events":
		return fmt.Sprintf("insert into outbox_events (aggregate_type, aggregate_id, event_key, event_type, payload) values ('order', '%d', '%d', 'Placed', '%[1]d')", e.n, e.key)
	case "outbox_tasks":
		return fmt.Sprintf("insert into outbox_tasks (task_type, unique_key, payload) values ('Placed', '%d', '%[1]d')", e.n)
	}
	return fmt.Sprintf("insert into orders (event_id, aggregate_id, event_key, event_type, payload) values (%s, '%d', '%d', 'Placed', '%[2]d')",
		s.Engine.either("gen_random_uuid()", "uuid()"), e.n, e.key)
}
