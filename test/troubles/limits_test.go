package troubles

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// onLimitedTables runs a test with a backlog that has waited for 50 minutes.
func onLimitedTables(t *testing.T, test func(*scene)) {
	t.Helper()
	for _, server := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			s := newScene(newDatabase(t, variant{server, "outbox_tasks", 4}))
			s.add(sound, soundTasks)
			s.exec(`update {table} set created_at = created_at - interval ` + s.pick(`'50 minutes'`, `50 minute`))
			test(s)
		})
	}
}

// awaitLimit requires that status and doctor name a limit as the only cause of a delay, and that explain names it for a task.
func (s *scene) awaitLimit(pattern, row string) {
	s.Helper()
	s.awaitOutputWithout(pattern, "fail", "explain", row)
	s.awaitOutputWithout(pattern, "fail", "status")
	s.awaitOutputWithout(pattern, "unknown", "doctor")
}

func TestSharedConcurrencyNamesTheHolderOfItsSlot(t *testing.T) {
	t.Parallel()
	onLimitedTables(t, func(s *scene) {
		s.serveWithSLA(", shared_concurrency: 1, types: [{name: Troubled, priority: 1}, Sound]", s.block)
		s.awaitLimit(`of type Sound wait on shared_concurrency: 1 across all workers(, behind higher priorities of type Troubled|; task 1 has held a slot)`, "2")
		s.wantCalls(sound, 0)
		s.release()
		s.awaitCalls(sound, soundTasks)
	})
}

func TestRetryEndsADebt(t *testing.T) {
	t.Parallel()
	onLimitedTables(t, func(s *scene) {
		s.concurrency = 1
		s.serveWithSLA(", cost: {rate: 100/m, estimate: 0.01}, types: [{name: Troubled, priority: 1}, Sound]", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Outrider-Cost", "5000")
		})
		s.awaitCalls(troubled, 1)
		s.add(sound, 1000) // some can start before the report is applied
		s.awaitLimit(`(?s)of type Sound wait on cost.rate: 100/m across all workers; the next task starts in 4\d.*outrider retry ID`, "1000")
		before := s.callsOf(sound)
		s.awaitOutput(`1 task: due now`, "retry", "1000")
		s.awaitCalls(sound, before+soundTasks)
	})
}

func TestRetryEndsADebtWithoutTheOpsTables(t *testing.T) {
	t.Parallel()
	for _, table := range testkit.Variants(t, "jobs", "outbox_tasks") {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			s := newScene(newDatabase(t, variant{"postgres", table, 1}))
			s.add(troubled, 2)
			s.settings = ", cost: {rate: 1/h, estimate: 1}"
			s.start(nil)
			s.awaitRows(1, `status = 'DONE'`)
			rates := map[string]string{"jobs": "outbox_row_rates", "outbox_tasks": "outbox_task_rates"}[table]
			s.exec(`update ` + rates + ` set next_at = 1 where source like 'cost charges of %'`) // the whole debt now comes from reports
			s.awaitOutput(`1 task: due now`, "retry", "3")
			s.awaitCalls(troubled, 2)
		})
	}
}

func TestGroupRateIsNamedOnce(t *testing.T) {
	t.Parallel()
	onLimitedTables(t, func(s *scene) {
		const groups = 100
		var rows []string
		for i := range 2 * groups {
			rows = append(rows, fmt.Sprintf("('Export', 'customer-%d')", i%groups))
		}
		s.exec(`insert into {table} (task_type, group_key) values ` + strings.Join(rows, ", "))
		s.serveWithSLA(", types: [Troubled, Sound, {name: Export, group_rate: 1/h}]", nil)
		s.awaitRows(groups, `status <> 'DONE'`)
		s.awaitLimit(`(Tasks|100 tasks) of type Export wait on group_rate: 1/h per group`, fmt.Sprint(1+soundTasks+2*groups))
		s.wantCalls(export, groups)
	})
}
