package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/auth"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

const (
	maxURL         = 8 << 10
	requestTimeout = time.Minute
	longTimeout    = 5 * time.Minute // for changes

	contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
		"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// router applies the checks that all routes share.
type router struct {
	site    *web.Site
	auth    *auth.Authenticator
	pages   web.Pages
	prefix  string
	routes  []web.Route
	mux     http.ServeMux
	origins http.CrossOriginProtection
}

// register installs the route table. A route without a role is an error.
func (rt *router) register(routes []web.Route) error {
	for _, route := range routes {
		if !route.Role.Valid() && route.Role != web.Public {
			return fmt.Errorf("admin: route %s has no role", route.Pattern)
		}
		rt.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { rt.serve(w, r, route) })
	}
	rt.routes = routes
	return nil
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setDeadlines(w, ctxtime.TotalLimit(requestTimeout))
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")

	caller := rt.auth.Connection(r)
	prefix, rest := splitPrefix(r, rt.prefix)
	caller.Prefix, caller.NoCache = prefix, r.Header.Get("Cache-Control") == "no-cache"
	r = r.WithContext(web.WithCaller(r.Context(), caller))
	r.URL = rest
	if err := cmp.Or(rt.auth.CheckHost(r), checkURL(r.URL), rt.checkOrigin(r), rt.checkRoute(w, r)); err != nil {
		rt.fail(w, r, err)
		return
	}
	rt.mux.ServeHTTP(w, r)
}

func checkURL(u *url.URL) error {
	if len(u.Path)+len(u.RawQuery) > maxURL {
		return web.NewProblem(http.StatusRequestURITooLong, fmt.Sprintf("the URL exceeds %d bytes", maxURL), "use a shorter filter")
	}
	// net/http drops malformed parameters, which would widen a filter.
	query, err := url.QueryUnescape(u.RawQuery)
	if text := u.Path + query; err != nil || strings.Contains(u.RawQuery, ";") || !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return web.NewProblem(http.StatusBadRequest, "the URL is malformed", "use percent-encoded UTF-8 without NUL; write % as %25 and ; as %3B")
	}
	return nil
}

func (rt *router) checkOrigin(r *http.Request) error {
	if err := rt.origins.Check(r); err != nil {
		return web.NewProblem(http.StatusForbidden, "cross-origin requests cannot make changes", "behind a proxy, forward the original Host header")
	}
	return nil
}

// checkRoute replaces the plain-text errors of http.ServeMux.
func (rt *router) checkRoute(w http.ResponseWriter, r *http.Request) error {
	matches := func(method string) bool {
		_, pattern := rt.mux.Handler(&http.Request{Method: method, URL: r.URL})
		return pattern != "" && isClean(r.URL.EscapedPath())
	}
	if matches(r.Method) {
		return nil
	}
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		if matches(method) {
			allowed = append(allowed, method)
		}
	}
	if allowed == nil {
		return web.NewProblem(http.StatusNotFound, "there is nothing at this address", "")
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	return web.NewProblem(http.StatusMethodNotAllowed, "this address does not accept "+r.Method, "use "+strings.Join(allowed, " or "))
}

func (rt *router) serve(w http.ResponseWriter, r *http.Request, route web.Route) {
	timeout, limit := ctxtime.TotalLimit(requestTimeout), cmp.Or(route.MaxBody, web.MaxBody)
	change := r.Method == http.MethodPost && route.Role != web.Public
	if change {
		timeout = longTimeout
	}
	caller, err := rt.authorize(r, route.Role)
	ctx, cancel := context.WithTimeout(ops.WithMask(web.WithCaller(r.Context(), caller), rt.site.MaskFor(caller)), timeout)
	defer cancel()
	r = r.WithContext(ctx)
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	if err == nil && r.ContentLength > limit {
		err = web.TooLarge()
	}
	if err != nil {
		rt.fail(w, r, err)
		return
	}
	setDeadlines(w, timeout)
	if change {
		defer rt.site.Cache.Clear()
	}
	route.Handler(w, r)
}

// setDeadlines replaces the server's timeouts, and leaves time to report that a request timed out.
func setDeadlines(w http.ResponseWriter, timeout time.Duration) {
	controller, deadline := http.NewResponseController(w), time.Now().Add(timeout+5*time.Second)
	_, _ = controller.SetReadDeadline(deadline), controller.SetWriteDeadline(deadline) // not all servers support them
}

// authorize returns what is known about the caller, even with an error.
func (rt *router) authorize(r *http.Request, role access.Role) (web.Caller, error) {
	if role == web.Public {
		return web.CallerOf(r.Context()), nil
	}
	caller, err := rt.auth.Authenticate(r)
	if err != nil {
		return web.CallerOf(r.Context()), err
	}
	if !caller.Can(role) {
		return caller, web.NewProblem(http.StatusForbidden,
			fmt.Sprintf("this action requires the %s role; %s has the %s role", role, caller.Name, caller.Role), "ask an administrator for that role")
	}
	return caller, nil
}

func (rt *router) fail(w http.ResponseWriter, r *http.Request, err error) {
	p := rt.site.Problem(err)
	auth.Challenge(w, p.Status)
	navigation := strings.Contains(r.Header.Get("Accept"), "text/html")
	switch {
	case strings.HasPrefix(r.URL.Path, "/api/"):
		p.Write(w)
	case p.Status == http.StatusUnauthorized && navigation && rt.auth.HasLogin():
		next := r.URL.RequestURI()
		if r.Method == http.MethodPost {
			next = rt.pages.Resume(r)
		}
		http.Redirect(w, r, web.CallerOf(r.Context()).Prefix+"/login?next="+url.QueryEscape(next), http.StatusSeeOther)
	case p.Status == http.StatusUnauthorized && r.Method == http.MethodPost:
		rt.pages.Error(w, r, web.NewProblem(p.Status, "the action did not start: "+p.Detail, p.Hint))
	default:
		rt.pages.Error(w, r, p)
	}
}
