package adopt

import (
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// inferTaskEnd makes a worker leave the claim and the end time of a task as the scheduler has left
// them in the sampled rows, because the application may read them.
func (in *inference) inferTaskEnd() {
	t := in.mapping
	if !in.worker.wanted {
		return
	}
	var failed sample.Rows
	if s := t.Status; s != nil && s.Failed != "" {
		failed = in.table.RowsWith(s.Column, s.Failed)
	}
	completed := in.evidence.deliveredRows()
	if t.Delivered != "delete" && !slices.Contains(in.draft.facts.None, "on_delivery") {
		cleared := in.clearedClaim(completed)
		if t.PublishedAt == "" { // retention counts from the claim time
			delete(cleared, t.ClaimedAt)
		}
		in.writeOnDelivery(cleared, "the scheduler clears the claim of a completed task")
	}
	if slices.Contains(in.draft.facts.None, "on_failure") {
		return
	}
	writes := in.clearedClaim(failed)
	if len(failed) == 0 {
		writes = in.clearedClaim(completed)
	}
	maps.Copy(writes, in.endTimes(failed))
	if maps.Copy(writes, t.OnFailure); len(writes) > 0 {
		t.OnFailure = writes
		in.draft.explain("on_failure", "what the scheduler writes when a task has failed")
	}
}

// clearedClaim returns NULL for each column of a claim that marks running tasks, or that none of some finished rows has.
func (in *inference) clearedClaim(finished sample.Rows) map[string]string {
	cleared := map[string]string{}
	for _, name := range []string{in.mapping.ClaimedBy, in.mapping.ClaimedAt} {
		marksRunning := slices.ContainsFunc(in.worker.marks, func(x exclusion) bool { return x.Name == name })
		if in.table.Column(name).Null && (marksRunning || len(finished) > 0 && finished.CountPresent(name) == 0) {
			cleared[name] = "NULL"
		}
	}
	return cleared
}

// endTimes returns the current time for each column that receives it on completion, and that all failed rows have.
func (in *inference) endTimes(failed sample.Rows) map[string]string {
	t, times := in.mapping, map[string]string{}
	for _, c := range in.table.Columns {
		switch value := t.OnDelivery[c.Name]; {
		case len(failed) == 0 || failed.CountPresent(c.Name) < len(failed):
		case c.Name == t.PublishedAt:
			times[c.Name] = rowstore.SQL("current_timestamp") // the worker applies the mapping's zone and unit
		case c.Is("time") && value == rowstore.SQL(in.currentTimeSQL(c)):
			times[c.Name] = value
		}
	}
	return times
}

// writeOnDelivery adds some columns to on_delivery, unless it has them.
func (in *inference) writeOnDelivery(write map[string]string, why string) {
	if len(write) == 0 {
		return
	}
	for _, q := range in.report.questions {
		for i := 0; q.Key == "on_delivery" && i < len(q.Choices); i++ {
			q.Choices[i].inFile = strings.TrimPrefix(q.Choices[i].inFile+"; also include "+flowMap(write), "; ")
		}
	}
	maps.Copy(write, in.mapping.OnDelivery)
	in.mapping.OnDelivery = write
	in.draft.explain("on_delivery", why)
}
