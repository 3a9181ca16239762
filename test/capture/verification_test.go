//go:build linux

package capture

import (
	"bytes"
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// The new cluster has a slot of the old name, and its WAL position is lower than the checkpoint.
func TestMoveToAnotherCluster(t *testing.T) {
	testkit.Timed(t, "a killed relay's lease expires in another cluster")
	t.Parallel()
	from, to := capturetest.NewCluster(t), capturetest.NewCluster(t)
	d := deploy(t, from.DSN("postgres"), "log", shortLease)
	d.Run(`select pg_switch_wal()`, `insert into app (k, body) values ('a', '1')`)
	d.expect("migrate up", "exit 0")
	r := d.start()
	d.awaitDelivery(1)
	r.kill()

	from.CopyDatabase("postgres", to)
	d.DB = capturetest.Open(t, "pgx", to.DSN("postgres"))
	d.configure(to.DSN("postgres"), "log")
	d.Run(`select pg_create_logical_replication_slot(object_name, 'pgoutput') from outbox_capture`)
	d.expect("rebase", "another cluster", "next: outrider capture resync", "exit 0")
	d.Run(`insert into app (k, body) values ('a', '2')`)
	d.expect("status", "app: lost")
	d.expect("doctor", "capture-lost", "exit 1")
	d.expect("capture resync --yes --reason move", "copied 1 row")
	d.start()
	d.awaitDelivery(2)
}

func TestTruncateIsReported(t *testing.T) {
	t.Parallel()
	d := deploy(t, testdb.Postgres(t), "trigger")
	_, err := migrate.Up(t.Context(), d.DB.DB, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Capture})
	check(t, err)
	d.Run(`insert into outbox_capture_namespaces select format('"%s"."app"', current_schema), 'EARLIER'`) // as release 0.9.0 stored it
	d.expect("migrate up", "exit 0")
	r := d.start()
	d.Run(`insert into app (k, body) values ('a', '1')`, `truncate app restart identity`, `insert into app (k, body) values ('a', '2')`)
	d.awaitPage("http://"+r.address+"/metrics", `outrider_capture_lost{source="shop"} 1`)
	d.awaitPage(d.console(), "1 event has the ID of an earlier")
	d.expect("status", "app: lost", "reused row IDs", "next: outrider capture resync")
	d.expect("doctor", "capture-lost")
	d.expect("capture resync", "would copy 1 event with a new ID")
	d.expect("capture resync --yes --reason truncate", "copied 1 event with a new ID")
	d.expect("status", "app: active")

	d.Run(`set local session_replication_role = replica; insert into app (k, body) values ('a', '3')`)
	d.expect("capture resync", "no loss is recorded", "would copy 1 row", "exit 0")
	d.expect("capture resync --yes --reason load", "copied 1 row")
	d.awaitDelivery(3)
}

func TestTableWarnings(t *testing.T) {
	t.Parallel()
	d := deploy(t, capturetest.NewCluster(t).DSN("postgres"), "trigger")
	d.Run(`drop table app; create table app (id text, k text, body text) partition by list (k); create table part partition of app default`,
		`insert into app values ('x', 'a', '1'), ('y', 'a', '2')`)
	d.expect("doctor", "capture-no-order", "capture-id-not-unique")
	d.expect("migrate up", "add to the mapping: order: [id]", "exit 1")
	file, err := os.ReadFile(d.path("outrider.yaml"))
	check(t, err)
	check(t, os.WriteFile(d.path("outrider.yaml"), bytes.Replace(file, []byte("name: app,"), []byte("name: app, order: [id],"), 1), 0o600))
	d.expect("migrate up", "is not unique", "exit 0")

	d.Run(`create role successor; alter table app owner to successor`)
	d.expect("doctor", "capture-owner-denied")
	d.expect("migrate up", "to add partitions", "exit 0")

	d.expect("capture remove --yes", "exit 0")
	d.Run(`update app set body = '3'`)
	d.expect("migrate up", "the ID was reused: 2; they are omitted", "copied 0 existing rows")
	d.expect("capture resync", "would copy 2 rows")

	d.expect("capture remove --yes", "exit 0")
	d.Run(`drop table app; create table app (id serial primary key, k text, body text); create table child () inherits (app)`)
	d.expect("doctor", "capture-child-table")
}

