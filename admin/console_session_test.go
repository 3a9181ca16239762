package admin

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/outrider-dev/outrider/admin/access"
)

func TestFormWithoutSessionReturnsAfterSignIn(t *testing.T) {
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, true, order("1", "{}")))}, Access: roleTokens(), Prefix: "/outbox"})
	for _, c := range []struct{ path, body, referrer, want string }{
		{"/actions/pause?subject=orders", "reason=a+migration", "", `value="a migration"`},
		{"/operations/preview", "verb=redrive", "http://localhost/outbox/events?where=type:OrderPlaced&done=retry", `value="type:OrderPlaced"`},
		{"/actions/pause?subject=orders", "reason=" + strings.Repeat("x", 2000), "", "was not kept"},
	} {
		form := request{line: "POST /outbox" + c.path, body: c.body, headers: map[string]string{"Accept": "text/html", "Referer": c.referrer}}
		login := form.want(t, h, http.StatusSeeOther, "").Header().Get("Location")
		request{line: "GET " + login}.want(t, h, http.StatusOK, "The action did not start")
		next := must(url.Parse(login)).Query().Get("next")
		html := request{line: "GET /outbox" + next, token: "operator"}.want(t, h, http.StatusOK, c.want).Body.String()
		if !strings.Contains(html, "The action did not start") || strings.Contains(html, "retry is queued") {
			t.Errorf("%s does not report only that the action did not start", next)
		}
	}
	request{line: "POST /outbox/actions/pause?subject=orders"}.want(t, h, http.StatusUnauthorized, "the action did not start")
}

func TestWrongPasswordKeepsUserName(t *testing.T) {
	hash := string(must(bcrypt.GenerateFromPassword([]byte("correct"), bcrypt.DefaultCost)))
	h := newHandler(Config{Access: access.Config{Users: []access.Credential{{Principal: access.Principal{Name: "ops", Role: access.Viewer}, Hash: hash}}}})
	request{line: "POST /login", body: "username=%22ops&password=wrong"}.want(t, h, http.StatusUnauthorized, `name="username" value="&#34;ops"`)
}
