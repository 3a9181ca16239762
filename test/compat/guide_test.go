package compat

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// guideCommands are the commands of the upgrade guide, in the order of its code blocks.
type guideCommands struct{ check, catchUp, upgrade, force, rollBack string }

func readGuide(t *testing.T) guideCommands {
	t.Helper()
	blocks := regexp.MustCompile("(?s)```sh\n\\s*outrider (.*?)\n\\s*```").FindAllStringSubmatch(readFile(t, "../../docs/guides/upgrading.md"), -1)
	if len(blocks) != 5 {
		t.Fatalf("the guide has %d commands, and this test follows five", len(blocks))
	}
	return guideCommands{blocks[0][1], blocks[1][1], blocks[2][1], blocks[3][1], blocks[4][1]}
}

// guidedSystem is an installation. In its file, RECEIVER is the address at which deliveries are counted.
type guidedSystem struct {
	database, table, file string
	// insert adds the row whose payload or key is its argument.
	insert string
	// deliveries is how often each row must arrive.
	deliveries int
	// unreported is set if the system has workers, but not the set ops.
	unreported bool
}

const (
	allowLoopback = "http: {allow: [127.0.0.1/32]}"
	orderSource   = `
sources:
  - name: shop
    DATABASE
    table: {name: shop_outbox, aggregate_id: order_id, type: event_type, payload: payload, attempts: attempts,
      status: {pending: NEW, published: SENT, failed: DEAD, discarded: DROPPED}}
`
	insertOrder       = `insert into shop_outbox values (%d, 'order', 'Placed', '%[1]d', 'NEW', 0)`
	firstDestination  = "destinations:\n  - {name: orders, to: 'RECEIVER/orders', " + allowLoopback + "}\n"
	secondDestination = "  - {name: audit, to: 'RECEIVER/audit', from: earliest, " + allowLoopback + "}\n"
)

var guidedSystems = map[string]guidedSystem{
	"TaskQueue": {database: "MySQL", deliveries: 1, unreported: true,
		table:  `create table jobs (id bigint primary key, payload text, attempts int not null, claimed_at bigint, status varchar(20) not null, key (status))`,
		insert: `insert into jobs values (%d, '%[1]d', 0, null, 'NEW')`,
		file: `
sources:
  - name: shop
    DATABASE
    table: {name: jobs, type: =Classify, payload: payload, attempts: attempts, claimed_at: claimed_at, unit: ms,
      status: {pending: NEW, publishing: BUSY, published: DONE, failed: DEAD}}
workers: [{name: jobs, url: 'RECEIVER/jobs', ` + allowLoopback + "}]\n"},
	"OrderOutbox":              {database: "MySQL", insert: insertOrder, deliveries: 1, file: orderSource + firstDestination},
	"SecondDestination":        {database: "Postgres", insert: insertOrder, deliveries: 2, file: orderSource + firstDestination + secondDestination},
	"SecondDestinationOnMySQL": {database: "MySQL", insert: insertOrder, deliveries: 2, file: orderSource + firstDestination + secondDestination},
	"OperatedOutbox": {database: "Postgres", deliveries: 2,
		insert: `with e as (insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '%d'))
			insert into outbox_tasks (task_type, payload) values ('Mail', '%[1]d')`,
		file: `
sources:
  - name: shop
    DATABASE
    retention: {published: 24h}
    operations: {approval: {verbs: [discard]}}
workers: [{name: jobs, url: 'RECEIVER/jobs', ` + allowLoopback + "}]\n" + firstDestination},
}

// ledger counts the deliveries of each payload at each path.
type ledger struct {
	mu     sync.Mutex
	counts map[string]int
}

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	} else if r.Method == http.MethodPost && len(body) > 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.counts[r.URL.Path+" "+string(body)]++
	}
}

func (l *ledger) distinct() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.counts)
}

// guidedUpgrade is a system under load.
type guidedUpgrade struct {
	*deployment
	guidedSystem
	received *ledger
	// stop ends the process that is serving the system.
	stop func(os.Signal) error
}

// follow runs a command of the guide in the directory of the file.
func (u *guidedUpgrade) follow(b *build, command string) string {
	u.t.Helper()
	program, err := filepath.Abs(b.program(u.t, "outrider"))
	u.check(err)
	return mustExecute(u.t, filepath.Dir(u.config), program, strings.Fields(command)...)
}

