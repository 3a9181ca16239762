package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxCausePages bounds the search of waiting events. Other states get one page, unless a hold lacks its error.
	maxCausePages = 5
	// maxCauses is the most causes that are reported for one destination.
	maxCauses = 10
	// shortWait exceeds the default delays during an outage.
	shortWait = 30 * time.Second
)

// CausesRequest selects the causes to report.
type CausesRequest struct {
	// Destination is empty for all destinations.
	Destination string `json:"destination,omitempty"`
}

// CauseReport has the current errors of the events that will be sent again.
type CauseReport struct {
	// Causes has up to ten for each destination. The one with the most events is first, and those that are not failures are last.
	Causes []Cause `json:"causes"`
	// TaskTypes has, for each type of failing tasks, the indexes of its errors in Causes.
	TaskTypes map[string][]int `json:"task_types,omitempty"`
	// Unknown lists the destinations that may be failing with an error that cannot be read.
	Unknown []UnknownCause `json:"unknown_causes,omitempty"`
	// Unserved has a finding for each type of pending tasks that no worker runs.
	Unserved []Finding `json:"unserved,omitempty"`
	// Interrupted reports the tasks that wait because of a shutdown or a handler that still runs. These are not failures.
	Interrupted []Finding `json:"interrupted,omitempty"`
	// Starved reports the due tasks of an adopted table that wait behind all new tasks. Causes omits their errors.
	Starved []Finding `json:"starved,omitempty"`
	// Delivering lists the destinations that have recently delivered more than is in flight, but less than is pending.
	Delivering []string `json:"delivering,omitempty"`
	// Limits has what undelivered events or tasks wait for, whether or not they are late. For tasks, it also
	// has the workers' other reasons, such as an outage.
	Limits []Finding `json:"limits,omitempty"`
	// Unmeasured is why Limits can be incomplete, with the remedy.
	Unmeasured string `json:"unmeasured,omitempty"`
	// NoWorker reports that no worker is running, so the tasks of Causes are not retried.
	NoWorker bool `json:"no_worker,omitempty"`

	tasks *taskWaits
}

// Cause is an error that delays events. FAILED events are not included; see Queries.Failures.
type Cause struct {
	Destination string `json:"destination"`
	Class       string `json:"class,omitempty"`
	// Error has no HTTP response body.
	Error string `json:"error"`
	// Detail is the start of one task's error with the handler's response, as far as the caller
	// may read it. Tasks with the same Error have a Cause for each distinct response.
	Detail string `json:"detail,omitempty"`
	// Events counts the events that failed last with this error. During an Outage, it
	// includes those that were not tried.
	Events store.Count `json:"events"`
	// Unsent counts those of the Events that were deferred or not tried, because others had this error. It is 0 for tasks.
	Unsent int64 `json:"unsent,omitempty"`
	// Scope names up to three types of the failing events, and counts the Unsent ones. It is empty for tasks.
	Scope string `json:"scope,omitempty"`
	// OthersAccepted reports that the destination has accepted an event since the error began, and
	// within about a minute. It needs samples, and is false for tasks.
	OthersAccepted bool `json:"others_accepted,omitempty"`
	// Ended reports a failure to connect that is older than the endpoint's latest success, and so
	// needs no repair. It needs samples.
	Ended bool `json:"ended,omitempty"`
	// Queued reports tasks whose retries are due and wait for the limit in Advice, while other tasks
	// have succeeded since this error. It needs samples.
	Queued bool `json:"queued,omitempty"`
	// Waiting counts those whose next attempt is not due yet. Service.RetryWaiting makes them due.
	Waiting int64 `json:"waiting"`
	// Backoff reports that some of them use attempts, or wait for more than 30 seconds.
	// Otherwise delivery resumes soon after a repair.
	Backoff bool `json:"backoff,omitempty"`
	// InFlight counts those that a relay retries in memory.
	InFlight int64 `json:"in_flight"`
	// Outage reports that the error has opened a circuit breaker.
	Outage bool `json:"outage,omitempty"`
	// Since is the earliest known occurrence, and Seconds the time that has passed since.
	// Unless SinceExact is set, no running process has recorded the start, which can be earlier.
	Since      time.Time `json:"since,omitzero"`
	Seconds    float64   `json:"seconds,omitempty"`
	SinceExact bool      `json:"since_exact,omitempty"`
	LastSeen   time.Time `json:"last_seen,omitzero"`
	// Until is when the last of the Waiting events is due.
	Until time.Time `json:"until,omitzero"`
	// Relay names the relays that report the error, if others do not.
	Relay string `json:"relay,omitempty"`
	// Row is an example, or empty.
	Row    string `json:"row,omitempty"`
	Advice Advice `json:"advice"`
	// Text describes the cause in one line.
	Text string `json:"text"`
	// Where is a filter that selects at least these events.
	Where string `json:"where"`

	id, hint string
	mixed    bool         // some unsent events have another class
	key      string       // what its stored errors have in common
	due      *store.Entry // a task whose retry is due
	types    *[]string    // of the stored and example rows that were sent; a pointer keeps Cause comparable
}

