package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

type eventList struct {
	ops.EventPage
	// Verbs apply to at least one of the listed events.
	Verbs []ops.Verb
	// Queued reports that they run or cancel rows that have not failed.
	Queued bool
	// Schedules are shown below the unfiltered list of tasks.
	Schedules []ops.RecurringTask
}

// verbsFor returns the operations to offer for an event in a state.
func verbsFor(state string) []ops.Verb {
	switch state {
	case "FAILED":
		return []ops.Verb{ops.VerbRedrive, ops.VerbDiscard}
	case "DISCARDED":
		return []ops.Verb{ops.VerbRestore}
	case "PUBLISHED", "EXCLUDED":
		return []ops.Verb{ops.VerbReplay}
	}
	return nil
}

// QueuedLabel names a redrive or discard of rows that have not failed.
func (v *view) QueuedLabel(verb ops.Verb) string {
	switch {
	case verb == ops.VerbDiscard:
		return "Cancel"
	case v.Tasks:
		return "Run now"
	}
	return "Send now"
}

// VerbLabel names an operation. A discard of tasks is called Cancel, because it leaves them canceled.
func (v *view) VerbLabel(verb string) string {
	if v.Tasks && verb == string(ops.VerbDiscard) {
		return "Cancel"
	}
	return label(verb)
}

func loadEvents(ctx context.Context, v *view) (eventList, error) {
	request := ops.EventsRequest{Where: searchFilter(v), Cursor: v.Param("cursor"), ByTime: true, Descending: v.Param("order") != "oldest"}
	found, err := web.Cached(ctx, v.service, v.service.Events, request)
	v.Live = !found.Partial // do not repeat an expensive search
	if err == nil && v.Tasks {
		v.TaskColumns = taskColumnsOf(found.Events)
		err = v.loadPayloads(ctx, found.Events)
	}
	var verbs []ops.Verb
	for _, e := range found.Events {
		verbs = append(verbs, verbsFor(e.State)...)
	}
	if queued := ops.QueuedVerbs(found.Where, v.Tasks); len(queued) > 0 && len(found.Events) > 0 {
		return eventList{EventPage: found, Verbs: queued, Queued: true}, err
	}
	slices.Sort(verbs)
	list := eventList{EventPage: found, Verbs: slices.Compact(verbs)}
	if err == nil && v.Tasks && found.Where == "" {
		var status ops.SourceStatus
		status, err = loadStatus(ctx, v)
		for _, d := range status.Destinations {
			list.Schedules = append(list.Schedules, d.Schedules...)
		}
	}
	return list, err
}

// taskColumns are the optional columns of a list of tasks. Each is shown if a task has a value for it.
type taskColumns struct {
	Key   string // the heading of the aggregate IDs, which are the unique keys in outbox_tasks
	Group bool
	Type  bool // otherwise that column has only payloads and errors
}

func taskColumnsOf(tasks []ops.Event) (c taskColumns) {
	for _, e := range tasks {
		switch {
		case e.Task != nil && e.Task.UniqueKey != "":
			c.Key = "Unique key"
		case e.AggregateID != "":
			c.Key = cmp.Or(c.Key, "Aggregate ID")
		}
		c.Type = c.Type || e.Type != ""
		c.Group = c.Group || e.Task != nil && e.Task.Group != ""
	}
	return c
}

// maxLivePayloads is the size of the payloads that a list may read for each update.
const maxLivePayloads = 1 << 20

func (v *view) loadPayloads(ctx context.Context, tasks []ops.Event) (err error) {
	rows := make([]string, len(tasks))
	for i, e := range tasks {
		rows[i] = e.Row
	}
	v.Payloads, err = web.Cached(ctx, v.service, v.service.PayloadBeginnings, rows)
	size := 0
	for _, p := range v.Payloads {
		size += p.Size
	}
	v.Live = v.Live && size <= maxLivePayloads
	return err
}

// event is a row with its diagnosis.
type event struct {
	ops.EventDetail
	Deliveries []delivery
	Trace      ops.EventTrace
	Notes      []string
	SameKey    []ops.Event
	Task       *ops.TaskDetails // nil for an event
}

// Edit returns the last operation that has given the event another payload, or nil.
func (e event) Edit() *ops.TraceStep {
	for _, step := range slices.Backward(e.Trace.Steps) {
		if step.Verb == ops.VerbEdit {
			return &step
		}
	}
	return nil
}

// delivery is the state of an event for one destination.
type delivery struct {
	ops.Explanation
	Verbs []ops.Verb
	// Why has the reasons without LastError, which is that of the event or of the one that blocks it.
	Why       []string
	LastError *ops.TraceStep
	// HasCause reports that the Failures page has the advice for its current error.
	HasCause bool
	// Workers names the workers that run a task's type, if they are known.
	Workers string
}

func loadEvent(ctx context.Context, v *view) ([]event, error) {
	s, id := v.service, v.Params.Get("id")
	v.Title, v.Section = sentence(v.Noun())+" "+clip(id), "/"+v.Noun()+"s"
	v.Shown = shownErrors{}
	details, err := web.CachedFunc(ctx, s, "event "+id, func(ctx context.Context) (eventDetails, error) { return readEvent(ctx, s, id) })
	if err != nil {
		return nil, err
	}
	traced, traceErr := web.Cached(ctx, s, s.Trace, ops.DiagnosisRequest{ID: id})
	explained, explainErr := loadExplanations(ctx, v, id)
	v.Live = v.Live && len(details.notes) == 0 // do not repeat an expensive search
	var events []event
	for _, detail := range details.Events {
		e := event{EventDetail: detail, SameKey: slices.Concat(detail.Before, detail.Destinations, detail.After)}
		if len(detail.Destinations) > 0 {
			e.Task = detail.Destinations[0].Task
		}
		if e.OriginRow != "" {
			v.Title = "Event " + e.Row + ", copy of row " + clip(e.OriginRow)
		}
		if i := slices.IndexFunc(traced.Traces, func(t ops.EventTrace) bool { return t.Row == e.Row }); i >= 0 {
			e.Trace = traced.Traces[i]
		}
		for _, x := range explained.Explanations {
			if x.Event.Row == e.Row {
				d := newDelivery(x, e.Trace)
				if v.Tasks {
					d.Workers = workersOfType(ctx, v, e.Type)
				}
				e.Deliveries = append(e.Deliveries, d)
			}
		}
		e.Notes = slices.Concat(details.notes, explained.Notes, e.Trace.Notes)
		v.Live = v.Live && !e.Payload.Truncated // do not read a large payload repeatedly
		events = append(events, e)
	}
	return events, cmp.Or(explainErr, traceErr)
}

func loadKeys(ctx context.Context, v *view) (ops.BlockedKeyList, error) {
	return web.Cached(ctx, v.service, v.service.BlockedKeys, ops.BlockedKeysRequest{Destination: v.Param("destination")})
}
