package config

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/rowstore"
)

// constantOrigin matches the scheme and authority of a URL template that has no fields in them.
var constantOrigin = regexp.MustCompile(`(?i)^https?://[^/?#{}]+([/?#]|$)`)

var taskTypeType = reflect.TypeFor[TaskType]()

// expandShorthand turns the name of a task type into a block. It returns other nodes unchanged.
func expandShorthand(n *node, t reflect.Type) *node {
	if t != taskTypeType || n.kind != scalar {
		return n
	}
	return &node{kind: mapping, position: n.position, entries: []entry{{position: n.position, key: "name", value: n}}}
}

// workers checks the workers. names contains the names of the destinations.
func (k *checker) workers(names map[string]bool) {
	for i := range k.Workers {
		w, path := &k.Workers[i], fmt.Sprintf("workers[%d]", i)
		k.name(path+".name", w.Name, names)
		target := w.Endpoint()
		k.source(path+".source", &target)
		w.Source = target.Source
		target.HTTP.check(k, path+".http", &target)
		k.statusCodes(path+".http.success", w.HTTP.Success, 200, 299)
		k.statusCodes(path+".http.unavailable", w.HTTP.Unavailable, 300, 599)
		if w.Prefetch > 0 && w.Every > 0 && k.sound(path+".prefetch", path+".every") {
			k.bad(path+".prefetch", "cannot be combined with every, which leaves each slot idle after a task; remove one of them")
		}
		k.costs(path, w)
		if w.Backoff != nil && k.sound(path+".retry_delay") {
			k.delays(path+".backoff", w.FirstRetryDelay(), w.Backoff.Cap)
		}
		if w.SLA != nil && k.sound(path+".sla") {
			k.sla(path+".sla", w.SLA)
		}
		if w.Handlers == nil && k.sound(path+".url", path+".http") {
			k.workerURL(path, w)
		}
	}
	if !k.sound("workers", "sources") {
		return
	}
	tasks := taskChecker{k.report, map[[2]string]string{}}
	schedules := scheduleChecker{k.report, map[[2]string]bool{}}
	for i := range k.Workers {
		w, path := &k.Workers[i], fmt.Sprintf("workers[%d]", i)
		var adopted *rowstore.Table
		for _, s := range k.Sources {
			if s.Name == w.Source && s.Capture == "" {
				adopted = s.Table
			}
		}
		w.Timeout, w.Poll = cmp.Or(w.Timeout, defaultTimeout(adopted)), cmp.Or(w.Poll, taskfail.DefaultPoll)
		w.constantDelay = w.constantDelay || adopted != nil || k.setsRetries(path)
		tasks.failureTypes(path, w, adopted != nil)
		tasks.types(path, *w)
		schedules.worker(path, w, adopted != nil)
		if adopted != nil {
			tasks.mapping(path, *w, adopted)
		}
	}
}

func (k *checker) statusCodes(path string, codes []int, low, high int) {
	for _, code := range codes {
		if (code < low || code > high) && k.sound(path) {
			k.bad(path, "contains %d; expected status codes from %d to %d", code, low, high)
		}
	}
}

func (k *checker) workerURL(path string, w *Worker) {
	u, err := url.Parse(constantOrigin.FindString(w.URL.String()))
	switch {
	case err != nil || u.Hostname() == "":
		k.bad(path+".url", "expected an HTTP URL with a fixed host, such as http://127.0.0.1:8080/tasks")
	case httpURLProblem(w.URL) != "":
		k.bad(path+".url", "%s", httpURLProblem(w.URL))
	case portOf(u) != "":
		k.bad(path+".url", "%s", portOf(u))
	case len(w.HTTP.Allow) == 0: // other cases are detected when the worker connects
		if network, ok := privateNetwork(u); ok {
			k.bad(path+".url", `%s is not a public address; to permit it, add http: {allow: ["%s"]}`, u.Hostname(), network)
		}
	}
}

// taskChecker validates the task types that are assigned to workers.
type taskChecker struct {
	*report
	owners map[[2]string]string // the worker of each source and task type
}

// types ensures that each task has one worker.
func (k taskChecker) types(path string, w Worker) {
	if len(w.Types) == 0 && len(k.WorkersOf(w.Source)) > 1 {
		k.bad(path+".types", "is required because source %q has several workers; list the task types of each", w.Source)
	}
	for i, t := range w.Types {
		key := [2]string{w.Source, t.Name}
		switch at := fmt.Sprintf("%s.types[%d]", path, i); {
		case t.Name == "":
			k.bad(at, "has an empty name")
		case k.owners[key] != "":
			k.bad(at, "%q is already listed by worker %q; list each type once", t.Name, k.owners[key])
		case t.Concurrency > w.Concurrency:
			k.bad(at+".concurrency", "is %d; must not exceed the worker's concurrency (%d)", t.Concurrency, w.Concurrency)
		case w.SharedConcurrency > 0 && t.SharedConcurrency > w.SharedConcurrency:
			k.bad(at+".shared_concurrency", "is %d; must not exceed the worker's shared_concurrency (%d)", t.SharedConcurrency, w.SharedConcurrency)
		}
		k.owners[key] = w.Name
	}
}

