package admin

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// personal is the value of the payload field "email", which every error quotes.
const personal = "zuzanna@quux.test"

var personalText = regexp.MustCompile(`(?i)zuzanna|quux`)

// quotingOutbox has errors that quote the payload in every place that stores one. The
// destination "orders" has rows 1 and 2 FAILED and row 3 waiting, and row 4 is blocked.
// The destination "down" is unavailable. A redrive has paused, and a group has a note.
type quotingOutbox struct {
	*ops.Service
	operation string
}

func quoteRequest(_ context.Context, m sink.Message) sink.Result {
	r := sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New(
		"the endpoint returned 422 Unprocessable Entity: no mailbox " + strings.ToUpper(url.QueryEscape(personal)) + " in " + string(m.Payload))}
	if m.AggregateID == "waits" {
		r.Status, r.RetryAfter = sink.Retry, time.Hour
	}
	return r
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

func newQuotingOutbox(t *testing.T) quotingOutbox {
	t.Helper()
	ctx, by := t.Context(), ops.Actor{Name: "owner"}
	db, events, tasks := openTables(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	var running sync.WaitGroup
	t.Cleanup(func() { running.Wait(); events.Close(); tasks.Close(); db.Close() })
	s := must(ops.NewService(ops.ServiceConfig{Store: events, DB: db, Dialect: outrider.SQLite, Logger: quiet}))
	var orders []outrider.Event
	for _, key := range []string{"first", "second", "waits", "second"} {
		orders = append(orders, order(key, `{"email":"`+personal+`","item":"teapot"}`))
	}
	if err := (&liveOutbox{events: s}).add(ctx, orders...); err != nil {
		t.Fatal(err)
	}
	down := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: errors.New("connection refused for " + string(m.Payload))}
	}})
	recorder := must(ops.NewRecorder(s, ops.RecorderConfig{Interval: time.Second}))
	r := must(relay.New(relay.Config{Store: events, Logger: quiet, Hooks: recorder.Hooks(relay.Hooks{}), Destinations: []relay.Destination{
		{Name: "orders", Sink: memsink.New(memsink.Config{Decide: quoteRequest}), FromEarliest: true}, {Name: "down", Sink: down, FromEarliest: true},
	}}))
	running.Go(func() { recorder.Run(ctx, r.Health) })
	running.Go(func() { _ = r.Run(ctx) })
	waitUntil(t, "the errors are recorded", func() bool {
		failed := must(s.Events(ctx, ops.EventsRequest{Where: "destination:orders state:failed,waiting error:zuzanna"})).Events
		breakers := must(s.Breakers(ctx)).Destinations
		return len(failed) == 3 && len(breakers) > 0 && personalText.MatchString(breakers[0].Error)
	})
	group := must(s.Failures(ctx, ops.FailuresRequest{})).Groups[0]
	must(s.SetFailureNote(ctx, by, ops.NoteRequest{Group: group.Label, Text: "reported to the receiver"}))
	p := must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: group.Where + " error:zuzanna"}))
	must(s.StartOperation(ctx, by, ops.StartRequest{Token: p.Token, Reason: "test", Canary: 1}))
	if op := must(must(ops.NewRunner(s, ops.RunnerConfig{Poll: 20 * time.Millisecond})).RunOperation(ctx, p.Token)); op.State != ops.OperationPaused {
		t.Fatalf("the operation is %s", op.State)
	}
	return quotingOutbox{s, p.Token}
}

// addReleasedRecords stores error text where earlier releases did.
func (o quotingOutbox) addReleasedRecords(ctx context.Context) error {
	where, reason := `class:refused cause:"no mailbox `+personal+`"`, "1 of 1 canary events failed; last error: "+personal
	_, err := o.Config().DB.ExecContext(ctx,
		`update outbox_operations set details = json_set(details, '$.selection.where', ?, '$.stop_reason', ?)`, where, reason)
	return errors.Join(err,
		o.Record(ctx, ops.Actor{Name: "runner"}, ops.AuditRecord{Action: "redrive.pause", Operation: o.operation, Filter: where, Reason: reason}),
		o.Record(ctx, ops.Actor{Name: "owner"}, ops.AuditRecord{Action: "note", Reason: "old", Detail: "refused: no mailbox " + personal}))
}

// readAll returns the responses of all GET routes, for each event and the operation.
func (o quotingOutbox) readAll(h *Handler, token string) map[string]string {
	responses := map[string]string{}
	for _, route := range h.router.routes {
		line := strings.TrimSuffix(route.Pattern, "{$}")
		if !strings.HasPrefix(line, "GET ") || route.Role == web.Public {
			continue
		}
		if line == "GET /event" {
			line += "?id={id}"
		}
		for _, id := range []string{"1", "2", "3", "4", o.operation} {
			if line := strings.ReplaceAll(line, "{id}", id); responses[line] == "" {
				responses[line] = request{line: line, token: token}.to(h).Body.String()
			}
		}
	}
	for _, line := range []string{"POST /operations/preview", "POST /api/v1/previews"} {
		body := "verb=redrive&all=1"
		if strings.Contains(line, "/api/") {
			body = `{"verb":"redrive","all":true}`
		}
		responses[line] = request{line: line, body: body, token: token}.to(h).Body.String()
	}
	return responses
}

func firstUpdate(t *testing.T, address, token string) string {
	t.Helper()
	r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil))
	r.Header = http.Header{"Accept": {"text/event-stream"}, "Authorization": {"Bearer " + token}}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	for lines := bufio.NewReader(response.Body); ; {
		if line := must(lines.ReadString('\n')); strings.HasPrefix(line, "data: ") {
			return line
		}
	}
}