func TestPrintedGrantsVerifyMySQLTrigger(t *testing.T) {
	t.Parallel()
	dsn := testdb.MySQL(t)
	d := deploy(t, dsn, "trigger")
	d.expect("migrate up", "exit 0")
	user := "u" + rand.Text()
	d.Run("create user " + user)
	t.Cleanup(func() { _, err := d.Exec("drop user " + user); check(t, err) })
	var onTable string
	for line := range strings.Lines(d.output("migrate grants")) {
		if grant := strings.Replace(line, "outrider_relay", user, 1); grant != line && strings.HasPrefix(line, "grant trigger") {
			onTable = grant
		} else if grant != line && strings.HasPrefix(line, "grant ") {
			d.Run(grant)
		}
	}
	text, err := os.ReadFile(d.path("outrider.yaml"))
	check(t, err)
	check(t, os.WriteFile(d.path("outrider.yaml"), []byte(strings.Replace(string(text), "root@", user+"@", 1)), 0o600))
	d.expect("status", "app: unknown", "GRANT TRIGGER ON")
	d.expect("doctor", "capture-unverified")
	d.awaitPage(d.console()+"/relays", "Capture cannot be verified")
	d.Run(onTable)
	d.expect("status", "app: installed")
	d.expect("doctor", "capture-user-unverified")

	d.Run(`create table fresh like app`, `rename table app to retired, fresh to app`)
	d.awaitPage("http://"+d.start().address+"/metrics", `outrider_capture_lost{source="shop"} 1`)
	d.expect("doctor", "capture-lost", "renamed or replaced")
}

// repair requires that writes fail and are reported, and that the printed statements restore them.
func (d *deployment) repair(want string) {
	d.t.Helper()
	const insert = `insert into app (k, body) values ('a', '1')`
	if _, err := d.Exec(insert); err == nil {
		d.t.Fatal("the table can be written")
	}
	d.expect("status", "app: failing", want)
	d.expect("doctor", "capture-rejects-writes", want)
	_, statements, _ := strings.Cut(d.output("status"), "as an administrator, run: ")
	statements, _, _ = strings.Cut(statements, "\n")
	d.Run(strings.Split(statements[:strings.LastIndex(statements, ";")], ";")...)
	d.Run(insert)
	d.expect("status", "app: active")
}

func TestMySQLTriggerUserIsVerified(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn, user := create(t), "u"+rand.Text()
			d := deploy(t, dsn, "trigger")
			d.expect("migrate up", "exit 0")
			database, trigger := d.Text("select database()"), d.Text("select trigger_name from information_schema.triggers where trigger_schema = database() and event_object_table = 'app'")
			var definition string
			check(t, d.QueryRow("show create trigger "+trigger).Scan(new(any), new(any), &definition, new(any), new(any), new(any), new(any)))
			definition = definition[strings.Index(strings.ToLower(definition), " trigger "):]
			t.Cleanup(func() { _, err := d.Exec("drop user if exists " + user); check(t, err) })
			d.Run("create user "+user, "grant select, trigger on "+database+".* to "+user, "drop trigger "+trigger,
				"create definer = "+user+definition)
			d.repair(user + "`@`%`, which lacks INSERT")
			d.Run("drop user " + user)
			d.repair(user + "`@`%`, which does not exist")
		})
	}
}

func TestPostgresTriggerOwnerIsVerified(t *testing.T) {
	t.Parallel()
	d, role := deploy(t, testdb.Postgres(t), "trigger"), "u"+strings.ToLower(rand.Text())
	d.expect("migrate up", "exit 0")
	d.Run("create role "+role, "alter function outbox_capture_row owner to "+role)
	t.Cleanup(func() { _, err := d.Exec("drop owned by " + role + " cascade; drop role " + role); check(t, err) })
	d.repair(role + ", which lacks")
	d.Run("alter table app enable replica trigger " + d.Text("select tgname from pg_trigger where tgrelid = 'app'::regclass"))
	d.expect("doctor", "capture-lost", "missing or disabled")
}
