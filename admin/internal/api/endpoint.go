// Package api defines /api/v1. Each Endpoint is the single description from which
// its handler, its part of the OpenAPI document and its client call are derived.
package api

import (
	"context"
	"net/http"
	"reflect"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// Root is the path of the API below the handler's prefix.
const Root = "/api/v1"

// Table selects the events or tasks of a source, as query parameters.
type Table struct {
	Source string `json:"source,omitempty" doc:"Name of the source. Required if the server has several."`
	Tasks  bool   `json:"tasks,omitempty" doc:"Selects the source's tasks instead of its events."`
}

// Endpoint is one method and path. A field of Request is a path parameter if the path
// names it. Other fields are query parameters of a GET, or the JSON body of a POST.
type Endpoint[Request, Result any] struct {
	spec
	call func(context.Context, *web.Site, Table, Request) (Result, error)
}

// spec is the part of an Endpoint that does not depend on its types.
type spec struct {
	id, method, path, summary string

	role    access.Role
	maxBody int64
	global  bool // takes no Table
}

func (s spec) inPath(field string) bool { return strings.Contains(s.path, "{"+field+"}") }

// endpoint is an Endpoint of any types.
type endpoint interface {
	route(*web.Site, *document) web.Route
}

func (e Endpoint[Request, Result]) route(site *web.Site, doc *document) web.Route {
	in := doc.add(e.spec, reflect.TypeFor[Request](), reflect.TypeFor[Result]())
	handler := func(w http.ResponseWriter, r *http.Request) {
		var req Request
		var result Result
		table, err := in.decode(r, &req)
		if err == nil {
			result, err = e.call(r.Context(), site, table, req)
		}
		if err == nil {
			err = writeJSON(w, result)
		}
		if err != nil {
			problem := site.Problem(err)
			if partial, ok := any(result).(ops.ChangeResult); ok {
				problem.Changed = partial.Changed
			}
			problem.Write(w)
		}
	}
	return web.Route{Pattern: e.method + " " + Root + e.path, Role: e.role, MaxBody: e.maxBody, Handler: handler}
}

// method is a method expression of web.Service.
type method[Request, Result any] = func(*web.Service, context.Context, Request) (Result, error)

func get[Request, Result any](id, path, summary string, m method[Request, Result]) Endpoint[Request, Result] {
	call := func(ctx context.Context, site *web.Site, t Table, req Request) (result Result, err error) {
		s, err := site.Service(ctx, t.Source, t.Tasks)
		if err != nil {
			return result, err
		}
		return m(s, ctx, req)
	}
	return Endpoint[Request, Result]{spec{id: id, method: http.MethodGet, path: path, summary: summary, role: access.Viewer}, call}
}

func post[Request, Result any](role access.Role, id, path, summary string,
	m func(*web.Service, context.Context, ops.Actor, Request) (Result, error),
) Endpoint[Request, Result] {
	e := get(id, path, summary, func(s *web.Service, ctx context.Context, req Request) (Result, error) {
		return m(s, ctx, web.CallerOf(ctx).Actor(), req)
	})
	e.method, e.role = http.MethodPost, role
	return e
}

// None is the request of an endpoint without parameters.
type None struct{}

func withoutRequest[Result any](m func(*web.Service, context.Context) (Result, error)) method[None, Result] {
	return func(s *web.Service, ctx context.Context, _ None) (Result, error) { return m(s, ctx) }
}

// cached is for the summaries that dashboards poll.
func cached[Request, Result any](m method[Request, Result]) method[Request, Result] {
	return func(s *web.Service, ctx context.Context, req Request) (Result, error) {
		if web.CallerOf(ctx).NoCache {
			return m(s, ctx, req)
		}
		return web.Cached(ctx, s, func(ctx context.Context, req Request) (Result, error) { return m(s, ctx, req) }, req)
	}
}

// forTasks returns a copy of e that always selects tasks.
func (e Endpoint[Request, Result]) forTasks(id, path, summary string) Endpoint[Request, Result] {
	tasks := e
	tasks.id, tasks.path, tasks.summary = id, path, summary
	tasks.call = func(ctx context.Context, site *web.Site, t Table, req Request) (Result, error) {
		return e.call(ctx, site, Table{Source: t.Source, Tasks: true}, req)
	}
	return tasks
}

// onTasks makes e always select tasks.
func (e Endpoint[Request, Result]) onTasks() Endpoint[Request, Result] {
	return e.forTasks(e.id, e.path, e.summary)
}

func (e Endpoint[Request, Result]) withUpload() Endpoint[Request, Result] {
	e.maxBody = web.MaxUpload
	return e
}
