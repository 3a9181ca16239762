//go:build linux

package capture

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

// relayVariable makes the test binary act as the relay of that name.
const relayVariable = "CAPTURE_TEST_RELAY"

func TestMain(m *testing.M) {
	if os.Getenv(relayVariable) != "" {
		os.Exit(cli.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

var check = capturetest.Check

func size(short, long int) int {
	if os.Getenv("OUTRIDER_CRASH") == "long" {
		return long
	}
	return short
}

// deployment captures the table app (id, k, body). Each event's payload is a number.
type deployment struct {
	capturetest.DB
	t      *testing.T
	dir    string
	relays map[string]*relay
}

const configuration = `
listen: ${LISTEN:-off}
metrics: {database_every: 1s}
relay: {name: "${CAPTURE_TEST_RELAY:-cli}", max_starts: 100, %s}
sources:
  - name: shop
    %s: {dsn: "%s"}
    capture: %s
    table: {name: app, aggregate_id: k, type: =Counted, payload: body}
destinations:
  - {name: events, log: {file: events.jsonl}}
`

// shortLease is for a test that waits until a lease or a replication connection expires.
const shortLease = "lease_ttl: 3s"

func deploy(t *testing.T, dsn, mode string, relaySettings ...string) *deployment {
	t.Helper()
	d := &deployment{t: t, dir: t.TempDir(), relays: map[string]*relay{}}
	if strings.HasPrefix(dsn, "mysql:") {
		d.DB = capturetest.Open(t, "mysql", testdb.MySQLDriverDSN(t, dsn))
	} else {
		d.DB = capturetest.Open(t, "pgx", dsn)
	}
	d.configure(dsn, mode, relaySettings...)
	d.Run(`create table app (id serial primary key, k text, body text)`)
	return d
}

func (d *deployment) configure(dsn, mode string, relaySettings ...string) {
	kind, _, _ := strings.Cut(dsn, ":")
	text := fmt.Sprintf(configuration, strings.Join(relaySettings, ", "), kind, dsn, mode)
	check(d.t, os.WriteFile(d.path("outrider.yaml"), []byte(patient.YAML(text)), 0o600))
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

func (d *deployment) output(command string) string {
	var out bytes.Buffer
	code := cli.Run(d.t.Context(), append(strings.Fields(command), "-c", d.path("outrider.yaml")), strings.NewReader(""), &out, &out)
	return fmt.Sprintf("%sexit %d", &out, code)
}

func (d *deployment) expect(command string, want ...string) {
	d.t.Helper()
	out := d.output(command)
	d.t.Logf("$ outrider %s\n%s", command, out)
	for _, text := range want {
		if !strings.Contains(out, text) {
			d.t.Fatalf("the output lacks %q", text)
		}
	}
}

type relay struct {
	*exec.Cmd
	address string
}

func (d *deployment) start() *relay {
	d.t.Helper()
	name := fmt.Sprint("relay-", len(d.relays))
	r := &relay{exec.Command(os.Args[0], "run", "-c", d.path("outrider.yaml")), fmt.Sprint("127.0.0.1:", testdb.AssignedPort(d.t))}
	r.Env = append(os.Environ(), relayVariable+"="+name, "LISTEN="+r.address, "GOGC=100")
	r.Stderr, r.SysProcAttr = d.t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(d.t, r.Start())
	d.t.Cleanup(r.kill)
	d.relays[name] = r
	return r
}

func (r *relay) kill() {
	_ = r.Process.Kill() // it may have ended
	_ = r.Wait()         // reports the signal
}

// capturing waits until a running relay other than except holds the slot.
func (d *deployment) capturing(except *relay) (r *relay) {
	d.t.Helper()
	testkit.Until(d.t, "a relay to capture", func() bool {
		var owner string
		err := d.QueryRow(`select owner from outbox_capture join pg_replication_slots on slot_name = object_name where active`).Scan(&owner)
		r = d.relays[owner]
		return err == nil && r != nil && r != except && r.ProcessState == nil
	})
	return r
}

func (d *deployment) awaitReady() {
	d.t.Helper()
	for _, r := range d.relays {
		if r.ProcessState == nil {
			d.awaitPage("http://"+r.address+"/readyz", "")
		}
	}
}

// console serves the web console and the admin API, and returns their URL.
func (d *deployment) console() string {
	d.t.Helper()
	c, err := alldrivers.Link(config.Load(d.path("outrider.yaml")))
	check(d.t, err)
	service, err := drivers.OpenService(d.t.Context(), c, c.Sources[0], slog.New(slog.DiscardHandler))
	check(d.t, err)
	d.t.Cleanup(service.Close)
	open := func(context.Context) (*ops.Service, error) { return service.Service, nil }
	handler, err := admin.New(admin.Config{Sources: []admin.Source{{Name: "shop", Open: open}},
		Access: access.Config{Authenticate: func(*http.Request) (access.Principal, bool) {
			return access.Principal{Name: "admin", Role: access.Admin}, true
		}}})
	check(d.t, err)
	server := httptest.NewServer(handler)
	d.t.Cleanup(server.Close)
	return server.URL
}

func (d *deployment) awaitPage(url, text string) {
	d.t.Helper()
	testkit.Until(d.t, url+" "+text, func() bool {
		response, err := http.Get(url)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return err == nil && response.StatusCode == http.StatusOK && bytes.Contains(body, []byte(text))
	})
}

// awaitDelivery requires each key's first deliveries to count up from 1, until there are total events.
func (d *deployment) awaitDelivery(total int) {
	d.t.Helper()
	last, delivered, offset := map[string]int{}, 0, 0
	testkit.Until(d.t, fmt.Sprint(total, " deliveries"), func() bool {
		text, _ := os.ReadFile(d.path("events.jsonl")) // a relay will create it
		for line := range bytes.Lines(text[offset : bytes.LastIndexByte(text, '\n')+1]) {
			offset += len(line)
			var e struct {
				Key     string
				Payload int
			}
			// A killed relay can leave the start of a line, which another relay's line then follows.
			if json.Unmarshal(line[max(0, bytes.LastIndex(line, []byte(`{"id":`))):], &e) != nil || e.Payload <= last[e.Key] {
				continue
			}
			if e.Payload != last[e.Key]+1 {
				d.t.Fatalf("key %.20s: event %d followed event %d", e.Key, e.Payload, last[e.Key])
			}
			last[e.Key], delivered = e.Payload, delivered+1
		}
		return delivered == total
	})
}
