package examples

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// cardProvider is the API of the payments example. It declines a total of zero, and holds each charge until release is called.
type cardProvider struct {
	mu      sync.Mutex
	gate    chan struct{}
	waiting int
	charged map[string]bool  // by ID; false if the charge is canceled
	mailed  map[string]bool  // by ID
	history map[int][]string // by order
}

func (p *cardProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Order  int     `json:"orderId"`
		Total  float64 `json:"total"`
		Status string  `json:"status"`
	}
	_ = json.NewDecoder(r.Body).Decode(&body) // a cancellation has no body
	id := r.URL.Path
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case strings.HasPrefix(id, "/mails/"):
		if !p.mailed[id] {
			p.mailed[id], p.history[body.Order] = true, append(p.history[body.Order], body.Status)
		}
	case r.Method == http.MethodDelete && p.charged[id]:
		w.WriteHeader(http.StatusConflict)
	case r.Method == http.MethodDelete:
		p.charged[id] = false
	default:
		gate := p.gate
		p.waiting++
		p.mu.Unlock()
		<-gate // the charge continues even if the caller is dead
		p.mu.Lock()
		p.waiting--
		if _, known := p.charged[id]; !known && body.Total > 0 {
			p.charged[id], p.history[body.Order] = true, append(p.history[body.Order], "charged")
		}
		if body.Total < 0 {
			w.WriteHeader(http.StatusInternalServerError)
		} else if !p.charged[id] {
			w.WriteHeader(http.StatusConflict)
		}
	}
}

func (p *cardProvider) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.gate)
	p.gate = make(chan struct{})
}

// payments is the example with its provider. Each task has only one attempt.
type payments struct {
	*deployment
	api *cardProvider
}

func deployPayments(t *testing.T) payments {
	t.Helper()
	api := &cardProvider{gate: make(chan struct{}), charged: map[string]bool{}, mailed: map[string]bool{}, history: map[int][]string{}}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	t.Cleanup(api.release)
	d := deploySpring(t, "payments", testdb.Postgres)
	d.env = append(d.env, "PROVIDER_URL="+server.URL)
	return payments{d, api}
}

func (p payments) start(args ...string) process {
	return p.startSpring(append(args, "--outrider.worker.types.ChargeCard.max-attempts=1", "--outrider.worker.retry-delay=100ms")...)
}

func (p payments) pay(order, total int) {
	p.post(http.StatusOK, fmt.Sprintf("/payments?order=%d&total=%d", order, total), "")
}

func (p payments) awaitCalls(n int) {
	p.Helper()
	testkit.Until(p, fmt.Sprint(n, " charges wait"), func() bool {
		p.api.mu.Lock()
		defer p.api.mu.Unlock()
		return p.api.waiting == n
	})
}

// expectHistory waits until nothing runs, and checks what has happened to a customer.
func (p payments) expectHistory(order int, want ...string) {
	p.Helper()
	p.awaitCalls(0)
	testkit.Until(p, "all tasks have finished", func() bool { return p.count("outbox_tasks where status in ('PENDING', 'RUNNING')") == 0 })
	p.api.mu.Lock()
	defer p.api.mu.Unlock()
	if got := p.api.history[order]; !slices.Equal(got, want) {
		p.Errorf("order %d: %q, want %q", order, got, want)
	}
}

func TestSpringPayments(t *testing.T) {
	t.Parallel()
	const together = 10
	p := deployPayments(t)
	app := p.start()

	// The calls end together, and every second card is declined.
	for order := range together {
		p.pay(order, order%2)
	}
	p.awaitCalls(together)
	p.api.release()
	for order := 0; order < together; order += 2 {
		p.expectHistory(order, "FAILED")
		p.expectHistory(order+1, "charged", "PAID")
	}

	// Both processes die during two charges. The provider completes one at once, and the other after the customer's mail.
	p.pay(100, 1)
	p.awaitCalls(1)
	killWriter := p.blockWrites("update", "payments")
	p.api.release()
	p.awaitCalls(0)
	p.pay(101, 1)
	p.awaitCalls(1)
	p.must(p.child(app).Kill())
	killWriter(app)
	// A crash allows one extra attempt, which this statement uses up. It also expires the claims.
	p.exec("update outbox_tasks set attempts = attempts + 1, claimed_at = claimed_at - interval '1 hour' where status = 'RUNNING'")
	p.start()
	p.await(together+2, "outbox_tasks where task_type = 'TellCustomer' and status = 'DONE'")
	p.api.release()
	p.expectHistory(100, "charged", "PAID")
	p.expectHistory(101, "FAILED")
	p.expect(2, "outbox_tasks where task_type = 'ChargeCard.failed' and status = 'DONE'")
	p.expect(2, "outbox_tasks where task_type = 'ChargeCard' and status = 'FAILED'")
}

func TestSpringPaymentOutlastsItsLastAttempt(t *testing.T) {
	t.Parallel()
	p := deployPayments(t)
	p.start("--outrider.worker.types.ChargeCard.timeout=8s")

	// The provider charges the card after the timeout. The failure handler waits for that.
	p.pay(1, 1)
	p.await(1, "outbox_tasks where task_type = 'ChargeCard' and status = 'FAILED'")
	p.awaitCalls(1)
	p.api.release()
	p.expectHistory(1, "charged", "PAID")

	// The call outlasts the failure handler's wait too, so that handler cancels the charge.
	p.pay(2, 1)
	p.await(2, "outbox_tasks where task_type = 'TellCustomer' and status = 'DONE'")
	p.awaitCalls(1)
	p.api.release()
	p.expectHistory(2, "FAILED")
	p.expect(2, "outbox_tasks where task_type = 'ChargeCard.failed' and status = 'DONE'")
}

// A separate worker calls the failure handler through Spring MVC.
func TestSpringPaymentsWithASeparateWorker(t *testing.T) {
	t.Parallel()
	p := deployPayments(t)
	p.configure(p.output("java", p.javaArguments("--outrider.print-config", "--outrider.tasks.listen="+p.address, "--outrider.worker.max-attempts=1")...))
	p.start("--outrider.embedded.enabled=false", "--outrider.tasks.secrets=${WEBHOOK_SECRET}")
	p.outrider("run")
	p.pay(1, -1) // the provider fails
	p.awaitCalls(1)
	p.api.release()
	p.expectHistory(1, "FAILED")
	p.expect(1, "outbox_tasks where task_type = 'ChargeCard.failed' and status = 'DONE'")
}

func TestSpringGuideShowsTheTestedFailureHandlerAndBatch(t *testing.T) {
	t.Parallel()
	blocks := doctest.Read(t, "docs/guides/spring.md").Blocks("java")
	for id, file := range map[string]string{
		"on-task-failed": "examples/spring/payments/src/main/java/example/payments/Payments.java",
		"batch":          "clients/spring/src/test/java/dev/outrider/test/FollowingTasksTest.java",
	} {
		i := slices.IndexFunc(blocks, func(b doctest.Block) bool { return b.ID == id })
		code := strings.Join(strings.Fields(doctest.Read(t, file).Text), " ")
		if i < 0 || !strings.Contains(code, strings.Join(strings.Fields(blocks[i].Code), " ")) {
			t.Errorf("the block %s of spring.md is not part of %s", id, file)
		}
	}
}
