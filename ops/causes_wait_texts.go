package ops

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// No worker reports these two reasons. The rows show that a group is full, and a long polling interval
// explains a delay only if the worker has no reason to wait.
const (
	waitGroupConcurrency store.WaitReason = "group_concurrency"
	waitPoll             store.WaitReason = "poll"
)

// limitText describes a reason that is a setting. The reason is the setting's key in the configuration file.
type limitText struct {
	// scope says to what the value applies, and change is the verb of the advice.
	scope, change string
	// more says whether further workers help. It follows the advice.
	more string
	// field is the name of the setting in task.Config or task.Type.
	field string
}

// The values of limitText.more.
const addWorkers, workersDoNotHelp = ", or add workers", "; more workers do not help"

// limitTexts has the reasons that are reported as limit-reached. docs/runbook/task-not-started.md lists them too.
var limitTexts = map[store.WaitReason]limitText{
	store.WaitConcurrency:       {"per process", "raise", addWorkers, "Concurrency"},
	store.WaitInstanceRate:      {"per process", "raise", addWorkers, "Rate"},
	store.WaitEvery:             {"per process", "lower the setting", addWorkers, "Every"},
	store.WaitRate:              {"across all workers", "raise", workersDoNotHelp, "SharedRate"},
	store.WaitSharedConcurrency: {"across all workers", "raise", workersDoNotHelp, "SharedConcurrency"},
	store.WaitCost:              {"across all workers", "raise", workersDoNotHelp, "Cost.Rate"},
	store.WaitGroupRate:         {"per group", "raise", workersDoNotHelp, "GroupRate"},
	store.WaitPriority:          {"because a type with a higher priority needs a limit that both share", "raise", "", "Priority"},
	waitGroupConcurrency:        {"in group", "raise", workersDoNotHelp, "GroupConcurrency"},
	waitPoll:                    {"per process", "lower the setting", "", "Poll"},
}

// obstacleText describes a reason that no setting changes.
type obstacleText struct {
	// cause completes the sentence "The tasks wait because".
	cause           string
	advice, command string
	// lasts reports that the reason can persist for any time, so that the end of a backlog cannot be estimated.
	lasts bool
}

// obstacleTexts has the reasons that are reported as worker-waiting. docs/runbook/task-not-started.md lists them too.
var obstacleTexts = map[store.WaitReason]obstacleText{
	store.WaitPaused: {cause: "the worker is paused", lasts: true,
		advice: "resume the worker, unless that has just happened; to see the pause", command: "outrider status"},
	store.WaitOutage: {cause: "the application is unavailable", lasts: true,
		advice: "start the application, or repair the connection to it; the worker's log has the error; to check", command: "outrider doctor"},
	store.WaitHeld: {cause: "the type is held after its handler has deferred or refused tasks", lasts: true,
		advice: "wait, or repair the cause of the handler's error; to see that error", command: "outrider failures"},
	store.WaitClaimError: {cause: "the database returns an error for the worker's claims", lasts: true,
		advice: "repair the cause of the error in the worker's log; to check the table and the privileges", command: "outrider doctor"},
	store.WaitReload: {cause: "a reload is replacing the worker",
		advice: "wait until the previous worker has stopped claiming; if this lasts, read the worker's log; to check", command: "outrider status"},
	store.WaitIsolation: {cause: "a task that may have caused a crash is running alone",
		advice: "wait a few seconds; if this recurs, find out why the application crashes; to see that task", command: "outrider list --state running"},
	store.WaitContended: {cause: "the claim of another worker has locked a shared limit",
		advice: "wait; if this lasts, end the session that keeps a transaction open; to find it", command: "outrider doctor"},
}

// taskWait is a reason for which the tasks of a type wait, with the worker that has it.
type taskWait struct {
	store.ReportedWait
	by instance
}

// isLimit reports whether the reason is a setting.
func (w taskWait) isLimit() bool {
	_, ok := limitTexts[w.Reason]
	return ok
}

// belongsToType reports whether the setting is one of the type, and not of the worker.
func (w taskWait) belongsToType() bool {
	return w.OfType || w.Reason == store.WaitPriority || w.Reason == store.WaitGroupRate || w.Reason == waitGroupConcurrency
}

// limit returns the key and the value of the setting, such as "rate: 20/m".
func (w taskWait) limit() string { return string(w.Reason) + ": " + w.value() }

