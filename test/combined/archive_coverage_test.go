package combined

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestPreviewSaysWhereTheRestOfItsRangeIs(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			dir := t.TempDir()
			c, _ := newArchivedOrders(t, server, fmt.Sprintf("dir: %q", dir))
			add := func(created string) {
				c.db.exec(superuser, "insert into shop_outbox (aggregate_id, event_key, event_type, payload, status, created_at, published_at) "+
					"values ('1', '1', 'Placed', '{}', 'PUBLISHED', '%s', '%[1]s')", created)
			}
			// want compares the remarks for a filter: first those of a replay from the table, and then those of one from the archive.
			want := func(where string, wanted ...string) {
				t.Helper()
				for i, flags := range [][]string{nil, {"--from-archive"}}[:len(wanted)] {
					output := c.run(grants.Operator, append([]string{"replay", "--dry-run", "--where", where}, flags...)...)
					for remark, text := range map[string]string{"table": "table also has", "archives": "archives may also", "removed": "may have been removed"} {
						if strings.Contains(output, text) != strings.Contains(wanted[i], remark) {
							t.Errorf("%s %v: want the remarks %q in:\n%s", where, flags, wanted[i], output)
						}
					}
				}
			}
			add("2020-01-10")
			c.run(grants.Operator, "cleanup", "run")
			c.ageArchives(300)
			add("2020-02-10")
			c.run(grants.Operator, "cleanup", "run")
			add("2020-03-10")
			want("created:2020-01-01..2020-04-01", "archives", "table")
			want("created:2020-01-01..2020-03-01", "archives", "")
			want("created:2020-03-01..2020-04-01", "", "table")
			want("created:2019-01-01..2020-01-01", "", "")
			want("row:3", "", "table")
			want("row:2", "archives", "")
			empty := c.local(grants.Operator, "replay", "--dry-run", "--where", "row:2")
			wantText(t, empty.stdout+empty.stderr, "outrider replay --dry-run --from-archive --where row:2")

			c.keepArchives(dir, "255d") // a mistake, which is then corrected
			c.run(grants.Operator, "cleanup", "run", "--release", c.advisedRelease(c.wantHeld("for 365 days")))
			c.keepArchives(dir, "")
			want("created:2020-01-01..2020-04-01", "archives, removed", "removed")
			want("created:2020-02-01..2020-04-01", "archives", "")

			c.db.exec(superuser, "delete from outbox_archive_records where table_name like 'removed:%%'") // as 0.8.0 leaves it
			want("created:2020-01-01..2020-02-01", "removed", "removed")
			want("since:0s", "", "")
			c.db.exec(superuser, "delete from outbox_audit")

			c.source = "retention: {published: 14d, busy_percent: 100, max_latency: 1m}"
			c.configure("first")
			want("created:2020-04-01..", "")
			add("2020-04-10")
			c.run(grants.Operator, "cleanup", "run")
			want("created:2020-04-01..", "removed")
			want("since:13d", "")
		})
	}
}

func TestPreviewNamesTheMissingPrivilege(t *testing.T) {
	t.Parallel()
	for _, server := range copyServers(t) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newOrders(t, server)
			c.keepArchives("archive", "")
			c.db.createUsers()
			c.run(superuser, "migrate", "up")
			grant := func(flags ...string) {
				c.db.applyGrants(c.run(superuser, append([]string{"migrate", "grants",
					"--role", "operator=" + c.db.user(grants.Operator), "--role", "relay=" + c.db.user(grants.Relay)}, flags...)...))
			}
			grant()
			c.start(grants.Relay)
			c.db.exec(superuser, insertOrder, "a", "a")
			c.awaitPublished("first", 1)
			testkit.Until(t, "the relay's first cleanup", func() bool {
				return strings.Contains(c.run(grants.Operator, "cleanup", "history"), "completed")
			})
			c.archiveOrder(grants.Operator, "b")
			preview := []string{"replay", "--from-archive", "--all", "--dry-run"}
			wantText(t, c.run(grants.Operator, preview...), "lacks INSERT on shop_outbox", "migrate grants --with insert")

			grant("--with", "insert")
			wantNoText(t, c.run(grants.Operator, preview...), "INSERT")
			token := decode[ops.Preview](t, c.run(grants.Operator, append(preview, "-o", "json")...)).Token
			c.run(grants.Operator, "replay", "--token", token, "--reason", "incident")
			c.awaitPublished("first", 2)
		})
	}
}

func TestDoctorNamesLeftovers(t *testing.T) {
	t.Parallel()
	const interrupted = "20200101T000000.000000Z-ABCDEFGHIJ"
	t.Run("directory", func(t *testing.T) {
		t.Parallel()
		c, names := newArchivedOrders(t, "postgres", "dir: archive", "a")
		wantNoText(t, c.local(grants.Relay, "doctor").stdout, "archive-leftovers")
		leftovers := []string{interrupted + ".jsonl.zst", "parquet/" + interrupted + ".parquet", names[0] + ".parquet.1.tmp"}
		for _, file := range append(leftovers, "README.txt") {
			c.writeFile("archive/shop/"+file, "payload")
		}
		c.ageArchives(400)
		c.run(grants.Relay, "cleanup", "run")
		report := c.local(grants.Relay, "doctor").stdout
		wantText(t, report, append(leftovers, "archive-leftovers")...)
		wantNoText(t, report, "README")
		for _, file := range leftovers {
			check(t, os.Remove(filepath.Join(c.path("archive/shop"), file)))
		}
		wantNoText(t, c.local(grants.Relay, "doctor").stdout, "archive-leftovers")
	})
	for _, server := range copyServers(t) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c, names := newArchivedOrders(t, server, "table: true", "a", "b")
			wantNoText(t, c.local(grants.Relay, "doctor").stdout, "archive-")
			c.db.exec(superuser, "delete from outbox_archives where name = '%s'", names[1])
			c.db.exec(superuser, "delete from outbox_archive_records where name = '%s'", names[1])
			report := c.local(grants.Relay, "doctor").stdout
			wantText(t, report, "archive-leftovers", names[1])
			wantNoText(t, report, names[0])
		})
	}
}
