//go:build linux

package failover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

// adoptedTasks has claims of two seconds, so that workers renew them.
const adoptedTasks kind = "adopted-tasks"

// work is what the processes of a site do.
type work string

const (
	deliver  work = "deliver" // with a retry; tasks also have each shared limit
	renew    work = "renew"
	recur    work = "schedule"
	cleanup  work = "cleanup"
	redrive  work = "redrive"
	unlisted work = "unlisted" // a worker without a list of types
)

// scenario exports what testdata/frozen.yaml reads.
type scenario struct {
	source
	Work work
}

func (s scenario) String() string  { return fmt.Sprint(s.name(), "-", s.Work) }
func (s scenario) HasWorker() bool { return s.Kind == tasks || s.Kind == adoptedTasks }

// runningSites limits the load. Such tests mostly wait, so more of them run at once than -parallel allows.
// MariaDB opens the tables of all databases to describe one, so its sites slow each other.
var runningSites = map[engine]chan struct{}{postgres: make(chan struct{}, 4), mySQL: make(chan struct{}, 5), mariaDB: make(chan struct{}, 3)}

type siteCase interface {
	fmt.Stringer
	server() engine
}

func (s scenario) server() engine { return s.Engine }

// concurrently runs a subtest for each case, and waits for all.
func concurrently[T siteCase](t *testing.T, cases []T, test func(*testing.T, T)) {
	t.Helper()
	var running sync.WaitGroup
	for _, c := range cases {
		running.Go(func() {
			runningSites[c.server()] <- struct{}{}
			defer func() { <-runningSites[c.server()] }()
			t.Run(c.String(), func(t *testing.T) { test(t, c) })
		})
	}
	running.Wait()
}

// site is a database on a shared server, with an application and a receiver.
type site struct {
	scenario
	LeaseTTL, Grace time.Duration
	Receiver        string

	t   *testing.T
	dsn string
	db  capturetest.DB
	// lastOccurrence is the row ID after which the schedule must enqueue a task.
	lastOccurrence string

	mu sync.Mutex
	// waiting has the first response for each row that has not been accepted.
	waiting map[int]int
	last    int
}

func newSite(t *testing.T, c scenario) *site {
	t.Helper()
	s := &site{scenario: c, t: t, LeaseTTL: 2 * time.Second, Grace: time.Second, waiting: map[int]int{}}
	s.dsn = testdb.New(t, map[engine]string{postgres: testdb.EnvPostgres, mySQL: testdb.EnvMySQL, mariaDB: testdb.EnvMariaDB}[c.Engine])
	s.db = c.Engine.open(t, s.dsn)
	receiver := httptest.NewServer(s)
	t.Cleanup(receiver.Close)
	s.Receiver = receiver.URL
	sets := map[kind]string{stream: c.Engine.either("stream", "stream,positions"), rowLayout: "stream", tasks: "tasks"}[c.Kind]
	if c.Table() == "orders" {
		sets = "rows"
		s.db.Run(c.schema()...)
		s.db.Run("alter table orders add attempts int not null default 0, add claimed_by varchar(40), add claimed_at " + c.Engine.either("timestamptz", "datetime(6)"))
	}
	if c.Work == cleanup || c.Work == redrive {
		sets += ",ops"
	}
	s.cli(s.dsn).run("migrate", "up", "--set", sets)
	return s
}

func (s *site) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var n int
	if err := json.NewDecoder(request.Body).Decode(&n); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if s.Work == renew {
		select {
		case <-time.After(time.Second):
		case <-request.Context().Done():
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if status := s.waiting[n]; status > http.StatusOK {
		s.waiting[n] = http.StatusOK
		w.WriteHeader(status)
		return
	}
	delete(s.waiting, n)
}

// cli returns the program with a configuration that connects to dsn.
func (s *site) cli(dsn string) cli {
	return newCLI(s.t, "frozen.yaml", struct {
		*site
		DSN string
	}{s, dsn})
}

func (s *site) start(dsn string) *relay {
	r := &relay{cli: s.cli(dsn), name: "relay"}
	r.start()
	s.t.Cleanup(func() {
		if r.process != nil && s.t.Failed() {
			s.t.Logf("the log of a running process:\n%s", r.log())
		}
		r.stop(syscall.SIGKILL)
	})
	return r
}

// proxy returns a Freezer for the site's database, and the DSN that leads through it.
func (s *site) proxy(config faults.Freeze) (*faults.Freezer, string) {
	u, err := url.Parse(s.dsn)
	check(s.t, err)
	config.Target, config.MySQL = u.Host, s.Engine != postgres
	f := faults.NewFreezer(s.t, config)
	u.Host = f.Addr()
	faults.Plaintext(u)
	return f, u.String()
}

// add commits a row, and returns its number. The receiver answers its first request with status.
func (s *site) add(rowType string, status int) int {
	s.mu.Lock()
	s.last++
	n := s.last
	s.waiting[n] = status
	s.mu.Unlock()
	if rowType == "Grouped" {
		s.db.Run(fmt.Sprintf("insert into outbox_tasks (task_type, group_key, payload) values ('Grouped', 'acme', '%d')", n))
	} else {
		s.db.Run(strings.Replace(s.insert(event{n, n}), "Placed", rowType, 1))
	}
	return n
}

func (s *site) addWork() {
	switch s.Work {
	case deliver:
		s.add("Placed", http.StatusOK)
		s.add("Placed", http.StatusInternalServerError)
		if s.Kind == tasks {
			s.add("Rated", http.StatusOK)
			s.add("Grouped", http.StatusOK)
			s.add("Costly", http.StatusOK)
		}
	case recur:
		s.lastOccurrence = s.db.Text("select coalesce(max(id), 0) from outbox_tasks")
	case redrive:
		s.add("Placed", http.StatusBadRequest)
	case renew, cleanup, unlisted:
		s.add("Placed", http.StatusOK)
	}
}

func (s *site) unaccepted() map[int]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.waiting)
}

