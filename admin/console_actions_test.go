package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
)

// operator uses the console of a liveOutbox without a browser.
type operator struct {
	*testing.T
	*liveOutbox
	console http.Handler
}

// rows waits until n events match a filter, and returns them.
func (o operator) rows(where string, n int) (found []ops.Event) {
	o.Helper()
	testkit.Until(o, where, func() bool {
		found = must(o.events.Events(o.Context(), ops.EventsRequest{Where: where})).Events
		return len(found) == n
	})
	return found
}

// delivered waits for the nth message of a key.
func (o operator) delivered(key string, n int) sink.Message {
	o.Helper()
	var messages []sink.Message
	testkit.Until(o, "a message of "+key, func() bool {
		messages = slices.DeleteFunc(o.sink.Messages(), func(m sink.Message) bool { return m.Key != key })
		return len(messages) == n
	})
	return messages[n-1]
}

func (o operator) see(path, text string) string {
	o.Helper()
	return request{line: "GET " + path, token: "admin"}.want(o.T, o.console, http.StatusOK, text).Body.String()
}

// submit posts a form, and expects text on the next page.
func (o operator) submit(role, path, form, text string) string {
	o.Helper()
	w := request{line: "POST " + path, body: form, token: role}.to(o.console)
	if w.Code != http.StatusSeeOther {
		o.Fatalf("%s %s: %d %s", path, form, w.Code, regexp.MustCompile(`banner bad.*`).Find(w.Body.Bytes()))
	}
	return o.see(w.Header().Get("Location"), text)
}

func (o operator) start(form, options string) (id string) {
	o.Helper()
	w := request{line: "POST /operations/preview", body: form, token: "admin"}.want(o.T, o.console, http.StatusOK, `name="token"`)
	id = regexp.MustCompile(`op-\w{16}`).FindString(w.Body.String())
	o.submit("admin", "/operations", "reason=test&token="+id+options, id)
	return id
}

func (o operator) complete(form string) {
	o.Helper()
	id := ops.OperationRequest{ID: o.start(form, "")}
	if must(o.events.GetOperation(o.Context(), id)).State == ops.OperationAwaitingApproval { // earlier requests count too
		must(o.events.ApproveOperation(o.Context(), ops.Actor{Name: "approver"}, id))
	}
	testkit.Until(o, form, func() bool { return must(o.events.GetOperation(o.Context(), id)).State.Finished() })
}

func TestConsoleOnEachDatabase(t *testing.T) {
	eachDatabase(t, func(t *testing.T, outbox *liveOutbox) {
		var events []outrider.Event
		for _, key := range strings.Fields("retry skip skip discard edit reroute redrive slow1 slow2 slow3") {
			e := order(key, "{}")
			e.Headers["error"] = "invalid schema 7"
			events = append(events, e)
		}
		if err := outbox.add(t.Context(), events...); err != nil {
			t.Fatal(err)
		}
		o := operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}
		o.rows("state:failed", 9)
		o.repaired.Store(true)
		o.readPages()
		o.writeNotes()
		o.retryAndSkip()
		o.runEachVerb()
		o.controlOperation()
		o.controlDeliveryAndCleanup()
		o.see("/audit?verify=1", "The hash chain is intact")
	})
}

func (o operator) readPages() {
	for path, text := range map[string]string{
		"/": "Failures by cause", "/events": "OrderPlaced", "/event?id=1": "invalid schema", "/failures": "invalid schema 7",
		"/keys": ">skip<", "/operations": "No operations", "/destinations": "orders", "/relays": "Lanes of orders",
		"/retention": "Cleanup history", "/doctor": "failed-events", "/tasks": "SendReceipt", "/event?id=1&tasks=1": "SendReceipt",
	} {
		o.see(path, text)
	}
}

func (o operator) writeNotes() {
	group := "subject=" + url.QueryEscape("refused: invalid schema #")
	o.submit("operator", "/actions/note", group+"&text=outdated", "outdated")
	o.submit("operator", "/actions/note", group+"&text=<i>배포</i>", "&lt;i&gt;배포")
	o.see("/failures?where=key:edit", "배포")
	request{line: "GET /api/v1/failures/notes", token: "viewer"}.want(o.T, o.console, http.StatusOK, `"by":"operator"`)
	request{line: "POST /actions/note", body: group + "&text=" + strings.Repeat("x", 2001), token: "operator"}.
		want(o.T, o.console, http.StatusBadRequest, "at most 2000 bytes")
	if page := o.submit("operator", "/actions/note", group, "Add a note"); strings.Contains(page, "outdated") {
		o.Error("removing a note restored an earlier one")
	}
}

func (o operator) retryAndSkip() {
	for _, action := range []string{"retry", "skip"} {
		row := o.rows("state:failed key:"+action, 1)[0].Row
		o.submit("operator", "/actions/"+action, "destination=orders&subject="+row, "Event "+row)
		o.delivered(action, 1)
	}
	o.rows("key:skip state:discarded", 1)
}

func (o operator) runEachVerb() {
	o.complete("verb=discard&where=key:discard")
	o.rows("key:discard state:discarded", 1)
	o.complete("verb=restore&where=key:discard")
	o.rows("key:discard state:failed", 1)
	o.complete("verb=redrive&where=key:redrive")
	o.complete("verb=replay&destination=orders&where=key:redrive")
	o.delivered("redrive", 2)
	o.complete("verb=edit&where=key:edit&payload=[1]")
	o.complete("verb=reroute&where=key:reroute&target=other")
	if got := fmt.Sprintf("%s %s", o.delivered("edit", 1).Payload, o.delivered("reroute", 1).To); got != "[1] other" {
		o.Errorf("the new payload and target are %q", got)
	}
}

func (o operator) controlOperation() {
	subject := "subject=" + o.start("verb=redrive&where=key:slow*", "&rate=0.001")
	o.submit("approver", "/actions/approve", subject, "Approved by")
	o.submit("operator", "/actions/pause-operation", subject, "Stopped by operator")
	o.submit("operator", "/actions/resume-operation", subject+"&rate=0.002", "0.002/s")
	o.submit("operator", "/actions/cancel", subject, "Canceled")
}

func (o operator) controlDeliveryAndCleanup() {
	o.submit("operator", "/actions/pause", "subject=orders&reason=upgrade", ": upgrade")
	o.submit("operator", "/actions/resume", "subject=orders", ">Pause<")
	o.submit("operator", "/actions/test", "subject=orders", "acknowledged")
	o.delivered("outrider-test", 1)
	o.submit("admin", "/actions/pause-cleanup", "", "Paused by admin")
	o.submit("admin", "/actions/resume-cleanup", "", ">Pause cleanup<")

	// This console does not know where the archive is, so it cannot update the protection.
	must(o.db.Exec("insert into outbox_archive_records (table_name, name, events, archived_at) values ('outbox_events', 'elsewhere', 1, 1)"))
	o.submit("admin", "/actions/pause-cleanup", "", "may not yet protect")
	o.submit("admin", "/actions/resume-cleanup", "", "may still keep archives")
	must(o.db.Exec("delete from outbox_archive_records"))
}

func TestConsoleReload(t *testing.T) {
	err := errors.New("line 3: unknown key")
	h := newHandler(Config{Reload: func(context.Context) error { return err }})
	request{line: "POST /actions/reload"}.want(t, h, http.StatusConflict, "stays in use: line 3")
	err = nil
	request{line: "POST /actions/reload"}.want(t, h, http.StatusSeeOther, "")
}
