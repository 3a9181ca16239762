// Package web contains what the admin API and the console share: the route table,
// the caller's identity, access to the sources, masking, caching and errors.
package web

import (
	"context"
	"net/http"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/ops"
)

// Public is the role of a route that requires no authentication.
const Public access.Role = "public"

// Limits of a request body, in bytes.
const (
	MaxBody = 64 << 10
	// MaxUpload is for requests with an edited payload or a list of IDs.
	MaxUpload = 16 << 20
)

// Route is a row of the route table. Nothing is served outside that table.
type Route struct {
	// Pattern is an http.ServeMux pattern with a method and without the prefix.
	Pattern string
	// Role is the least role that may use the route. Required.
	Role    access.Role
	Handler http.HandlerFunc
	// MaxBody limits the request body. Default: MaxBody.
	MaxBody int64
}

// Pages is the HTML interface.
type Pages interface {
	// Routes returns the pages and assets, except for /login and /logout.
	Routes() []Route
	// Login renders the sign-in page, with the status of form.Problem if that is set.
	Login(w http.ResponseWriter, r *http.Request, form LoginForm)
	// Error renders a failed request, with the status of p. The caller can be anonymous.
	Error(w http.ResponseWriter, r *http.Request, p *Problem)
	// Resume returns the page to show after the sign-in, if the form in r was refused because its
	// session had ended. The address has no prefix, and at most MaxNext bytes.
	Resume(r *http.Request) string
}

// MaxNext limits LoginForm.Next, so that the escaped value fits in a cookie.
const MaxNext = 1024

// LoginForm describes the sign-in page. Its forms post "next" and either "token" or
// "username" and "password" to /login. Single sign-on is a link to /login/oidc?next=.
type LoginForm struct {
	Token, Password, OIDC bool
	// Next is the page to return to, without the prefix.
	Next string
	// User is the user name of the last attempt.
	User string
	// Problem is why the last attempt failed, or nil.
	Problem *Problem
}

// Method is how a request was authenticated.
type Method string

// The authentication methods. Only a session can sign out, with POST /logout.
const (
	ByToken       Method = "token"
	ByPassword    Method = "basic"
	ByJWT         Method = "jwt"
	ByProxy       Method = "proxy"
	BySession     Method = "session"
	ByApplication Method = "application"
)

// Caller describes the sender of a request. Principal and Method are zero on public routes.
type Caller struct {
	access.Principal
	Method Method
	// Address is the client's IP address.
	Address string
	// Prefix is where the handler is mounted: empty, or a path such as "/outbox".
	Prefix string
	// Secure reports that the client uses HTTPS.
	Secure bool
	// NoCache reports that the client asks for fresh results. Only the API honors it.
	NoCache bool
}

// Actor returns the caller's identity for the audit log.
func (c Caller) Actor() ops.Actor { return ops.Actor{Name: c.Name, Origin: c.Address} }

type callerKey struct{}

// WithCaller returns a context that carries c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of a request.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}
