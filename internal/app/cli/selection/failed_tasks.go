package selection

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
)

// NoteFailedTasks reports the FAILED tasks that a change to the source's events leaves out. It looks
// at the same tables as status. It says nothing if it cannot count them, because the command has its own result.
func (t *Table) NoteFailedTasks() {
	if t.Tasks || t.tasksOnly || t.Copies {
		return
	}
	s := scoped{Scope{Reads: true}, t}
	all, _ := s.tables()
	i := slices.IndexFunc(all, func(other *sourceTable) bool { return other.Secondary() }) // a change has selected one source
	if i < 0 {
		return
	}
	status, _ := Query(s.narrow(all[i], all), Service.Status, ops.StatusRequest{Brief: true})
	for _, d := range status.Destinations {
		if d.Failed.N > 0 {
			t.Say("note: this covers only events; to select the FAILED tasks (%s), repeat the command with --tasks", output.Count(d.Failed))
			return
		}
	}
}
