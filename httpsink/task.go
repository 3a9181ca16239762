package httpsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
)

const (
	maxTaskResponse = 1 << 20
	// taskIdleTimeout is below the keep-alive timeouts of common application servers. A request
	// on a connection that the server is closing would cost an attempt.
	taskIdleTimeout = 1500 * time.Millisecond
	// probeWait is how long Probe waits for a TCP proxy to drop the connection.
	probeWait = 100 * time.Millisecond
)

// ErrTaskRunning is the error of a task that the endpoint did not start, because it is still
// running an earlier attempt.
var ErrTaskRunning = taskfail.ErrRunning

// ErrTaskInterrupted is the error of a task whose handler has ended because its endpoint is shutting down.
var ErrTaskInterrupted = taskfail.ErrInterrupted

// TaskConfig sets up a TaskSink.
type TaskConfig struct {
	// Config describes the requests. The worker limits their rate and concurrency, so MaxPerSecond
	// and MaxInFlight are ignored, and MaxPerHost limits only idle connections.
	Config

	// Timeouts overrides Config.Timeout by task type.
	Timeouts map[string]time.Duration

	// Unavailable lists the statuses which mean that the application is down. Default if nil:
	// 502, 503, 521 to 523, 525, 526 and 530. After 504, 520 and 524 the application may have run the task.
	Unavailable []int

	// SendIDs replaces an empty JSON payload with an object that identifies the task. Its members are
	// id and row, and aggregate_type, aggregate_id and type unless they are empty. Webhook-Signature
	// covers the body, but not the headers that have the same values.
	SendIDs bool
	// UniqueIn declares that the aggregate IDs are unique keys, as those of outbox_tasks are. It names
	// their table among those that share the endpoint. Default: they are not unique keys.
	UniqueIn string

	// AcceptPages lets a successful response complete a task even if its body is an HTML page. By default
	// that is a failed attempt, unless AnswerType is text/html, because a login page runs no handler.
	AcceptPages bool
}

// TaskSink sends tasks to an application's endpoint, for example through task.Send. It differs
// from Sink as follows:
//
//   - Requests also have the headers Idempotency-Key, Outrider-Attempt, Outrider-Deadline and
//     Outrider-Row, and Outrider-Max-Attempts if the message has that limit.
//   - A member of a batch has Outrider-Batch, and a failure task Outrider-Failure.
//   - A signed request in the Webhook format also has Outrider-Signature, which covers the type
//     and the aggregate ID.
//   - An aggregate ID that a header cannot carry is sent in Outrider-Aggregate-Id-Encoded.
//   - With TaskConfig.UniqueIn, Outrider-Unique identifies the type and the unique key of a task that has one.
//   - Fields in a URL are percent-encoded.
//   - An empty JSON payload is sent as {}, or as the object that TaskConfig.SendIDs describes.
//   - A success response must be complete, and at most 1 MiB long. Its Outrider-Result header
//     is the receipt. With "Outrider-Result-In: body" the body is, and any 2xx status is a success.
//   - Outrider-Delay, in seconds and up to 30 days, replaces Retry-After in a Retry result.
//   - Outrider-Cost, with any status, has the effect of task.ReportCost.
//   - With status 429, task.ErrorOf converts "Outrider-Wait: task" to a snooze, and "Outrider-Wait: type" to task.HoldType.
//     With "Outrider-Ambiguous: 1", the latter uses an attempt if other tasks of the type complete.
//   - An error status with "Outrider-Refusal: running" is throttling, with ErrTaskRunning. One with
//     "Outrider-Refusal: interrupted" has ErrTaskInterrupted.
//   - A status in TaskConfig.Unavailable, 401, 403, 407 and a forbidden address are NotSent, which
//     normally uses no attempt. 409 is Retry.
type TaskSink struct {
	webhook     *Sink
	calls       taskcall.Config
	unavailable []int
	acceptPages bool
}

// NewTaskSink returns a TaskSink. It does not connect.
func NewTaskSink(c TaskConfig) (*TaskSink, error) {
	c.Timeout = cmp.Or(c.Timeout, taskfail.DefaultTimeout)
	webhook, err := New(c.Config)
	if err != nil {
		return nil, err
	}
	webhook.keepsLines = true
	for i, rule := range webhook.cfg.URLs {
		webhook.cfg.URLs[i].To = rule.To.Escaped(func(v string) string { return strings.ReplaceAll(url.QueryEscape(v), "+", "%20") })
	}
	webhook.transport.IdleConnTimeout = taskIdleTimeout
	if c.Unavailable == nil {
		c.Unavailable = []int{http.StatusBadGateway, http.StatusServiceUnavailable, 521, 522, 523, 525, 526, 530}
	}
	calls := taskcall.Config{Timeout: c.Timeout, Timeouts: maps.Clone(c.Timeouts), SendIDs: c.SendIDs, UniqueIn: c.UniqueIn}
	return &TaskSink{webhook, calls, slices.Clone(c.Unavailable), c.AcceptPages || webhook.expectsPages()}, nil
}

