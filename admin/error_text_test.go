package admin

import (
	"context"
	"encoding/json"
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
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// personal is the value of the payload field "email", and apiKey that of the header "api-key".
// Every error, hint, receipt and result quotes them.
const (
	personal        = "zuzanna@quux.test"
	apiKey          = "xyzzy"
	personalPayload = `{"email":"` + personal + `","item":"teapot"}`
)

var (
	personalText    = regexp.MustCompile(`(?i)zuzanna|quux|xyzzy`)
	personalHeaders = map[string]string{"api-key": apiKey, "item": "teapot"}
)

// quotingOutbox has text that quotes the payload in every place that stores some. The
// destination "orders" has rows 1 and 2 FAILED and row 3 waiting, row 4 is blocked, and row 5
// has a receipt. The destination "down" is unavailable. A redrive has paused, an edit and a
// replay from the archive are previewed, and a group has a note. Task 1 has a result, task 2
// is FAILED and task 3 is waiting; each has an earlier attempt. Cleanup has failed, and the destinations' URLs have secrets.
type quotingOutbox struct {
	*ops.Service
	tasks                     *ops.Service
	operation, edit, archived string
}

// quotingArchive has one delivered event.
type quotingArchive struct{}

func (quotingArchive) ReadEvents(_ context.Context, _ []string, _, _ time.Time, yield func(store.Retained) error) error {
	e := order("archived", personalPayload)
	e.ID, e.Headers = "archived", personalHeaders
	return yield(store.Retained{Record: outrider.Record{Event: e, Row: "99", CreatedAt: time.Now()},
		States: map[string]store.State{"orders": store.Published}, Columns: map[string]*string{"result": new(personal)}})
}

// failingArchive quotes the events, as a database can that rejects them.
type failingArchive struct{ ops.Archive }

func (failingArchive) Write(context.Context, func(func(store.Retained) error) error) (string, error) {
	return "", errors.New("incorrect string value: " + personalPayload)
}

const secretURL = "https://hooks.test/services/T01/Xyzzy?k=xyzzy"

// secretSettings has two configurations of "orders" that differ in the value of a header.
func secretSettings() []ops.DeliverySettings {
	c := must(config.Parse("f", []byte(`
sources: [{name: shop, sqlite: {path: x}}]
destinations:
- {name: orders, to: "`+secretURL+`", http: {}, match: "header.api-key:xyzzy"}
- {name: down, to: /orders, rabbitmq: {urls: ["amqp://broker.test"], user: zuzanna, password: quux}}`), nil))
	settings := c.DeliverySettings(c.Sources[0])
	other := settings[0]
	other.Match = ""
	return append(settings, other)
}

func quoteTask(ctx context.Context, t *store.Task) error {
	text := "wrote to " + personal + " with " + apiKey + " about a teapot"
	switch err := outrider.WithHint(errors.New(text), text); t.Type {
	case "Fails":
		return task.Reject(err)
	case "Waits":
		return task.RetryAfter(err, time.Hour)
	}
	return task.Result(ctx, text)
}

func (o quotingOutbox) add(ctx context.Context) error {
	outbox, tx := must(outrider.New(outrider.Config{Dialect: outrider.SQLite})), must(o.Config().DB.BeginTx(ctx, nil))
	var err error
	for _, key := range []string{"first", "second", "waits", "second", "arrives"} {
		e := order(key, personalPayload)
		e.Headers = personalHeaders
		err = errors.Join(err, outbox.Add(ctx, tx, e))
	}
	for _, name := range []string{"Succeeds", "Fails", "Waits"} {
		must(outbox.AddTasks(ctx, tx, outrider.Task{Type: name, Payload: []byte(personalPayload), Headers: personalHeaders}))
	}
	return errors.Join(err, tx.Commit())
}

func quoteRequest(_ context.Context, m sink.Message) sink.Result {
	r := sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New(
		"the endpoint returned 422 Unprocessable Entity: no mailbox " + strings.ToUpper(url.QueryEscape(personal)) + " in " + string(m.Payload) + " for " + apiKey)}
	r.Err = outrider.WithHint(r.Err, "write to "+personal)
	switch m.AggregateID {
	case "waits":
		r.Status, r.RetryAfter = sink.Retry, time.Hour
	case "arrives":
		return sink.Result{Status: sink.Delivered, Receipt: "orders." + apiKey + "/3@17"}
	}
	return r
}