// checkFinished returns nil if all work is done. Until then it acts as the operator, with c.
func (s *site) checkFinished(ctx context.Context, c cli) error {
	waiting := s.unaccepted()
	if s.Work == redrive {
		if s.db.Text("select count(*) from outbox_operations where state in ('canary', 'running', 'paused')") != "0" {
			return errors.New("an operation is unfinished")
		}
		if len(waiting) > 0 && !slices.Contains(slices.Collect(maps.Values(waiting)), http.StatusBadRequest) {
			return fmt.Errorf("rows have failed: %v; redrive: %w", waiting, redriveAll(ctx, c))
		}
	}
	if len(waiting) > 0 {
		return fmt.Errorf("the receiver lacks the rows %v", slices.Sorted(maps.Keys(waiting)))
	}
	remaining := "select 0"
	switch {
	case s.Work == cleanup:
		remaining = "select count(*) from " + s.Table()
	case s.Work == recur:
		remaining = "select 1 - sign(count(*)) from outbox_tasks where status = 'DONE' and id > " + s.lastOccurrence
	case s.Kind == rowLayout:
		remaining = "select count(*) from outbox_events where state <> 'PUBLISHED'"
	case s.Kind != stream:
		remaining = "select count(*) from " + s.Table() + " where status not in ('PUBLISHED', 'DONE')"
	}
	if n := s.db.Text(remaining); n != "0" {
		return fmt.Errorf("%s: %s", remaining, n)
	}
	return nil
}

func redriveAll(ctx context.Context, c cli) error {
	var preview ops.Preview
	out, err := c.command(ctx, "redrive", "--all", "--dry-run", "-o", "json").Output()
	if err == nil {
		err = json.Unmarshal(out, &preview)
	}
	if err == nil {
		out, err = c.command(ctx, "redrive", "--token", preview.Token, "--reason", "test", "--canary", "0").CombinedOutput()
	}
	return errors.Join(err, fmt.Errorf("%s", out))
}

// freeze gives a process work, and stops it afterwards. It returns nil if config.At has not frozen it by then.
// A frozen process is killed to save CPU time, which the server cannot notice.
func (s *site) freeze(config faults.Freeze, untilFrozen bool) *faults.Freezer {
	ctx, cancel := context.WithTimeout(s.t.Context(), *patience)
	defer cancel()
	at := config.At
	config.At = func(tx faults.Transaction) bool {
		if !at(tx) {
			return false
		}
		cancel() // ends the operator's command
		return true
	}
	proxy, dsn := s.proxy(config)
	s.addWork()
	r := s.start(dsn)
	await(s.t, func() error {
		if proxy.Frozen() != nil {
			return nil
		}
		if r.supervise(); untilFrozen {
			return errors.Join(errors.New("the process has not reached the statement"), s.checkFinished(ctx, r.cli))
		}
		return s.checkFinished(ctx, r.cli)
	})
	if proxy.Frozen() == nil {
		check(s.t, r.process.Signal(syscall.SIGTERM))
		testkit.Until(s.t, "the process to stop", func() bool { return len(r.exited) > 0 || proxy.Frozen() != nil })
	}
	_ = r.process.Kill() // it may have ended
	r.process, r.exited = nil, nil
	if proxy.Frozen() == nil {
		proxy.Close()
		return nil
	}
	return proxy
}

// awaitTakeover waits until the frozen transactions have ended, and r has finished all work.
func (s *site) awaitTakeover(frozen *faults.Freezer, r *relay) {
	s.t.Helper()
	tx := frozen.Frozen()
	await(s.t, func() error {
		r.supervise()
		if open := frozen.InTransaction(); len(open) > 0 {
			return fmt.Errorf("the server has not ended the sessions %v; frozen at %+v", open, tx)
		}
		if s.Kind == tasks { // a claim in outbox_tasks lasts a minute
			_, _ = s.db.Exec("update outbox_tasks set claimed_at = claimed_at - " + s.Engine.either( // a deadlock only delays this
				"interval '1 minute' where claimed_at < now() - interval '2 s'", "60000000 where claimed_at < (unix_timestamp() - 2) * 1000000") + " and status = 'RUNNING'")
		}
		if err := s.checkFinished(s.t.Context(), r.cli); err != nil {
			return fmt.Errorf("%w; frozen at %+v", err, tx)
		}
		return nil
	})
	r.stop(syscall.SIGTERM)
	frozen.Close()
}
