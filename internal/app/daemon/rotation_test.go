package daemon

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

// rotation is a server that requires client certificates, and the files of its client.
type rotation struct {
	t                 *testing.T
	authority         *testtls.Authority
	server            *httptest.Server
	cert, key, secret string
	last              atomic.Value // the name in the last request's certificate, and its headers
}

func newRotation(t *testing.T) *rotation {
	t.Helper()
	dir := t.TempDir()
	r := &rotation{t: t, authority: testtls.NewAuthority(t), cert: filepath.Join(dir, "cert"), key: filepath.Join(dir, "key"), secret: filepath.Join(dir, "secret")}
	r.last.Store("")
	r.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		_, password, isBasic := request.BasicAuth()
		if !isBasic {
			password = strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer ")
		}
		r.last.Store(fmt.Sprint(request.TLS.PeerCertificates[0].Subject.CommonName, " ", password, " ", request.Header.Get("Pool-Id")))
		w.Header().Set("Connection", "close")
		fmt.Fprint(w, "[]")
	}))
	r.server.TLS = r.authority.Server("server")
	r.server.StartTLS()
	t.Cleanup(r.server.Close)
	r.rotate("old-value")
	return r
}

func (r *rotation) rotate(name string) {
	r.t.Helper()
	cert, key := r.authority.Issue(name)
	for _, err := range []error{os.Rename(cert, r.cert), os.Rename(key, r.key), os.WriteFile(r.secret, []byte(name), 0o600)} {
		if err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *rotation) tls() string {
	return fmt.Sprintf("tls: {ca_file: %q, cert_file: %q, key_file: %q}", r.authority.File, r.cert, r.key)
}

// verify calls send until the server has received the old credentials, and then the new ones.
func (r *rotation) verify(send func()) {
	r.t.Helper()
	for _, name := range []string{"old-value", "new-value"} {
		r.rotate(name)
		testkit.Until(r.t, "the server receives "+name, func() bool {
			send()
			return r.last.Load() == name+" "+name+" "+name
		})
	}
}

func TestRegistryCredentialsRotate(t *testing.T) {
	t.Parallel()
	for _, login := range []string{"token", "user: relay, password"} {
		r := newRotation(t)
		c := load(t, fmt.Sprintf("sources: [{name: s, sqlite: {path: x}, schemas: {registry: {url: %q, %s, %s: {file: %[4]q}, headers: [{name: Pool-Id, value: {file: %[4]q}}]}}}]",
			r.server.URL, r.tls(), login, r.secret)+toLog)
		schemas, err := drivers.OpenSchemas(c.Sources[0])
		if err != nil {
			t.Fatal(err)
		}
		r.verify(func() {
			if err := schemas.CheckRegistry(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestTracingCredentialsRotate(t *testing.T) {
	t.Parallel()
	r := newRotation(t)
	d := startMonitored(t, fmt.Sprintf(`
listen: 127.0.0.1:0
tracing: {endpoint: %q, %s, headers: [{name: Authorization, value: {file: %[3]q}}, {name: Pool-Id, value: {file: %[3]q}}]}
sources: [{name: s, sqlite: {path: DIR/outbox.db}}]
destinations: [{name: orders, log: {}, from: earliest}]`, r.server.URL, r.tls(), r.secret))
	r.verify(func() { d.enqueue("Placed", sampledTrace) })

	response, err := http.Get("http://" + d.address + "/metrics")
	d.check(err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	d.check(err)
	for _, want := range []string{`outrider_tls_files_invalid{owner="tracing"} 0`, `outrider_tls_certificate_expiry_timestamp_seconds{owner="tracing"} `} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestClientSecretRotatesWithoutEndingSessions(t *testing.T) {
	t.Parallel()
	r := newRotation(t)
	text := fmt.Sprintf("admin: {grants: [{user: a}], oidc: {issuer: %[1]q, client_id: c, client_secret: {file: %[2]q}, redirect_url: '%[1]s/login/callback'}}\n"+
		"sources: [{name: s, sqlite: {path: x}}]", r.server.URL, r.secret) + toLog
	settings := load(t, text).Admin.Access()
	if !reflect.DeepEqual(settings, load(t, text).Admin.Access()) {
		t.Error("a reload of the same file changes the authentication settings")
	}
	r.rotate("new-value")
	if got, err := settings.OIDC.ClientSecretSource.Current(t.Context()); got != "new-value" {
		t.Errorf("got %q, %v", got, err)
	}
}