// IsFailure reports whether a cause needs a repair. It is false if the error is past, or is only the relay's max_per_second.
func (c Cause) IsFailure() bool { return !c.Ended && !c.Queued && !c.onlyPaced() }

// Failing reports whether any cause is a failure.
func (r CauseReport) Failing() bool { return slices.ContainsFunc(r.Causes, Cause.IsFailure) }

func (c Cause) onlyPaced() bool {
	return sink.Class(c.Class) == sink.ClassThrottled && strings.HasPrefix(c.Error, cause.RateLimit) && c.Detail == ""
}

func (c Cause) shownError() string { return cmp.Or(c.Detail, c.Error) }

// causeKey returns the Cause.key of an entry's error, and for a task its Cause.Detail.
func (c ServiceConfig) causeKey(e *store.Entry, hideResponse bool) (key, detail string) {
	if e.Task == nil {
		return cause.ID(e.Message), ""
	}
	message := c.Redact(handlerError(e.Class, e.Message, hideResponse))
	return cause.Pattern(message), cause.Detail(message)
}

// onlyType is empty if the rows have several types, or none is known.
func (c Cause) onlyType() string {
	if c.types == nil || len(*c.types) != 1 {
		return ""
	}
	return (*c.types)[0]
}

// UnknownCause explains why the errors of a destination's undelivered events are not known.
type UnknownCause struct {
	Destination string `json:"destination"`
	Reason      string `json:"reason"`
	Fix         string `json:"fix"`
}

// Causes reports why events are not delivered now. It combines the last errors of waiting
// events with those that running relays and workers have recorded in the ops tables.
func (q *Queries) Causes(ctx context.Context, r CausesRequest) (CauseReport, error) {
	if err := q.checkDestination(ctx, r.Destination); err != nil {
		return CauseReport{}, err
	}
	status, err := q.cfg.store.Status(ctx)
	if err != nil {
		return CauseReport{}, err
	}
	return q.CausesOf(ctx, status, r)
}

// CausesOf is like Causes, for a caller that has already read the store's status.
func (q *Queries) CausesOf(ctx context.Context, status store.Status, r CausesRequest) (CauseReport, error) {
	report := CauseReport{Causes: []Cause{}}
	var processes *processReports
	var running []process
	var settings settingsInUse
	for _, d := range status.Destinations {
		if undeliveredEvents(d) == 0 || r.Destination != "" && r.Destination != d.Name {
			continue
		}
		if processes == nil {
			processes = q.readProcessReports(ctx)
			running, _ = q.service.processes(ctx, status.Relays) // processes.err has the cause of an error
			settings = q.settingsOf(status, running)
		}
		c := causeCollector{queries: q, backlog: d, tasks: q.cfg.Tasks || status.Workers, now: processes.now,
			hidesResponses: q.cfg.hidesResponses(ctx), settings: settings, reporters: map[*Cause][]string{}}
		err := c.addStored(ctx)
		if err == nil {
			err = c.addReported(ctx, processes)
		}
		var limits []Finding
		report.Unmeasured = processes.unmeasured()
		if c.tasks {
			report.tasks = c.newTaskWaits(ctx, newReportedWorkers(running, processes, d.Name))
			limits = report.tasks.findings(c.pending, c.partial)
			if report.tasks.workers.reportWaits() {
				report.Unmeasured = ""
			}
		} else if err == nil {
			limits, err = c.eventLimits(ctx, processes.waits(d.Name))
		}
		causes := c.finish(processes, report.tasks)
		limits = c.withAgeFinding(limits, processes, status.ClockAdvice)
		report.Limits = append(report.Limits, convertAll(limits, Finding.completed)...)
		if err != nil {
			return CauseReport{Causes: []Cause{}}, fmt.Errorf("find the current errors of destination %s: %w", d.Name, err)
		}
		report.Causes = append(report.Causes, causes...)
		report.Unserved = append(report.Unserved, c.unservedFindings()...)
		report.Interrupted = append(report.Interrupted, c.interruptionFindings()...)
		report.Starved = append(report.Starved, c.starvedFindings()...)
		var published int64
		for _, s := range processes.samples {
			published += s.Destinations[d.Name].Published
		}
		if published > d.Publishing.N && published < d.Pending.N {
			report.Delivering = append(report.Delivering, d.Name)
		}
		if unknown, ok := c.unknown(ctx, processes, report.Limits); ok {
			report.Unknown = append(report.Unknown, unknown)
		}
	}
	slices.SortStableFunc(report.Causes, largerCause)
	if report.tasks != nil {
		report.TaskTypes = indexByType(report.Causes)
		report.NoWorker = len(report.Causes) > 0 && q.lacksWorker(ctx, status, processes)
	}
	return report, nil
}

