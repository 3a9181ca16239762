package httpsink

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

func TestPageIsAFailedAttempt(t *testing.T) {
	const html, page = "text/html; charset=utf-8", "\n<!DOCTYPE html><title>Sign in</title>"
	for name, c := range map[string]struct {
		contentType, body, header, value string
		answerType                       string
		status                           int
		event, task                      bool // it is delivered
	}{
		"page":                {contentType: html, body: page},
		"upper case":          {contentType: "Text/HTML", body: "\ufeff<HTML lang=en>"},
		"long page":           {contentType: html, body: page + strings.Repeat("x", 50_000)},
		"after a comment":     {contentType: html, body: "<!--" + strings.Repeat("x", 2000) + "-->" + page},
		"no content type":     {body: page},
		"XHTML":               {contentType: "application/xhtml+xml", body: `<?xml version="1.0"?><html>`},
		"redirecting script":  {contentType: html, body: `<script>location="/login"</script>`},
		"redirect":            {status: http.StatusFound, header: "Location", value: "/login"},
		"expected page":       {contentType: html, body: page, answerType: "text/html", event: true, task: true},
		"empty":               {contentType: html, event: true, task: true},
		"one word":            {contentType: html, body: "OK", event: true, task: true},
		"paragraph":           {contentType: html, body: "<p>OK</p>", event: true, task: true},
		"HTML in JSON":        {contentType: "application/json", body: `{"text":"<html>"}`, event: true, task: true},
		"JSON labeled a page": {contentType: html, body: `{"text":"<html>"}`, event: true, task: true},
		"page as result":      {contentType: html, body: page, header: "Outrider-Result-In", value: "body", task: true},
		"truncated":           {contentType: html, body: "ok", header: "Content-Length", value: "10", event: true},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header()["Content-Type"] = nil // prevents detection
				if c.contentType != "" {
					w.Header().Set("Content-Type", c.contentType)
				}
				if c.header != "" {
					w.Header().Set(c.header, c.value)
				}
				w.WriteHeader(max(c.status, http.StatusOK))
				_, _ = io.WriteString(w, c.body)
			}))
			defer server.Close()
			m := message(server.URL, "{}")
			event := publish(t, open(t, Config{Allow: loopback, AnswerType: c.answerType}), m)[0]
			if (event.Status == sink.Delivered) != c.event || !c.event && event.Status != sink.Retry {
				t.Errorf("the event has the result %+v", event)
			}
			tasks := pageSink(t, server.URL, c.answerType)
			if r := sendTask(t, tasks, m); (r.Status == sink.Delivered) != c.task {
				t.Errorf("the task has the result %+v", r)
			}
			if _, err := tasks.HandledTypes(t.Context(), &outrider.Record{}); !c.event && !errors.Is(err, ErrProbeNotFound) {
				t.Errorf("the probe returned %v", err)
			}
		})
	}
}

func TestGoneFailsOnlyItsEvent(t *testing.T) {
	var accepted atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) == "gone" {
			w.WriteHeader(http.StatusGone)
			return
		}
		accepted.Add(1)
	}))
	defer server.Close()
	s := open(t, Config{Allow: loopback})
	for row := range 100 {
		m, want := message(server.URL, "{}"), sink.Delivered
		if m.Row = strconv.Itoa(row); row < 5 {
			m.Payload, want = []byte("gone"), sink.Reject
		}
		if r := publish(t, s, m)[0]; r.Status != want {
			t.Fatalf("row %d has the result %+v", row, r)
		}
	}
	if n := accepted.Load(); n != 95 {
		t.Errorf("the receiver has accepted %d events, want 95", n)
	}
}

func TestTaskHasAnHourByDefault(t *testing.T) {
	deadlines := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { deadlines <- r.Header.Get("Outrider-Deadline") }))
	defer server.Close()
	earliest := time.Now().Add(time.Hour).UnixMilli()
	sendTask(t, pageSink(t, server.URL, ""), message(server.URL, "{}"))
	if deadline, err := strconv.ParseInt(<-deadlines, 10, 64); err != nil || deadline < earliest {
		t.Errorf("the deadline is %v earlier than in an hour (%v)", time.Duration(earliest-deadline)*time.Millisecond, err)
	}
}

func sendTask(t *testing.T, s *TaskSink, m sink.Message) (r sink.Result) {
	t.Helper()
	s.Publish(t.Context(), sink.Batch{Messages: []sink.Message{m}, Report: func(_ int, got sink.Result) { r = got }})
	return r
}

func pageSink(t *testing.T, url, answerType string) *TaskSink {
	t.Helper()
	to, err := route.ParseTemplate(url)
	if err != nil {
		t.Fatal(err)
	}
	s, err := NewTaskSink(TaskConfig{Config: Config{Allow: loopback, URLs: route.Rules{{To: to}}, AnswerType: answerType}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	return s
}
