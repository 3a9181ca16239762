package examples

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installSpring = installer("spring")

// deploySpring configures only the data source, from which the application derives the rest.
func deploySpring(t testing.TB, name string, database func(testing.TB) string) *deployment {
	t.Helper()
	d := deploy(t, filepath.Join(installSpring(t), name), database)
	d.jar = "target/" + name + ".jar"
	u, err := url.Parse(d.dsn)
	d.must(err)
	password, _ := u.User.Password()
	driver := map[string]string{"mysql": "mysql", "postgres": "postgresql", "postgresql": "postgresql"}[u.Scheme]
	d.env = append(d.env, "SPRING_DATASOURCE_URL=jdbc:"+driver+"://"+u.Host+u.Path, "SPRING_DATASOURCE_USERNAME="+u.User.Username(),
		"SPRING_DATASOURCE_PASSWORD="+password, "OUTRIDER_EMBEDDED_DIRECTORY="+t.TempDir())
	return d
}

func (d *deployment) javaArguments(args ...string) []string {
	return append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.timezone=Asia/Seoul", "-jar", d.jar}, args...)
}

func (d *deployment) startSpring(args ...string) process {
	d.Helper()
	return d.startApplication("java", d.javaArguments(args...)...)
}

// child returns the process that an application has started.
func (d *deployment) child(app process) (child *os.Process) {
	d.Helper()
	testkit.Until(d, "the application has a child", func() bool {
		lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", app.Process.Pid))
		d.must(err)
		for _, list := range lists {
			text, _ := os.ReadFile(list) // the thread can have ended
			if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
				child, err = os.FindProcess(pid)
				d.must(err)
			}
		}
		return child != nil
	})
	return child
}

// runDeliveryTest runs the application's own test.
func (d *deployment) runDeliveryTest() {
	d.Helper()
	d.output("mvn", "--batch-mode", "--quiet", "-DfailIfNoTests", "surefire:test")
}

// classifier is an API that charges once per idempotency key.
type classifier struct {
	mu      sync.Mutex
	calls   int
	charges map[string]bool
	during  map[int]func() // by call number; runs before the response
}

func (c *classifier) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	site, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls++; c.calls == 2 {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	c.charges[r.Header.Get("Idempotency-Key")] = true
	if fault := c.during[c.calls]; fault != nil {
		fault()
	}
	fmt.Fprintf(w, "about %s", site)
}

// killDuringCall calls kill while the API has not yet responded to one of the calls that follow start.
func (c *classifier) killDuringCall(d *deployment, start, kill func()) {
	c.mu.Lock()
	call := c.calls + 5
	c.during[call] = kill
	c.mu.Unlock()
	start()
	testkit.Until(d, "the kill", func() bool {
		calls, _ := c.totals()
		return calls >= call
	})
}

func (c *classifier) totals() (calls, charges int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls, len(c.charges)
}

func deployWebsites(t testing.TB) (*deployment, *classifier) {
	t.Helper()
	d := deploySpring(t, "websites", testdb.MySQL)
	api := &classifier{charges: map[string]bool{}, during: map[int]func(){}}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	d.env = append(d.env, "CLASSIFIER_URL="+server.URL, "OUTRIDER_WORKER_EVERY=10ms", "OUTRIDER_WORKER_CONCURRENCY=1")
	return d, api
}

func (d *deployment) addWebsites(from, to int) {
	for i := from; i < to; i++ {
		d.post(http.StatusOK, fmt.Sprintf("/websites?url=site-%d.example", i), "")
	}
}

func TestSpringDeliveryTests(t *testing.T) {
	t.Parallel()
	websites, _ := deployWebsites(t)
	websites.runDeliveryTest()
	deploySpring(t, "orders", testdb.Postgres).runDeliveryTest()
}

// The same jar works with a separate relay, whose file it prints, and afterward with its child again.
func TestSpringMovesToASeparateRelay(t *testing.T) {
	t.Parallel()
	d, api := deployWebsites(t)
	listen := fmt.Sprint("--outrider.tasks.listen=127.0.0.1:", testdb.AssignedPort(t))
	text := d.output("java", d.javaArguments("--outrider.print-config", listen, "--outrider.worker.retry-delay=100ms")...)
	d.configure(text)

	app := d.startSpring("--outrider.embedded.enabled=false", listen, "--outrider.tasks.secrets=${WEBHOOK_SECRET}")
	relay := d.outrider("run")
	d.addWebsites(0, 5)
	d.await(5, "outbox_tasks where status = 'DONE'")
	relay.kill()
	d.addWebsites(5, 10)
	app.kill()
	d.startSpring()
	d.await(10, "outbox_tasks where status = 'DONE'")
	if calls, charges := api.totals(); calls != 11 || charges != 10 {
		t.Errorf("%d charges in %d calls; want 10, and one throttled call", charges, calls)
	}
}

func TestSpringWebsites(t *testing.T) {
	t.Parallel()
	d, api := deployWebsites(t)
	d.classifyThroughCrashes(api, 0, taskTable{
		name: "outbox_tasks", done: "DONE", attempts: "attempts", expireClaims: "claimed_at = claimed_at - 60000000 where status = 'RUNNING'",
	})
	d.post(http.StatusConflict, "/websites?url=site-0.example", "")
}

type taskTable struct{ name, done, attempts, expireClaims string }

