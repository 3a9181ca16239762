package pubsubsink

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/auth"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

type tokenFunc func(context.Context) (*auth.Token, error)

func (f tokenFunc) Token(ctx context.Context) (*auth.Token, error) { return f(ctx) }

// secured returns the Config of a TLS server that passes each bearer token to accepts.
func secured(t *testing.T, accepts func(token string) bool) Config {
	t.Helper()
	authority := testtls.NewAuthority(t)
	serverTLS := authority.Server("localhost")
	serverTLS.ClientAuth = tls.NoClientCert
	server := newServer(t, pubsubtest.Config{TLS: serverTLS})
	server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
		token, ok := strings.CutPrefix(strings.Join(call.Metadata.Get("authorization"), ","), "Bearer ")
		if !ok || !accepts(token) {
			return status.Error(codes.Unauthenticated, "invalid authentication credentials")
		}
		return nil
	})
	return Config{Endpoint: server.Address, TLS: &sink.TLS{CAFile: authority.File, ServerName: "localhost"}}
}

// serviceAccountKey returns a key file. The SDK signs tokens with it locally.
func serviceAccountKey(t *testing.T, id string) []byte {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	check(t, err)
	file, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "relay@shop.example", "private_key_id": id, "token_uri": "http://127.0.0.1:0/unused",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
	})
	check(t, err)
	return file
}

func isSignedBy(token, keyID string) bool {
	encoded, _, _ := strings.Cut(token, ".")
	header, _ := base64.RawURLEncoding.DecodeString(encoded)
	return strings.Contains(string(header), `"kid":"`+keyID+`"`)
}

// awaitDelivery publishes until a message is delivered. No failure may use an attempt.
func awaitDelivery(t *testing.T, s *Sink) {
	t.Helper()
	testkit.Until(t, "a delivery", func() bool {
		r := publish(t, s, message("k", "x"))[0]
		if r.Status != sink.Delivered && r.Status != sink.NotSent {
			t.Fatalf("%v %q: %v", r.Status, r.Class, r.Err)
		}
		return r.Status == sink.Delivered
	})
}

func TestTokenFailureUsesNoAttempt(t *testing.T) {
	t.Parallel()
	cfg := secured(t, func(token string) bool { return token == "good" })
	var repaired atomic.Bool
	cfg.Credentials = tokenFunc(func(context.Context) (*auth.Token, error) {
		if !repaired.Load() {
			return nil, errors.New("invalid_grant")
		}
		return &auth.Token{Value: "good"}, nil
	})
	s := open(t, cfg)
	results := publish(t, s, message("k", "1"), message("k", "2"), message("", "3"))
	want(t, results[0], sink.NotSent, sink.ClassAuth, "invalid_grant")
	want(t, results[1], sink.NotSent, sink.ClassHeld, "")
	want(t, results[2], sink.NotSent, sink.ClassAuth, "invalid_grant")
	if err := s.Check(t.Context()); !errors.Is(err, secret.ErrUnavailable) {
		t.Errorf("Check: %v", err)
	}
	repaired.Store(true)
	wantDelivered(t, publish(t, s, message("k", "1"))...)
}

func TestHungTokenProvider(t *testing.T) {
	t.Parallel()
	cfg := secured(t, func(string) bool { return true })
	var calls atomic.Int32
	cfg.Timeout, cfg.Credentials = 50*time.Millisecond, tokenFunc(func(context.Context) (*auth.Token, error) {
		calls.Add(1)
		<-t.Context().Done()
		return nil, t.Context().Err()
	})
	s := open(t, cfg)
	for range 3 {
		want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "no access token within")
	}
	if n := calls.Load(); n > 1 {
		t.Errorf("%d calls of the provider are waiting", n)
	}
}

