package adopt

import (
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// workerNeeds is what inference has found out about a task table, for planChanges.
type workerNeeds struct {
	wanted    bool        // a worker is to process the rows
	newStatus bool        // the table has no status column that can take a worker's values
	marks     []exclusion // the columns for claims and failures that the new status replaces
}

// resemblesTasks reports whether rows record attempts and claims, and have no room for a message.
func (in *inference) resemblesTasks() bool {
	message := func(c rowstore.Column) bool { return isLarge(c) && !outcome.MatchString(c.Name) }
	claim := func(c rowstore.Column) bool {
		return claimedAtRole.names(c.Name) && in.evidence.recordsClaim(c, in.mapping.Status, false)
	}
	return !in.report.HasMessages() && len(in.evidence.counters) > 0 && slices.ContainsFunc(in.table.Columns, claim) && !slices.ContainsFunc(in.picker.unused(), message)
}

// inferRunningStatus gives a task table a status for running tasks.
func (in *inference) inferRunningStatus() {
	s := in.mapping.Status
	in.worker.wanted = in.report.Tasks || s != nil && s.Publishing == "" && in.report.Preset == "" && in.resemblesTasks()
	if in.worker.newStatus = in.worker.wanted && s == nil; in.worker.wanted {
		in.requireStatus("status.publishing", "Which status do running tasks have?", mayBePending, "processing", "running", "busy")
	}
}

// inferFailedStatus gives a task table a status for tasks that have no attempts left.
func (in *inference) inferFailedStatus() {
	if in.worker.wanted = in.worker.wanted || in.report.holdsTasks(); in.worker.wanted {
		in.requireStatus("status.failed", "Which status do tasks have that are no longer retried?", mayBeFailed, "failed", "dead")
	}
}

// requireStatus maps a new value for a state that has none. It also asks if the application may have
// its own value, because it may fail to read another one, and its abandoned tasks would never run.
func (in *inference) requireStatus(key, text string, fits func(string) bool, names ...string) {
	r, s := in.report, in.mapping.Status
	if in.worker.newStatus || settingOf(key).scalar(in.mapping) != "" {
		return
	}
	r.questions = slices.DeleteFunc(r.questions, func(q Question) bool { return q.Key == key }) // its choices are those of a relay
	q := Question{Key: key, Text: text}
	listed := in.table.ListedValues(s.Column)
	known := slices.Concat(in.table.Values(s.Column), listed, in.table.CheckValues(s.Column))
	for _, value := range known {
		if simpleValue.MatchString(value) && fits(value) && !in.namesStatus(s, value) && len(q.Choices) < maxStates {
			q.offer(Choice{Answer: yamlValue(value)})
		}
	}
	value, ask := in.newStatusValue(known, names), in.draft.open(key) && len(q.Choices) > 0
	switch {
	case value != "":
		if len(q.Choices) == 0 {
			q.Default = yamlValue(value)
		}
		q.offer(Choice{Answer: yamlValue(value), Label: "a new value, which the application must be able to read"})
		*settingOf(key).status(s), in.draft.reasons[key] = value, "a new value, which the application must be able to read"
		// A scheduler that records its claims has a status for them, even if no task is running now.
		ask = ask || key == "status.publishing" && listed == nil && in.evidence.columnFor(claimedAtRole) != ""
	case ask:
		q.offer(Choice{Answer: None, Label: "add a status column", inFile: "answer this on a terminal, to get the statements"})
	default:
		in.worker.newStatus = true
	}
	if ask {
		in.draft.ask(q)
	}
}

// newStatusValue returns an unused value in the style of the others, or "" if the status column cannot take one.
func (in *inference) newStatusValue(known, names []string) string {
	s := in.mapping.Status
	c, used := in.table.Column(s.Column), slices.Concat(known, in.mapping.AlsoPending, []string{s.Pending, s.Publishing, s.Published, s.Failed})
	switch _, extends := in.extendStatus(); {
	case !extends:
	case isNumber(c) && statusRole.names(c.Name): // in a flag, any other number would mean "done"
		largest := 0
		for _, value := range used {
			n, _ := strconv.Atoi(value)
			largest = max(largest, n)
		}
		return strconv.Itoa(largest + 1)
	case isText(c) && len(s.Pending) != 1 && s.Pending != "false":
		for _, name := range names {
			if (c.Length == 0 || len(name) <= c.Length) && !slices.ContainsFunc(used, func(value string) bool { return strings.EqualFold(value, name) }) {
				return spellLike(name, s.Pending)
			}
		}
	}
	return ""
}

// replaceMark reports whether the new status takes over from a column that marks claims or failures.
// The column stays in except until planChanges, so that its rows do not count as pending.
func (in *inference) replaceMark(x exclusion) bool {
	if !in.worker.newStatus || !x.usable() || !x.claim && !nameHas(x.Name, "fail") {
		return false
	}
	in.worker.marks, in.mapping.Except = append(in.worker.marks, x), append(in.mapping.Except, x.Name)
	if x.claim && x.Is("time") && in.mapping.ClaimedAt == "" {
		in.set("claimed_at", x.Name, "the worker writes the claim time")
	}
	return true
}

// keepFinishedRows excludes the rows that the previous scheduler finishes after the new status was filled in.
func (in *inference) keepFinishedRows() {
	t := in.mapping
	column, _ := in.evidence.marker()
	if !in.worker.newStatus || column == "" || mentions(t.Where, column) || in.report.asksForMarker() || t.Status != nil && t.Status.Pending == "" {
		return
	}
	unfinished := in.evidence.pendingSQL()
	if s := t.Status; s != nil {
		values := slices.Concat([]string{s.Pending, s.Publishing, s.Failed}, t.AlsoPending)
		unfinished = in.evidence.hasStatus(slices.DeleteFunc(values, func(value string) bool { return value == "" })...)
	}
	if t.Where == "" {
		in.draft.reasons["where"] = "a row that " + column + " marks as finished does not run, whatever its new status is"
	}
	t.Where = bothConditions(t.Where, unfinished)
}
