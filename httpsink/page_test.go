package httpsink

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

func TestPageCompletesNoTask(t *testing.T) {
	const html, page = "text/html; charset=utf-8", "\n<!DOCTYPE html><title>Sign in</title>"
	for name, c := range map[string]struct {
		contentType, body, header, value string
		page, incomplete                 bool
	}{
		"page":           {contentType: html, body: page, page: true},
		"upper case":     {contentType: "Text/HTML", body: "\ufeff<HTML lang=en>", page: true},
		"long page":      {contentType: html, body: page + strings.Repeat("x", 50_000), page: true},
		"empty":          {contentType: html},
		"ok":             {contentType: html, body: "ok"},
		"HTML in JSON":   {contentType: "application/json", body: `{"text":"<html>"}`},
		"page as result": {contentType: html, body: page, header: "Outrider-Result-In", value: "body"},
		"truncated":      {contentType: html, body: "ok", header: "Content-Length", value: "10", incomplete: true},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", c.contentType)
				if c.header != "" {
					w.Header().Set(c.header, c.value)
				}
				_, _ = io.WriteString(w, c.body)
			}))
			defer server.Close()
			for _, reject := range []bool{false, true} {
				reported := false
				s := pageSink(t, server.URL, TaskConfig{RejectPages: reject, OnPage: func(sink.Message) { reported = true }})
				var r sink.Result
				s.Publish(t.Context(), sink.Batch{Messages: []sink.Message{message(server.URL, "{}")}, Report: func(_ int, got sink.Result) { r = got }})
				if failed := r.Status != sink.Delivered; failed != (c.incomplete || c.page && reject) || reported != (c.page && !reject) {
					t.Errorf("RejectPages %t: got %+v, and OnPage was called: %t", reject, r, reported)
				}
				if _, err := s.HandledTypes(t.Context(), &outrider.Record{}); c.page && !errors.Is(err, ErrProbeNotFound) {
					t.Errorf("the probe returned %v", err)
				}
			}
		})
	}
}

func pageSink(t *testing.T, url string, c TaskConfig) *TaskSink {
	t.Helper()
	to, err := route.ParseTemplate(url)
	if err != nil {
		t.Fatal(err)
	}
	c.Config = Config{Allow: loopback, URLs: route.Rules{{To: to}}}
	s, err := NewTaskSink(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	return s
}
