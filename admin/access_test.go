package admin

import (
	"encoding/base64"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
)

func TestWithoutAuthentication(t *testing.T) {
	h := must(New(Config{Sources: []Source{unavailable("default")}}))
	w := request{host: "[::1]:9478", peer: "[::1]"}.want(t, h, http.StatusForbidden, "set Access")
	if csp := w.Header().Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
		t.Errorf("the policy is not strict: %q", csp)
	}
	request{line: "GET /events"}.want(t, h, http.StatusForbidden, "set Access")
	request{line: "POST /api/v1/destinations/orders/pause"}.want(t, h, http.StatusForbidden, "set Access")
}

func TestPassword(t *testing.T) {
	user := access.Credential{Principal: access.Principal{Name: "oncall", Role: access.Operator}, Hash: must(access.HashPassword("long enough"))}
	h := newHandler(Config{Access: access.Config{Users: []access.Credential{user}}})
	basic := func(login string) request {
		return request{headers: header("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))}
	}
	basic("OnCall:long enough").want(t, h, http.StatusOK, `"name":"oncall"`)
	basic("oncall:wrong").want(t, h, http.StatusUnauthorized, "incorrect")
	basic("other:long enough").want(t, h, http.StatusUnauthorized, "incorrect")
	signIn(t, h, "username=oncall&password=long+enough").want(t, h, http.StatusOK, `"role":"operator"`)
}

// signIn returns a request with the cookie of a new session.
func signIn(t *testing.T, h http.Handler, form string) request {
	t.Helper()
	w := request{line: "POST https://localhost/login", body: form}.want(t, h, http.StatusSeeOther, "")
	c := w.Result().Cookies()[0]
	if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteLaxMode {
		t.Errorf("cookie %v", c)
	}
	return request{headers: header("Cookie", c.Name+"="+c.Value)}
}

func TestSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandler(Config{Access: roleTokens()})
		kept, ended := signIn(t, h, "token=viewer"), signIn(t, h, "token=+viewer%0D%0A")
		request{line: "POST /logout", headers: ended.headers}.want(t, h, http.StatusSeeOther, "")
		ended.want(t, h, http.StatusUnauthorized, "")
		kept.want(t, newHandler(Config{Access: roleTokens(), Previous: h}), http.StatusOK, "viewer")
		revoked := access.Config{Tokens: roleTokens().Tokens[1:]}
		kept.want(t, newHandler(Config{Access: revoked, Previous: h}), http.StatusUnauthorized, "")
		time.Sleep(8 * time.Hour)
		kept.want(t, h, http.StatusUnauthorized, "")
	})
}

func TestSignInStaysOnSite(t *testing.T) {
	h := newHandler(Config{Access: roleTokens()})
	for _, next := range []string{"https://other.example", "//other.example", `/\other.example`, "/\t/other.example", "/../app"} {
		w := request{line: "POST /login", body: "token=viewer&next=" + url.QueryEscape(next)}.to(h)
		if got := w.Header().Get("Location"); got != "/" {
			t.Errorf("next=%q redirects to %q", next, got)
		}
	}
}

func TestFailedLoginsAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandler(Config{Access: roleTokens()})
		session := signIn(t, h, "token=viewer")
		for range 5 {
			request{token: access.HashToken("admin")}.want(t, h, http.StatusUnauthorized, "")
			request{line: "POST /login", body: "token=wrong"}.want(t, h, http.StatusUnauthorized, "")
		}
		w := request{token: "admin", headers: header("X-Forwarded-For", "192.0.2.9")}.want(t, h, http.StatusTooManyRequests, "")
		request{token: "admin", peer: "192.0.2.1"}.want(t, h, http.StatusOK, "")
		session.want(t, h, http.StatusOK, "")
		time.Sleep(must(time.ParseDuration(w.Header().Get("Retry-After") + "s")))
		request{token: "admin"}.want(t, h, http.StatusOK, "")
	})
}

func TestProxy(t *testing.T) {
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, true, order("1", "{}")))}, Access: access.Config{
		Proxy:          &access.Proxy{UserHeader: "X-User", GroupsHeader: "X-Groups"},
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		Hosts:          []string{"outbox.example"},
		Grants:         []access.Grant{{Group: "sre", Role: access.Approver}, {User: "OnCall", Role: access.Viewer, Payloads: true}},
	}})
	user := map[string]string{"X-User": "oncall", "X-Groups": "dev, sre", "X-Forwarded-For": "192.0.2.66, 192.0.2.7"}
	request{headers: user, host: "Outbox.example:443"}.want(t, h, http.StatusOK, `"role":"approver","payloads":true`)
	request{headers: user, host: "other.example"}.want(t, h, http.StatusForbidden, "admin.hosts")
	request{headers: user, peer: "192.0.2.1"}.want(t, h, http.StatusUnauthorized, "")
	request{headers: header("X-User", "guest")}.want(t, h, http.StatusForbidden, "has no role")
	request{headers: user, line: "POST /api/v1/retry", body: `{"id":"1"}`}.want(t, h, http.StatusOK, `"changed":1`)
	request{headers: user, line: "GET /api/v1/audit"}.want(t, h, http.StatusOK, `"origin":"192.0.2.7"`)
}

func TestApplicationSignIn(t *testing.T) {
	h := newHandler(Config{Access: access.Config{Authenticate: func(r *http.Request) (access.Principal, bool) {
		role := access.Role(r.Header.Get("Role"))
		return access.Principal{Name: "oncall", Role: role}, role != ""
	}}})
	request{headers: header("Role", "viewer")}.want(t, h, http.StatusOK, "oncall")
	request{headers: header("Role", "owner")}.want(t, h, http.StatusForbidden, "")
	request{}.want(t, h, http.StatusUnauthorized, "")
}
