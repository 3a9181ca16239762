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
		b.sample("adopted", `"destinations":{"main":{"waits":[{"kind":"receiver","latency_ns":300000000}],`+c.sample+`}}`)
		equal(b.fixture, name, b.reason(service, "sla-exceeded").Because, c.want)
		if c.want == "cause-unknown" {
			text := b.reason(service, c.want).Sentence()
			if !strings.Contains(text, "already about 9h") || !strings.Contains(text, "imported") || !strings.Contains(text, "check that zone matches") {
				t.Errorf("%s: %s", name, text)
			}
			equal(b.fixture, name+": the finding about the receiver", b.reason(service, "receiver-slow"), ops.Finding{})
		}
	}

	for because, cause := range map[string]string{
		"receiver-slow":    `"waits":[{"kind":"receiver","latency_ns":300000000}]`,
		"delivery-failing": `"breaker":{"state":"open","error":"connection refused"}`,
	} {
		b.sample("adopted", `"destinations":{"main":{`+cause+`,`+busy(1, 0, 9*time.Hour)+`}}`)
		equal(b.fixture, because+" without an earlier sample", b.reason(service, "cause-unknown"), ops.Finding{})
		b.exec(fmt.Sprintf(`insert into outbox_samples values ('adopted', 0, %d, 1, '{"span":1,"destinations":{"main":{"backlog":{}}}}')`,
			time.Now().Add(-40*time.Second).UnixMicro()))
		equal(b.fixture, "the cause of the wait", b.reason(service, "sla-exceeded").Because, because)
		if f := b.reason(service, "cause-unknown"); !strings.Contains(f.Message, "old when they appear") || f.Because != "" {
			t.Errorf("%s hides that the rows appeared old: %+v", because, f)
		}
	}
}
