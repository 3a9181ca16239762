package combined

import (
	"bytes"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/drivers/grants"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// keepArchives configures the archives in dir. An empty period keeps them forever.
func (c *copiedTable) keepArchives(dir, period string) {
	if period != "" {
		period = ", keep: " + period
	}
	c.source = fmt.Sprintf("retention: {published: 14d, busy_percent: 100, max_latency: 1m, archive: {dir: %q%s}}", dir, period)
	c.configure("first")
}

// ageArchives makes all archives count as written some days ago.
func (c *copiedTable) ageArchives(days int) {
	c.db.exec(superuser, "update outbox_archive_records set archived_at = %d where table_name = 'shop_outbox'", time.Now().AddDate(0, 0, -days).UnixMicro())
}

// at returns the same table in another database, where only the superuser exists.
func (c *copiedTable) at(dsn string) *copiedTable {
	address, err := url.Parse(dsn)
	check(c.t, err)
	db := &database{t: c.t, variant: c.db.variant, url: address, connections: map[grants.Role]*sql.DB{}}
	return &copiedTable{deployment: &deployment{t: c.t, dir: c.t.TempDir(), db: db}, mapping: c.mapping}
}

// dump restores the database as another one on the same server.
func (c *copiedTable) dump(server string) *copiedTable {
	if server == "postgres" {
		dsn := testdb.Postgres(c.t)
		script, err := exec.CommandContext(c.t.Context(), "pg_dump", "--no-privileges", c.db.dsn(superuser)).Output()
		check(c.t, err)
		restore := exec.CommandContext(c.t.Context(), "psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", dsn)
		restore.Stdin = bytes.NewReader(script)
		check(c.t, restore.Run())
		return c.at(dsn)
	}
	staging := c.at(map[string]func(testing.TB) string{"mysql": testdb.MySQL, mariadb: testdb.MariaDB}[server](c.t))
	rows, err := c.db.connect(superuser).Query("show tables")
	check(c.t, err)
	tables, err := sqldb.Collect(rows, sqldb.OneColumn[string])
	check(c.t, err)
	for _, table := range tables {
		staging.db.exec(superuser, "create table %s like %s.%[1]s", table, c.db.name())
		staging.db.exec(superuser, "insert into %s select * from %s.%[1]s", table, c.db.name())
	}
	return staging
}

func wantArchives(t *testing.T, dir string, want int) {
	t.Helper()
	manifests, err := filepath.Glob(filepath.Join(dir, "shop", "*.manifest.json"))
	check(t, err)
	if len(manifests) != want {
		t.Fatalf("%d archives are stored, want %d", len(manifests), want)
	}
}

func wantNoText(t *testing.T, output string, unwanted ...string) {
	t.Helper()
	for _, text := range unwanted {
		if strings.Contains(output, text) {
			t.Errorf("want no %q in:\n%s", text, output)
		}
	}
}

// No relay runs, as with cleanup from cron. The original has only the printed grants.
func TestDumpRemovesNoArchiveThatTheOriginalKeeps(t *testing.T) {
	t.Parallel()
	for _, server := range copyServers(t) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			production, _ := newArchivedOrders(t, server, fmt.Sprintf("dir: %q", dir), "a", "b")
			production.ageArchives(100)
			staging := production.dump(server)
			staging.keepArchives(dir, "30d")
			wantKept := func(reason string) {
				t.Helper()
				for _, command := range []string{"doctor", "cleanup run --dry-run", "cleanup run", "cleanup history"} {
					wantText(t, staging.local(superuser, strings.Fields(command)...).stdout, "2 of the expired archives", production.db.name()+production.choose(".public at", " at"), reason)
				}
				wantArchives(t, dir, 2)
			}
			wantKept("for 365 days")

			production.keepArchives(dir, "")
			wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")
			production.run(grants.Operator, "cleanup", "run")
			wantNoText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected", "archive-expiry-delayed")
			wantKept("forever")

			production.keepArchives(dir, "30d")
			wantNoText(t, production.run(grants.Operator, "cleanup", "pause"), "warning")
			wantKept("paused")

			production.run(grants.Operator, "cleanup", "resume")
			wantText(t, staging.run(superuser, "cleanup", "run"), "removed 2 expired archives")
			wantArchives(t, dir, 0)
		})
	}
}

