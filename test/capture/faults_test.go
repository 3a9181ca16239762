//go:build linux

package capture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// load runs concurrent writers that number the events of each key, and delete them in
// the same transaction. Some transactions roll back.
func (d *deployment) load() (stop func()) {
	d.Run(`create table counters as select k::text, 0 as n from generate_series(0, 7) k`)
	ctx, cancel := context.WithCancel(d.t.Context())
	var writers sync.WaitGroup
	for seed := range uint64(3) {
		writers.Go(func() {
			for random := rand.New(rand.NewPCG(seed, 1)); ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
				// Errors are expected while the server is down; counters records what committed.
				_, _ = d.Exec(fmt.Sprintf(`with c as (update counters set n = n + %d where k = '%d' returning k, n)
					insert into app (k, body) select k, generate_series(n - %[1]d + 1, n) from c;
					delete from app where id between lastval() - 60 and lastval(); select 1 / %[3]d`, 1+random.IntN(20), random.IntN(8), random.IntN(10)))
			}
		})
	}
	stop = func() { cancel(); writers.Wait() }
	d.t.Cleanup(stop)
	return stop
}

func (d *deployment) number(query string) int {
	d.t.Helper()
	d.Await(`select true`) // discards broken connections
	n, err := strconv.Atoi(d.Text(query))
	check(d.t, err)
	return n
}

func (d *deployment) awaitProgress(events int) {
	d.t.Helper()
	d.Await(fmt.Sprint(`select max(id) > `, events+d.number(`select coalesce(max(id), 0) from outbox_events`), ` from outbox_events`))
}

// verify requires exactly one copy of each committed event, in order, and its delivery.
func (d *deployment) verify() {
	d.t.Helper()
	d.Await(fmt.Sprint(`select lsn >= `, d.number(`select pg_current_wal_insert_lsn() - '0/0'`), ` from outbox_capture`))
	committed, captured := d.number(`select sum(n) from counters`), d.number(`select count(*) from outbox_events`)
	misplaced := d.number(`select count(*) from (select convert_from(payload, 'UTF8')::int <> row_number() over (partition by aggregate_id order by id) as wrong
		from outbox_events) e where wrong`)
	d.t.Logf("%d events committed, %d captured, %d out of place", committed, captured, misplaced)
	if committed == 0 || captured != committed || misplaced > 0 {
		d.t.FailNow()
	}
	d.awaitDelivery(committed)
}

func TestKillsAndRestarts(t *testing.T) {
	testkit.Timed(t, "a frozen relay loses its slot")
	cluster := capturetest.NewCluster(t, "wal_writer_delay = 200ms")
	d := deploy(t, cluster.DSN("postgres"), "log", shortLease)
	d.expect("migrate up", "exit 0")
	stop := d.load()
	d.start()
	random := rand.New(rand.NewPCG(1, 2))
	restarts := map[int]syscall.Signal{1: capturetest.Crash, 2: capturetest.Shutdown, 15: capturetest.Crash}
	for kill := range size(3, 30) {
		d.start()
		if how, ok := restarts[kill]; ok {
			d.awaitReady() // a relay that is still starting exits if the database is down
			d.awaitProgress(1)
			cluster.Stop(how)
			cluster.Start()
		}
		victim := d.capturing(nil)
		d.awaitProgress(random.IntN(500) - 100)
		victim.kill()
	}
	d.start()
	frozen := d.capturing(nil)
	check(t, frozen.Process.Signal(syscall.SIGSTOP))
	d.capturing(frozen)
	check(t, frozen.Process.Signal(syscall.SIGCONT))
	d.awaitProgress(500)
	stop()
	d.verify()
}

func TestPromotion(t *testing.T) {
	testkit.Timed(t, "a failover")
	primary := capturetest.NewCluster(t)
	settings := []string{"hot_standby_feedback = on"}
	old := capturetest.Open(t, "pgx", primary.DSN("postgres"))
	hasFailoverSlots := old.Text(`show server_version_num`) >= "170000"
	if hasFailoverSlots {
		settings = append(settings, "sync_replication_slots = on")
	}
	standby := primary.Standby(settings...)
	replica := capturetest.Open(t, "pgx", standby.DSN("postgres"))
	d := deploy(t, "postgres://postgres@"+primary.Address()+","+standby.Address()+"/postgres?sslmode=disable&target_session_attrs=read-write", "log", shortLease)
	d.expect("migrate up", "exit 0")
	d.expect("doctor", "capture-no-failover")
	promote := func() {
		primary.Stop(capturetest.Crash)
		replica.Run(`select pg_promote()`)
	}
	if !hasFailoverSlots {
		d.Run(`insert into app (k, body) values ('a', '1')`)
		replica.Await(`select count(*) = 1 from app`)
		promote()
		d.expect("capture resync --yes --reason promotion", "copied 1 row")
		d.start()
		d.awaitDelivery(1)
		return
	}
	d.Run(`alter system set synchronized_standby_slots = 'standby'`, `select pg_reload_conf()`)
	stop := d.load()
	d.start()
	replica.Await(`select synced and not temporary from pg_replication_slots`)
	d.awaitProgress(3000)
	if out := d.output("doctor"); strings.Contains(out, "capture-no-failover") {
		t.Error(out)
	}
	promote()
	d.awaitProgress(3000)
	stop()
	d.verify()
}

// The transaction is larger than the memory limit, in both forms of the test.
func TestLargeTransaction(t *testing.T) {
	const limitKiB = 100 << 10
	events, payloadBytes := size(3000, 1_000_000), size(50_000, 250)
	d := deploy(t, capturetest.NewCluster(t).DSN("postgres"), "log")
	d.expect("migrate up", "exit 0")
	r := d.start()
	d.Await(`select count(*) > 0 from outbox_leases`)
	d.expect("pause events --reason measurement", "exit 0") // delivery has its own memory limit
	r.kill()
	r = d.start()
	d.Run(fmt.Sprintf(`insert into app (k, body) select n %% 1000, repeat('1', %d) from generate_series(1, %d) n`, payloadBytes, events))
	d.awaitPage("http://"+r.address+"/metrics", fmt.Sprintf(`outrider_capture_events_total{source="shop"} %g`, float64(events)))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.Process.Pid))
	check(t, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	peakKiB, err := strconv.Atoi(strings.Fields(peak)[0])
	check(t, err)
	captured, commits := d.number(`select count(*) from outbox_events`), d.number(`select count(distinct tx_id) from outbox_events`)
	t.Logf("%d events in %d commit; peak resident memory %d MiB", captured, commits, peakKiB>>10)
	if captured != events || commits != 1 || peakKiB > limitKiB && !underRace {
		t.Fail()
	}
}