func indexByType(causes []Cause) map[string][]int {
	index := map[string][]int{}
	for i, c := range causes {
		if c.types == nil {
			continue
		}
		for _, name := range *c.types {
			index[name] = append(index[name], i)
		}
	}
	return index
}

// ofType returns the index of the most common error that can delay the tasks of a type, or -1.
// An empty type stands for all.
func (r CauseReport) ofType(taskType string) int {
	for i, c := range r.Causes {
		// An outage includes tasks that were not tried, and TaskTypes is empty if no error has known types.
		if !c.Queued && (c.Outage || len(r.TaskTypes) == 0 || taskType == "" || slices.Contains(r.TaskTypes[taskType], i)) {
			return i
		}
	}
	return -1
}

func largerCause(a, b Cause) int {
	switch {
	case a.IsFailure() == b.IsFailure():
		return cmp.Compare(b.Events.N, a.Events.N)
	case b.IsFailure():
		return 1
	}
	return -1
}

// causeCollector finds the causes of one destination.
type causeCollector struct {
	queries *Queries
	backlog store.DestinationStatus
	tasks   bool
	now     time.Time // by the database's clock

	hidesResponses bool

	causes  []*Cause
	stored  map[[2]string]*Cause // by class and key
	unsent  []store.Entry        // the events that have the error of another
	partial bool                 // the search ended early

	settings  settingsInUse
	reporters map[*Cause][]string // the relays that have sampled a cause
	unserved  []store.Entry       // pending tasks that no worker runs

	pending, running []store.Entry // the other tasks
	interrupted      []store.Entry // those that are not running, and whose errors are interruptions
}

// addStored groups the errors that the store has recorded with undelivered events.
func (c *causeCollector) addStored(ctx context.Context) error {
	c.stored = map[[2]string]*Cause{}
	d := c.backlog
	type stateSearch struct {
		states []store.State
		wanted bool
		pages  int
	}
	waitingPages := maxCausePages
	if c.queries.cfg.mapped() && !c.tasks { // each page of an adopted table takes about 20 round trips
		waitingPages = 1
	}
	searches := []stateSearch{
		{[]store.State{store.Waiting}, d.Waiting.N > 0, waitingPages},
		{[]store.State{store.InHand}, d.Publishing.N > 0 && (d.OldestPending == 0 || d.OldestPending > time.Second), 1},
		{[]store.State{store.Pending}, d.Pending.N > 0 && c.tasks, 1}, // a task is pending again when its retry is due
	}
	if c.tasks && undeliveredEvents(d) < store.MaxRows { // separate searches can miss a task that changes its state
		searches = []stateSearch{{[]store.State{store.Waiting, store.InHand, store.Pending}, true, 1}}
	}
	for _, search := range searches {
		p := store.ScanParams{Destination: d.Name, States: search.states, Limit: store.MaxRows}
		if search.states[0] == store.Pending {
			p.Rows = firstTasks(d, store.Pending)
			c.partial = c.partial || len(p.Rows) > 0 && int64(len(p.Rows)) < d.Pending.N
		}
		for pages := 0; search.wanted && (pages < search.pages || pages < maxCausePages && c.hasUnexplainedHold()); pages++ {
			page, err := c.queries.scan(ctx, p)
			if err != nil {
				return err
			}
			c.now, p.After, search.wanted = page.Now, page.Next, page.Next != ""
			for i := range page.Events {
				c.addEntry(&page.Events[i].Entry)
			}
		}
		c.partial = c.partial || search.wanted
	}
	for _, e := range c.unsent { // their class can differ from that of the events that were sent
		group := c.causeFor(e.Class, e.Message, "")
		group.Unsent++
		group.add(&e, c.now)
	}
	return nil
}