func quoteTarget(_ context.Context, m sink.Message) sink.Result {
	return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Receipt: m.To, Err: errors.New("the endpoint returned 404 Not Found: cannot POST " + m.To)}
}

func newQuotingOutbox(t *testing.T) quotingOutbox {
	t.Helper()
	ctx, by := t.Context(), ops.Actor{Name: "owner"}
	db, events, tasks := openTables(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	var running sync.WaitGroup
	t.Cleanup(func() { running.Wait(); events.Close(); tasks.Close(); db.Close() })
	s := must(ops.NewService(ops.ServiceConfig{Store: events, DB: db, Dialect: outrider.SQLite, Logger: quiet, Archive: quotingArchive{},
		Settings: secretSettings(), Doctor: ops.DoctorConfig{Destinations: []ops.DoctorDestination{{Name: "orders",
			Open: func() (sink.Sink, error) { return memsink.New(memsink.Config{Decide: quoteTarget}), nil },
			To:   func(*outrider.Record) (string, error) { return secretURL, nil },
		}}}}))
	o := quotingOutbox{Service: s, tasks: must(ops.NewService(ops.ServiceConfig{Store: tasks, Tasks: true, DB: db, Dialect: outrider.SQLite, Logger: quiet}))}
	if err := o.add(ctx); err != nil {
		t.Fatal(err)
	}
	worker := must(task.New(task.Config{Tasks: must(tasks.(*rowstore.Store).Tasks(ctx, "tasks", 0)), Do: quoteTask, Logger: quiet}))
	running.Go(func() { worker.Run(ctx) })
	down := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: errors.New("connection refused for " + string(m.Payload))}
	}})
	recorder := must(ops.NewRecorder(s, ops.RecorderConfig{Interval: time.Second}))
	r := must(relay.New(patient.Relay(relay.Config{Store: events, Logger: quiet, Hooks: recorder.Hooks(relay.Hooks{}), Destinations: []relay.Destination{
		{Name: "orders", Sink: memsink.New(memsink.Config{Decide: quoteRequest})}, {Name: "down", Sink: down},
	}})))
	running.Go(func() { recorder.Run(ctx, r.Health) })
	running.Go(func() { _ = r.Run(ctx) })
	testkit.Until(t, "the errors are recorded", func() bool {
		failed := must(s.Events(ctx, ops.EventsRequest{Where: "destination:orders state:failed,waiting error:zuzanna"})).Events
		breakers := must(s.Breakers(ctx)).Destinations
		attempted := must(o.tasks.Events(ctx, ops.EventsRequest{Where: "state:published,failed,waiting"})).Events
		arrived := must(s.Events(ctx, ops.EventsRequest{Where: "state:published"})).Events
		return len(failed) == 3 && len(attempted) == 3 && len(arrived) == 1 && len(breakers) > 0 && personalText.MatchString(breakers[0].Error)
	})
	earlier := must(json.Marshal(store.AttemptError{Attempt: 1, Class: "other", Message: "at first, " + personal + " had no teapot\n\tfor " + apiKey}))
	must(db.ExecContext(ctx, `update outbox_tasks set errors = ?`, string(earlier)+"\n{"+personal+" teapot\n"))
	cleaner := must(ops.NewCleaner(tasks, ops.Config{DB: db, Dialect: outrider.SQLite, Job: "outbox_tasks", Logger: quiet,
		Policy: ops.Policy{Published: time.Second, Archive: failingArchive{}}}))
	testkit.Until(t, "cleanup fails", func() bool {
		_, err := cleaner.RunOnce(ctx, ops.RunOptions{})
		return errors.Is(err, ops.ErrArchive)
	})
	group := must(s.Failures(ctx, ops.FailuresRequest{})).Groups[0]
	must(s.SetFailureNote(ctx, by, ops.NoteRequest{Group: group.Label, Text: "reported to the receiver"}))
	p := must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: group.Where + " error:zuzanna"}))
	must(s.StartOperation(ctx, by, ops.StartRequest{Token: p.Token, Reason: "test", Canary: 1}))
	if op := must(must(ops.NewRunner(s, ops.RunnerConfig{Poll: 20 * time.Millisecond})).RunOperation(ctx, p.Token)); op.State != ops.OperationPaused {
		t.Fatalf("the operation is %s", op.State)
	}
	o.operation = p.Token
	o.edit = must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbEdit, Destination: "orders", IDs: []string{"1"}, Payload: []byte(personalPayload)})).Token
	o.archived = must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbReplay, Destination: "orders", All: true, FromArchive: true})).Token
	return o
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

