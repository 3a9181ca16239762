package channel

import (
	"bufio"
	"encoding/json/v2"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

func publish(t *testing.T, s sink.Sink, m sink.Message) (result sink.Result) {
	t.Helper()
	s.Publish(t.Context(), sink.Batch{Messages: []sink.Message{m}, Report: func(_ int, r sink.Result) { result = r }})
	return result
}

// connect returns a Channel, and the lines that it writes. Payloads must end with a line break.
func connect(t *testing.T) (*Channel, <-chan string) {
	t.Helper()
	parent, out := io.Pipe()
	c, lines := New(out), make(chan string, 100)
	go func() {
		for scanner := bufio.NewScanner(parent); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
	t.Cleanup(func() {
		c.Close()
		<-c.Finish()
		out.Close()
	})
	return c, lines
}

func reply(t *testing.T, c *Channel, call int, kind taskcall.Kind) {
	t.Helper()
	if _, err := c.Receive(fmt.Appendf(nil, `{"reply":%d,"outcome":%q}`, call, kind)); err != nil {
		t.Fatal(err)
	}
}

func TestHandlerGetsTheHeadersOfASeparateWorker(t *testing.T) {
	received := make(chan http.Header, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r.Header }))
	defer server.Close()
	url, err := route.ParseTemplate(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := httpsink.NewTaskSink(httpsink.TaskConfig{UniqueIn: "shop", Config: httpsink.Config{
		URLs: route.Rules{{To: url}}, Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}})
	if err != nil {
		t.Fatal(err)
	}
	headers := map[string]string{"Tenant": "café", "Idempotency-Key": "forged", "Webhook-Id": "forged", "type": "own", "schema_version": "2"}
	for _, key := range []string{"", "42", " line\nbreak"} {
		event := outrider.Event{ID: "a1", Type: "Mail", AggregateID: key, Key: key, ContentType: "application/json", Headers: headers}
		m := sink.Message{Record: &outrider.Record{Event: event, Row: "7", Attempts: 2}, MaxAttempts: 5, Batch: "up/é", Failure: []byte("{}")}
		if r := publish(t, endpoint, m); r.Status != sink.Delivered {
			t.Fatal(r.Err)
		}
		want := map[string]string{}
		for name, values := range <-received {
			want[strings.ToLower(name)] = values[0]
		}
		var got struct {
			Headers map[string]string `json:"headers"`
		}
		object, payload, err := (&Tasks{config: taskcall.Config{UniqueIn: "shop"}}).describe(t.Context(), m)
		if err != nil || json.Unmarshal(object, &got) != nil || string(payload) != "{}" {
			t.Fatalf("got %s, %s and %v", object, payload, err)
		}
		for _, name := range []string{"content-length", "user-agent", "accept-encoding", "outrider-deadline", "webhook-timestamp"} {
			delete(want, name)
			delete(got.Headers, name)
		}
		if !maps.Equal(got.Headers, want) {
			t.Errorf("got  %v\nwant %v", got.Headers, want)
		}
	}
}

func TestLateReplyShowsThatAHandlerHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := connect(t)
		tasks := c.Tasks(taskcall.Config{Timeout: time.Minute})
		record := &outrider.Record{Event: outrider.Event{ID: "a1", Type: "Mail", Payload: []byte("\n")}}
		if r := publish(t, tasks, sink.Message{Record: record}); r.Status != sink.Unknown || r.Class != sink.ClassTimeout {
			t.Fatalf("got %+v", r)
		}
		ended := make(chan bool, 1)
		go func() { ended <- tasks.AwaitHandler(t.Context(), record) }()
		synctest.Wait()
		reply(t, c, 2, taskcall.Done) // The request to cancel has found the handler.
		if time.Sleep(time.Hour); len(ended) > 0 {
			t.Fatal("the wait has ended before the handler")
		}
		if reply(t, c, 1, taskcall.Threw); !<-ended {
			t.Error("the handler has not ended")
		}
	})
}
