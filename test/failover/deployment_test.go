//go:build linux

package failover

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"text/template"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

type settings struct {
	source
	Retention  bool
	SlowPolls  bool // idle_poll: 1s
	LeaseTTL   time.Duration
	relayCount int
	twoHosts   bool // the DSN names B after the proxy
	seed       uint64
}

// deployment is a pair of servers with an application, relays and a receiver.
type deployment struct {
	settings
	cli
	pair     pair
	a, b     *server
	address  *faults.Proxy
	app      *application
	receiver *receiver
	relays   []*relay
	// lostCommits is set if B was promoted without all commits of A.
	lostCommits bool
	steps       bytes.Buffer
}

// deploy returns when the relays have delivered some events, and B has caught up.
func deploy(t *testing.T, s settings) *deployment {
	t.Helper()
	pair := newPair(t, s.Engine)
	s.LeaseTTL = cmp.Or(s.LeaseTTL, 3*time.Second)
	d := &deployment{settings: s, cli: cli{t, testkit.Program(t), t.TempDir()}, pair: pair, receiver: newReceiver(t, s.Destinations())}
	d.a, d.b = d.pair.servers()
	d.address = faults.NewProxy(t, d.a.address)
	d.app = &application{t: t, source: s.source, seed: s.seed}
	d.app.primary.Store(d.a)
	t.Cleanup(d.reportFailure)
	d.step("install")
	d.writeConfiguration()
	for _, statement := range s.schema() {
		_, err := d.a.app.Exec(statement)
		check(t, err)
	}
	d.run("migrate", "up")
	for i := range max(s.relayCount, 1) {
		r := &relay{cli: d.cli, name: fmt.Sprint("relay-", i)}
		d.relays = append(d.relays, r)
		t.Cleanup(func() { r.stop(syscall.SIGKILL) })
	}
	d.startRelays()
	d.awaitDelivery(d.app.write(d.a, 5))
	d.pair.catchUp()
	return d
}

func (d *deployment) writeConfiguration() {
	dsn := d.Engine.dsn("shop", d.address.Addr())
	if d.twoHosts {
		dsn = d.Engine.dsn("shop", d.address.Addr()+","+d.b.address) + "&target_session_attrs=read-write"
	}
	var text bytes.Buffer
	check(d.t, template.Must(template.ParseFiles("testdata/outrider.yaml")).Execute(&text, struct {
		settings
		DSN, Receiver string
	}{d.settings, dsn, d.receiver.url}))
	check(d.t, os.WriteFile(filepath.Join(d.dir, "outrider.yaml"), text.Bytes(), 0o600))
}

// step records what the test does next.
func (d *deployment) step(format string, args ...any) {
	fmt.Fprintf(&d.steps, "%s after event %d: %s\n", time.Now().Format("15:04:05.000"), d.app.last.Load(), fmt.Sprintf(format, args...))
}

func (d *deployment) reportFailure() {
	if !d.t.Failed() {
		return
	}
	d.t.Logf("%+v; A is %s, B is %s\n%s", d.settings, d.a.address, d.b.address, &d.steps)
	for _, r := range d.relays {
		d.t.Logf("%s:\n%s", r.name, r.log())
	}
}

func (d *deployment) startRelays() {
	d.step("start the relays")
	for _, r := range d.relays {
		r.start()
	}
}

func (d *deployment) stopRelays() {
	d.step("stop the relays")
	for _, r := range d.relays {
		r.stop(syscall.SIGTERM)
	}
}

// switchOver makes B the primary without losing a commit. It does not move the address.
func (d *deployment) switchOver() {
	d.step("make A read-only")
	d.pair.demote()
	d.pair.catchUp()
	d.promote()
}

func (d *deployment) promote() {
	d.step("promote B")
	d.pair.promote()
	d.app.primary.Store(d.b)
}

// detachReplica keeps the later commits of A from B.
func (d *deployment) detachReplica() {
	d.step("stop replication")
	d.pair.catchUp()
	d.pair.stopReplication()
}

func (d *deployment) moveAddress(to *server) {
	d.step("move the address to %s", to.address)
	d.address.MoveTo(to.address)
}

// crash makes A unreachable until failOver.
func (d *deployment) crash() {
	d.step("disconnect A")
	d.address.SetDown(true)
}

// failOver leads the relays to B, which lacks commits.
func (d *deployment) failOver() {
	d.lostCommits = true
	d.moveAddress(d.b)
	d.address.Cut()
	d.address.SetDown(false)
}