// value returns the value of the setting, as the configuration has it.
func (w taskWait) value() string {
	l := w.by.TaskLimits
	concurrency, shared, rate := l.WorkerConcurrency, l.WorkerSharedConcurrency, words.Rate(l.WorkerRate, l.WrittenWorkerRate)
	if w.OfType {
		concurrency, shared, rate = l.Concurrency, l.SharedConcurrency, words.Rate(l.Rate, l.WrittenRate)
	}
	switch w.Reason {
	case store.WaitConcurrency:
		return strconv.Itoa(concurrency)
	case store.WaitSharedConcurrency:
		return strconv.Itoa(shared)
	case store.WaitRate:
		return rate
	case store.WaitInstanceRate:
		return words.Rate(l.InstanceRate, l.WrittenInstanceRate)
	case store.WaitGroupRate:
		return words.Rate(l.GroupRate, l.WrittenGroupRate)
	case store.WaitCost:
		return words.Rate(l.WorkerCostRate, l.WrittenCostRate)
	case store.WaitEvery:
		return words.Setting(l.Every)
	case store.WaitPriority:
		return strconv.Itoa(l.Priority)
	case waitGroupConcurrency:
		return strconv.Itoa(l.GroupConcurrency)
	case waitPoll:
		return words.Setting(w.by.state.Poll)
	}
	return ""
}

// key returns the name under which the operator finds the setting. A worker from task.New has no configuration file.
func (w taskWait) key() string {
	if w.by.name == "" {
		return limitTexts[w.Reason].field
	}
	return string(w.Reason)
}

// owner returns the type or the worker that has the setting.
func (w taskWait) owner() string {
	switch {
	case w.belongsToType():
		return "type " + w.by.Type
	case w.by.name == "":
		return "the worker's task.Config"
	}
	return "worker " + w.by.name
}

// action advises the change of the setting that lets more tasks start.
func (w taskWait) action() string {
	action := fmt.Sprintf("%s %s of %s", limitTexts[w.Reason].change, w.key(), w.owner())
	if w.Reason != store.WaitPriority {
		return action
	}
	var shared []string
	for _, limit := range []struct {
		reason store.WaitReason
		isSet  bool
	}{
		{store.WaitRate, w.by.WorkerRate > 0},
		{store.WaitCost, w.by.WorkerCostRate > 0},
		{store.WaitSharedConcurrency, w.by.WorkerSharedConcurrency > 0},
		{store.WaitInstanceRate, w.by.InstanceRate > 0},
		{store.WaitConcurrency, true},
	} {
		if limit.isSet {
			shared = append(shared, taskWait{store.ReportedWait{Reason: limit.reason}, w.by}.key())
		}
	}
	return fmt.Sprintf("%s, or the %s of %s", action, strings.Join(shared, " or "), taskWait{by: w.by}.owner())
}

// describeObstacle completes a finding for a reason that is not a setting. subject is the start of the message.
func (w taskWait) describeObstacle(f Finding, subject string) Finding {
	text, known := obstacleTexts[w.Reason]
	if !known {
		text = obstacleText{cause: fmt.Sprintf("the worker reports the reason %q, which this version does not know", w.Reason),
			advice: "use the command of the worker's version; to see that version", command: "outrider status"}
	}
	f.Code = "worker-waiting"
	f.Message = subject + " because " + text.cause
	return f.remedy(text.advice, text.command)
}

// describeLimit completes a finding for a reason that is a setting. subject is the start of the message.
func (w taskWait) describeLimit(f Finding, subject string) Finding {
	text := limitTexts[w.Reason]
	f.Code = "limit-reached"
	f.Limit = w.limit()
	switch w.Reason {
	case store.WaitEvery, waitPoll: // these keys would read as ordinary words
		f.Message = fmt.Sprintf("%s on the setting %s %s", subject, f.Limit, text.scope)
	case store.WaitPriority:
		f.Message = fmt.Sprintf("%s with %s, %s", subject, f.Limit, text.scope)
	case waitGroupConcurrency:
		f.Message = fmt.Sprintf("%s on %s %s %q", subject, f.Limit, text.scope, f.Group)
	default:
		f.Message = fmt.Sprintf("%s on %s %s", subject, f.Limit, text.scope)
	}
	return f.remedy(w.action()+text.more, "outrider list --state pending")
}
