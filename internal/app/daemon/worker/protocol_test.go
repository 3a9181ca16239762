package worker_test

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

type responseVector struct {
	Name     string
	Response struct {
		Status             int
		Headers            map[string]string
		Body, BodyContains string
	}
	Worker struct {
		State, Result string
		UsesAttempt   bool
		WaitSeconds   float64
	}
}

func TestResponseVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct{ Outcomes, Refusals []responseVector }](t, "../../../..", "responses.json")
	for _, v := range append(file.Outcomes, file.Refusals...) {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			q, body := newQueue(t, "Tested"), cmp.Or(v.Response.Body, v.Response.BodyContains)
			q.start(q.serve(answerProbe(200, "Tested\n", func(w http.ResponseWriter, _ *http.Request) {
				for name, value := range v.Response.Headers {
					w.Header().Set(name, value)
				}
				w.WriteHeader(v.Response.Status)
				fmt.Fprint(w, cmp.Or(v.Response.Body, v.Response.BodyContains))
			})), "retry_delay: 30s, every: 1h")
			q.await(1, `status <> 'RUNNING' and claimed_at is not null`)
			if v.Response.Headers["outrider-wait"] == "task" { // a snooze stores no error
				body = ""
			}
			var state, message, result string
			var attempts int
			var wait float64
			q.must(q.db.QueryRow(`select status, attempts, coalesce(error, ''), coalesce(result, ''), coalesce(available_at - claimed_at, 0) / 1e6
				from outbox_tasks`).Scan(&state, &attempts, &message, &result, &wait))
			want := v.Worker
			if state != want.State || (attempts > 0) != want.UsesAttempt || result != want.Result || state != "DONE" && !strings.Contains(message, body) || wait < want.WaitSeconds-0.5 {
				t.Errorf("got %s, %d attempts, error %q, result %q, a wait of %vs; want %+v", state, attempts, message, result, wait, want)
			}
		})
	}
}

func TestLongDeferralsHoldBackTheTypeForAnHourAtMost(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "Report", "Report", "Report")
	q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "864000")
		w.Header().Set("Outrider-Delay", "864000")
		w.WriteHeader(http.StatusTooManyRequests)
	}), "concurrency: 1")
	q.await(3, `attempts = 0 and error like '%the handler deferred the task' and (available_at - claimed_at) / 1e6 > 863999`)
	if held := q.held("Report"); held <= time.Minute || held > time.Hour {
		t.Errorf("the type is held back for %v", held)
	}
}

func TestDeferralLimits(t *testing.T) {
	t.Parallel()
	const hour, month = 3600, 30 * 24 * 3600
	for name, c := range map[string]struct {
		status int
		delay  string
		want   int
	}{
		"plain Retry-After":      {http.StatusTooManyRequests, "", hour},
		"plain retry":            {http.StatusInternalServerError, "", hour},
		"invalid delay":          {http.StatusTooManyRequests, "-5", hour},
		"delay over the limit":   {http.StatusTooManyRequests, "99999999999999", month},
		"delay during an outage": {http.StatusServiceUnavailable, "864000", hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "Report")
			q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", "864000")
				w.Header().Set("Outrider-Delay", c.delay)
				w.WriteHeader(c.status)
			}), "retry_delay: 30s")
			q.await(1, fmt.Sprintf(`status = 'PENDING' and (available_at - claimed_at) / 1e6 - %d between -1 and 120`, c.want))
		})
	}
}

// receive enqueues a task, and returns its request after checking Outrider-Signature.
func receive(t *testing.T, task outrider.Task) (http.Header, string) {
	t.Helper()
	q := newQueue(t)
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.SQLite})
	q.must(err)
	_, err = outbox.AddTasks(t.Context(), outrider.WithoutTransaction(q.db), task)
	q.must(err)
	headers, bodies := make(chan http.Header, 1), make(chan string, 1)
	q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		headers <- r.Header
		bodies <- string(body)
	}), "retry_delay: 1h")
	q.await(1, `status = 'DONE'`)
	h, body := <-headers, <-bodies
	mac := hmac.New(sha256.New, []byte(signingKey))
	fmt.Fprintf(mac, "outrider-task\n%s\n%s\n%s\n%s\n%s\n%s", h.Get("Webhook-Id"), h.Get("Webhook-Timestamp"), h.Get("Outrider-Type"),
		h.Get("Outrider-Aggregate-Id"), h.Get("Outrider-Aggregate-Id-Encoded"), body)
	if want := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)); h.Get("Outrider-Signature") != want {
		t.Errorf("want the signature %s in %v", want, h)
	}
	return h, body
}

func TestRequest(t *testing.T) {
	t.Parallel()
	const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for name, c := range map[string]struct {
		task outrider.Task
		body string
		want map[string]string
	}{
		"all fields": {
			outrider.Task{Type: "Send", Unique: "42", Payload: []byte("\x00\xff\\"), ContentType: "image/png", Traceparent: traceparent,
				Headers: map[string]string{"tenant": "acme"}}.WithSchemaVersion("2"), "\x00\xff\\",
			map[string]string{"Outrider-Type": "Send", "Outrider-Aggregate-Id": "42", "Outrider-Aggregate-Id-Encoded": "", "Outrider-Attempt": "1",
				"Outrider-Row": "1", "Content-Type": "image/png", "Traceparent": traceparent, "Tenant": "acme", "Schema_version": "2", "Outrider-Schema-Version": "2"},
		},
		"non-ASCII": {
			outrider.Task{Type: "영수증 voilà", Unique: "100% 🎉"}, "{}",
			map[string]string{"Outrider-Type": "영수증 voilà", "Outrider-Aggregate-Id": "100% 🎉"},
		},
		"a key that a header cannot carry": {
			outrider.Task{Type: "Send", Unique: " a\n%b "}, "{}",
			map[string]string{"Outrider-Aggregate-Id": "", "Outrider-Aggregate-Id-Encoded": "%20a%0A%25b%20"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, body := receive(t, c.task)
			for name, want := range c.want {
				if got := h.Get(name); got != want {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
			if body != c.body {
				t.Errorf("the body is %q, want %q", body, c.body)
			}
		})
	}
}

func TestTypeThatAHeaderCannotCarry(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "Send ", " Send", "Se\nnd")
	q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the endpoint received the type %q", r.Header.Get("Outrider-Type"))
	}), "retry_delay: 1h")
	q.await(3, `status = 'FAILED' and error like '%Outrider-Type contains%'`)
}