// mapping checks a worker's settings against an adopted table.
func (k taskChecker) mapping(path string, w Worker, table *rowstore.Table) {
	const needsGroups = "requires outbox_tasks, because an adopted table stores no groups"
	checkTimeout := func(path string, timeout time.Duration) {
		if _, given := k.at[path]; given && table.ClaimedBy == "" && timeout >= table.StuckAfter {
			k.bad(path, "is %v; must be shorter than the table's stuck_after (%v), because a claim cannot be renewed without claimed_by", timeout, table.StuckAfter)
		}
	}
	checkTimeout(path+".timeout", w.Timeout)
	constant, isConstant := strings.CutPrefix(table.Type, "=")
	for i, t := range w.Types {
		at := fmt.Sprintf("%s.types[%d]", path, i)
		checkTimeout(at+".timeout", t.Timeout)
		if t.GroupConcurrency > 0 {
			k.bad(at+".group_concurrency", needsGroups)
		}
		if t.GroupRate.PerSecond > 0 {
			k.bad(at+".group_rate", needsGroups)
		}
		if (isConstant || table.Type == "") && t.Name != constant {
			k.bad(at, "matches no task, because every row has the type %q; remove types, or map a column as table.type, or set it to %q", constant, "="+t.Name)
		}
	}
}

// sourceUses requires a use for each source, and selects the task table of those without destinations.
func (k *checker) sourceUses(hasDestination map[string]bool) {
	if !k.sound("destinations", "workers") {
		return
	}
	cleansTasks := func(s Source) bool { return s.Table == nil && s.Retention != nil && s.Retention.Tasks != nil }
	cleansInbox := func(s Source) bool { return s.Table == nil && s.Capture == "" && s.InboxPeriod() > 0 }
	if len(k.Destinations)+len(k.Workers) == 0 && !slices.ContainsFunc(k.Sources, cleansTasks) && !slices.ContainsFunc(k.Sources, cleansInbox) {
		k.bad("destinations", "is required, unless the file has workers")
		return
	}
	for i := range k.Sources {
		s, path := &k.Sources[i], fmt.Sprintf("sources[%d]", i)
		switch hasWorker := len(k.WorkersOf(s.Name)) > 0; {
		case !k.sound("sources") || !nameForm.MatchString(s.Name):
		case hasDestination[s.Name] && hasWorker && s.Table != nil && s.Capture == "":
			k.bad(path+".table", "is used by a destination and by a worker, which would compete for its rows; keep one of them, or move the tasks to another table and source")
		case hasDestination[s.Name]:
			if t := cmp.Or(s.Table, s.Captured); t != nil && t.TaskOnlyKey() != "" {
				k.bad(path+".table."+t.TaskOnlyKey(), "applies only to tasks, but a destination uses this source; remove the key, or use a worker instead")
			}
		case hasWorker || cleansTasks(*s):
			k.selectTaskTable(path, s)
		case cleansInbox(*s):
			k.selectInbox(path, s)
		default:
			k.bad(path+".name", "no destination uses this source; set source: %q in a destination or worker, or remove the source", s.Name)
		}
	}
}

func (k *checker) selectTaskTable(path string, s *Source) {
	if r := s.Retention; r != nil && r.CoversEvents() && (s.Table == nil || r.Tasks != nil) {
		k.bad(path+".retention", "has periods for events, but the source has no destination; set the periods under retention.tasks")
	}
	if s.Capture != "" {
		k.bad(path+".capture", "requires a destination; workers poll their table, so remove capture")
	}
	k.refuseHeartbeat(path, s)
	if s.Table == nil {
		s.OfTasks()
	} else {
		s.Table.Workers, s.Table.RetryDelays = true, retryDelays(k.WorkersOf(s.Name))
	}
	s.tasksOnly = true
	if t := s.Table; t.Status == nil || slices.Contains([]string{t.Status.Publishing, t.Status.Failed, t.ClaimedAt, t.Attempts}, "") {
		k.bad(path+".table", "must map status.publishing, status.failed, claimed_at and attempts for a worker; outrider adopt --tasks prints the statements that add them")
	}
}

func (k *checker) refuseHeartbeat(path string, s *Source) {
	if s.Heartbeat != nil {
		k.bad(path+".heartbeat", "requires a destination; remove heartbeat")
		s.Heartbeat = nil // report it once
	}
}
