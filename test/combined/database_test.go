package combined

import (
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const (
	eventColumns = `aggregate_type varchar(50), aggregate_id varchar(50), event_key varchar(50), event_type varchar(50), payload text`
	stateColumns = `status varchar(20) not null default 'PENDING', attempts int not null default 0, last_error text, ` + selectionColumns + `, ` + expressionColumns
)

var dialectColumns = map[string]string{
	"postgres": "id bigserial primary key, created_at timestamptz default now(), claimed_at timestamptz, published_at timestamptz",
	"mysql":    "id bigint auto_increment primary key, created_at datetime(6) default (utc_timestamp(6)), claimed_at timestamp(6), published_at timestamp(6)",
}

// database has one user for each role. SQLite has no users, so all its roles are the same.
type database struct {
	t *testing.T
	variant
	url         *url.URL
	connections map[grants.Role]*sql.DB
	delay       time.Duration
	proxy       *faults.Proxy // nil without a delay
}

// superuser creates the users and grants their privileges. No Outrider process has this role.
const superuser grants.Role = ""

// mariadb selects that server for a variant. Its database then has the dialect mysql.
const mariadb = "mariadb"

var roles = []grants.Role{grants.Owner, grants.App, grants.Relay, grants.Operator, grants.Viewer}

func newDatabase(t *testing.T, v variant, sqliteFile string) *database {
	t.Helper()
	var dsn string
	switch {
	case v.Kind == logCapture:
		dsn = capturetest.NewCluster(t).DSN("postgres")
	case v.Dialect == "postgres":
		dsn = testdb.Postgres(t)
	case v.Dialect == "mysql":
		dsn = testdb.MySQL(t)
	case v.Dialect == mariadb:
		dsn, v.Dialect = testdb.MariaDB(t), "mysql"
	default:
		dsn = "sqlite:" + sqliteFile
	}
	address, err := url.Parse(dsn)
	check(t, err)
	db := &database{t: t, variant: v, url: address, connections: map[grants.Role]*sql.DB{}}
	db.applyDelay()
	db.connect(superuser)
	if db.hasUsers() {
		db.createUsers()
	}
	if v.Schema != "" {
		db.prepareSchema()
	}
	return db
}

func (db *database) hasUsers() bool { return db.Dialect != "sqlite" }

func (db *database) name() string { return db.url.Path[1:] }

func (db *database) user(role grants.Role) string {
	return string(role) + "_" + db.name()[max(0, len(db.name())-12):]
}

func (db *database) dsn(role grants.Role) string {
	address := *db.url
	if role != superuser && db.hasUsers() {
		address.User = url.UserPassword(db.user(role), "role-password")
	}
	return address.String()
}

func (db *database) connect(role grants.Role) *sql.DB {
	if db.connections[role] == nil {
		c, err := alldrivers.Link(config.Adhoc(db.dsn(role), ""))
		check(db.t, err)
		connection, _, err := drivers.OpenDB(c.Sources[0])
		check(db.t, err)
		db.t.Cleanup(func() { connection.Close() })
		db.connections[role] = connection
	}
	return db.connections[role]
}

func (db *database) exec(role grants.Role, format string, args ...any) {
	db.t.Helper()
	statement := fmt.Sprintf(format, args...)
	if _, err := db.connect(role).Exec(statement); err != nil {
		db.t.Fatalf("%s: %v", statement, err)
	}
}

func (db *database) createUsers() {
	create, drop := "create user %s identified by 'role-password'", "drop user %s"
	if db.Dialect == "postgres" {
		create, drop = "create user %s password 'role-password'", "drop owned by %[1]s cascade; drop user %[1]s"
		db.exec(superuser, "revoke all on database %s from public; revoke all on schema public from public", db.name())
	}
	for _, role := range roles {
		db.exec(superuser, create, db.user(role))
		db.t.Cleanup(func() { db.exec(superuser, drop, db.user(role)) })
	}
}

// applyGrants runs the statements that migrate grants printed.
func (db *database) applyGrants(output string) {
	db.t.Helper()
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "grant ") || strings.HasPrefix(line, "create schema ") {
			db.exec(superuser, "%s", line)
		}
	}
}

// createApplicationTable creates the table that is adopted or captured.
func (db *database) createApplicationTable() {
	db.exec(grants.Owner, "create table shop_outbox (%s, %s, %s)", dialectColumns[db.Dialect], eventColumns, stateColumns)
	db.exec(grants.Owner, "create index shop_outbox_status on shop_outbox (status, id)")
	db.exec(superuser, "grant insert on shop_outbox to %s", db.user(grants.App))
	if db.Dialect == "postgres" {
		db.exec(superuser, "grant usage on sequence shop_outbox_id_seq to %s", db.user(grants.App))
	}
}

// grantCapture adds the privileges that docs/guides/capture.md lists.
func (db *database) grantCapture() {
	owner := db.user(grants.Owner)
	switch {
	case db.Kind == logCapture:
		db.exec(superuser, "alter role %s replication; alter role %s replication", owner, db.user(grants.Relay))
		db.exec(superuser, "grant create on database %s to %s", db.name(), owner)
	case db.Dialect == "mysql":
		db.exec(superuser, "grant trigger, select, lock tables on %s.* to %s", db.name(), owner)
		db.exec(superuser, "grant super on *.* to %s", owner)
	}
}

// enqueue inserts an event or task as the application does.
func (db *database) enqueue(e event) {
	db.t.Helper()
	if db.Kind == tasks {
		db.enqueueTask(e)
		return
	}
	db.exec(grants.App, "%s", db.insertEvent(e))
}

func (db *database) insertEvent(e event) string {
	table := "shop_outbox"
	if db.Kind == native {
		table = db.own("outbox_events")
	}
	return fmt.Sprintf("insert into %s (aggregate_type, aggregate_id, event_key, event_type, payload) values ('order', '%s', '%s', '%s', '%s')",
		table, e.ref, e.key, e.eventType, e.payload())
}

func (db *database) enqueueTask(e event) {
	db.t.Helper()
	db.exec(grants.App, "insert into %s (task_type, unique_key, payload) values ('%s', '%s', '%s')", db.own("outbox_tasks"), e.eventType, e.ref, e.payload())
}