// requestAll returns the responses of all routes with a method, for each event, task and
// operation. A POST route receives every body, because each route accepts only some.
func (o quotingOutbox) requestAll(h *Handler, token, method string) map[string]string {
	responses := map[string]string{}
	for _, route := range h.router.routes {
		line := strings.NewReplacer("{$}", "", "{destination}", "orders").Replace(route.Pattern)
		// A preview changes nothing, so it is sent with the GET requests.
		if reads := strings.HasPrefix(line, "GET ") || strings.Contains(line, "/preview"); reads != (method == "GET") || route.Role == web.Public {
			continue
		}
		queries, bodies := []string{"", "?tasks=true"}, []string{""}
		if !strings.Contains(line, "/api/") {
			queries = []string{"", "?tasks=1", "?id={id}", "?id={id}&tasks=1", "?id={id}&verb=edit"}
		}
		if strings.HasPrefix(line, "POST /api/") {
			bodies = []string{`{"verb":"redrive","all":true}`, `{"verb":"replay","all":true}`, `{"reason":"test"}`, `{"id":"2","reason":"test"}`,
				`{"verb":"replay","all":true,"from_archive":true,"destination":"orders"}`, `{"token":"{id}","reason":"test"}`}
		} else if strings.HasPrefix(line, "POST ") {
			queries, bodies = queries[:2], []string{"verb=redrive&all=1", "verb=replay&all=1", "subject={id}&token={id}&reason=test"}
		}
		for _, query := range queries {
			for i, body := range bodies {
				for _, id := range []string{"1", "2", "3", "4", "5", o.operation, o.edit, o.archived} {
					q := request{line: strings.ReplaceAll(line+query, "{id}", id), body: strings.ReplaceAll(body, "{id}", id), token: token}
					name := q.line
					if i > 0 {
						name += " " + q.body
					}
					if _, sent := responses[name]; !sent {
						responses[name] = q.to(h).Body.String()
					}
				}
			}
		}
	}
	return responses
}

// operationID is random text, which can contain a match of personalText.
var operationID = regexp.MustCompile(`\bop-[a-z2-7]{16}\b`)