func TestPhysicalCopyAndFailover(t *testing.T) {
	t.Parallel()
	dir, primary := t.TempDir(), capturetest.NewCluster(t, "shared_buffers = 16MB")
	original := newOrders(t, "postgres").at(primary.DSN("postgres"))
	original.db.exec(superuser, "create table shop_outbox (%s, %s)", dialectColumns["postgres"], orderColumns)
	original.keepArchives(dir, "365d")
	original.run(superuser, "migrate", "up")
	original.archiveOrder(superuser, "old")
	original.ageArchives(400)
	original.run(superuser, "cleanup", "pause")

	promoted := original.at(primary.Standby().DSN("postgres"))
	promoted.db.exec(superuser, "select pg_promote()")
	promoted.keepArchives(dir, "365d")
	promoted.run(superuser, "cleanup", "resume")
	wantText(t, promoted.run(superuser, "cleanup", "run"), "paused")
	wantArchives(t, dir, 1)

	original.run(superuser, "cleanup", "resume")
	primary.Stop(capturetest.Crash)
	wantText(t, promoted.run(superuser, "cleanup", "run"), "removed 1 expired archive")

	// A shorter period waits for the former primary's note to lapse, or for doctor's advice.
	promoted.archiveOrder(superuser, "recent")
	promoted.ageArchives(100)
	promoted.keepArchives(dir, "30d")
	promoted.run(superuser, "cleanup", "run")
	wantArchives(t, dir, 1)
	deletion := regexp.MustCompile(`delete\s+(notes/\S+)`)
	if report := promoted.local(superuser, "doctor").stdout; deletion.MatchString(report) {
		t.Errorf("doctor advises deleting a note that is current:\n%s", report)
	}
	ageNotes(t, dir, 3)
	advice := deletion.FindStringSubmatch(promoted.local(superuser, "doctor").stdout)
	if advice == nil {
		t.Fatal("doctor names no note to delete")
	}
	removeFiles(t, filepath.Join(dir, "shop", advice[1]))
	promoted.run(superuser, "cleanup", "run")
	wantArchives(t, dir, 0)
}

// ageNotes makes all notes count as written some days earlier.
func ageNotes(t *testing.T, dir string, days int) {
	t.Helper()
	const layout = "20060102T150405.000000Z.json"
	files, err := filepath.Glob(filepath.Join(dir, "*/notes/*.json"))
	check(t, err)
	for _, file := range files {
		i := strings.LastIndex(file, "-") + 1
		written, err := time.Parse(layout, file[i:])
		check(t, err)
		check(t, os.Rename(file, file[:i]+written.AddDate(0, 0, -days).Format(layout)))
	}
}

func TestTableWithoutAPeriodKeepsItsArchives(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	production, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	production.ageArchives(400)
	staging := production.dump("postgres")
	staging.keepArchives(dir, "365d")
	for _, period := range []string{"tasks: {done: 7d}", "inbox: 7d"} {
		production.source = fmt.Sprintf("retention: {%s, max_latency: 1m, archive: {dir: %q, keep: 365d}}", period, dir)
		production.configure("first")
		production.run(superuser, "migrate", "up", "--set", "tasks,inbox")
		production.grant(grants.Operator)
		ageNotes(t, dir, 31)
		production.run(grants.Operator, "cleanup", "run")
		wantText(t, staging.run(superuser, "cleanup", "run"), "forever")
		wantArchives(t, dir, 1)
	}
}

func removeFiles(t *testing.T, pattern string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	check(t, err)
	for _, file := range files {
		check(t, os.Remove(file))
	}
}

func TestRelayLeavesTheNoteForAPause(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	production, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	production.source = strings.Replace(production.source, "published: 14d", "published: 14d, every: 1s", 1)
	production.configure("first")
	out, err := production.command("cleanup", "pause", "--db", production.db.dsn(grants.Operator), "--table", "shop_outbox").CombinedOutput()
	wantText(t, fmt.Sprint(string(out), err), "paused", "no note")
	wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")

	production.ageArchives(400)
	staging := production.dump("postgres")
	staging.keepArchives(dir, "365d")
	staging.run(superuser, "cleanup", "resume")
	production.start(grants.Relay)
	testkit.Until(t, "the relay's note", func() bool {
		return strings.Contains(staging.run(superuser, "cleanup", "run", "--dry-run"), "paused")
	})
	staging.run(superuser, "cleanup", "run")
	wantArchives(t, dir, 1)
}

func TestUnrelatedDatabasesShareADirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	second, names := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "b")
	second.ageArchives(400)
	second.run(grants.Operator, "cleanup", "pause")
	first.ageArchives(400)
	wantText(t, first.run(grants.Operator, "cleanup", "run"), "removed 1 expired archive")
	wantArchives(t, dir, 1)
	wantText(t, first.run(grants.Operator, "replay", "--from-archive", "--all", "--dry-run"), names[0]+" (not recorded)")
	wantNoText(t, second.run(grants.Operator, "replay", "--from-archive", "--all", "--dry-run"), "(not recorded)", "removed")
}

func TestCopyMovesToItsOwnLocation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	production, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	production.ageArchives(100)
	staging := production.dump("postgres")
	staging.keepArchives(dir, "30d")
	wantText(t, staging.local(superuser, "doctor").stdout, "archive-expiry-delayed", "archive forget --all")

	staging.keepArchives(t.TempDir(), "30d")
	staging.run(superuser, "archive", "forget", "--all")
	staging.run(superuser, "cleanup", "run")
	wantNoText(t, staging.local(superuser, "doctor").stdout, "archive-", "archives-")
	wantArchives(t, dir, 1)

	// A note that doctor cannot read is no evidence of protection.
	notes, err := filepath.Glob(filepath.Join(dir, "shop/notes/*"))
	check(t, err)
	for _, note := range notes {
		check(t, os.Truncate(note, 0))
	}
	wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")
}
