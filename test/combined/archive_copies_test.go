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

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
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

// wantHeld requires a cleanup run that fails because of a record, and returns its output.
func (c *copiedTable) wantHeld(reasons ...string) string {
	c.t.Helper()
	r := c.local(superuser, "cleanup", "run")
	r.want(c.t, 1)
	wantText(c.t, r.stderr, append(reasons, "expired archives cannot be removed", "its own retention.archive location")...)
	return r.stderr
}

// advisedRelease returns the database that a message advises releasing.
func (c *copiedTable) advisedRelease(message string) string {
	c.t.Helper()
	advice := regexp.MustCompile(`outrider cleanup run -c \S+ --dry-run --table \w+ --release '([^']+)'`).FindStringSubmatch(strings.Join(strings.Fields(message), " "))
	if advice == nil {
		c.t.Fatalf("no command in:\n%s", message)
	}
	return advice[1]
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
				name := production.db.name() + production.choose(".public at", " at")
				staging.wantHeld("2 of", name, reason, "notes/")
				for _, command := range []string{"doctor", "cleanup run --dry-run", "cleanup history"} {
					r := staging.local(superuser, strings.Fields(command)...)
					wantText(t, strings.Join(strings.Fields(r.stdout+r.stderr), " "), name, reason)
				}
				wantArchives(t, dir, 2)
			}
			wantKept("for 365 days")
			ageNotes(t, dir, 31)
			wantKept("for 365 days")

			production.keepArchives(dir, "")
			wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")
			production.run(grants.Operator, "cleanup", "run")
			wantNoText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected", "archive-expiry-delayed")
			wantKept("forever")

			// Shortening the period needs the flag, and its preview changes nothing.
			production.keepArchives(dir, "120d")
			name := production.advisedRelease(production.local(grants.Relay, "doctor").stdout)
			wantText(t, production.local(grants.Operator, "cleanup", "run", "--release", "other").stderr, "nothing was released")
			wantText(t, production.run(grants.Operator, "cleanup", "run", "--release", name, "--dry-run"), "would release", "forever", "365 days")
			wantKept("forever")
			production.wantRows("outbox_audit where action = 'archive.release'", 0)
			wantText(t, production.run(grants.Operator, "cleanup", "run", "--release", name), "released")
			wantText(t, production.run(grants.Operator, "audit", "list", "-o", "json"), "archive.release", "keep: 120 days")
			wantKept("for 120 days")

			// A dump that has inherited a pause cannot end it.
			production.ageArchives(200)
			wantNoText(t, production.run(grants.Operator, "cleanup", "pause"), "warning")
			staging = production.dump(server)
			staging.keepArchives(dir, "30d")
			wantText(t, staging.run(superuser, "cleanup", "resume"), "warning", "its own retention.archive location")
			wantKept("paused")

			wantNoText(t, production.run(grants.Operator, "cleanup", "resume"), "warning")
			wantText(t, staging.run(superuser, "cleanup", "run"), "removed 2 expired archives")
			wantArchives(t, dir, 0)
		})
	}
}

func TestCopyWithAWrongClock(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"postgres", "mysql"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			production, _ := newArchivedOrders(t, server, fmt.Sprintf("dir: %q", dir), "a")
			staging := production.dump(server)
			staging.shiftClock(400)
			staging.keepArchives(dir, "30d")
			staging.run(superuser, "cleanup", "run")
			wantArchives(t, dir, 1)

			production.run(grants.Operator, "cleanup", "pause")
			staging.ageArchives(400)
			staging.wantHeld("paused")
			wantArchives(t, dir, 1)
		})
	}
}

func TestArchiveInATableWithAWrongClock(t *testing.T) {
	t.Parallel()
	c, _ := newArchivedOrders(t, "postgres", "table: true", "a")
	c.shiftClock(-400)
	c.archiveOrder(superuser, "b")
	c.shiftClock(400)
	c.run(superuser, "cleanup", "run")
	c.wantRows("outbox_archives", 2)
}