// classifyThroughCrashes kills the child, and then the application. existing counts the websites that are already classified.
func (d *deployment) classifyThroughCrashes(api *classifier, existing int, tasks taskTable) {
	const sites, quickRetries = 30, "--outrider.worker.retry-delay=100ms"
	done := tasks.name + " where status = '" + tasks.done + "'"
	app := d.startSpring(quickRetries)
	child := d.child(app)
	api.killDuringCall(d, func() { d.addWebsites(existing, sites/2) }, func() { _ = child.Kill() }) // a failure shows as a missing repetition
	d.await(sites/2-1, done)                                                                        // by the child's successor
	d.exec("update " + tasks.name + " set " + tasks.expireClaims)
	d.await(sites/2, done)

	var posted sync.WaitGroup
	posted.Add(1)
	child = d.child(app)
	api.killDuringCall(d, func() { defer posted.Done(); d.addWebsites(sites/2, sites) }, func() { posted.Wait(); app.kill() })
	testkit.Until(d, "the child ends with the application", func() bool {
		state, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child.Pid))
		return err != nil || strings.Contains(string(state), ") Z ")
	})
	d.startSpring(quickRetries)

	d.await(sites, done+" or status = 'FAILED'")
	d.expect(sites, done)
	d.expect(sites, "websites where category = concat('about ', url)")
	calls, charges := api.totals()
	if charges != sites || calls < sites+2 {
		d.Errorf("%d charges in %d calls; want %d, with a throttled call and a repeated one", charges, calls, sites)
	}

	d.exec("update " + tasks.name + " set status = 'PENDING', " + tasks.attempts + " = 0")
	d.await(sites, done)
	if after, _ := api.totals(); after != calls {
		d.Errorf("tasks that already had a result made %d calls", after-calls)
	}
}

func (d *deployment) createTopic() (admin *kadm.Client, topic string) {
	broker, topic := testdb.Kafka(d), "orders-"+outrider.NewID()
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(broker))
	d.must(err)
	_, err = admin.CreateTopic(d.Context(), 1, 1, nil, topic)
	d.must(err)
	d.Cleanup(func() {
		_, _ = admin.DeleteTopics(context.WithoutCancel(d.Context()), topic)
		admin.Close()
	})
	d.env = append(d.env, "KAFKA_BROKER="+broker, "TOPIC="+topic)
	return admin, topic
}

// A destination keeps its position when it moves from the child to a separate relay, and back.
func TestSpringMovesADestination(t *testing.T) {
	t.Parallel()
	const noConsumer, order = "--spring.kafka.listener.auto-startup=false", "insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')"
	d := deploySpring(t, "orders", testdb.Postgres)
	kafka, topic := d.createTopic()
	d.configure(d.output("java", d.javaArguments("--outrider.print-config")...))
	d.migrate()
	messages := func() int {
		ends, err := kafka.ListEndOffsets(t.Context(), topic)
		d.must(err)
		return int(ends[topic][0].Offset)
	}
	child, separate := func() process { return d.startSpring(noConsumer) }, func() process { return d.outrider("run") }
	for i, start := range []func() process{child, separate, child} {
		d.exec(order)
		relay := start()
		testkit.Until(d, "Kafka has the event", func() bool { return messages() > i })
		d.must(relay.Process.Signal(syscall.SIGTERM))
		if <-relay.exited; messages() != i+1 {
			t.Fatalf("%d messages for %d events", messages(), i+1)
		}
	}
}

func TestSpringOrders(t *testing.T) {
	t.Parallel()
	const batch = 30
	d := deploySpring(t, "orders", testdb.Postgres)
	kafka, topic := d.createTopic()
	// With a static member ID, the restarted consumer need not wait for a session timeout.
	consumer := strings.Fields("--spring.kafka.consumer.properties.group.instance.id=billing --spring.kafka.consumer.group-id=" + topic)
	app := d.startSpring(consumer...)
	placeOrders := func() {
		for i := range batch {
			d.post(http.StatusOK, fmt.Sprintf("/orders?customer=c%d&total=%d.50", i, i), "")
		}
		d.post(http.StatusBadRequest, "/orders?customer=rolled-back&total=0", "")
	}

	// The relay dies after it has sent events, and before it has recorded its position.
	d.exec(`create function keep_position() returns trigger language plpgsql as 'begin raise ''injected failure''; end';
		create trigger keep_position before update on outbox_leases for each row when (new.hi > old.hi) execute function keep_position()`)
	placeOrders()
	d.await(1, "invoices")
	d.must(d.child(app).Kill())
	d.exec("drop trigger keep_position on outbox_leases")

	// The consumer dies between the inbox entry and the invoice.
	killWriter := d.blockWrites("insert", "invoices")
	placeOrders()
	killWriter(app)
	d.startSpring(consumer...)
	placeOrders()

	d.await(3*batch, "invoices")
	ends, err := kafka.ListEndOffsets(t.Context(), topic)
	d.must(err)
	messages := ends[topic][0].Offset
	testkit.Until(d, "the consumer has read every message", func() bool {
		offsets, err := kafka.FetchOffsets(t.Context(), topic)
		return err == nil && offsets[topic][0].At >= messages
	})
	if messages <= 3*batch {
		t.Errorf("%d messages: the crash caused no duplicate", messages)
	}
	d.expect(3*batch, "outbox_events")
	d.expect(3*batch, "invoices")
	d.expect(3*batch, "orders where (id, total) in (select order_id, total from invoices)")
}
