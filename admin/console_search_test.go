package admin

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

func TestSearchOffersKey(t *testing.T) {
	s := failedOutbox(t, true, order("2", `{"name": "\uae40\ucca0\uc218"}`), order("order:7", "{}"))
	h := newHandler(Config{Sources: []Source{SourceOf(s)}})
	for path, texts := range map[string][]string{
		"/events?where=2":                {"only the event whose ID is <code>2</code>", `href="/events?where=key%3A2"`},
		"/events?where=key:+2":           {">#1<", `<td data-label="Failed attempts">1</td>`},
		"/event?id=1":                    {"Safe to send again? Yes.</b> Every attempt was refused or not sent.</span>", "김철수"},
		"/operations/new?verb=edit&id=1": {"김철수"},
	} {
		for _, text := range texts {
			request{line: "GET " + path}.want(t, h, http.StatusOK, text)
		}
	}
	request{line: "GET /events?where=order:7"}.want(t, h, http.StatusBadRequest, `href="/events?where=key%3Aorder%3A7"`)
}

func TestPreviewSelectsExactlyTheCheckedRows(t *testing.T) {
	ctx, s := t.Context(), failedOutbox(t, true, order("1", "{}"), order("2", "{}"))
	reject := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New("invalid schema")}
	}})
	r := must(relay.New(patient.Relay(relay.Config{Store: s.Config().Store, Logger: quiet,
		Destinations: []relay.Destination{{Name: "search", Sink: reject}}})))
	running, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- r.Run(running) }()
	testkit.Until(t, "both events to fail for both destinations", func() bool {
		return len(must(s.Events(ctx, ops.EventsRequest{Where: "state:failed"})).Events) == 4
	})
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	h := newHandler(Config{Sources: []Source{SourceOf(s)}})
	w := request{line: "POST /operations/preview", body: "verb=redrive&row:orders=1&row:search=2"}.want(t, h, http.StatusOK, "Redrive 2 events")
	var selected []string
	for _, item := range must(s.OperationItems(ctx, ops.ItemsRequest{ID: regexp.MustCompile(`op-\w{16}`).FindString(w.Body.String())})).Items {
		selected = append(selected, item.Destination+"/"+item.Row)
	}
	if slices.Sort(selected); strings.Join(selected, " ") != "orders/1 search/2" {
		t.Errorf("the preview selects %v", selected)
	}
}
