package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

var (
	// thingForm is the id of something else: order_id, websiteId.
	thingForm = regexp.MustCompile(`^(.+?)(?:_id|_ID|Id)$`)
	// keyForm is what else people call such a thing by: shipment_ref, invoiceNo.
	keyForm = regexp.MustCompile(`_(?i:id|uuid|ref|reference|no|nr|num|number|key|code)$|[a-z](?:Id|ID|Uuid|UUID|Ref|Reference|No|Nr|Num|Number|Key|Code)$`)
	// passing are ids of what happens to an event, not of what it is of.
	passing = regexp.MustCompile(`(?i)event|message|correlation|causation|conversation|trace|span|transaction|request|session|tenant|schema|parent|process|instance|worker|workflow|job|batch|lock|claim`)
	// outcome is in the names of texts that are written when a row was worked on.
	outcome = regexp.MustCompile(`(?i)err|fail|result|reason|note|comment|log|trace`)
)

// inferThing takes for what an event is of the one id of something else that there is, where
// no column is called so.
func (l *look) inferThing() {
	t := &l.Table
	if t.AggregateID != "" || t.Key != "" {
		return
	}
	var found []rowstore.Column
	for _, c := range l.columns {
		if thingForm.MatchString(c.Name) && !passing.MatchString(c.Name) && !l.used[c.Name] && (isNumber(c) || isID(c)) {
			found = append(found, c)
		}
	}
	why := "the only column that refers to another entity"
	if named := prefer(found, func(c rowstore.Column) bool {
		return strings.HasPrefix(plain(l.bare), strings.TrimSuffix(plain(c.Name), "id"))
	}); len(found) > 1 && len(named) == 1 {
		found, why = named, "refers to the entity that the table is named after"
	}
	if len(found) > 1 {
		why = "the only unique column that refers to another entity"
		found = slices.DeleteFunc(found, func(c rowstore.Column) bool { return !c.Unique })
	}
	if len(found) != 1 {
		return
	}
	t.AggregateID = found[0].Name
	l.used[t.AggregateID] = true
	l.note("aggregate_id", t.AggregateID, why)
	if t.AggregateType == "" {
		t.AggregateType = "=" + strings.ToLower(thingForm.FindStringSubmatch(t.AggregateID)[1])
		l.note("aggregate_type", t.AggregateType, "a constant, derived from the name "+t.AggregateID)
	}
}

// maybeKeys names columns that nothing else is, and that could say which events belong together.
func (l *look) maybeKeys() string {
	var names []string
	for _, c := range l.columns {
		if keyForm.MatchString(c.Name) && !passing.MatchString(c.Name) && !l.used[c.Name] && (isNumber(c) || isID(c)) {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	order := ""
	if len(l.Table.Order) > 0 {
		order = " and order: " + flowList(l.Table.Order...)
	}
	return "; if " + strings.Join(names, " or ") + " groups related events, replace this line with key: COLUMN" + order
}

// findTasks looks for rows that ask for work rather than have something to send.
func (l *look) findTasks() {
	t := &l.Table
	if lib := known(l.columns); lib.jobs {
		l.found("jobs", "the rows are "+lib.name+" jobs; the relay would send them to a destination and mark them as done without running them",
			"columns: "+l.names(), "adopt this table only if the consumer runs the jobs")
		return
	}
	if l.Tasks || t.NoPayload || t.Payload != "" || !l.given && l.HasMessages() {
		return
	}
	const what = "a relay would send empty messages and mark the rows as delivered"
	if l.Tasks = l.holdsTasks(); !l.Tasks {
		l.found("no-payload", "no payload column was recognized; "+what, "columns: "+l.names(), "set payload to the column that holds the message, or no_payload: true to send empty messages; if the rows are tasks, see docs/guides/tasks.md")
		return
	}
	fix := "process them with a workers section or the Go package task, not with a destination; see docs/guides/tasks.md"
	if t.Status.Failed == "" || t.ClaimedAt == "" {
		fix += "; the mapping must include status.failed and claimed_at"
	}
	l.found("tasks", "the rows are tasks, not messages; "+what, "no payload or event type among the columns "+l.names(), fix)
}

// holdsTasks reports whether rows are claimed and retried but have no message to send.
func (l *look) holdsTasks() bool {
	return !l.HasMessages() && l.marksClaims() && l.Table.Attempts != ""
}

// taskNotes are notes for package task.
func (l *look) taskNotes() []string {
	t := &l.Table
	note := "Claims are not renewed, so a task must finish within stuck_after."
	if t.ClaimedBy != "" {
		note = "While a task runs, the worker renews " + t.ClaimedAt + "."
	}
	note += " The worker records the result only if " + cmp.Or(t.ClaimedBy, t.Version, t.ClaimedAt, "the status") + " has not changed since the claim."
	if t.NextAttempt == "" && t.ClaimedAt != "" {
		note += " The retry delay is measured from " + t.ClaimedAt + "."
	}
	return []string{note}
}