func TestUntrustedServerGetsNoToken(t *testing.T) {
	t.Parallel()
	cfg := secured(t, func(string) bool {
		t.Error("the token was sent")
		return true
	})
	cfg.TLS.CAFile = testtls.NewAuthority(t).File
	cfg.Credentials = tokenFunc(func(context.Context) (*auth.Token, error) { return &auth.Token{Value: "good"}, nil })
	want(t, publish(t, open(t, cfg), message("k", "x"))[0], sink.NotSent, sink.ClassUnreachable, "certificate")
}

func TestCredentialsFileRotates(t *testing.T) {
	t.Parallel()
	var valid atomic.Value
	valid.Store("first")
	cfg := secured(t, func(token string) bool { return isSignedBy(token, valid.Load().(string)) })
	cfg.CredentialsFile = filepath.Join(t.TempDir(), "key.json")
	s := open(t, cfg)
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "key.json")

	check(t, os.WriteFile(cfg.CredentialsFile, []byte("hunter2"), 0o600))
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "not a JSON object")

	check(t, os.WriteFile(cfg.CredentialsFile, serviceAccountKey(t, "first"), 0o600))
	awaitDelivery(t, s)

	valid.Store("second")
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "Unauthenticated")
	check(t, os.WriteFile(cfg.CredentialsFile, serviceAccountKey(t, "second"), 0o600))
	awaitDelivery(t, s)
}

func TestWorkloadIdentityFederation(t *testing.T) {
	t.Parallel()
	exchange := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"access_token": "for-%s", "token_type": "Bearer", "expires_in": 3600}`, r.FormValue("subject_token"))
	}))
	t.Cleanup(exchange.Close)
	cfg, dir := secured(t, func(token string) bool { return token == "for-pod" }), t.TempDir()
	cfg.CredentialsFile = filepath.Join(dir, "federation.json")
	check(t, os.WriteFile(filepath.Join(dir, "token"), []byte("pod"), 0o600))
	check(t, os.WriteFile(cfg.CredentialsFile, fmt.Appendf(nil, `{"type": "external_account", "audience": "pool",
		"subject_token_type": "urn:ietf:params:oauth:token-type:jwt", "token_url": %q, "credential_source": {"file": %q}}`,
		exchange.URL, filepath.Join(dir, "token")), 0o600))
	wantDelivered(t, publish(t, open(t, cfg), message("k", "x"))...)
}

// mockMetadata confines Application Default Credentials to a loopback server and an empty home directory.
func mockMetadata(t *testing.T, handler http.HandlerFunc) {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("APPDATA", t.TempDir())
}

func TestDefaultCredentialsFromMetadataServer(t *testing.T) {
	var generation, fetches atomic.Int32
	mockMetadata(t, func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		if generation.Load() == 0 {
			http.Error(w, "the service account is not bound", http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `{"access_token": "%d", "token_type": "Bearer", "expires_in": 3600}`, generation.Load())
	})
	cfg := secured(t, func(token string) bool { return token == fmt.Sprint(generation.Load()) })
	cfg.DefaultCredentials = true
	s := open(t, cfg)
	if fetches.Load() != 0 {
		t.Error("New requested a token")
	}
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "not bound")

	generation.Store(1)
	fetches.Store(0)
	for range 3 {
		wantDelivered(t, publish(t, s, message("k", "x"))...)
	}
	if n := fetches.Load(); n != 1 {
		t.Errorf("%d requests for a token, want 1", n)
	}

	generation.Store(2) // revokes the cached token
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "Unauthenticated")
	wantDelivered(t, publish(t, s, message("k", "x"))...)
}

func TestDefaultCredentialsFromFile(t *testing.T) {
	mockMetadata(t, func(http.ResponseWriter, *http.Request) { t.Error("the metadata server was asked") })
	path := filepath.Join(t.TempDir(), "key.json")
	check(t, os.WriteFile(path, serviceAccountKey(t, "first"), 0o600))
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", path)
	cfg := secured(t, func(token string) bool { return isSignedBy(token, "first") })
	cfg.DefaultCredentials = true
	wantDelivered(t, publish(t, open(t, cfg), message("k", "x"))...)
}
