// Package console renders the HTML pages. It has no policy of its own: a page reads
// from an ops.Service, and a form calls one of its methods.
package console

import (
	"context"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// loadTimeout is how long a page waits for the database.
const loadTimeout = 20 * time.Second

// page describes a page of the console.
type page struct {
	Title     string
	Section   string // the path of its sidebar entry
	Live      bool   // it updates itself
	taskTitle string // replaces Title for tasks
	template  string
	offline   bool // it is shown even if the database is unavailable
	waitsLong bool // see longWait
	load      loader
}

// A loader sets view.Data.
type loader func(context.Context, *view) error

// from adapts a function that returns the data of a page.
func from[Data any](read func(context.Context, *view) (Data, error)) loader {
	return func(ctx context.Context, v *view) error {
		data, err := read(ctx, v)
		if err == nil {
			v.Data = data
		}
		return err
	}
}

type console struct {
	site *web.Site
	*renderer
}

// New returns the pages of a site.
func New(site *web.Site) web.Pages { return &console{site, newRenderer(site.Logger)} }

func (c *console) Routes() []web.Route {
	routes := []web.Route{
		{Pattern: "GET /assets/{name}", Role: web.Public, Handler: c.serveAsset},
		{Pattern: "GET /confirm/{id}", Role: access.Operator, Handler: c.show(confirmPage)},
		{Pattern: "GET /operations/new", Role: access.Operator, Handler: c.show(composePage)},
		{Pattern: "GET " + previewPath, Role: access.Operator, Handler: c.show(previewPage)},
		{Pattern: "POST " + previewPath, Role: access.Operator, Handler: c.submit(composePage, preview), MaxBody: web.MaxUpload},
		{Pattern: "POST /operations", Role: access.Operator, Handler: c.submit(previewPage, start)},
	}
	for path, p := range map[string]page{
		"/{$}":             {Title: "Overview", Section: "/", template: "overview", Live: true, waitsLong: true, load: from(loadOverview)},
		"/events":          {Title: "Events", taskTitle: "Tasks", Section: "/events", template: "events", Live: true, load: from(loadEvents)},
		"/tasks":           {Title: "Tasks", Section: "/tasks", template: "events", Live: true, load: from(loadEvents)},
		"/event":           {Title: "Event", Section: "/events", template: "event", Live: true, load: loadEventOrBatch},
		"/batch":           {Title: "Batch", Section: "/tasks", template: "batch", Live: true, load: from(loadBatch)},
		"/failures":        {Title: "Failures", Section: "/failures", template: "failures", Live: true, load: from(loadFailuresPage)},
		"/keys":            {Title: "Blocked keys", Section: "/keys", template: "keys", Live: true, load: from(loadKeys)},
		"/schemas":         {Title: "Schemas", Section: "/schemas", template: "schemas", load: from(loadSchemas)},
		"/operations":      {Title: "Operations", Section: "/operations", template: "operations", Live: true, load: from(loadOperations)},
		"/operations/{id}": {Title: "Operation", Section: "/operations", template: "operation", Live: true, load: from(loadOperation)},
		"/destinations":    {Title: "Destinations", taskTitle: "Backlog", Section: "/destinations", template: "destinations", Live: true, load: from(loadDestinations)},
		"/relays":          {Title: "Relays and workers", taskTitle: "Workers", Section: "/relays", template: "relays", Live: true, load: from(loadRelays)},
		"/retention":       {Title: "Retention", Section: "/retention", template: "retention", load: from(loadRetention)},
		"/doctor":          {Title: "Doctor", Section: "/doctor", template: "doctor", offline: true, load: from(loadDoctor)},
		"/audit":           {Title: "Audit log", Section: "/audit", template: "audit", load: from(loadAudit)},
		"/permissions":     {Title: "Your permissions", Section: "/permissions", template: "permissions", offline: true, load: from(loadPermissions)},
	} {
		routes = append(routes, web.Route{Pattern: "GET " + path, Role: access.Viewer, Handler: c.show(p)})
	}
	for _, a := range actions() {
		routes = append(routes, web.Route{Pattern: "POST /actions/" + a.Name, Role: a.Role, Handler: c.submit(a.page(), a.perform)})
	}
	return routes
}

// show serves a page.
func (c *console) show(p page) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { c.write(w, c.read(r, p)) }
}

func (c *console) read(r *http.Request, p page) *view {
	ctx, cancel := context.WithTimeout(r.Context(), ctxtime.TotalLimit(loadTimeout))
	defer cancel()
	v := newView(c.site, r, p)
	v.waitsLong = v.waitsLong || isUpdate(r)
	err := v.connect(ctx)
	if err == nil || p.offline {
		err = p.load(ctx, v)
	}
	v.finish(r.Context(), err)
	return v
}

// submit serves a form. The change returns the next address, or "" to render the view.
// If it fails, the form is shown again with the error and the submitted values.
func (c *console) submit(form page, change func(context.Context, *view) (string, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, v := r.Context(), newView(c.site, r, form)
		if err := v.readForm(r); err != nil {
			c.Error(w, r, c.site.Problem(err))
			return
		}
		err := v.connect(ctx)
		if err == nil || form.offline {
			var next string
			if next, err = change(ctx, v); err != nil {
				_ = form.load(ctx, v) // the error of the change is the one to report
			} else if next != "" {
				http.Redirect(w, r, next, http.StatusSeeOther)
				return
			}
		}
		v.finish(ctx, err)
		c.write(w, v)
	}
}

func (c *console) Login(w http.ResponseWriter, r *http.Request, form web.LoginForm) {
	v := newView(c.site, r, page{Title: "Sign in", template: "login"})
	v.Data, v.Problem = form, form.Problem
	c.write(w, v)
}

func (c *console) Error(w http.ResponseWriter, r *http.Request, p *web.Problem) {
	v := newView(c.site, r, page{Title: p.Title, template: "error"})
	v.Data, v.Problem = p, p
	c.write(w, v)
}
