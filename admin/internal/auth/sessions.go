package auth

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

const (
	sessionCookie = "outrider_session"
	// maxSessions applies to each principal. A further sign-in ends the oldest session.
	maxSessions = 100
)

// sessions are kept in memory, so that they work while the database is down.
type sessions struct {
	ttl  time.Duration
	mu   sync.Mutex
	byID map[string]session
}

type session struct {
	principal access.Principal
	expires   time.Time
}

func newSessions(ttl time.Duration) *sessions { return &sessions{ttl: ttl, byID: map[string]session{}} }

func (s *sessions) find(r *http.Request) (access.Principal, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byID[cookie(r, sessionCookie)]
	return found.principal, time.Now().Before(found.expires)
}

func (s *sessions) start(w http.ResponseWriter, r *http.Request, p access.Principal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, cookie(r, sessionCookie))
	s.prune(p.Name)
	id := rand.Text()
	s.byID[id] = session{p, time.Now().Add(s.ttl)}
	setCookie(w, r, sessionCookie, id, s.ttl)
}

// prune deletes expired sessions, and makes room for a session of the named principal.
func (s *sessions) prune(name string) {
	var own []string
	for id, other := range s.byID {
		if time.Now().After(other.expires) {
			delete(s.byID, id)
		} else if other.principal.Name == name {
			own = append(own, id)
		}
	}
	if len(own) >= maxSessions {
		delete(s.byID, slices.MinFunc(own, func(a, b string) int { return s.byID[a].expires.Compare(s.byID[b].expires) }))
	}
}

func (s *sessions) end(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, cookie(r, sessionCookie))
	setCookie(w, r, sessionCookie, "", -time.Second)
}

// cookieName includes the port, because browsers share cookies between a host's ports.
func cookieName(r *http.Request, name string) string { return name + (&url.URL{Host: r.Host}).Port() }

func cookie(r *http.Request, name string) string {
	if c, err := r.Cookie(cookieName(r, name)); err == nil {
		return c.Value
	}
	return ""
}

// setCookie deletes the cookie if ttl is negative.
func setCookie(w http.ResponseWriter, r *http.Request, name, value string, ttl time.Duration) {
	caller := web.CallerOf(r.Context())
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r, name), Value: value, Path: cmp.Or(caller.Prefix, "/"), MaxAge: int(ttl.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: caller.Secure || strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	})
}
