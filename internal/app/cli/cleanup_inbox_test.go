package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// inboxFile writes a file whose first source has only retention. rest follows that source.
func (r *retentionDB) inboxFile(t *testing.T, dsn, retention, rest string) string {
	t.Helper()
	database := fmt.Sprintf("%s: {dsn: %q}", r.dialect, dsn)
	if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	return writeConfig(t, fmt.Sprintf("listen: 127.0.0.1:0\nsources:\n- {name: billing, %s, retention: {max_latency: unlimited, %s}}\n%s\n", database, retention, rest))
}

func (r *retentionDB) addOldInboxEntry(t *testing.T) {
	t.Helper()
	old := "'2020-01-01'"
	if r.dialect == "sqlite" {
		old = "0"
	}
	r.exec(t, "insert into inbox_events (consumer, event_id, handled_at) values ('billing', 'old', "+old+")")
}

func TestInboxRetentionNeedsNoOutbox(t *testing.T) {
	t.Parallel()
	onKinds(t, testkit.Variants(t, "postgres", "mysql", "mariadb", "sqlite"), func(t *testing.T, kind string) {
		r := newRetentionDB(t, kind)
		mustRun(t, "migrate", "down", "--to", "0", "--force", "--db", r.owner)
		owner, file := r.inboxFile(t, r.owner, "inbox: 30d", ""), r.inboxFile(t, r.relay, "inbox: 30d, every: 1s", "admin: {listen: '127.0.0.1:0'}")
		mustRun(t, "config", "validate", "-c", file)
		wantFailure(t, exitFailed, "migrate up --set inbox", "run", "-c", owner)
		up := []string{"migrate", "up", "-c", owner}
		if r.names != nil {
			up = append(up, "--grant", r.names.Replace("shop_relay"))
		}
		mustRun(t, up...)
		r.wantCount(t, "outbox_migrations where set_name not in ('inbox', 'ops')", 0)

		r.exec(t, "insert into inbox_events (consumer, event_id) values ('billing', 'new')")
		r.addOldInboxEntry(t)
		mustRun(t, "cleanup", "run", "-c", file)
		r.wantCount(t, "inbox_events", 1)

		p := startRetentionRelay(t, file)
		mustRun(t, "reload", "--server", regexp.MustCompile(`http://\S+`).FindString(p.said()))
		r.addOldInboxEntry(t)
		testkit.Until(t, "the old entry is deleted", func() bool { return r.count(t, "inbox_events") == 1 })
		p.stop(t)

		r.migrate(t, "stream") // doctor must not require privileges on this outbox
		mustRun(t, "cleanup", "pause", "-c", file)
		for command, want := range map[string]string{"doctor": "cleanup-paused", "status": "only the inbox is cleaned"} {
			if out := mustRun(t, command, "-c", file); !strings.Contains(out, want) || strings.Contains(out, "check-failed") || strings.Contains(out, "privileges-") {
				t.Errorf("%s: %s", command, out)
			}
		}
		wantFailure(t, exitFailed, "only an inbox", "list", "-c", file)
		wantFailure(t, exitFailed, "has periods for events", "cleanup", "run", "-c", r.inboxFile(t, r.relay, "inbox: 30d, published: 1s", ""))
	})
}

func TestInboxRetentionRunsBesideAnotherSource(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	file := r.inboxFile(t, r.owner, "inbox: 30d", fmt.Sprintf("- {name: shop, sqlite: {path: %q}}\ndestinations: [{name: orders, source: shop, log: {}}]",
		filepath.Join(t.TempDir(), "shop.db")))
	mustRun(t, "migrate", "up", "-c", file)
	r.addOldInboxEntry(t)
	p := startRetentionRelay(t, file)
	testkit.Until(t, "the old entry is deleted", func() bool { return r.count(t, "inbox_events") == 0 })
	for _, command := range []string{"status", "list", "doctor"} {
		mustRun(t, command, "-c", file)
	}
	p.stop(t)
}
