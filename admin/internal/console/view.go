package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// view is the state of one request, and the value that templates receive.
type view struct {
	page
	Site   *web.Site
	Caller web.Caller
	Path   string
	Params url.Values // of the URL and the form
	id     string     // the {id} of the route

	scope
	ReadOnly bool // the ops tables are missing
	service  *web.Service

	diagnosis     *diagnosis // nil until the source is open
	DiagnosisNote string     // why the page omits the diagnosis

	Totals     totals
	Unfinished []ops.Operation

	Shown       shownErrors
	Payloads    map[string]ops.Payload // the beginnings for a list of tasks, by row
	TaskColumns taskColumns

	outcome string   // of an action, if it has a notice of its own
	changed []string // the tables that an action has changed, if its notice names them

	options func() ops.ChangeOptions // nil until the source is open; see offers.go

	Problem  *web.Problem
	Responds bool // the database responds, although the page could not be loaded
	Data     any  // what the page's loader returned; nil if it failed
}

func newView(site *web.Site, r *http.Request, p page) *view {
	params := r.URL.Query()
	return &view{
		page: p, Site: site, Caller: web.CallerOf(r.Context()), Path: r.URL.Path, Params: params, id: r.PathValue("id"),
		scope: newScope(site, params, p),
	}
}

// connect opens the source, starts the diagnosis and reads the operations for the sidebar.
func (v *view) connect(ctx context.Context) (err error) {
	if v.service, err = openSource(ctx, v.Site, v.Source, v.Tasks); err != nil {
		return err
	}
	if v.Tasks = v.service.Config().Tasks; v.Tasks {
		v.Title = cmp.Or(v.taskTitle, v.Title)
	}
	if err := v.startDiagnosis(ctx); err != nil {
		return err
	}
	if v.findTables(ctx, v.Site, v.service); v.onlyTasks && v.Section == "/events" {
		v.Section = "/tasks"
	}
	unfinished, err := web.Cached(ctx, v.service, v.service.ListOperations, ops.ListOperationsRequest{Unfinished: true})
	v.Unfinished, v.ReadOnly = unfinished.Operations, errors.Is(err, ops.ErrNoOpsTables)
	return withoutOpsTables(err)
}

// openSource falls back to the tasks of a source that has no event table.
func openSource(ctx context.Context, site *web.Site, name string, tasks bool) (*web.Service, error) {
	service, err := site.Service(ctx, name, tasks)
	if errors.Is(err, ops.ErrNotFound) && !tasks {
		if other, otherErr := site.Service(ctx, name, true); otherErr == nil {
			return other, nil
		}
	}
	return service, err
}

// withoutOpsTables ignores the error that a read-only source returns for optional data.
func withoutOpsTables(err error) error {
	if errors.Is(err, ops.ErrNoOpsTables) {
		return nil
	}
	return err
}

// finish adds the error of the page, which can be nil, and the counts in the sidebar.
func (v *view) finish(ctx context.Context, err error) {
	v.report(err)
	switch {
	case !v.Loaded() && v.Problem != nil && v.Problem.Status == http.StatusServiceUnavailable:
		v.Responds, v.DiagnosisNote = v.databaseResponds(ctx, err), ""
	case v.diagnosis != nil:
		if o := v.optionalDiagnosis(ctx); o != nil {
			v.Totals = sumDestinations(o.Status.Destinations)
			v.countUnregistered(ctx)
		}
		v.options = sync.OnceValue(func() ops.ChangeOptions { return v.loadOptions(ctx) })
	}
}

// report shows an error. A page for an optional table that is absent explains how to create it.
func (v *view) report(err error) {
	switch {
	case err == nil:
	case v.Section == "/tasks" && v.service == nil && errors.Is(err, ops.ErrNotFound):
		v.template, v.Data, v.Tasks = "setup", "tasks", false // its links lead to the events
	case v.Path == v.Section && v.template != previewTemplate && errors.Is(err, ops.ErrNoOpsTables):
		v.template, v.Data = "setup", "ops"
	default:
		v.Problem = v.Site.Problem(err)
	}
}

// With returns a copy of the view with other data, for a nested template.
func (v *view) With(data any) *view {
	nested := *v
	nested.Data = data
	return &nested
}

// Param returns a parameter without surrounding white space.
func (v *view) Param(name string) string { return strings.TrimSpace(v.Params.Get(name)) }

// Can reports whether to offer the actions of a role.
func (v *view) Can(role access.Role) bool { return !v.ReadOnly && v.Caller.Can(role) }

// Noun returns "event" or "task".
func (v *view) Noun() string {
	if v.Tasks {
		return "task"
	}
	return "event"
}

// Term returns one of two wordings: the first for events, and the second for tasks.
func (v *view) Term(events, tasks string) string {
	if v.Tasks {
		return tasks
	}
	return events
}

// StateName returns the name to show for a state. Tasks have their own.
func (v *view) StateName(state string) string {
	if v.Tasks {
		return ops.TaskStateName(state)
	}
	return state
}

// StateOf returns the name to show for the state of a row.
func (v *view) StateOf(e ops.Event) string {
	if e.Task != nil {
		return e.Task.State
	}
	return v.StateName(e.State)
}

// States returns the states by which the rows can be filtered.
func (v *view) States() []string {
	states := []string{"pending", "waiting", "scheduled", "publishing", "published", "failed", "discarded"}
	if v.Tasks {
		return states
	}
	return append(states, "excluded")
}

// TaskCount returns the number of tasks in a state for its tab. It is empty under a filter, and for
// the states of finished tasks, which the status does not count.
func (v *view) TaskCount(state string) string {
	t := v.Totals
	n, ok := map[string]store.Count{"pending": t.Pending, "waiting": t.Waiting, "scheduled": t.Scheduled, "publishing": t.Publishing, "failed": t.Failed}[state]
	if !ok || !v.Tasks || !t.Counted || v.Param("where") != "" {
		return ""
	}
	return count(n)
}

// Loaded reports whether there is data, which can be an empty list.
func (v *view) Loaded() bool { return v.Data != nil }
