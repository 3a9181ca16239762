package admin

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// flakyProvider serves discovery. Its other endpoints return status, unless that is 0.
type flakyProvider struct {
	issuer string
	key    *rsa.PrivateKey
	status atomic.Int64
}

var base64URL = base64.RawURLEncoding.EncodeToString

func (p *flakyProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch status := int(p.status.Load()); {
	case r.URL.Path == "/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer":"%[1]s","jwks_uri":"%[1]s/keys","authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token"}`, "http://"+r.Host)
	case status != 0:
		w.WriteHeader(status)
	default:
		fmt.Fprintf(w, `{"keys":[{"kty":"RSA","e":"AQAB","n":%q}]}`, base64URL(p.key.N.Bytes()))
	}
}

func (p *flakyProvider) jwt(audience string) string {
	claims := fmt.Appendf(nil, `{"iss":%q,"aud":%q,"email":"oncall@example.com","exp":%d}`, p.issuer, audience, time.Now().Add(time.Hour).Unix())
	return p.sign(claims)
}

func (p *flakyProvider) sign(claims []byte) string {
	signed := base64URL([]byte(`{"alg":"RS256"}`)) + "." + base64URL(claims)
	sum := sha256.Sum256([]byte(signed))
	return signed + "." + base64URL(must(rsa.SignPKCS1v15(nil, p.key, crypto.SHA256, sum[:])))
}

func TestProviderOutageIsNotAFailedSignIn(t *testing.T) {
	t.Parallel()
	p := &flakyProvider{key: must(rsa.GenerateKey(rand.Reader, 2048))}
	p.issuer = listen(t, p)
	c := roleTokens()
	c.OIDC = &access.OIDC{Issuer: p.issuer, ClientID: "outrider", RedirectURL: "http://localhost/login/callback"}
	c.Grants = []access.Grant{{User: "*", Role: access.Viewer}}
	h := newHandler(Config{Access: c})
	started := request{line: "GET /login/oidc"}.to(h)
	flow, state := started.Result().Cookies()[0], must(url.Parse(started.Header().Get("Location"))).Query().Get("state")
	callback := func(query string) request {
		return request{line: "GET /login/callback?state=" + state + "&" + query, headers: header("Cookie", flow.Name+"="+flow.Value)}
	}

	for _, status := range []int64{503, 500, 429, 503, 503, 503, 503, 503, 503, 503, 503} {
		p.status.Store(status)
		for _, q := range []request{{token: p.jwt("outrider")}, callback("code=1"), callback("error=temporarily_unavailable")} {
			q.want(t, h, http.StatusServiceUnavailable, "the identity provider is unavailable")
		}
	}
	request{token: "viewer"}.want(t, h, http.StatusOK, "viewer")

	p.status.Store(http.StatusBadRequest)
	callback("code=1").want(t, h, http.StatusUnauthorized, "did not accept")
	p.status.Store(0)
	// The library can briefly share the result of a download that has ended.
	testkit.Until(t, "the token is accepted", func() bool { return request{token: p.jwt("outrider")}.to(h).Code != http.StatusServiceUnavailable })
	request{token: p.jwt("outrider")}.want(t, h, http.StatusOK, "oncall@example.com")
	for range 9 {
		request{token: p.jwt("other")}.want(t, h, http.StatusUnauthorized, "audience")
	}
	request{token: "viewer"}.want(t, h, http.StatusTooManyRequests, "too many")
}
