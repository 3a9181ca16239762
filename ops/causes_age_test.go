package ops_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
)

func TestSecondsOfWaitingDoNotExplainHoursOfAge(t *testing.T) {
	t.Parallel()
	b := &bulkFixture{fixture: open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db")), table: "adopted"}
	b.migrate(migrate.Rows)
	b.exec(`create table adopted (id integer primary key, status text, created_at datetime)`)
	b.exec(`insert into adopted values (1, 'PENDING', datetime('now')), (2, 'PENDING', datetime('now'))`)
	s, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: b.dsn},
		rowstore.Table{Name: "adopted", CreatedAt: "created_at", Zone: "+09:00", Status: &rowstore.Status{}})
	b.check(err)
	t.Cleanup(func() { s.Close() })
	b.store = s
	b.claimAll()
	service := b.newService(ops.ServiceConfig{Store: s, SLAs: []ops.SLA{{Destination: "main", MaxAge: 5 * time.Minute}}})

	busy := func(published, growth int, latency time.Duration) string {
		return fmt.Sprintf(`"backlog":{"events":2,"oldest":%d},"published":%d,"growth":%d,"latency":{"%d":%[2]d}`, 9*time.Hour, published, growth, timeseries.Bucket(latency))
	}
	for name, c := range map[string]struct{ sample, want string }{
		"no backlog just now":      {`"backlog":{}`, "cause-unknown"},
		"a stream of old events":   {busy(30, 1, 9*time.Hour), "cause-unknown"},
		"the end of a backlog":     {busy(30, -30, 9*time.Hour), "receiver-slow"},
		"few deliveries":           {busy(1, 0, 9*time.Hour), "receiver-slow"},
		"other events are on time": {busy(30, 0, time.Second), "receiver-slow"},
	} {
		b.sample("adopted", `"tracks_waits":true,"destinations":{"main":{"waits":[{"kind":"receiver","latency_ns":300000000}],`+c.sample+`}}`)
		equal(b.fixture, name, b.reason(service, "sla-exceeded").Because, c.want)
		if c.want == "cause-unknown" {
			text := b.reason(service, c.want).Sentence()
			if !strings.Contains(text, "already about 9h") || !strings.Contains(text, "imported") || !strings.Contains(text, "check that zone matches") {
				t.Errorf("%s: %s", name, text)
			}
			equal(b.fixture, name+": the finding about the receiver", b.reason(service, "receiver-slow"), ops.Finding{})
		}
	}
}
