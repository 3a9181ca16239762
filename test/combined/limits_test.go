package combined

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// The shared limits need only the documented privileges, and follow a pause and a reload.
func TestSharedLimitsThroughPauseAndReload(t *testing.T) {
	t.Parallel()
	onTaskBacklogs(t, func(t *testing.T, b *taskBacklog) {
		b.db.exec(superuser, "update outbox_tasks set group_key = concat('customer-', mod(id, 10))")
		const groups = "types: [{name: Sync, group_rate: 20/s}]"
		b.configure("shared_concurrency: 2, cost: {rate: 100/s, estimate: 1}, " + groups)
		b.startRelay()
		testkit.Until(t, "20 starts", func() bool {
			if n := b.claims(); n > 2 {
				t.Fatalf("%d tasks are claimed", n)
			}
			return b.starts.Load() >= 20
		})
		b.awaitPage("/relays", "2 of all types across workers · rate per group 20/s · estimated cost 1 of 100/s")
		b.pause()

		b.configure("cost: {rate: 1/h, estimate: 1}, " + groups)
		b.remote(access.Admin, "reload").want(t, 0)
		before := b.starts.Load()
		b.run(grants.Operator, "resume", "orders")
		b.awaitPage("/api/v1/events/5000/explanation", "cost.rate: 1/h")
		if started := b.starts.Load() - before; started != 1 {
			t.Fatalf("%d tasks have started at 1/h", started)
		}
		b.run(grants.Viewer, "status") // within the SLA, a limit is no reason for exit code 1
		b.run(grants.Operator, "retry", "5000")
		if b.awaitPage("/api/v1/events/5000/explanation", "cost.rate: 1/h"); b.starts.Load() != before+1 {
			t.Fatal("the retry has forgiven an estimate")
		}

		b.reload("cost: {rate: 100/s, estimate: 1}, " + groups) // the debt is paid at the new rate
		b.awaitStarts(20)
	})
}

func (b *taskBacklog) awaitPage(path, text string) {
	b.t.Helper()
	testkit.Eventually(b.t, func() error {
		if page := b.get(access.Viewer, path); !strings.Contains(page, text) {
			return fmt.Errorf("%s lacks %q:\n%s", path, text, page)
		}
		return nil
	})
}