func wantMasked(t *testing.T, token string, responses map[string]string) {
	t.Helper()
	for line, body := range responses {
		if strings.HasSuffix(line, "/payload") { // in Base64
			var edit ops.EditedPayload
			_ = json.Unmarshal([]byte(body), &edit) // an error response has no payload
			body += string(edit.Payload)
		}
		body = operationID.ReplaceAllString(body, "op-")
		if at := personalText.FindStringIndex(body); at != nil {
			t.Errorf("%s shows the masked value to %s: %s", line, token, body[max(0, at[0]-150):at[1]])
		}
		if token != "reader" && strings.Contains(body, "teapot") {
			t.Errorf("%s shows the payload to %s", line, token)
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
	sources, tokens := []Source{SourceOf(o.Service), SourceOf(o.tasks)}, roleTokens()
	tokens.Tokens = append(tokens.Tokens, access.Credential{
		Principal: access.Principal{Name: "reader", Role: access.Operator, Payloads: true}, Hash: access.HashToken("reader")})
	plain := newHandler(Config{Sources: sources, Access: tokens})
	masked := newHandler(Config{Sources: sources, Access: tokens, Mask: ops.Mask{Fields: []string{"email"}, Headers: []string{"api-key"}}})
	callers := map[string]*Handler{"viewer": plain, "operator": plain, "reader": masked}

	// These come first, so that the other callers would receive any result that the cache shared.
	permitted := o.requestAll(plain, "admin", "GET")
	for _, line := range []string{
		"GET /", "GET /events", "GET /failures", "GET /keys", "GET /event?id=3", "GET /operations/" + o.operation, "GET /api/v1/rows",
		"GET /api/v1/events/4/explanation", "GET /api/v1/events/1/trace", "GET /api/v1/audit", "POST /api/v1/previews",
		"GET /api/v1/events/5/trace", "GET /api/v1/tasks/1", "GET /api/v1/tasks/2", "GET /api/v1/tasks/3", "GET /event?id=1&tasks=1",
		"GET /api/v1/retention?tasks=true", "GET /api/v1/retention/runs?tasks=true", "GET /api/v1/doctor", "GET /api/v1/doctor?tasks=true",
	} {
		if !personalText.MatchString(permitted[line]) {
			t.Errorf("%s does not show the error to an administrator: %.300s", line, permitted[line])
		}
	}
	for token, h := range callers {
		responses := o.requestAll(h, token, "GET")
		wantMasked(t, token, responses)
		request{line: "GET /api/v1/events/5/trace", token: token}.want(t, h, http.StatusOK, "[masked]/3@17")
		request{line: "GET /api/v1/events?where=header.api-key:x*", token: token}.want(t, h, http.StatusForbidden, "is masked")
		request{line: "GET /api/v1/operations/" + o.archived + "/items", token: token}.want(t, h, http.StatusOK, `"event_id":"archived"`)
		request{line: "GET /failures", token: token}.want(t, h, http.StatusOK, "422 Unprocessable Entity")
		for _, text := range []string{"has the error refused", "https://hooks.test/services/[redacted]/[redacted]?[redacted]", "amqp://broker.test", "the match is [masked]"} {
			request{line: "GET /api/v1/doctor", token: token}.want(t, h, http.StatusOK, text)
		}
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
	request{line: "GET /api/v1/tasks/1", token: "reader"}.want(t, masked, http.StatusOK, "wrote to [masked] with [masked] about a teapot")
	request{line: "GET /api/v1/tasks/2", token: "reader"}.want(t, masked, http.StatusOK, `at first, [masked] had no teapot\n\tfor [masked]`)
	request{line: "GET /event?id=2&tasks=1", token: "admin"}.want(t, plain, http.StatusOK, "had no teapot\n\tfor "+apiKey+"</pre>")

	// A preview stores the whole error, regardless of the caller's permissions.
	p := must(clientOf(listen(t, plain), "operator").Preview(ctx, ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbRedrive, All: true}))
	if item := must(o.OperationItems(ctx, ops.ItemsRequest{ID: p.Token})).Items[0]; !strings.Contains(item.ErrorBefore, personal) {
		t.Errorf("the item has the error %q", item.ErrorBefore)
	}
	request{line: "GET /audit?verify=1", token: "viewer"}.want(t, plain, http.StatusOK, "The hash chain is intact")

	for token, want := range map[string]string{"admin": "cannot POST " + secretURL, "operator": "404 Not Found: [masked]"} {
		request{line: "POST /api/v1/destinations/orders/test", token: token}.want(t, plain, http.StatusOK, want)
	}
	for token, h := range callers {
		wantMasked(t, token, o.requestAll(h, token, "POST"))
	}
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

// A viewer can read the target of a reroute in its operation. The verdict has no more of it.
func TestVerdictShowsNoMoreOfARerouteThanItsOperation(t *testing.T) {
	t.Parallel()
	const target = "https://hooks.test/other?token=secret"
	ctx, by, s := t.Context(), ops.Actor{Name: "owner"}, failedOutbox(t, true, order("1", "{}"))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	r := must(relay.New(patient.Relay(relay.Config{Store: s.Config().Store, Logger: quiet, Destinations: []relay.Destination{{Name: "orders", Sink: memsink.New(memsink.Config{})}}})))
	running.Go(func() { _ = r.Run(ctx) })
	id := must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbReroute, All: true, Target: target})).Token
	must(s.StartOperation(ctx, by, ops.StartRequest{Token: id, Reason: "test"}))
	must(must(ops.NewRunner(s, ops.RunnerConfig{Poll: 20 * time.Millisecond})).RunOperation(ctx, id))
	replay := must(s.Preview(ctx, by, ops.PreviewRequest{Verb: ops.VerbReplay, All: true, Destination: "orders"})).Token

	h := newHandler(Config{Sources: []Source{SourceOf(s)}, Access: roleTokens()})
	const redacted = "https://hooks.test/other?token=xxxxx"
	for line, want := range map[string]string{
		"GET /operations/" + id: target, "GET /api/v1/audit": target,
		"GET /api/v1/events/1": `"rerouted_to":"` + redacted, "GET /api/v1/operations/" + replay: "payload to " + redacted,
	} {
		request{line: line, token: "viewer"}.want(t, h, http.StatusOK, want)
	}
}
