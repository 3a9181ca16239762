//go:build linux

package failover

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"text/template"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// loneWorker is a process with only a worker. It exports what testdata/worker.yaml reads.
type loneWorker struct {
	source
	name           string
	IdlePoll, Poll string
	twoHosts       bool
	paused         bool // only then does it have the ops tables
	DSN, Receiver  string
}

// The former primary keeps answering reads, and an idle worker writes nothing.
func TestIdleWorkerFindsTheNewPrimary(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the delay after a switchover")
	cases := []loneWorker{
		{source: source{postgres, tasks}, name: "two-hosts", IdlePoll: "1m", twoHosts: true},
		{source: source{postgres, adoptedTasks}, name: "slow-watcher", IdlePoll: "1m"},
		{source: source{postgres, tasks}, name: "slow-poll", IdlePoll: "100ms", Poll: "1h"},
		{source: source{postgres, tasks}, name: "paused", IdlePoll: "1m", paused: true},
		{source: source{mySQL, tasks}, name: "slow-watcher", IdlePoll: "1m"},
		{source: source{mariaDB, adoptedTasks}, name: "slow-watcher", IdlePoll: "1m"},
		{source: source{mariaDB, tasks}, name: "paused", IdlePoll: "1m", paused: true},
	}
	if os.Getenv("OUTRIDER_FAILOVER_SCHEDULES") == "" {
		cases = testkit.Form(cases[:1], cases)
	}
	for _, w := range cases {
		t.Run(w.source.name()+"-"+w.name, func(t *testing.T) {
			t.Parallel()
			d := w.deploy(t)
			if w.paused {
				d.run("pause", "first")
			}
			d.switchOver()
			if !w.twoHosts {
				d.moveAddress(d.b)
			}
			began, added := time.Now(), d.app.write(d.b, 1)
			if w.paused {
				d.run("resume", "first")
			}
			d.awaitDelivery(added)
			took := time.Since(began)
			t.Logf("the task ran after %v", took)
			if took > 10*time.Second {
				t.Error("want at most 10s")
			}
		})
	}
}

// deploy returns when the worker has run a task, and has become idle.
func (w loneWorker) deploy(t *testing.T) *deployment {
	t.Helper()
	d := &deployment{pair: newPair(t, w.Engine), receiver: newReceiver(t, w.Destinations()), app: &application{t: t, source: w.source}}
	d.a, d.b = d.pair.servers()
	d.address = faults.NewProxy(t, d.a.address)
	w.DSN, w.Receiver = w.Engine.dsn("shop", d.address.Addr()), d.receiver.url
	if w.twoHosts {
		w.DSN = w.Engine.dsn("shop", d.address.Addr()+","+d.b.address) + "&target_session_attrs=read-write"
	}
	d.cli = newCLI(t, "worker.yaml", w)
	t.Cleanup(d.reportFailure)
	sets, schema := "tasks", w.schema()
	if w.Kind == adoptedTasks {
		sets = "rows"
		schema = append(schema, "alter table orders add attempts int not null default 0, add claimed_at "+w.Engine.either("timestamptz", "datetime(6)"))
	}
	if w.paused {
		sets += ",ops"
	}
	for _, statement := range schema {
		_, err := d.a.app.Exec(statement)
		check(t, err)
	}
	d.run("migrate", "up", "--set", sets)
	d.relays = []*relay{{cli: d.cli, name: "worker"}}
	t.Cleanup(func() { d.relays[0].stop(syscall.SIGKILL) })
	d.awaitDelivery(d.app.write(d.a, 1))
	d.a.admin.Await("select count(*) = 0 from " + w.Table() + " where status = 'RUNNING'")
	time.Sleep(time.Second) // for the last claim, which leaves no trace and would fail on a read-only server
	return d
}

// newCLI returns the program with a configuration from a template in testdata.
func newCLI(t *testing.T, name string, data any) cli {
	t.Helper()
	c := cli{t, testkit.Program(t), t.TempDir()}
	var text bytes.Buffer
	check(t, template.Must(template.ParseFiles(filepath.Join("testdata", name))).Execute(&text, data))
	check(t, os.WriteFile(filepath.Join(c.dir, "outrider.yaml"), text.Bytes(), 0o600))
	return c
}