// Capabilities implements sink.Sink.
func (s *TaskSink) Capabilities() sink.Capabilities { return sink.Capabilities{} }

// Close implements sink.Sink.
func (s *TaskSink) Close(ctx context.Context) error { return s.webhook.Close(ctx) }

// Check implements sink.Checker with Sink.Reach.
func (s *TaskSink) Check(ctx context.Context) error { return s.webhook.Reach(ctx) }

// Probe checks that each fixed host accepts a connection and keeps it open, which a TCP proxy
// without a backend does not. It sends nothing.
func (s *TaskSink) Probe(ctx context.Context) error {
	for _, rule := range s.webhook.cfg.URLs {
		u, err := parseURL(constantOrigin.FindString(rule.To.String()))
		if err != nil {
			continue
		}
		conn, err := s.webhook.transport.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
		if err != nil {
			return err
		}
		if err = conn.SetReadDeadline(time.Now().Add(probeWait)); err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		conn.Close()
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("%s closed a new connection: %w", u.Host, err)
		}
	}
	return nil
}

// Publish implements sink.Sink. It sends the messages of one batch sequentially.
func (s *TaskSink) Publish(ctx context.Context, b sink.Batch) {
	for i, m := range b.Messages {
		if b.MaySend() {
			b.Report(i, s.call(ctx, m))
		} else {
			b.Report(i, sink.LeaseExpired())
		}
	}
}

func (s *TaskSink) call(ctx context.Context, m sink.Message) sink.Result {
	if err := s.webhook.refreshCredentials(ctx); err != nil {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintAuth)}
	}
	timeout := s.calls.TimeoutOf(m.Type)
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var connected atomic.Bool
	req, err := s.request(httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) }, // called again if an idle connection was unusable
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), m)
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	}
	resp, err := s.webhook.transport.RoundTrip(req)
	if errors.Is(err, errForbidden) {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, "if you trust this address, add its network to http.allow")}
	}
	if err != nil {
		r := failed(ctx, err, connected.Load())
		if r.Class == sink.ClassTimeout {
			r.Err = taskcall.TimedOut(timeout)
		}
		// The error can quote a malformed response, which may contain secrets.
		r.Err = outrider.WithHint(fmt.Errorf("%.1000s", s.webhook.mask(r.Err.Error())), outrider.Hint(r.Err))
		return r
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	reportCost(ctx, resp)
	return s.resultOf(resp, timeout)
}

// reportCost passes a response's reports to the worker, if there is one.
func reportCost(ctx context.Context, resp *http.Response) {
	meter := taskcost.From(ctx)
	if meter == nil {
		return
	}
	for _, value := range resp.Header.Values(taskcost.Header) {
		meter.AddHeader(value)
	}
}

func (s *TaskSink) resultOf(resp *http.Response, timeout time.Duration) sink.Result {
	if resp.StatusCode/100 != 2 || !hasResultBody(resp) && !s.webhook.accepts(resp) {
		return s.classify(resp)
	}
	if !s.acceptPages && !hasResultBody(resp) && isPage(resp) {
		return s.webhook.rejectPage(resp)
	}
	return s.readSuccess(resp, timeout)
}

func (s *TaskSink) request(ctx context.Context, m sink.Message) (_ *http.Request, err error) {
	if m.To == "" {
		if m.To, err = s.webhook.cfg.URLs.To(m.Record); err != nil {
			return nil, err
		}
	}
	u, err := parseURL(m.To)
	if err != nil {
		return nil, err
	}
	call, err := s.calls.New(ctx, m)
	if err != nil {
		return nil, err
	}
	req, err := s.webhook.request(ctx, &call.Message, u)
	if err != nil {
		return nil, err
	}
	setLowercase(req.Header, call.Fields...)
	if version := m.SchemaVersion(); version != "" && s.webhook.cfg.Format == Webhook { // some servers drop schema_version for its underscore
		setLowercase(req.Header, "outrider-schema-version", version)
	}
	if signers := s.webhook.credentials.Load().signers; len(signers) > 0 && s.webhook.cfg.Format == Webhook {
		setLowercase(req.Header, "outrider-signature", signTask(signers, req.Header, call.Payload))
	}
	// net/http silently repeats a request that has an idempotency key in its canonical spelling.
	// That would run a task several times in one attempt, so both such headers are sent in lower case.
	if values := req.Header["X-Idempotency-Key"]; values != nil {
		setLowercase(req.Header, "x-idempotency-key", "")
		req.Header["x-idempotency-key"] = values
	}
	return req, nil
}

