package channel

import (
	"encoding/json/jsontext"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// RoundTrip implements http.RoundTripper for an httpsink.TaskSink. It turns a task, a request to cancel
// and a probe into their calls. A task therefore has the same headers, and a reply the same effects, as
// with a separate worker. As that sink expects, it calls GotConn if a failed request may have arrived.
func (c *Channel) RoundTrip(req *http.Request) (*http.Response, error) {
	kind, object, payload, err := describeRequest(req)
	if err != nil {
		return nil, err
	}
	reply, written, err := c.call(req.Context(), kind, object, payload)
	if err != nil && !written {
		return nil, outrider.WithHint(err, "check that the application is running, and that nothing blocks its event loop")
	} else if err != nil {
		if trace := httptrace.ContextClientTrace(req.Context()); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{})
		}
		return nil, err
	}
	response := &http.Response{StatusCode: reply.Status, Status: strconv.Itoa(reply.Status) + " " + http.StatusText(reply.Status),
		Header: http.Header{"Content-Type": {"text/plain"}}, Body: io.NopCloser(strings.NewReader(reply.Body))}
	for name, value := range reply.Headers {
		response.Header.Set(name, value)
	}
	if kind == "probe" {
		response.Header.Set("Outrider-Probe", "1")
	}
	return response, nil
}

func describeRequest(req *http.Request) (kind string, object, payload []byte, err error) {
	if req.Method == http.MethodOptions && req.Header.Get("Outrider-Cancel") != "" {
		return "cancel", append(appendText([]byte(`{"id":`), req.Header.Get("Webhook-Id")), '}'), nil, nil
	} else if req.Method == http.MethodOptions {
		return "probe", []byte("{}"), nil, nil
	}
	// json.Marshal would take a tenth of the child's time for a task. The names are sorted,
	// because Node.js parses an object much faster if it has seen the same order before.
	names := slices.AppendSeq(make([]string, 0, len(req.Header)), maps.Keys(req.Header))
	slices.Sort(names)
	object = append(make([]byte, 0, 768), `{"headers":`...)
	separator := byte('{')
	for _, name := range names {
		object = append(appendText(append(object, separator), strings.ToLower(name)), ':')
		object, separator = appendText(object, req.Header[name][0]), ','
	}
	payload = make([]byte, req.ContentLength)
	_, err = io.ReadFull(req.Body, payload)
	return "task", append(object, "}}"...), payload, err
}

func appendText(object []byte, text string) []byte {
	object, _ = jsontext.AppendQuote(object, text) // it replaces invalid UTF-8, as the clients' endpoints do
	return object
}