// hasUnexplainedHold reports whether a type is held, and none of its deferred tasks has been found.
func (c *causeCollector) hasUnexplainedHold() bool {
	for name := range c.backlog.HeldTypes {
		if !slices.ContainsFunc(c.causes, func(g *Cause) bool { return g.Class == cause.Deferred && slices.Contains(*g.types, name) }) {
			return true
		}
	}
	return false
}

// hasError is false for an event that waits for another reason, such as a shutdown.
func hasError(e *store.Entry) bool {
	class := sink.Class(e.Class)
	redriven := e.State == store.Pending && e.Attempts == 0 && e.LastFailure.IsZero() // its row keeps the previous error
	snoozedSince := snoozes(e) && e.Class != cause.Deferred                           // a snooze erases an earlier deferral
	return e.Message != "" && !redriven && !snoozedSince && class != sink.ClassStopped && class != sink.ClassHeld && cause.Interruption(e.Class, e.Message) == "" &&
		(e.Class != cause.Deferred || !strings.HasPrefix(e.Message, cause.Snoozed))
}

func (c *causeCollector) addEntry(e *store.Entry) {
	if e.State == store.Pending && !c.settings.serves(e.Type) {
		c.unserved = append(c.unserved, *e)
		return
	}
	if e.Task != nil && e.State == store.Pending {
		c.pending = append(c.pending, *e)
	} else if e.Task != nil && e.State == store.InHand {
		c.running = append(c.running, *e)
	}
	if e.Task != nil && e.State != store.InHand && cause.Interruption(e.Class, e.Message) != "" {
		c.interrupted = append(c.interrupted, *e)
	}
	if !hasError(e) || starves(e, c.backlog, c.settings) {
		return
	}
	if !c.tasks && cause.IsUnsent(e.Message) {
		c.unsent = append(c.unsent, *e)
		return
	}
	common, detail := c.queries.cfg.causeKey(e, c.hidesResponses)
	key := [2]string{e.Class, common}
	group := c.stored[key]
	if group == nil {
		group = &Cause{Class: e.Class, Error: cause.Summary(e.Message), Detail: detail, id: cause.ID(e.Message), key: common}
		c.stored[key], c.causes = group, append(c.causes, group)
	}
	group.addType(e.Type)
	group.add(e, c.now)
}

func (c *Cause) add(e *store.Entry, now time.Time) {
	c.Events.N++
	c.Row = cmp.Or(c.Row, e.Row)
	c.mixed = c.mixed || e.Class != c.Class
	if e.State == store.Waiting && e.DueIn > 0 {
		c.Waiting++
		if due := jsonTime(now.Add(e.DueIn)); due.After(c.Until) {
			c.Until = due
		}
		c.Backoff = c.Backoff || e.Attempts > 0 || e.DueIn > shortWait
	}
	if c.due == nil && e.Task != nil && e.State == store.Pending {
		c.due = e
	}
	c.occurred(e.LastFailure, e.LastFailure)
}

// occurred extends the period of a cause. A zero time is unknown.
func (c *Cause) occurred(first, last time.Time) {
	if !first.IsZero() && (c.Since.IsZero() || first.Before(c.Since)) {
		c.Since = jsonTime(first)
	}
	if last.After(c.LastSeen) {
		c.LastSeen = jsonTime(last)
	}
}

