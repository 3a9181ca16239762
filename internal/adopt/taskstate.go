package adopt

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

const withoutWorker = "; if there is none, use an http destination instead of a worker"

// marksClaims reports whether claimed rows have their own status, even if its value is unknown.
func (l *look) marksClaims() bool {
	s := l.Table.Status
	return s != nil && (s.Publishing != "" || l.asks("publishing"))
}

// askForRunningStatus handles a task table in which no task is running. The value is not guessed,
// because the application may fail to read another one, and its abandoned tasks would never run.
func (l *look) askForRunningStatus(lib library) {
	if s := l.Table.Status; s != nil && s.Publishing == "" && (l.Tasks || lib.name == "" && l.resemblesTasks()) {
		l.askForStatus("publishing", "the status of running tasks, such as PROCESSING")
	}
}

// resemblesTasks reports whether rows record attempts and claims, and have no room for a message.
func (l *look) resemblesTasks() bool {
	message := func(c rowstore.Column) bool { return isLarge(c) && !outcome.MatchString(c.Name) }
	claim := func(c rowstore.Column) bool { return claimedAtRole.names(c.Name) && l.recordsClaim(c, l.Table.Status) }
	return !l.HasMessages() && len(l.counters) > 0 && slices.ContainsFunc(l.columns, claim) && !slices.ContainsFunc(l.unused(), message)
}

// askForTaskState asks for the remaining keys that a worker needs.
func (l *look) askForTaskState() {
	t := &l.Table
	if t.Status == nil || !l.Tasks && !l.holdsTasks() {
		return
	}
	if t.Status.Failed == "" {
		l.askForStatus("failed", "the status of tasks that are no longer retried")
	}
	if t.Attempts == "" {
		l.ask("attempts", "the column that counts attempts"+withoutWorker)
	}
	if t.ClaimedAt == "" {
		l.ask("claimed_at", "the column for the time of the last attempt"+withoutWorker)
	}
}

// askForStatus adds a question to the status block.
func (l *look) askForStatus(key, question string) {
	i := slices.IndexFunc(l.Lines, func(x Line) bool { return x.Key == "  published" })
	l.Lines = slices.Insert(l.Lines, i+1, Line{Key: "  " + key, Why: required + question + withoutWorker})
}
