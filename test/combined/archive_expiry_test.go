package combined

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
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

// followErasure runs the commands in steps of the guide, in their order, and returns their output by their second argument.
func (c *copiedTable) followErasure(steps, dir string, flags ...string) map[string]string {
	printed := map[string]string{}
	for _, step := range (doctest.Page{Text: steps}).Spans() {
		switch words := strings.Fields(step); {
		case words[0] == "delete":
			c.db.exec(superuser, "%s", step)
		case step == "outrider doctor": // it also reports that no relay is running
			printed["doctor"] = c.local(grants.Operator, "doctor").stdout
		case words[0] == "outrider":
			printed[words[2]] = c.run(grants.Operator, append(words[1:], flags...)...)
		case strings.HasSuffix(step, ".*"):
			removeFiles(c.t, c.path(dir+"/"+step))
		}
	}
	return printed
}

// erasureSteps returns the text of the guide from one marker to another.
func erasureSteps(t *testing.T, from, to string) string {
	t.Helper()
	_, steps, _ := strings.Cut(doctest.Read(t, "docs/guides/cleanup.md").Text, from)
	steps, _, found := strings.Cut(steps, to)
	if !found {
		t.Fatalf("the guide has no text from %q to %q", from, to)
	}
	return steps
}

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

	const leftover = "20200101T000000.000000Z-ABCDEFGHIJ.jsonl.zst.1.tmp"
	c.writeFile("archive/shop/"+leftover, "customer-42")

	steps := erasureSteps(t, "### Erase one customer's events", "\n#### ")
	printed := c.followErasure(strings.NewReplacer("NAME", names[0], " ID", " "+token).Replace(steps), "archive/shop")
	wantText(t, printed["doctor"], leftover)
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

func TestGuideErasesTheCopiesOfOneCustomer(t *testing.T) {
	t.Parallel()
	c := newOrders(t, "postgres")
	retention := "retention: {published: %s, busy_percent: 100, max_latency: 1m, archive: {dir: archive}}"
	configure := func(period string) {
		c.source = fmt.Sprintf(retention, period)
		c.configure("first", "second")
	}
	deliver := func(events int, keys ...string) {
		configure("14d")
		kill := c.start(grants.Relay)
		for _, key := range keys {
			c.db.exec(superuser, insertOrder, key, key)
		}
		c.awaitPublished("second", events)
		testkit.Until(t, "the relay's first cleanup", func() bool {
			return strings.Count(c.run(grants.Operator, "cleanup", "history"), " completed") >= 2
		})
		kill()
	}
	configure("14d")
	c.db.createUsers()
	c.run(superuser, "migrate", "up")
	c.grant(grants.Relay, grants.Operator)
	deliver(1, "customer-42")
	configure("1s")
	var name string
	testkit.Until(t, "the copy's archive", func() bool {
		name = decode[ops.CleanupHistory](t, c.run(grants.Operator, "cleanup", "run", "--source", "shop.copies", "-o", "json")).Runs[0].LastArchive
		return name != ""
	})
	deliver(2, "customer-42", "customer-7")

	steps := strings.ReplaceAll(erasureSteps(t, "#### With further destinations", "\n3. "), "COPIES", "outrider_shop_outbox_copies")
	wantText(t, c.followErasure(steps, "")["--source"], "PUBLISHED")
	steps = strings.ReplaceAll(erasureSteps(t, "\n3. Find their archives", "\n6. "), "NAME", name)
	steps = strings.ReplaceAll(steps, "`outrider archive restore --all`", "") // no archive is left
	wantText(t, c.followErasure(steps, "archive/shop.copies", "--source", "shop.copies")["--from-archive"], name)

	configure("1s")
	testkit.Until(t, "the other copy's deletion", func() bool {
		c.run(grants.Operator, "cleanup", "run", "--source", "shop.copies")
		return c.copyCount("true") == 0
	})
	left := c.run(grants.Operator, "archive", "restore", "--all", "--source", "shop.copies")
	wantText(t, left, "customer-7")
	wantNoText(t, left, "customer-42")
	wantNoText(t, c.local(grants.Relay, "doctor").stdout, "rows-deleted", "rows-missed", "archive-")
}
