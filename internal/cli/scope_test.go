package cli

import (
	"path/filepath"
	"testing"
)

func TestCommandsFindTheTaskTable(t *testing.T) {
	t.Parallel()
	s := newWorkerSetup(t, "sqlite:"+filepath.Join(t.TempDir(), "shop.db"), "", "destinations: [{name: orders, from: earliest, log: {}}]")
	s.expect(t, "migrate up", "applied")
	s.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed');
		insert into outbox_tasks (task_type, status, attempts, error) values ('Mail', 'FAILED', 5, 'other: busy'), ('Print', 'FAILED', 5, 'other: busy')`)
	for _, want := range []string{"Placed", "Mail"} {
		s.expect(t, "show 1", want)
	}
	s.expect(t, "show 1 -o json", `"other_tables"`)
	s.expect(t, "failures", "busy")
	wantFailure(t, exitUsage, "ambiguous", "skip", "1", "-c", s.file)
	s.wantCount(t, "outbox_tasks where status = 'FAILED'", 2)
	s.expect(t, "skip 2", "1 task: ")
	s.expect(t, "skip 1 --tasks", "1 task: ")
	s.wantCount(t, "outbox_tasks where status = 'DISCARDED'", 2)
}