// The test reads the route table, so it also covers routes and fields that are added later.
func TestErrorTextIsMaskedOnEveryRoute(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), newQuotingOutbox(t)
	for _, e := range must(o.ListAudit(ctx, ops.AuditRequest{})).Entries {
		if text := e.Filter + e.Reason + e.Detail; personalText.MatchString(text) {
			t.Errorf("the audit entry %s quotes the response: %s", e.Action, text)
		}
	}
	// The filter in the audit log still selects the cause.
	start := must(o.ListAudit(ctx, ops.AuditRequest{Action: "redrive.start"})).Entries[0]
	if where, _, _ := strings.Cut(start.Filter, " error:"); len(must(o.Events(ctx, ops.EventsRequest{Where: where})).Events) != 2 {
		t.Errorf("%s does not select the FAILED events", where)
	}
	if err := o.addReleasedRecords(ctx); err != nil {
		t.Fatal(err)
	}
	plain := newHandler(Config{Sources: []Source{SourceOf(o.Service)}, Access: roleTokens()})
	masked := newHandler(Config{Sources: []Source{SourceOf(o.Service)}, Access: roleTokens(), Mask: ops.Mask{Fields: []string{"email"}}})

	// These come first, so that the other callers would receive any result that the cache shared.
	permitted := o.readAll(plain, "admin")
	for _, line := range []string{
		"GET /", "GET /events", "GET /failures", "GET /keys", "GET /event?id=3", "GET /operations/" + o.operation, "GET /api/v1/rows",
		"GET /api/v1/events/4/explanation", "GET /api/v1/events/1/trace", "GET /api/v1/audit", "POST /api/v1/previews",
	} {
		if !personalText.MatchString(permitted[line]) {
			t.Errorf("%s does not show the error to an administrator: %.300s", line, permitted[line])
		}
	}
	for token, h := range map[string]*Handler{"viewer": plain, "operator": plain, "admin": masked} {
		responses := o.readAll(h, token)
		if token == "viewer" {
			responses["stream"] = firstUpdate(t, listen(t, h)+"/events", token)
		}
		for line, body := range responses {
			if at := personalText.FindStringIndex(body); at != nil {
				t.Errorf("%s shows the masked value to %s: %s", line, token, body[max(0, at[0]-150):at[1]])
			}
			if token != "admin" && strings.Contains(body, "teapot") {
				t.Errorf("%s shows the payload to %s", line, token)
			}
		}
		request{line: "GET /failures", token: token}.want(t, h, http.StatusOK, "422 Unprocessable Entity")
		client := clientOf(listen(t, h), token)
		group := must(client.Failures(ctx, ops.FailuresRequest{})).Groups[0]
		for where, want := range map[string]int{
			"error:zuzanna": 0, "cause:*quux*": 0, "state:failed !error:zuzanna": 2, "state:failed error:422": 2, group.Where: 2,
		} {
			if got := must(client.Events(ctx, ops.EventsRequest{Where: where})).Events; len(got) != want {
				t.Errorf("%s finds %d events with %s, want %d", token, len(got), where, want)
			}
		}
	}
	for _, token := range []string{"viewer", "admin"} {
		request{line: "GET /failures", token: token}.want(t, plain, http.StatusOK, "reported to the receiver")
	}
	// With the payload permission, only the masked values are missing.
	request{line: "GET /api/v1/events", token: "admin"}.want(t, masked, http.StatusOK, `no mailbox [masked] in {\"email\":\"[masked]\",\"item\":\"teapot\"}`)

	// A preview stores the whole error, regardless of the caller's permissions.
	p := must(clientOf(listen(t, plain), "operator").Preview(ctx, ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbRedrive, All: true}))
	if item := must(o.OperationItems(ctx, ops.ItemsRequest{ID: p.Token})).Items[0]; !strings.Contains(item.ErrorBefore, personal) {
		t.Errorf("the item has the error %q", item.ErrorBefore)
	}
	request{line: "GET /audit?verify=1", token: "viewer"}.want(t, plain, http.StatusOK, "The hash chain is intact")
}

func TestApprovingAnEditRequiresThePayloadPermission(t *testing.T) {
	t.Parallel()
	ctx, by := t.Context(), ops.Actor{Name: "oncall"}
	c := failedOutbox(t, true, order("1", "{}")).Config()
	c.Policy = &ops.OperationPolicy{ApprovalVerbs: []ops.Verb{ops.VerbEdit}}
	s, tokens := must(ops.NewService(c)), roleTokens()
	tokens.Tokens = append(tokens.Tokens, access.Credential{
		Principal: access.Principal{Name: "reviewer", Role: access.Approver, Payloads: true}, Hash: access.HashToken("reviewer")})
	h := newHandler(Config{Sources: []Source{SourceOf(s)}, Access: tokens})
	id := must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"1"}, Payload: []byte(`{"total":1}`)})).Token
	must(s.StartOperation(ctx, by, ops.StartRequest{Token: id, Reason: "test"}))

	page := request{line: "GET /operations/" + id, token: "approver"}.want(t, h, http.StatusOK, "permission to view payloads")
	if strings.Contains(page.Body.String(), "/actions/approve") {
		t.Error("the page offers an approval that would be refused")
	}
	request{line: "POST /api/v1/operations/" + id + "/approve", token: "approver"}.want(t, h, http.StatusForbidden, "permission to view payloads")
	request{line: "POST /actions/approve", body: "subject=" + id, token: "approver"}.want(t, h, http.StatusForbidden, "permission to view payloads")
	request{line: "POST /api/v1/operations/" + id + "/approve", token: "reviewer"}.want(t, h, http.StatusOK, `"approved_by":"reviewer"`)
}