// shiftClock changes the database's time for new connections. On MySQL, the configuration must be written afterward.
func (c *copiedTable) shiftClock(days int) {
	if c.db.Dialect == "mysql" {
		query := c.db.url.Query()
		query.Set("timestamp", fmt.Sprint(time.Now().AddDate(0, 0, days).Unix()))
		c.db.url.RawQuery = query.Encode()
		return
	}
	c.db.exec(superuser, "create or replace function public.clock_timestamp() returns timestamptz language sql as $$ select pg_catalog.clock_timestamp() + interval '%d days' $$", days)
	c.db.exec(superuser, "alter database %s set search_path = public, pg_catalog", c.db.name())
}

// newOwnServer returns a table on a private server, with one archive that has expired.
func newOwnServer(t *testing.T, dsn, dialect, dir string) *copiedTable {
	t.Helper()
	c := newOrders(t, dialect).at(dsn)
	c.db.exec(superuser, "create table shop_outbox (%s, %s)", dialectColumns[dialect], orderColumns)
	c.keepArchives(dir, "365d")
	c.run(superuser, "migrate", "up")
	c.archiveOrder(superuser, "old")
	c.ageArchives(400)
	return c
}

func TestRestartDuringAPause(t *testing.T) {
	t.Parallel()
	servers := map[string]func(*testing.T) (dsn string, restart func()){
		"postgres": func(t *testing.T) (string, func()) {
			server := capturetest.NewCluster(t, "shared_buffers = 16MB")
			return server.DSN("postgres"), func() { server.Stop(capturetest.Shutdown); server.Start() }
		},
		"mysql": func(t *testing.T) (string, func()) {
			server := testdb.InitMySQLServer(t, testdb.MySQL(t), t.TempDir())
			server.Start(t)
			t.Cleanup(server.Kill)
			newOrders(t, "mysql").at(server.DSN("mysql")).db.exec(superuser, "create database shop")
			return server.DSN("shop"), func() { server.Kill(); server.Start(t) }
		},
	}
	for _, dialect := range testkit.Form([]string{"postgres"}, []string{"postgres", "mysql"}) {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			dsn, restart := servers[dialect](t)
			c := newOwnServer(t, dsn, dialect, dir)
			c.run(superuser, "cleanup", "pause")
			restart()
			wantNoText(t, c.run(superuser, "cleanup", "resume"), "warning")
			wantText(t, c.run(superuser, "cleanup", "run"), "removed 1 expired archive")
		})
	}
}

func TestSeparateFilesForRelayAndWorker(t *testing.T) {
	t.Parallel()
	dir, server := t.TempDir(), capturetest.NewCluster(t, "shared_buffers = 16MB")
	c := newOwnServer(t, server.DSN("postgres"), "postgres", dir)
	c.source = fmt.Sprintf("retention: {tasks: {done: 7d}, max_latency: 1m, archive: {dir: %q, keep: 365d}}", dir)
	c.configure("first")
	c.run(superuser, "migrate", "up", "--set", "tasks")
	c.run(superuser, "cleanup", "run")
	server.Stop(capturetest.Shutdown)
	server.Start()
	c.keepArchives(dir, "365d")
	wantText(t, c.run(superuser, "cleanup", "run"), "removed 1 expired archive")
}

