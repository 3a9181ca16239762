package admin

import (
	"bufio"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/oauth2/clientcredentials"

	"github.com/outrider-dev/outrider/admin/access"
)

func startProvider(t *testing.T, redirectURL string) (issuer string) {
	t.Helper()
	script := os.Getenv("OUTRIDER_TEST_OIDC")
	if script == "" {
		t.Skip("run make test-oidc")
	}
	cmd := exec.CommandContext(t.Context(), "node", script, redirectURL)
	cmd.Stderr = t.Output()
	lines := bufio.NewScanner(must(cmd.StdoutPipe()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed by the context
	for lines.Scan() {
		if issuer, ok := strings.CutPrefix(lines.Text(), "issuer "); ok {
			return issuer
		}
	}
	t.Fatal("the provider did not start")
	return ""
}

// singleSignOn submits the provider's login and consent forms, and returns the final page.
func singleSignOn(console, login string) (status int, body string) {
	browser := &http.Client{Jar: must(cookiejar.New(nil))}
	page := must(browser.Get(console + "/login/oidc?next=/api/v1/info"))
	for _, prompt := range []string{"login", "consent"} {
		page.Body.Close()
		page = must(browser.PostForm(page.Request.URL.String(), url.Values{"prompt": {prompt}, "login": {login}, "password": {"any"}}))
	}
	defer page.Body.Close()
	return page.StatusCode, string(must(io.ReadAll(page.Body)))
}

func TestOIDC(t *testing.T) {
	mux := http.NewServeMux()
	console := listen(t, mux) + "/outbox"
	c := access.OIDC{ClientID: "outrider", ClientSecret: "test-secret", RedirectURL: console + "/login/callback", Audience: "urn:outrider"}
	c.Issuer = startProvider(t, c.RedirectURL)
	h := newHandler(Config{Prefix: "/outbox", Access: access.Config{OIDC: &c, Grants: []access.Grant{{Group: "oncall", Role: access.Operator}}}})
	mux.Handle("/outbox/", h)

	const oncall = `"name":"oncall@example.com","role":"operator"`
	for login, want := range map[string]string{"oncall": oncall, "guest": "has no role", "unverified": "not verified"} {
		if status, body := singleSignOn(console, login); !strings.Contains(body, want) || (status == http.StatusOK) != (login == "oncall") {
			t.Errorf("%s: want %q, got %d: %s", login, want, status, body)
		}
	}
	request{line: "GET /login/callback?code=x&state="}.want(t, h, http.StatusUnauthorized, "another browser")

	jwt := func(audience string) string {
		client := clientcredentials.Config{ClientID: c.ClientID, ClientSecret: c.ClientSecret, TokenURL: c.Issuer + "/token", EndpointParams: url.Values{"resource": {audience}}}
		return must(client.Token(t.Context())).AccessToken
	}
	valid, other := jwt(c.Audience), jwt("urn:other")
	request{token: valid}.want(t, h, http.StatusOK, oncall)
	request{token: other}.want(t, h, http.StatusUnauthorized, "audience")
	request{token: valid[:strings.LastIndex(valid, ".")] + other[strings.LastIndex(other, "."):]}.want(t, h, http.StatusUnauthorized, "signature")
}