// replaceWith starts a process, stops the previous one, and waits until the new one has delivered rows alone.
func (u *guidedUpgrade) replaceWith(b *build) {
	u.t.Helper()
	previous := u.stop
	u.stop = u.startRelay(b)
	if previous != nil {
		u.check(previous(syscall.SIGTERM))
	}
	before := u.received.distinct()
	testkit.Until(u.t, "deliveries by "+b.name, func() bool { return u.received.distinct() > before+10*u.deliveries })
}

// write inserts rows until the function that it returns is called. That function returns their number.
func (u *guidedUpgrade) write() func() int {
	ctx, cancel := context.WithCancel(u.t.Context())
	var writer sync.WaitGroup
	var rows int
	writer.Go(func() {
		for ctxtime.Sleep(ctx, 25*time.Millisecond) {
			if _, err := u.db.ExecContext(context.WithoutCancel(ctx), fmt.Sprintf(u.insert, rows+1)); err != nil {
				u.t.Errorf("an insert has failed: %v", err)
				return
			}
			rows++
		}
	})
	stop := func() int {
		cancel()
		writer.Wait()
		return rows
	}
	u.t.Cleanup(func() { stop() })
	return stop
}

func (u *guidedUpgrade) upgrade(guide guideCommands) {
	u.t.Helper()
	if status := u.follow(current, guide.check); !strings.Contains(status, "not applied") {
		u.t.Errorf("the check lists no pending migration:\n%s", status)
	}
	if u.deliveries == 2 { // too early; the old release must still be able to start
		if early := u.follow(current, guide.upgrade); !strings.Contains(early, "is of an earlier release") {
			u.t.Errorf("nothing was deferred:\n%s", early)
		}
		u.replaceWith(tenthRelease)
	}
	u.replaceWith(current)
	if upgraded := u.follow(current, guide.upgrade); strings.Contains(upgraded, "deferred") != u.unreported {
		u.t.Errorf("after the rollout:\n%s", upgraded)
	}
	if u.unreported {
		u.follow(current, guide.force)
	}
	if status := u.follow(current, guide.check); strings.Contains(status, "not applied") {
		u.t.Errorf("a migration remains:\n%s", status)
	}
}

func TestUpgradeGuide(t *testing.T) {
	t.Parallel()
	guide := readGuide(t)
	for name, system := range guidedSystems {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "SecondDestinationOnMySQL" {
				testkit.FullOnly(t, "SecondDestination")
			}
			u := &guidedUpgrade{deployment: newDeployment(t, system.database), guidedSystem: system, received: &ledger{counts: map[string]int{}}}
			server := httptest.NewServer(u.received)
			t.Cleanup(server.Close)
			if system.table != "" {
				u.exec(system.table)
			}
			u.configure(strings.ReplaceAll(system.file, "RECEIVER", server.URL))
			copies := regexp.MustCompile(`in database (\w+_copies)`).FindStringSubmatch(u.follow(tenthRelease, guide.upgrade))
			if copies != nil {
				t.Cleanup(func() {
					_, err := u.db.Exec("drop database " + copies[1])
					u.check(err)
				})
			}
			stopWriting := u.write()
			u.replaceWith(tenthRelease)

			if caughtUp := u.follow(current, guide.catchUp); !strings.Contains(caughtUp, "nothing to do") {
				t.Errorf("the tables of the previous release were changed:\n%s", caughtUp)
			}
			u.upgrade(guide)
			u.follow(current, guide.rollBack)
			u.replaceWith(tenthRelease)
			u.upgrade(guide)

			want := stopWriting() * system.deliveries
			testkit.Until(t, "all deliveries", func() bool { return u.received.distinct() >= want })
			u.check(u.stop(syscall.SIGTERM))
			for delivery, n := range u.received.counts {
				if n != 1 || len(u.received.counts) != want {
					t.Fatalf("%s arrived %d times, among %d deliveries; want %d", delivery, n, len(u.received.counts), want)
				}
			}
		})
	}
}

// A pod that is killed during a rollout leaves its records behind, and the migration that follows must not depend on chance.
func TestMigrateUpOutwaitsAKilledRelay(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, "Postgres")
	d.migrate(tenthRelease)
	stop := d.startRelay(tenthRelease)
	d.awaitRow("select 1 from outbox_relays")
	d.awaitRow("select 1 from outbox_row_relays")
	_ = stop(os.Kill) // The error only reports the signal.
	d.exec("update outbox_relays set expires_at = now() + '3s'")
	d.exec("update outbox_row_relays set expires_at = (extract(epoch from now()) + 3) * 1000000")
	if upgraded := d.operate(current, "adopted", "migrate", "up"); !strings.Contains(upgraded, "rows: applied 0004") {
		t.Errorf("unexpected output:\n%s", upgraded)
	}
}
