package admin

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

const awkwardKey = `a/b 100% 주문 <img src=x>`

func TestConsolePages(t *testing.T) {
	for _, opsTables := range []bool{true, false} {
		binary := order("binary", "\xff\x00")
		binary.ContentType = "application/octet-stream"
		s := failedOutbox(t, opsTables, order(awkwardKey, `"<img src=x>"`), order("large", `"`+strings.Repeat("x", 9<<20)+`"`), binary)
		h := newHandler(Config{Sources: []Source{SourceOf(s)}})
		for path, text := range map[string]string{
			"/": "have failed", "/tasks": "no task table", "/failures": "invalid schema", "/keys": "Blocked keys", "/schemas": "Versions in use",
			"/event?id=1": "&lt;img src=x&gt;", "/event?id=2": "first 64 KiB", "/event?id=3": "ff 00",
			"/operations": "Operations", "/destinations": "orders", "/relays": "Relays", "/retention": "No archive",
			"/doctor": "SQLite", "/audit?verify=1": "Audit log", "/permissions": "Allowed",
			"/operations/new?verb=edit&id=1": "&lt;img", "/confirm/retry?subject=1": "outrider retry 1",
			"/events?where=" + url.QueryEscape(ops.FilterTerm("key", awkwardKey)): "#1<",
		} {
			html := request{line: "GET " + path}.want(t, h, http.StatusOK, text).Body.String()
			if strings.Contains(html, "<img src=x") || len(html) > 100<<10 || strings.Contains(html, "is read-only") && opsTables {
				t.Errorf("%s is unescaped, too large (%d bytes) or read-only", path, len(html))
			}
		}
	}
	request{line: "GET /"}.want(t, newHandler(Config{}), http.StatusServiceUnavailable, "no figures are shown")
}

func TestConsoleActions(t *testing.T) {
	s := failedOutbox(t, true, order("1", "{}"), order("2", "{}"))
	h := newHandler(Config{Sources: []Source{SourceOf(s)}, Access: roleTokens()})
	submit := func(role, path, form, text string) {
		t.Helper()
		w := request{line: "POST " + path, body: form, token: role}.want(t, h, http.StatusSeeOther, "")
		request{line: "GET " + w.Header().Get("Location"), token: role}.want(t, h, http.StatusOK, text)
	}
	w := request{line: "POST /operations/preview", body: "verb=discard&row:orders=1", token: "operator"}.want(t, h, http.StatusOK, "Discard 1 event")
	id := regexp.MustCompile(`op-\w{16}`).FindString(w.Body.String())
	request{line: "POST /operations", body: "ticket=INC-7&token=" + id, token: "operator"}.want(t, h, http.StatusBadRequest, "INC-7")
	for range 2 { // a double click
		submit("operator", "/operations", "reason=obsolete&token="+id, "Awaiting approval")
	}
	submit("approver", "/actions/approve", "subject="+id, "Approved by")
	submit("operator", "/actions/pause-operation", "subject="+id, "Paused")
	submit("operator", "/actions/resume-operation", "subject="+id, "Running")
	submit("operator", "/actions/cancel", "subject="+id, "Canceled")
	submit("operator", "/actions/pause", "subject=orders", "Paused by operator")
	submit("operator", "/actions/resume", "subject=orders", "has resumed")
	request{line: "POST /actions/skip", body: "subject=1", token: "operator"}.want(t, h, http.StatusForbidden, "approval")
	submit("operator", "/actions/retry", "subject=2", "retry is queued")
	submit("admin", "/actions/pause-cleanup", "", "Paused by admin")
	request{line: "GET /operations", token: "viewer"}.want(t, h, http.StatusOK, "obsolete")
	request{line: "GET /audit", token: "viewer"}.want(t, h, http.StatusOK, "discard.approve")
}
