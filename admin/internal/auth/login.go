package auth

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

const (
	flowCookie = "outrider_login"
	flowTTL    = 10 * time.Minute
)

// HasLogin reports whether the sign-in page offers any method.
func (a *Authenticator) HasLogin() bool {
	return len(a.cfg.Tokens)+len(a.cfg.Users) > 0 || a.oidc != nil
}

// Routes returns the routes that start and end browser sessions.
func (a *Authenticator) Routes(site *web.Site, pages web.Pages) []web.Route {
	l := login{a, site, pages}
	return []web.Route{
		{Pattern: "GET /login", Role: web.Public, Handler: l.show},
		{Pattern: "POST /login", Role: web.Public, Handler: l.submit},
		{Pattern: "GET /login/oidc", Role: web.Public, Handler: l.withOIDC(l.startFlow)},
		{Pattern: "GET /login/callback", Role: web.Public, Handler: l.withOIDC(l.finishFlow)},
		{Pattern: "POST /logout", Role: web.Public, Handler: l.signOut},
	}
}

// Challenge sets the response headers that belong to a status of 401 or 429.
func Challenge(w http.ResponseWriter, status int) {
	switch status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", `Bearer realm="outrider"`)
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", strconv.Itoa(int(RetryAfter.Seconds())))
	}
}

type login struct {
	*Authenticator
	site  *web.Site
	pages web.Pages
}

// localPath returns next if it is a path within the console, and otherwise "/".
func localPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || len(next) > web.MaxNext || !strings.HasPrefix(next, "/") || strings.HasPrefix(next, "//") ||
		strings.Contains(next, `\`) || strings.Contains(u.Path, "..") {
		return "/"
	}
	return next
}

func redirect(w http.ResponseWriter, r *http.Request, path string) {
	http.Redirect(w, r, web.CallerOf(r.Context()).Prefix+localPath(path), http.StatusSeeOther)
}

func (l login) render(w http.ResponseWriter, r *http.Request, next string, err error) {
	form := web.LoginForm{Token: len(l.cfg.Tokens) > 0, Password: len(l.cfg.Users) > 0, OIDC: l.oidc != nil, Next: localPath(next)}
	if err != nil {
		form.Problem, form.User = l.site.Problem(err), r.PostForm.Get("username")
		Challenge(w, form.Problem.Status)
	}
	l.pages.Login(w, r, form)
}

func (l login) show(w http.ResponseWriter, r *http.Request) {
	if !l.HasLogin() {
		redirect(w, r, "/")
		return
	}
	l.render(w, r, r.URL.Query().Get("next"), nil)
}

func (l login) submit(w http.ResponseWriter, r *http.Request) {
	var p access.Principal
	var err error
	if name := r.PostFormValue("username"); name != "" && len(l.cfg.Users) > 0 {
		p, err = l.checkPassword(r.Context(), name, r.PostFormValue("password"))
	} else {
		p, err = l.checkToken(r.Context(), r.PostFormValue("token"))
	}
	l.complete(w, r, r.PostFormValue("next"), p, err)
}

func (l login) complete(w http.ResponseWriter, r *http.Request, next string, p access.Principal, err error) {
	if err != nil {
		l.render(w, r, next, err)
		return
	}
	l.sessions.start(w, r, p)
	l.log.InfoContext(r.Context(), "signed in", "principal", p.Name, "role", p.Role, "address", web.CallerOf(r.Context()).Address)
	redirect(w, r, next)
}

func (l login) signOut(w http.ResponseWriter, r *http.Request) {
	l.sessions.end(w, r)
	redirect(w, r, "/login")
}

// flow is an OIDC sign-in in progress. A cookie binds it to the browser that started it.
type flow struct{ state, nonce, verifier, next string }

func (f flow) encode() string {
	return url.Values{"state": {f.state}, "nonce": {f.nonce}, "verifier": {f.verifier}, "next": {f.next}}.Encode()
}

func decodeFlow(text string) flow {
	v, _ := url.ParseQuery(text) // a damaged cookie fails the comparison of the state
	return flow{v.Get("state"), v.Get("nonce"), v.Get("verifier"), v.Get("next")}
}

func (l login) withOIDC(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if l.oidc == nil {
			redirect(w, r, "/login")
			return
		}
		caller := web.CallerOf(r.Context())
		caller.Secure = caller.Secure || strings.HasPrefix(l.cfg.OIDC.RedirectURL, "https://")
		next(w, r.WithContext(web.WithCaller(r.Context(), caller)))
	}
}

func (l login) startFlow(w http.ResponseWriter, r *http.Request) {
	f := flow{rand.Text(), rand.Text(), oauth2.GenerateVerifier(), localPath(r.URL.Query().Get("next"))}
	target, err := l.oidc.authorizationURL(r.Context(), f)
	if err != nil {
		l.render(w, r, f.next, err)
		return
	}
	setCookie(w, r, flowCookie, f.encode(), flowTTL)
	http.Redirect(w, r, target, http.StatusSeeOther)
}

func (l login) finishFlow(w http.ResponseWriter, r *http.Request) {
	ctx, f, query := r.Context(), decodeFlow(cookie(r, flowCookie)), r.URL.Query()
	if f.state == "" || f.state != query.Get("state") {
		l.render(w, r, f.next, unauthorized("the sign-in has expired or was started in another browser"))
		return
	}
	setCookie(w, r, flowCookie, "", -time.Second)
	p, err := l.attempt(ctx, func() (access.Principal, error) {
		if code := query.Get("error"); isOutageCode(code) {
			return access.Principal{}, providerUnavailable(errors.New(code))
		}
		if query.Has("error") {
			return access.Principal{}, unauthorized("the identity provider refused the sign-in: " + cmp.Or(query.Get("error_description"), query.Get("error")))
		}
		user, err := l.oidc.redeem(ctx, f, query.Get("code"))
		if err != nil {
			return access.Principal{}, err
		}
		l.warnMissingGroups(ctx, user) // also if another grant gives a role, which may be lower
		return l.grant(user)
	})
	l.complete(w, r, f.next, p, err)
}
