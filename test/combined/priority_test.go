package combined

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
)

// While tasks wait only for the worker's rate, a lower type gets none of it, even if it has a rate of its own.
func TestLowerTypeLeavesTheRateToABacklog(t *testing.T) {
	t.Parallel()
	onTaskBacklogs(t, func(t *testing.T, b *taskBacklog) {
		b.db.exec(grants.App, "insert into outbox_tasks (task_type) values ('Low')%s", strings.Repeat(", ('Low')", 99))
		b.slots = 32
		b.configure("rate: 20/s, types: [{name: Sync, priority: 1}, {name: Low, rate: 10/s}]")
		b.startRelay()
		b.awaitStarts(40)
		if low := b.count("outbox_tasks where task_type = 'Low' and attempts > 0"); low > 0 {
			t.Errorf("%d of %d claimed tasks have the lower priority", low, b.count("outbox_tasks where attempts > 0"))
		}
	})
}
