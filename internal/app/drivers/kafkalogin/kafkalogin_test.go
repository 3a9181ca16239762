package kafkalogin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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
