package admin

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/secret"
)

func TestSignInUsesTheCurrentClientSecret(t *testing.T) {
	t.Parallel()
	provider := &flakyProvider{}
	provider.status.Store(http.StatusBadRequest)
	var current, received atomic.Value
	issuer := listen(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, ok := r.BasicAuth(); ok {
			received.Store(password)
		}
		provider.ServeHTTP(w, r)
	}))
	h := newHandler(Config{Access: access.Config{Grants: []access.Grant{{User: "*", Role: access.Viewer}}, OIDC: &access.OIDC{
		Issuer: issuer, ClientID: "outrider", RedirectURL: "http://localhost/login/callback",
		ClientSecretSource: secret.Func(func(context.Context) (string, error) { return current.Load().(string), nil }),
	}}})
	for _, want := range []string{"old", "new"} {
		current.Store(want)
		started := request{line: "GET /login/oidc"}.to(h)
		flow, state := started.Result().Cookies()[0], must(url.Parse(started.Header().Get("Location"))).Query().Get("state")
		request{line: "GET /login/callback?code=1&state=" + state, headers: header("Cookie", flow.Name+"="+flow.Value)}.to(h)
		if got := received.Load(); got != want {
			t.Errorf("the provider received the secret %v, want %s", got, want)
		}
	}
}
