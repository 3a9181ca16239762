package examples

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installSpring = installer("spring")

func (d *deployment) startSpring(args ...string) process {
	d.Helper()
	u, err := url.Parse(d.dsn)
	d.must(err)
	password, _ := u.User.Password()
	driver := map[string]string{"mysql": "mysql", "postgres": "postgresql", "postgresql": "postgresql"}[u.Scheme]
	return d.startApplication("java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.timezone=Asia/Seoul",
		"-jar", "target/" + filepath.Base(d.dir) + ".jar", "--spring.datasource.url=jdbc:" + driver + "://" + u.Host + u.Path,
		"--spring.datasource.username=" + u.User.Username(), "--spring.datasource.password=" + password}, args...)...)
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

// killDuringCall kills the process that start returns, while the API has not yet responded.
func (c *classifier) killDuringCall(d *deployment, start func() process) {
	c.mu.Lock()
	call := c.calls + 5
	c.during[call] = start().kill
	c.mu.Unlock()
	d.until("the kill", func() bool {
		calls, _ := c.totals()
		return calls >= call
	})
}

func (c *classifier) totals() (calls, charges int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls, len(c.charges)
}

func TestSpringWebsites(t *testing.T) {
	t.Parallel()
	const sites, tasks = 30, "outbox_tasks"
	d := deploy(t, filepath.Join(installSpring(t), "websites"), testdb.MySQL)
	api := &classifier{charges: map[string]bool{}, during: map[int]func(){}}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	d.env = append(d.env, "CLASSIFIER_URL="+server.URL, "EVERY=10ms", "RETRY_DELAY=100ms")
	app := d.startSpring()
	d.migrate()
	d.requiresSignature("/outrider/tasks")
	for i := range sites {
		d.post(http.StatusOK, fmt.Sprintf("/websites?url=site-%d.example", i), "")
	}
	d.post(http.StatusConflict, "/websites?url=site-0.example", "")
	d.expect(sites, tasks)

	api.killDuringCall(d, func() process { return d.outrider("run") })
	d.expect(1, tasks+" where status = 'RUNNING'")
	d.exec("update " + tasks + " set claimed_at = claimed_at - 60000000 where status = 'RUNNING'") // expires the claim
	api.killDuringCall(d, func() process {
		d.outrider("run")
		return app
	})
	d.startSpring()

	d.await(sites, tasks+" where status in ('DONE', 'FAILED')")
	d.expect(sites, tasks+" where status = 'DONE'")
	d.expect(sites, "websites where category = concat('about ', url)")
	calls, charges := api.totals()
	if charges != sites || calls < sites+2 {
		t.Errorf("%d charges in %d calls; want %d, with a throttled call and a repeated one", charges, calls, sites)
	}

	d.exec("update " + tasks + " set status = 'PENDING', attempts = 0")
	d.await(sites, tasks+" where status = 'DONE'")
	if after, _ := api.totals(); after != calls {
		t.Errorf("tasks that already had a result made %d calls", after-calls)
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

func TestSpringOrders(t *testing.T) {
	t.Parallel()
	const batch = 30
	d := deploy(t, filepath.Join(installSpring(t), "orders"), testdb.Postgres)
	kafka, topic := d.createTopic()
	// With a static member ID, the restarted consumer need not wait for a session timeout.
	consumer := strings.Fields("--spring.kafka.consumer.properties.group.instance.id=billing --spring.kafka.consumer.group-id=" + topic)
	d.migrate()
	d.migrate("--set", "inbox")
	app := d.startSpring(consumer...)
	placeOrders := func() {
		for i := range batch {
			d.post(http.StatusOK, fmt.Sprintf("/orders?customer=c%d&total=%d.50", i, i), "")
		}
		d.post(http.StatusBadRequest, "/orders?customer=rolled-back&total=0", "")
	}

	// The relay dies after it has sent events, and before it has recorded its position.
	placeOrders()
	d.exec(`create function keep_position() returns trigger language plpgsql as 'begin raise ''injected failure''; end';
		create trigger keep_position before update on outbox_leases for each row when (new.hi > old.hi) execute function keep_position()`)
	relay := d.outrider("run")
	d.await(1, "invoices")
	relay.kill()
	d.exec("drop trigger keep_position on outbox_leases")
	d.outrider("run")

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
	d.until("the consumer has read every message", func() bool {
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
