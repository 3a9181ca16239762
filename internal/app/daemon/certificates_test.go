package daemon

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/app/drivers/promregistry"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

func TestRunningDaemonReportsAFailedRotation(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	synctest.Test(t, func(t *testing.T) {
		authority := testtls.NewAuthority(t)
		cert, key := authority.Issue("old")
		// A listener would stop the fake clock, so the test reads the collector directly.
		d := startMonitored(t, fmt.Sprintf(`
listen: off
sources: [{name: s, sqlite: {path: DIR/outbox.db}}]
destinations: [{name: orders, to: %q, http: {tls: {cert_file: %q, key_file: %q}}}]`, receiver.URL, cert, key))
		registry := promregistry.New("")
		d.check(registry.Register(d.certificates))
		expectAfter := func(wait time.Duration, invalid int) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			metrics := httptest.NewRecorder()
			registry.Handler().ServeHTTP(metrics, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", http.NoBody))
			if want := fmt.Sprintf(`outrider_tls_files_invalid{owner="destination/orders"} %d`, invalid); !strings.Contains(metrics.Body.String(), want) {
				t.Errorf("the metrics lack %s:\n%s", want, metrics.Body)
			}
			if log := d.file("warnings"); strings.Count(log, "certificate files are invalid") != invalid {
				t.Errorf("want %d warnings about invalid files:\n%s", invalid, log)
			}
		}
		newCert, _ := authority.Issue("new")
		d.check(os.Rename(newCert, cert))
		expectAfter(30*time.Second, 0)
		expectAfter(45*time.Second, 1)
	})
}
