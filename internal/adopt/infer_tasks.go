package adopt

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

// resemblesTasks reports whether rows record attempts and claims, and have no room for a message.
func (in *inference) resemblesTasks() bool {
	message := func(c rowstore.Column) bool { return isLarge(c) && !outcome.MatchString(c.Name) }
	claim := func(c rowstore.Column) bool {
		return claimedAtRole.names(c.Name) && in.evidence.recordsClaim(c, in.mapping.Status, false)
	}
	return !in.report.HasMessages() && len(in.evidence.counters) > 0 && slices.ContainsFunc(in.table.Columns, claim) && !slices.ContainsFunc(in.picker.unused(), message)
}

// askForRunningStatus handles a task table in which no task is running. The value is not guessed,
// because the application may fail to read another one, and its abandoned tasks would never run.
func (in *inference) askForRunningStatus() {
	if s := in.mapping.Status; s != nil && s.Publishing == "" && (in.report.Tasks || in.report.Preset == "" && in.resemblesTasks()) {
		in.askForWorker("status.publishing", "Which status do running tasks have, such as PROCESSING?")
	}
}

// askForTaskState asks for the remaining keys that a worker needs.
func (in *inference) askForTaskState() {
	t := in.mapping
	if t.Status == nil || !in.report.Tasks && !in.report.holdsTasks() {
		return
	}
	if t.Status.Failed == "" {
		in.askForWorker("status.failed", "Which status do tasks have that are no longer retried?")
	}
	if t.Attempts == "" {
		in.askForWorker("attempts", "Which column counts the attempts?")
	}
	if t.ClaimedAt == "" {
		in.askForWorker("claimed_at", "Which column holds the time of the last attempt?")
	}
}

func (in *inference) askForWorker(key, text string) {
	in.draft.ask(Question{Key: key, Text: text + " If there is none, use an http destination instead of a worker."})
}
