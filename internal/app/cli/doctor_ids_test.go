package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

func TestDoctorAsksForStoredIDs(t *testing.T) {
	t.Parallel()
	dsn := testdb.MySQL(t)
	mustRun(t, "migrate", "up", "--db", dsn, "--set", "stream,tasks")
	wantFindings(t, "-ids-can-repeat", "--db", dsn)
	wantFindings(t, "-ids-can-repeat", "--db", dsn, "--tasks")
	// These are the tables that a server before MySQL 8.0.13 gets.
	execute(t, dsn, "alter table outbox_events alter column event_id set default null")
	execute(t, dsn, "alter table outbox_tasks alter column task_id set default null")
	execute(t, dsn, "delete from outbox_migrations")
	mustRun(t, "migrate", "truncate", "--yes", "--db", dsn)
	for _, table := range [][]string{{"--db", dsn}, {"--db", dsn, "--tasks"}} {
		findings := doctorFindings(t, table...)
		i := slices.IndexFunc(findings, func(f ops.Finding) bool { return f.Code == "ids-can-repeat" })
		if i < 0 {
			t.Fatalf("findings: %+v", findings)
		}
		_, command, _ := strings.Cut(findings[i].Fix, ": outrider ")
		execute(t, dsn, regexp.MustCompile(`alter table [^;]+`).FindString(mustRun(t, strings.Fields(command)...)))
		wantFindings(t, "-ids-can-repeat", table...)
	}
}

// registerAsBefore makes the event IDs of the table shop depend only on its row IDs, as release 0.9.0 did.
func (r *retentionDB) registerAsBefore(t *testing.T, mode string) {
	t.Helper()
	options := migrate.Options{Dialect: outrider.MySQL, Set: migrate.Rows}
	table := "concat('`', database(), '`.`shop`')"
	if r.dialect == "postgres" {
		options.Dialect, table = outrider.Postgres, `format('"%s"."shop"', current_schema)`
	}
	statement := "insert into outbox_row_sources (source, destination, number) values ('shop', 'first', 7)"
	if mode == "capture" {
		options.Set, statement = migrate.Capture, "insert into outbox_capture_namespaces select "+table+", 'EARLIER'"
	}
	if _, err := migrate.Up(t.Context(), r.db, options); err != nil {
		t.Fatal(err)
	}
	if _, err := r.db.ExecContext(t.Context(), statement); err != nil {
		t.Fatal(err)
	}
}

func TestDoctorAcceptsTheIDsOfANewSource(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t), destinations: "{name: first, log: {}}"}
	r.connect(t, r.owner)
	r.exec(t, "create table shop (id bigint primary key, payload text, status varchar(10) default 'NEW')")
	file := r.ownerConfig(t, `table: {name: shop, type: "=T", unordered: true, payload: payload, status: {pending: NEW, published: SENT}}`)
	mustRun(t, "migrate", "up", "-c", file)
	defer startRetentionRelay(t, file).stop(t)
	wantFindings(t, "-ids-can-repeat -check-failed", "-c", file)
}

func TestDoctorsRemedyForRepeatingIDs(t *testing.T) {
	t.Parallel()
	for _, name := range slices.Concat(testkit.Variants(t, "postgres/copies", "mysql/copies"), testkit.Variants(t, "mariadb/capture", "postgres/capture")) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind, mode, _ := strings.Cut(name, "/")
			r := &retentionDB{dialect: strings.Replace(kind, "mariadb", "mysql", 1)}
			r.owner = map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB}[kind](t)
			r.connect(t, r.owner)
			r.exec(t, "create table shop (id bigint primary key, payload text, status varchar(10) default 'NEW')")
			output := filepath.Join(t.TempDir(), "sent")
			r.destinations = fmt.Sprintf("{name: orders, log: {file: %q}, from: earliest}", output)
			keys := "}\n  capture: trigger"
			if mode == "copies" {
				r.destinations, keys = "{name: first, log: {}}, "+r.destinations, ", status: {pending: NEW, published: SENT}}"
			}
			configure := func(eventID string) string {
				file := r.ownerConfig(t, `table: {name: shop, type: "=T", unordered: true, payload: payload`+eventID+keys)
				mustRun(t, "migrate", "up", "-c", file)
				return file
			}
			r.registerAsBefore(t, mode)
			file := configure("")
			if name == "mysql/copies" {
				defer r.exec(t, "drop database "+regexp.MustCompile(`\w+_copies\b`).FindString(mustRun(t, "migrate", "up", "-c", file, "-o", "json")))
			}
			findings := doctorFindings(t, "-c", file)
			i := slices.IndexFunc(findings, func(f ops.Finding) bool { return f.Code == "ids-can-repeat" })
			if i < 0 || findings[i].Severity != ops.SeverityInfo {
				t.Fatalf("findings: %+v", findings)
			}
			statements := regexp.MustCompile(`alter table [^;]+`).FindAllString(findings[i].Fix, -1)
			uuids := regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
			r.exec(t, "insert into shop (id, payload) values (1, '{}')")
			before := uuids.FindString(mustRun(t, "show", "1", "-c", file))

			r.exec(t, statements[0])
			file = configure(", event_id: event_uuid")
			defer startRetentionRelay(t, file).stop(t)
			r.exec(t, statements[1])
			wantFindings(t, "-ids-can-repeat", "-c", file)
			wantOutput(t, mustRun(t, "show", "1", "-c", file), before)
			for range 2 { // the row ID repeats
				r.exec(t, "delete from shop where id = 2")
				r.exec(t, "insert into shop (id, payload) values (2, '{}')")
			}
			testkit.Until(t, "the old ID and two new ones are sent", func() bool {
				sent, _ := os.ReadFile(output) // it may not exist yet
				ids := slices.Compact(slices.Sorted(slices.Values(uuids.FindAllString(string(sent), -1))))
				return len(ids) == 3 && slices.Contains(ids, before)
			})
		})
	}
}