func (c *causeCollector) finish(processes *processReports, limits *taskWaits) []Cause {
	all := convertAll(c.causes, func(group *Cause) Cause {
		out := *group
		out.Destination, out.Events.Estimate = c.backlog.Name, out.Events.Estimate || c.partial
		out.Events.N = min(out.Events.N, undeliveredEvents(c.backlog)) // the sources were read at different times
		if !out.Since.IsZero() {
			out.Seconds = max(0, c.now.Sub(out.Since)).Seconds()
		}
		if !c.tasks {
			out.Unsent = max(0, out.Events.N-group.Failing().N)
			out.Scope = out.scope()
			out.OthersAccepted = processes.acceptsOthers(out, c.reporters[group])
		}
		out.Ended = c.settings.hasOneEndpoint(out.Destination) && processes.hasReconnected(out, c.reporters[group])
		out.Error = c.queries.cfg.Redact(out.Error)
		out.Advice = c.settings.locate(causeAdvice(out, c.queries.emptyTask()), out.Destination, out.onlyType())
		if advice, ok := limits.queuedAdvice(out, processes); ok {
			out.Queued, out.Advice = true, advice
		}
		out.Text = out.subject(c.tasks) + ": " + cause.Describe(out.Class, out.shownError())
		if c.tasks && out.onlyType() != "" {
			out.Advice.Text += " The tasks have the type " + out.onlyType() + "."
		}
		relays := slices.Compact(slices.Sorted(slices.Values(c.reporters[group])))
		if len(relays) > 0 && !slices.Contains(relays, "") && len(relays) < processes.serving(out.Destination) && out.Advice.Category != "data" {
			out.Relay = strings.Join(relays, ", ")
			out.Advice.Text += " Only some relays report this error: " + out.Relay + "."
		}
		if out.Backoff {
			out.Advice.Text += " The last of them is due again " + words.Relative(out.Until) + "."
		}
		out.Where = "state:pending,waiting,publishing " + filter.Term("destination", out.Destination)
		if out.InFlight == 0 && !out.Outage && !out.mixed {
			out.Where += " " + filter.Term("class", out.Class)
		}
		return out
	})
	slices.SortStableFunc(all, largerCause)
	return all[:min(len(all), maxCauses)]
}

// unservedFindings reports the pending tasks that no worker runs, by type.
func (c *causeCollector) unservedFindings() (findings []Finding) {
	counts := map[string]int64{}
	for _, e := range c.unserved {
		if counts[e.Type]++; counts[e.Type] == 1 {
			findings = append(findings, Finding{Code: "type-unserved", Destination: c.backlog.Name, Type: e.Type, Since: jsonTime(e.WaitingSince())})
		}
	}
	for i, f := range findings {
		f.Message = rowsText(store.Count{N: counts[f.Type], Estimate: c.partial}, "", true, "has", "have") + " the type " + f.Type + ", which no known worker lists"
		findings[i] = f.remedy("add the type to a worker's types, or deploy its handler; to see the tasks",
			"outrider list"+commandOption("where", "state:pending "+filter.Term("type", f.Type))).completed()
	}
	return findings[:min(len(findings), maxCauses)]
}

// subject returns a text such as "3 events for billing (InvoicePaid) have been failing for 2m05s".
func (c Cause) subject(tasks bool) string {
	if c.Ended {
		return rowsText(c.Events, c.Destination, tasks, "waits", "wait") + " for a retry after an outage that has ended"
	}
	if c.Queued {
		return rowsText(c.Events, c.Destination, tasks, "waits", "wait") + " on " + c.Advice.Limit + " for a retry after an earlier error"
	}
	if c.onlyPaced() {
		return rowsText(c.Events, c.Destination, tasks, "waits", "wait") + " on max_per_second"
	}
	singular, plural, rest := "is failing", "are failing", ""
	if c.Seconds >= 1 {
		singular, plural, rest = "has been failing", "have been failing", " for "
		if !c.SinceExact {
			rest += "at least "
		}
		rest += words.Age(secondsToDuration(c.Seconds))
	}
	if c.OthersAccepted {
		rest += ", while others are accepted"
	}
	destination := c.Destination
	if c.Scope != "" {
		destination += " (" + c.Scope + ")"
	}
	if c.Failing().N == 0 {
		return "delivery to " + destination + " " + singular + rest
	}
	if tasks && c.types != nil && !c.Outage { // An outage includes tasks that were not tried.
		return tasksText(c.Failing(), *c.types, singular, plural) + rest
	}
	return rowsText(c.Failing(), destination, tasks, singular, plural) + rest
}
