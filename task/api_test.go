package task_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/testkit/vectors"
	"github.com/outrider-dev/outrider/task"
)

type apiVectors struct {
	Answers []struct {
		Name, Outcome, RetryAfter, Message string
		Status                             int
		Headers                            map[string]string
		Body                               vectors.Text
		Ambiguous                          bool
	}
	Errors []struct{ Name, Failure, Outcome string }
}

func apiOutcomeName(err error) string {
	switch {
	case err == nil:
		return "success"
	case taskfail.Of(err).Kind == taskfail.HoldType:
		return "hold"
	case taskfail.Of(err).Kind == taskfail.Reject:
		return "fail"
	}
	return "attempt"
}

func TestAPIOutcome(t *testing.T) {
	t.Parallel()
	for _, v := range vectors.Load[apiVectors](t, "..", "api.json").Answers {
		header := http.Header{}
		for name, value := range v.Headers {
			header.Set(name, value)
		}
		err := task.APIOutcome(v.Status, header, []byte(v.Body))
		if apiOutcomeName(err) != v.Outcome || taskfail.Of(err).After != task.ParseRetryAfter(v.RetryAfter) || v.Message != "" && err.Error() != v.Message {
			t.Errorf("%s: got %s after %v: %v", v.Name, apiOutcomeName(err), taskfail.Of(err).After, err)
		}
		if taskfail.Of(err).Ambiguous != v.Ambiguous {
			t.Errorf("%s: Ambiguous is not %t", v.Name, v.Ambiguous)
		}
	}
}

func TestAPIOutcomeStoresNoQuery(t *testing.T) {
	t.Parallel()
	err := task.APIOutcome(http.StatusNotFound, nil, []byte(`{"error":"why? no route /v1/ask?key=hunter2","code":7}`))
	if want := `the API answered 404: {"error":"why? no route /v1/ask","code":7}`; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}

// serveRaw returns the address of a server that passes each connection to serve, and then closes it.
func serveRaw(t *testing.T, serve func(*net.TCPConn)) string {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			serve(conn)
			conn.Close()
		}
	}()
	return listener.Addr().String()
}

// failingAPI returns a URL and a transport with which a request fails as a vector describes.
func failingAPI(t *testing.T, failure string) (string, *http.Transport) {
	t.Helper()
	read := func(conn *net.TCPConn) { _, _ = conn.Read(make([]byte, 4096)) }
	ignore := func(conn *net.TCPConn) { _, _ = io.Copy(io.Discard, conn) }
	failDial := func(err error) func(context.Context, string, string) (net.Conn, error) {
		return func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: err}
		}
	}
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	switch failure {
	case "refused":
		return closed.URL, &http.Transport{}
	case "unresolved":
		return "http://api.invalid", &http.Transport{DialContext: failDial(&net.DNSError{IsNotFound: true})}
	case "proxyRefused":
		return "https://api.invalid", &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: closed.Listener.Addr().String()})}
	case "untrusted":
		server := httptest.NewTLSServer(http.NotFoundHandler())
		t.Cleanup(server.Close)
		return server.URL, &http.Transport{}
	case "closedBeforeHandshake":
		return "https://" + serveRaw(t, read), &http.Transport{}
	case "handshakeTimeout":
		return "https://" + serveRaw(t, ignore), &http.Transport{TLSHandshakeTimeout: time.Millisecond}
	case "responseTimeout":
		return "http://" + serveRaw(t, ignore), &http.Transport{ResponseHeaderTimeout: time.Millisecond}
	}
	return "http://" + serveRaw(t, func(conn *net.TCPConn) {
		if read(conn); failure == "resetAfterRequest" {
			_ = conn.SetLinger(0)
		} else if failure == "bodyCut" {
			_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart")
		}
	}), &http.Transport{}
}

func postToAPI(t *testing.T, address string, transport http.RoundTripper) error {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"/?key=hunter2", strings.NewReader("site"))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Idempotency-Key", "17")
	_, _, _, err = task.CallAPI(&http.Client{Transport: transport}, req) //nolint:dogsled // only the error matters
	return err
}

func TestCallAPIHoldsOnlyIfNothingWasSent(t *testing.T) {
	t.Parallel()
	for _, v := range vectors.Load[apiVectors](t, "..", "api.json").Errors {
		address, transport := failingAPI(t, v.Failure)
		if err := postToAPI(t, address, transport); apiOutcomeName(err) != v.Outcome || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %s: %v", v.Name, apiOutcomeName(err), err)
		}
	}
}

func TestCallAPISendsEachRequestOnce(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key") != "17" || calls.Add(1) > 1 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	first, second := postToAPI(t, server.URL, server.Client().Transport), postToAPI(t, server.URL, server.Client().Transport)
	if first != nil || apiOutcomeName(second) != "attempt" || calls.Load() != 2 {
		t.Errorf("%d calls, with %v", calls.Load(), errors.Join(first, second))
	}
}
