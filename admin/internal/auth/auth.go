// Package auth identifies the sender of a request.
package auth

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

const defaultSessionTTL = 8 * time.Hour

// Authenticator checks credentials and holds the browser sessions.
type Authenticator struct {
	cfg      access.Config
	log      *slog.Logger
	sessions *sessions
	throttle *throttle
	oidc     *provider // nil if not configured
	// hashing admits one bcrypt comparison at a time, which leaves CPU for the relay.
	hashing       chan struct{}
	groupWarnings *rate.Sometimes
}

// New returns an Authenticator for a valid configuration.
func New(c access.Config, log *slog.Logger) *Authenticator {
	a := &Authenticator{cfg: c, log: log, throttle: newThrottle(), hashing: make(chan struct{}, 1)}
	a.sessions = newSessions(cmp.Or(c.SessionTTL, defaultSessionTTL))
	if c.OIDC != nil {
		a.oidc = newProvider(*c.OIDC, c.Grants)
		a.groupWarnings = &rate.Sometimes{First: 10, Interval: time.Minute}
	}
	return a
}

// Uses reports whether c is known to equal the Authenticator's configuration.
func (a *Authenticator) Uses(c access.Config) bool { return reflect.DeepEqual(a.cfg, c) }

// Authenticate returns the caller of r with its principal filled in.
func (a *Authenticator) Authenticate(r *http.Request) (caller web.Caller, err error) {
	caller = web.CallerOf(r.Context())
	if caller.Principal, caller.Method, err = a.identify(r); err != nil {
		return web.Caller{}, err
	}
	if !access.ValidName(caller.Name) {
		return web.Caller{}, web.NewProblem(http.StatusForbidden, "the user name is empty, too long or not printable", "")
	}
	caller.Payloads = caller.Payloads || caller.Can(access.Admin)
	return caller, nil
}

func (a *Authenticator) identify(r *http.Request) (access.Principal, web.Method, error) {
	if !a.cfg.Enabled() {
		return access.Principal{}, "", web.NewProblem(http.StatusForbidden, "no authentication method is configured", "set Access in admin.Config")
	}
	if a.cfg.Authenticate != nil {
		if p, ok := a.cfg.Authenticate(r); ok {
			return p, web.ByApplication, nil
		}
	}
	if user, ok := a.proxyUser(r); ok {
		p, err := a.grant(user)
		return p, web.ByProxy, err
	}
	if name, password, ok := r.BasicAuth(); ok && len(a.cfg.Users) > 0 {
		p, err := a.checkPassword(r.Context(), name, password)
		return p, web.ByPassword, err
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "bearer") {
		if a.oidc != nil && strings.Count(token, ".") == 2 {
			p, err := a.checkJWT(r.Context(), strings.TrimSpace(token))
			return p, web.ByJWT, err
		}
		p, err := a.checkToken(r.Context(), token)
		return p, web.ByToken, err
	}
	if p, ok := a.sessions.find(r); ok {
		return p, web.BySession, nil
	}
	return access.Principal{}, "", web.NewProblem(http.StatusUnauthorized, "authentication is required", "sign in, or send the header Authorization: Bearer TOKEN")
}

func unauthorized(detail string) error { return web.NewProblem(http.StatusUnauthorized, detail, "") }

// attempt checks a credential unless the client has failed too often.
func (a *Authenticator) attempt(ctx context.Context, check func() (access.Principal, error)) (access.Principal, error) {
	address := web.CallerOf(ctx).Address
	if err := a.throttle.check(address); err != nil {
		return access.Principal{}, err
	}
	p, err := check()
	if problem, ok := errors.AsType[*web.Problem](err); ok && problem.Status == http.StatusUnauthorized {
		a.throttle.fail(address)
		a.log.WarnContext(ctx, "authentication failed", "address", address, "error", err)
	}
	return p, err
}

func (a *Authenticator) checkToken(ctx context.Context, token string) (access.Principal, error) {
	return a.attempt(ctx, func() (access.Principal, error) {
		hash := []byte(access.HashToken(strings.TrimSpace(token)))
		for _, t := range a.cfg.Tokens {
			if subtle.ConstantTimeCompare(hash, []byte(strings.ToLower(t.Hash))) == 1 {
				return t.Principal, nil
			}
		}
		return access.Principal{}, unauthorized("the token is not valid")
	})
}

// checkPassword requires at least one configured user.
func (a *Authenticator) checkPassword(ctx context.Context, name, password string) (access.Principal, error) {
	select {
	case a.hashing <- struct{}{}:
		defer func() { <-a.hashing }()
	case <-ctx.Done():
		return access.Principal{}, ctx.Err()
	}
	return a.attempt(ctx, func() (access.Principal, error) {
		i := slices.IndexFunc(a.cfg.Users, func(u access.Credential) bool { return strings.EqualFold(u.Name, strings.TrimSpace(name)) })
		// An unknown name costs a comparison too, so that timing does not reveal names.
		user := a.cfg.Users[max(i, 0)]
		if bcrypt.CompareHashAndPassword([]byte(user.Hash), []byte(password)) != nil || i < 0 {
			return access.Principal{}, unauthorized("the user name or password is incorrect")
		}
		return user.Principal, nil
	})
}

func (a *Authenticator) checkJWT(ctx context.Context, token string) (access.Principal, error) {
	return a.attempt(ctx, func() (access.Principal, error) {
		user, err := a.oidc.verifyBearer(ctx, token)
		if err != nil {
			return access.Principal{}, err
		}
		p, err := a.grant(user)
		if err != nil {
			a.warnMissingGroups(ctx, user)
		}
		return p, err
	})
}
