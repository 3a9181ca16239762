package admin

import (
	"cmp"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestOperationWithApproval(t *testing.T) {
	const key = "a/b %2F; 주문+<b>"
	ctx, service := t.Context(), failedOutbox(t, true, order(key, "{}"), order("other", "{}"))
	url := listen(t, newHandler(Config{Sources: []Source{SourceOf(service)}, Access: roleTokens(), Prefix: "/outbox"})) + "/outbox/"
	requester, claimed := clientOf(url, "approver"), ops.Actor{Name: "ignored"}

	preview := must(requester.Preview(ctx, claimed, ops.PreviewRequest{Verb: ops.VerbDiscard, Where: ops.FilterTerm("key", key)}))
	for range 2 {
		must(requester.StartOperation(ctx, claimed, ops.StartRequest{Token: preview.Token, Reason: "test data"}))
	}
	id := ops.OperationRequest{ID: preview.Token}
	_, err := requester.ApproveOperation(ctx, ops.Actor{Name: "admin"}, id)
	wantKind(t, err, ops.ErrRefused)
	must(clientOf(url, "admin").ApproveOperation(ctx, claimed, id))
	must(must(ops.NewRunner(service, ops.RunnerConfig{})).RunOperation(ctx, id.ID))

	all := must(requester.ListOperations(ctx, ops.ListOperationsRequest{})).Operations
	if len(all) != 1 || all[0].RequestedBy != "approver" || all[0].ApprovedBy != "admin" || all[0].Progress.Succeeded != 1 {
		t.Errorf("operations: %+v", all)
	}
	found := must(requester.Events(ctx, ops.EventsRequest{Where: ops.FilterTerm("key", key)})).Events
	first := must(requester.Events(ctx, ops.EventsRequest{Limit: 1}))
	second := must(requester.Events(ctx, ops.EventsRequest{Limit: 1, Cursor: first.Next})).Events
	if len(found) != 1 || found[0].State != "DISCARDED" || len(second) != 1 || second[0].State != "FAILED" {
		t.Errorf("selected: %+v; other: %+v", found, second)
	}
	for _, id := range []string{key, "..", "9007199254740993"} {
		if _, err = requester.Event(ctx, ops.EventRequest{ID: id}); err == nil || !strings.Contains(err.Error(), id) {
			t.Errorf("ID %q did not reach the service: %v", id, err)
		}
		wantKind(t, err, ops.ErrNotFound)
	}
}

func TestPayloadPermission(t *testing.T) {
	ctx, service := t.Context(), failedOutbox(t, true, order("1", `{"total":9007199254740993,"card":"4111"}`))
	mask := ops.Mask{Fields: []string{"card"}, Headers: []string{"api-key"}}
	url := listen(t, newHandler(Config{Sources: []Source{SourceOf(service)}, Access: roleTokens(), Mask: mask}))
	permitted, other := clientOf(url, "admin"), clientOf(url, "approver")

	e := must(permitted.Event(ctx, ops.EventRequest{ID: "1", Full: true})).Events[0]
	if e.Payload.Text != `{"total":9007199254740993,"card":"[masked]"}` || e.Headers["api-key"] != "[masked]" || e.Headers["tenant"] != "acme" {
		t.Errorf("with the permission: %+v", e)
	}
	if e := must(other.Event(ctx, ops.EventRequest{ID: "1", Full: true})).Events[0]; e.Payload.Text != "" || e.Headers["tenant"] != "[masked]" {
		t.Errorf("without the permission: %+v", e)
	}
	if p := must(other.Preview(ctx, ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbRedrive, All: true})); p.Samples[0].Payload != "" {
		t.Errorf("sample: %+v", p.Samples)
	}
	for client, where := range map[*Client]string{permitted: "header.api-key:h*", other: "header.tenant:a*"} {
		_, err := client.Events(ctx, ops.EventsRequest{Where: where})
		wantKind(t, err, ops.ErrRefused)
		_, err = client.Failures(ctx, ops.FailuresRequest{Where: where})
		wantKind(t, err, ops.ErrRefused)
		_, err = client.Preview(ctx, ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: where})
		wantKind(t, err, ops.ErrRefused)
	}

	reroute := ops.PreviewRequest{Verb: ops.VerbReroute, IDs: []string{"1"}, Target: "other"}
	must(permitted.Preview(ctx, ops.Actor{}, reroute))
	_, err := other.Preview(ctx, ops.Actor{}, reroute)
	wantKind(t, err, ops.ErrRefused)

	edit := ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"1"}, Payload: []byte(e.Payload.Text)}
	_, err = permitted.Preview(ctx, ops.Actor{}, edit)
	wantKind(t, err, ops.ErrInvalid)
	edit.Payload = []byte(`{"card":"4242"}`)
	_, err = other.Preview(ctx, ops.Actor{}, edit)
	wantKind(t, err, ops.ErrRefused)
	id := ops.OperationRequest{ID: must(permitted.Preview(ctx, ops.Actor{}, edit)).Token}
	_, err = other.OperationPayload(ctx, id)
	wantKind(t, err, ops.ErrRefused)
	if got := must(permitted.OperationPayload(ctx, id)).Payload; string(got) != `{"card":"[masked]"}` {
		t.Errorf("edited payload: %s", got)
	}
}