// setLowercase replaces every spelling of some headers. pairs has each name, followed by its value.
func setLowercase(h http.Header, pairs ...string) {
	for other := range h {
		for i := 0; i < len(pairs); i += 2 {
			if sameHeader(other, pairs[i]) {
				delete(h, other)
			}
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		h[pairs[i]] = slices.Clip(pairs[i+1 : i+2])
	}
}

func hasResultBody(resp *http.Response) bool { return resp.Header.Get("Outrider-Result-In") == "body" }

// readSuccess requires the whole body, because a server can send its status before it commits.
func (s *TaskSink) readSuccess(resp *http.Response, timeout time.Duration) sink.Result {
	r := sink.Result{Status: sink.Unknown, Class: sink.ClassRefused}
	var result strings.Builder
	body := io.Discard
	if hasResultBody(resp) {
		body = &result
	} else {
		result.WriteString(resp.Header.Get("Outrider-Result"))
	}
	switch n, err := io.Copy(body, io.LimitReader(resp.Body, maxTaskResponse+1)); {
	case errors.Is(err, context.DeadlineExceeded):
		r.Class, r.Err = sink.ClassTimeout, fmt.Errorf("the response did not end in time (timeout: %v): %w", timeout, err)
	case err != nil:
		r.Err = fmt.Errorf("%w: %.1000s", errMalformed, s.webhook.mask(err.Error()))
	case n > maxTaskResponse:
		r.Err = errors.New("the response is longer than 1 MiB")
	default:
		return taskcall.Outcome{Kind: taskcall.Done, Message: result.String()}.ForTask(s.webhook.now())
	}
	return r
}

// statedOutcome returns the outcome that a client has stated in the headers of a response. Its Kind is
// empty if there is none, because a status alone can also come from a proxy or a framework.
func (s *TaskSink) statedOutcome(resp *http.Response) taskcall.Outcome {
	o := taskcall.Outcome{RetryAfter: resp.Header.Get("Retry-After"), Ambiguous: resp.Header.Get("Outrider-Ambiguous") == "1"}
	if seconds, err := strconv.ParseUint(resp.Header.Get("Outrider-Delay"), 10, 64); err == nil {
		o.Delay = seconds
	}
	switch refusal, wait := resp.Header.Get("Outrider-Refusal"), strings.ToLower(resp.Header.Get("Outrider-Wait")); {
	case refusal == "running":
		return taskcall.Outcome{Kind: taskcall.Running}
	case refusal == "interrupted":
		return taskcall.Outcome{Kind: taskcall.Interrupted}
	case resp.StatusCode != http.StatusTooManyRequests:
	case wait == "task":
		o.Kind = taskcall.Snooze
	case wait == "type":
		o.Kind = taskcall.Hold
	case o.Delay > 0 && !slices.Contains(s.unavailable, resp.StatusCode):
		o.Kind = taskcall.Defer
	}
	return o
}

func (s *TaskSink) classify(resp *http.Response) sink.Result {
	now, stated := s.webhook.now(), s.statedOutcome(resp)
	if stated.Kind != "" {
		stated.Message = strings.TrimPrefix(s.webhook.evidence(resp), ": ")
		return stated.ForTask(now)
	}
	response := taskfail.Response{Status: resp.StatusCode, Page: isPage(resp)}
	r := s.webhook.verdict(resp)
	switch code := resp.StatusCode; {
	case slices.Contains(s.unavailable, code):
		r.Status, r.Class = sink.NotSent, sink.ClassUnreachable
		if code == http.StatusBadGateway {
			r.Err = taskfail.BadGatewayError{Err: r.Err}
		}
	case r.Class == sink.ClassAuth:
		r.Status = sink.NotSent
	case code == http.StatusConflict, code == http.StatusServiceUnavailable:
		r.Status, r.Class = sink.Retry, sink.ClassRefused
	case r.Status == sink.Reject:
		r.Err = taskfail.ResponseError{Response: response, Err: r.Err}
	}
	if r.Status != sink.Retry { // Outrider-Delay applies only after a handler has run.
		stated.Delay = 0
	}
	r.RetryAfter = stated.Wait(now)
	return r
}
