package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
)

func TestSecretFilesRotateWithoutRestart(t *testing.T) {
	t.Parallel()
	for name, mapping := range map[string]string{"native": "", "adopted": ", table: {name: orders, payload: body, delivered: delete}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onGrantedDatabases(t, map[string]string{"native": "postgres", "adopted": "mysql"}[name], func(_ *testing.T, g *grantedDB) { g.rotate(mapping) })
		})
	}
}

// rotate replaces the database user and the webhook token of a running relay.
func (g *grantedDB) rotate(mapping string) {
	t, dir := g.t, g.t.TempDir()
	var received atomic.Value
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received.Store(r.Header.Get("Authorization")) }))
	defer endpoint.Close()
	proxy := faults.NewProxy(t, g.admin.Host)
	write := func(name, content string) {
		g.check(os.WriteFile(filepath.Join(dir, name), []byte(content+"\n"), 0o600))
	}
	dsn := strings.Replace(g.dsn(grants.Relay), g.admin.Host, proxy.Addr(), 1)
	write("dsn", dsn)
	write("token", "Bearer 1")
	write("outrider.yaml", patient.YAML(fmt.Sprintf(`
listen: 127.0.0.1:0
sources: [{name: shop, %s: {dsn: {file: dsn}}%s}]
destinations: [{name: orders, from: earliest, to: %q, http: {allow: [127.0.0.1/32], headers: [{name: Authorization, value: {file: token}}]}}]`,
		g.dialect, mapping, endpoint.URL)))
	file := filepath.Join(dir, "outrider.yaml")
	g.exec(t, "create table orders (id bigint primary key, body text)")
	g.migrate(t, "stream", "rows")
	g.apply([]string{"-c", file}, grants.Relay)
	p := startRetentionRelay(t, file)
	row := 0
	deliverWith := func(token string) {
		testkit.Until(t, "a delivery with "+token, func() bool {
			row++
			g.exec(t, fmt.Sprintf("insert into orders values (%d, '{}')", row))
			g.exec(t, "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{}')")
			return received.Load() == token
		})
	}
	deliverWith("Bearer 1")

	user := g.user(grants.Relay)
	if g.dialect == "postgres" { // the test server does not check passwords, so another user takes over
		g.exec(t, fmt.Sprintf("grant %[1]s to %[2]s; alter user %[1]s nologin", user, g.user(grants.Worker)))
		write("dsn", strings.Replace(dsn, user, g.user(grants.Worker), 1))
	} else {
		g.exec(t, "alter user "+user+" identified by 'second-password'")
		write("dsn", strings.Replace(dsn, "first-password", "second-password", 1))
	}
	proxy.Cut()
	for _, token := range []string{"Bearer 2", "Bearer 3"} { // the first can come with an event that was already claimed
		write("token", token)
		deliverWith(token)
	}
	p.stop(t)
	if strings.Contains(p.said(), "-password") {
		t.Error("the log contains a password")
	}
}
