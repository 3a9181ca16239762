package combined

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/ops"
)

// newArchivedOrders writes one archive for each key, and returns their names.
func newArchivedOrders(t *testing.T, server, storage string, keys ...string) (c *copiedTable, names []string) {
	t.Helper()
	c = newOrders(t, server)
	c.source = "retention: {published: 14d, busy_percent: 100, max_latency: 1m, archive: {" + storage + ", keep: 365d}}"
	c.configure("first")
	c.db.createUsers()
	c.run(superuser, "migrate", "up")
	c.grant(grants.Relay, grants.Operator)
	for _, key := range keys {
		names = append(names, c.archiveOrder(grants.Operator, key))
	}
	return c, names
}

// archiveOrder adds an event, lets cleanup archive it, and returns the archive's name.
func (c *copiedTable) archiveOrder(role grants.Role, key string) string {
	c.db.exec(superuser, insertOrder, key, key)
	c.db.exec(superuser, "update shop_outbox set status = 'PUBLISHED', published_at = '2020-01-01'")
	return decode[ops.CleanupHistory](c.t, c.run(role, "cleanup", "run", "-o", "json")).Runs[0].LastArchive
}

func TestArchivesExpire(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			c, names := newArchivedOrders(t, server, "table: true", "interrupted", "old", "recent")
			c.db.exec(superuser, "update outbox_archive_records set archived_at = 1 where name <> '%s'", names[2])
			c.db.exec(superuser, "delete from outbox_archives where name = '%s'", names[0])
			wantText(t, c.run(grants.Operator, "archive", "verify"), "expired")
			wantText(t, c.run(grants.Operator, "replay", "--from-archive", "--all", "--dry-run"), "may have been removed")
			if report := c.local(grants.Relay, "doctor").stdout; strings.Contains(report, "archive-missing") {
				t.Errorf("doctor reports an expired archive:\n%s", report)
			}
			wantText(t, c.run(grants.Operator, "cleanup", "run", "--dry-run"), "would remove 1 expired archive", "would remove what is left of 1")
			for _, command := range []string{"run", "history"} {
				wantText(t, c.run(grants.Operator, "cleanup", command), "removed 1 expired archive", "removed what was left of 1")
			}
			c.wantRows("outbox_archive_events", 1)

			c.db.exec(superuser, "delete from outbox_archive_records")
			c.db.exec(superuser, `update outbox_archives set manifest = replace(manifest, '"archived_at": "2', '"archived_at": "1')`)
			c.run(grants.Relay, "cleanup", "run")
			wantText(t, c.local(grants.Relay, "doctor").stdout, "archives-unrecorded", names[2])
		})
	}
}

func (c *copiedTable) wantRows(from string, want int) {
	c.t.Helper()
	var n int
	check(c.t, c.db.connect(superuser).QueryRow("select count(*) from "+from).Scan(&n))
	if n != want {
		c.t.Errorf("%s: %d rows, want %d", from, n, want)
	}
}

// The test runs the commands of the guide's numbered steps, in their order.
func TestGuideErasesOneCustomer(t *testing.T) {
	t.Parallel()
	c, names := newArchivedOrders(t, "postgres", "dir: archive", "customer-42", "customer-7")
	c.db.exec(superuser, insertOrder, 1, "customer-42")
	c.db.exec(superuser, insertOrder, 2, "customer-7")
	kill := c.start(grants.Relay)
	c.awaitPublished("first", 2)
	kill()
	token := decode[ops.Preview](t, c.run(grants.Operator, "replay", "--from-archive", "--all", "--dry-run", "-o", "json")).Token
	c.run(grants.Operator, "replay", "--token", token, "--reason", "incident", "--detach")

	_, steps, _ := strings.Cut(doctest.Read(t, "docs/guides/cleanup.md").Text, "### Erase one customer's events")
	steps, _, _ = strings.Cut(steps, "\n## ")
	printed := map[string]string{}
	for _, step := range (doctest.Page{Text: strings.NewReplacer("NAME", names[0], " ID", " "+token).Replace(steps)}).Spans() {
		switch words := strings.Fields(step); {
		case words[0] == "delete":
			c.db.exec(superuser, "%s", step)
		case words[0] == "outrider":
			printed[words[2]] = c.run(grants.Operator, words[1:]...)
		case strings.HasSuffix(step, ".*"):
			removeFiles(t, c.path("archive/shop*/"+step))
		}
	}
	wantText(t, printed["--from-archive"], names[0], "payloads are stored")
	if left := printed["restore"]; strings.Contains(left, "customer-42") || !strings.Contains(left, "customer-7") {
		t.Errorf("the archives have:\n%s", left)
	}
	c.run(grants.Operator, "archive", "verify")
	c.wantRows("shop_outbox", 1)
	c.wantRows("outbox_operation_items where archived is not null", 1)
	c.db.exec(superuser, "update outbox_operations set trim_at = trim_at - 3600000000")
	c.run(grants.Operator, "cleanup", "run")
	c.wantRows("outbox_operation_items where archived is not null", 0)
}