func TestPhysicalCopyAndFailover(t *testing.T) {
	t.Parallel()
	dir, primary := t.TempDir(), capturetest.NewCluster(t, "shared_buffers = 16MB")
	original := newOwnServer(t, primary.DSN("postgres"), "postgres", dir)
	original.run(superuser, "cleanup", "pause")

	promoted := original.at(primary.Standby().DSN("postgres"))
	promoted.db.exec(superuser, "select pg_promote()")
	promoted.keepArchives(dir, "365d")
	name := promoted.advisedRelease(promoted.run(superuser, "cleanup", "resume"))
	if advised := promoted.advisedRelease(promoted.wantHeld("paused", primary.Address())); advised != name {
		t.Errorf("resume names %q, and the run names %q", name, advised)
	}
	wantText(t, promoted.run(superuser, "cleanup", "run", "--release", name, "--dry-run"), "would remove 1 expired archive")
	wantArchives(t, dir, 1)

	primary.Stop(capturetest.Crash)
	wantText(t, promoted.run(superuser, "cleanup", "run", "--release", name), "removed 1 expired archive")

	// The unchanged period needs no release.
	promoted.archiveOrder(superuser, "recent")
	promoted.ageArchives(400)
	wantText(t, promoted.run(superuser, "cleanup", "run"), "removed 1 expired archive")
}

// ageNotes makes the notes whose names have the time of writing count as written some days earlier.
func ageNotes(t *testing.T, dir string, days int) {
	t.Helper()
	const layout = "20060102T150405.000000Z.json"
	files, err := filepath.Glob(filepath.Join(dir, "*/notes/*.json"))
	check(t, err)
	for _, file := range files {
		i := strings.LastIndex(file, "-") + 1
		written, err := time.Parse(layout, file[i:])
		check(t, err)
		if written.Year() < 9999 {
			check(t, os.Rename(file, file[:i]+written.AddDate(0, 0, -days).Format(layout)))
		}
	}
}

// The original no longer cleans the table, and has never recorded a period for it.
func TestArchivesWithoutARecordAreKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	production, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	production.ageArchives(400)
	removeFiles(t, filepath.Join(dir, "shop/notes/*"))
	staging := production.dump("postgres")
	staging.keepArchives(dir, "365d")
	staging.wantHeld("earlier period is unknown")
	name := staging.advisedRelease(staging.wantHeld("earlier period is unknown"))
	wantArchives(t, dir, 1)
	staging.run(superuser, "cleanup", "run", "--release", name)
	wantArchives(t, dir, 0)
}

func removeFiles(t *testing.T, pattern string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	check(t, err)
	for _, file := range files {
		check(t, os.Remove(file))
	}
}

func TestRelayRecordsAPauseAndItsEnd(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	production, _ := newArchivedOrders(t, "postgres", fmt.Sprintf("dir: %q", dir), "a")
	production.source = strings.Replace(production.source, "published: 14d", "published: 14d, every: 1s", 1)
	production.configure("first")
	out, err := production.command("cleanup", "pause", "--db", production.db.dsn(grants.Operator), "--table", "shop_outbox").CombinedOutput()
	wantText(t, fmt.Sprint(string(out), err), "paused", "no record")
	wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")

	production.ageArchives(400)
	staging := production.dump("postgres")
	staging.keepArchives(dir, "365d")
	staging.run(superuser, "cleanup", "resume")
	production.start(grants.Relay)
	testkit.Until(t, "the relay's record", func() bool {
		return strings.Contains(staging.local(superuser, "cleanup", "run", "--dry-run").stderr, "paused")
	})
	staging.wantHeld("paused")
	wantArchives(t, dir, 1)

	check(t, production.command("cleanup", "resume", "--db", production.db.dsn(grants.Operator), "--table", "shop_outbox").Run())
	testkit.Until(t, "the archive's expiry", func() bool {
		return strings.Contains(production.run(grants.Operator, "cleanup", "history", "--limit", "100"), "removed 1 expired archive")
	})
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
	staging.archiveOrder(superuser, "own")
	staging.ageArchives(31)
	wantText(t, staging.run(superuser, "cleanup", "run"), "removed 1 expired archive")
	wantArchives(t, dir, 1)

	// A note that doctor cannot read is no evidence of protection.
	notes, err := filepath.Glob(filepath.Join(dir, "shop/notes/*"))
	check(t, err)
	for _, note := range notes {
		check(t, os.Truncate(note, 0))
	}
	wantText(t, production.local(grants.Relay, "doctor").stdout, "archives-unprotected")
}
