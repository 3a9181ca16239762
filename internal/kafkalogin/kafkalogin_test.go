package kafkalogin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/kafkasink"
)

func TestOAuthClient(t *testing.T) {
	var issued atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, password, _ := r.BasicAuth(); id != "relay" || password != "valid" || r.FormValue("scope") != "a b" || r.FormValue("audience") != "kafka" {
			http.Error(w, "refused "+r.FormValue("client_secret"), http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "token-%d", "expires_in": 3600}`, issued.Add(1))
	}))
	defer provider.Close()
	password := "valid"
	c := &OAuthClient{TokenURL: provider.URL, ID: "relay", Secret: func(context.Context) string { return password }, Scopes: []string{"a", "b"}, Audience: "kafka"}
	for _, step := range []struct {
		name   string
		change func()
		want   string
	}{
		{"first", func() {}, "token-1"},
		{"cached", func() {}, "token-1"},
		{"renewed", func() { c.renewAt = time.Time{} }, "token-2"},
		{"renewal fails", func() { c.renewAt, password = time.Time{}, "revoked" }, "token-2"},
		{"expired", func() { c.renewAt, c.token.Expiry = time.Time{}, time.Unix(1, 0) }, ""},
		{"secret replaced", func() { password = "valid" }, "token-3"},
	} {
		step.change()
		got, err := c.Current(t.Context())
		if got != step.want || (err != nil) != (got == "") || strings.Contains(fmt.Sprint(err), "revoked") {
			t.Fatalf("%s: %q, %v", step.name, got, err)
		}
	}
}

// The endpoint and the token file are both explicit, so only the mock can be contacted.
func TestAWSRoleWithWebIdentity(t *testing.T) {
	var issued atomic.Int32
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("WebIdentityToken") != "pod-token" {
			t.Errorf("request %v", r.Form)
		}
		n, lifetime := issued.Add(1), time.Hour
		if n == 1 {
			lifetime = -time.Hour
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
			<Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey><SessionToken>session-%d</SessionToken>
			<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			n, time.Now().Add(lifetime).Format(time.RFC3339))
	}))
	defer sts.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("pod-token"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file)
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/relay")
	role := AWSRole(sts.URL)
	for _, session := range []string{"session-1", "session-2", "session-2"} {
		want := kafkasink.AWSCredentials{AccessKeyID: "id", SecretAccessKey: "key", SessionToken: session}
		if got, err := role.Credentials(t.Context()); got != want || err != nil {
			t.Errorf("got %+v, %v; want %s", got, err, session)
		}
	}
}
