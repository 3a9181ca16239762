package examples

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// slowClassifier is the ledger of the handlers. It takes 1 to 15 units for a call, until hurry is closed.
type slowClassifier struct {
	unit  time.Duration
	hurry chan struct{}

	mu      sync.Mutex
	calls   map[string]int // by task ID
	running map[string]int // by instance, which the path names
}

func newSlowClassifier(unit time.Duration) *slowClassifier {
	return &slowClassifier{unit: unit, hurry: make(chan struct{}), calls: map[string]int{}, running: map[string]int{}}
}

func (c *slowClassifier) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // the URL of the website does not matter
	instance := strings.Trim(r.URL.Path, "/")
	c.mu.Lock()
	c.calls[r.Header.Get("Idempotency-Key")]++
	c.running[instance]++
	c.mu.Unlock()
	select {
	case <-time.After(c.unit + rand.N(14*c.unit)):
	case <-c.hurry:
	}
	c.mu.Lock()
	c.running[instance]--
	c.mu.Unlock()
	fmt.Fprint(w, "news")
}

func (c *slowClassifier) calledBy(instance string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[instance] > 0
}

// instance is one of several applications on a database.
type instance struct {
	deployment
	name string
	app  process
}

func (d *deployment) newInstance(name, classifierURL string) *instance {
	return d.startInstance(name, "CLASSIFIER_URL="+classifierURL+"/"+name,
		"OUTRIDER_WORKER_EVERY=10ms", "OUTRIDER_WORKER_CONCURRENCY=8", "OUTRIDER_TASKS_SHUTDOWNWAIT=20s")
}

func (d *deployment) startInstance(name string, env ...string) *instance {
	i, port := &instance{deployment: *d, name: name}, testdb.AssignedPort(d)
	i.address = fmt.Sprint("127.0.0.1:", port)
	i.env = slices.Concat(d.env, env, []string{fmt.Sprint("PORT=", port)})
	i.app = i.startSpring()
	return i
}

func TestSpringRollingRestartsRepeatNoTask(t *testing.T) {
	testkit.FullOnly(t, "the starter's ShutdownTest")
	testkit.Timed(t, "handlers that end within the default shutdown wait")
	t.Parallel()
	const restarts, backlog = 20, 150
	api := newSlowClassifier(time.Second)
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	d := deploySpring(t, "websites", testdb.MySQL)
	instances := []*instance{d.newInstance("a", server.URL), d.newInstance("b", server.URL)}
	// The handler skips a website that has a category, which would hide a repetition from the ledger.
	d.exec("create trigger forget before update on websites for each row set new.category = null")

	tasks := 0
	for n := range restarts {
		i := instances[n%len(instances)]
		added := backlog - d.count("outbox_tasks where status = 'PENDING'")
		i.addWebsites(tasks, tasks+added)
		tasks += added
		testkit.Until(t, "the instance runs a handler", func() bool { return api.calledBy(i.name) })
		d.must(i.app.Process.Signal(syscall.SIGTERM))
		<-i.app.exited
		if api.calledBy(i.name) {
			t.Errorf("restart %d: the instance exited before its handlers had ended", n+1)
		}
		i.app = i.startSpring()
		t.Logf("restart %d: %d of %d tasks are done", n+1, d.count("outbox_tasks where status = 'DONE'"), tasks)
	}
	close(api.hurry)

	// The example's retry delay is ten minutes, so a task that waits for a retry fails the test.
	d.await(tasks, "outbox_tasks where status = 'DONE'")
	d.expect(tasks, "outbox_tasks where attempts = 1")
	api.mu.Lock()
	defer api.mu.Unlock()
	d.expectOneRunEach(tasks, api.calls)
}

func (d *deployment) expectOneRunEach(tasks int, runs map[string]int) {
	d.Helper()
	if len(runs) != tasks {
		d.Errorf("handlers ran for %d of %d tasks", len(runs), tasks)
	}
	for id, calls := range runs {
		if calls != 1 {
			d.Errorf("task %s ran %d times", id, calls)
		}
	}
}