func TestLargeBinaryPayload(t *testing.T) {
	event := order("1", strings.Repeat("\xff", 9<<20))
	event.ContentType = "application/octet-stream"
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, false, event))}})
	if w := (request{line: "GET /api/v1/events/1"}).want(t, h, http.StatusOK, `"truncated":true`); w.Body.Len() > 2*ops.PreviewBytes {
		t.Errorf("the response has %d bytes", w.Body.Len())
	}
}

func TestReadOnlyWithoutOpsTables(t *testing.T) {
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, false, order("1", "{}")))}})
	for path, body := range map[string]string{
		"retry": `{"id":"1"}`, "skip": `{"id":"1"}`, "previews": `{"verb":"redrive","all":true}`,
		"destinations/orders/pause": `{"reason":"test"}`, "destinations/orders/test": "", "retention/pause": "",
	} {
		request{line: "POST /api/v1/" + path, body: body}.want(t, h, http.StatusConflict, "no_ops_tables")
	}
	for _, path := range []string{"status", "events", "events/1", "events/1/trace", "failures", "blocked-keys", "schema-versions", "sla", "doctor", "retention"} {
		request{line: "GET /api/v1/" + path}.want(t, h, http.StatusOK, "")
	}
}

func TestBadRequests(t *testing.T) {
	sources := []Source{SourceOf(failedOutbox(t, true, order("1", "{}"))), unavailable("billing")}
	h := newHandler(Config{Sources: sources, Redact: strings.NewReplacer("refused", "***").Replace})
	for _, c := range []struct {
		line, body string
		status     int
		text       string
	}{
		{"GET status", "", 503, "source billing: connection ***"},
		{"GET events", "", 400, "default, billing"},
		{"GET events?source=other", "", 404, "default, billing"},
		{"GET tasks?source=default", "", 404, "no task table"},
		{"GET events?source=default&where=colour:red", "", 400, "colour"},
		{"GET events?source=default&limit=5000", "", 400, "1000"},
		{"GET events?source=default&cursor=x", "", 400, "cursor"},
		{"GET rows?source=default&after=x", "", 400, "x"},
		{"GET events?limit=many", "", 400, "limit: expected"},
		{"GET events?limit=1e30", "", 400, "limit"},
		{"GET events?filter=x", "", 400, "where"},
		{"GET events?where=a&where=b", "", 400, "repeated"},
		{"GET events?where=key:100%", "", 400, "%25"},
		{"GET events/%00", "", 400, "NUL"},
		{"GET events?where=" + strings.Repeat("a", maxURL), "", 414, "exceeds"},
		{"GET nothing", "", 404, "nothing"},
		{"GET retry", "", 405, "use POST"},
		{"POST retry", "null", 400, "JSON object"},
		{"POST retry", `{"id":`, 400, "not valid JSON"},
		{"POST retry", "\uFEFF" + `{"id":1}`, 400, "body.id: expected string"},
		{"POST retry", `{"id":"1","destination":null}`, 400, "null"},
		{"POST retry", `{"id":"1","actor":"other"}`, 400, "unknown field"},
		{"POST retry", strings.Repeat(" ", 1<<20), 413, "too large"},
		{"POST operations", "", 400, "required"},
		{"POST reload", "", 409, "cannot reload"},
	} {
		w := request{line: strings.Replace(c.line, " ", " /api/v1/", 1), body: c.body}.want(t, h, c.status, c.text)
		if got := w.Header().Get("Content-Type"); got != "application/problem+json" {
			t.Errorf("%.50s: content type %s", c.line, got)
		}
	}
}

func TestSchemathesis(t *testing.T) {
	program := os.Getenv("OUTRIDER_TEST_SCHEMATHESIS")
	if program == "" {
		t.Skip("run make test-api")
	}
	service := failedOutbox(t, true, order("1", "{}"), order("2", "{}"))
	url := listen(t, newHandler(Config{Sources: []Source{SourceOf(service)}, Access: roleTokens()}))
	// A string that fits the schema need not be a valid filter, and wrong tokens would
	// throttle the run. TestEveryRouteWithEveryRole covers authentication.
	excluded := []string{"--exclude-checks", "positive_data_acceptance,ignored_auth"}
	cmd := exec.CommandContext(t.Context(), program, slices.Concat([]string{"run", url + "/api/v1/openapi.json", "--url", url,
		"--header", "Authorization: Bearer admin", "--seed", "1", "--max-examples", cmp.Or(os.Getenv("EXAMPLES"), "50")}, excluded)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}
