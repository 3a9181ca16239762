package httpsink

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/vectors"
	"github.com/outrider-dev/outrider/route"
)

// probe sends a probe to a handler, with the keys and the time of the first vector.
func probe(t *testing.T, handler http.HandlerFunc) ([]string, error) {
	t.Helper()
	v := vectors.Load[struct{ Probes []signatureVector }](t, "..", "signatures.json").Probes[0]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, want := range v.Headers {
			if got := r.Header.Get(name); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		if r.Method != http.MethodOptions || r.URL.Path != "/Send" || r.Header.Get("Authorization") != "Bearer proxy" {
			t.Errorf("got %s %s with %v", r.Method, r.URL, r.Header)
		}
		handler(w, r)
	}))
	defer server.Close()
	to, err := route.ParseTemplate(server.URL + "/{type}")
	if err != nil {
		t.Fatal(err)
	}
	s, err := NewTaskSink(TaskConfig{Config: Config{URLs: route.Rules{{To: to}}, Secrets: v.SignedWith,
		Headers: map[string]string{"Authorization": "Bearer proxy"}, Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	s.webhook.now = func() time.Time { return time.Unix(1767225600, 0) }
	return s.HandledTypes(t.Context(), &outrider.Record{Event: outrider.Event{Type: "Send"}})
}

func TestProbeVectors(t *testing.T) {
	t.Parallel()
	type answer struct {
		Name, Body string
		Types      []string
	}
	answers := vectors.Load[struct{ Probes []answer }](t, "..", "responses.json").Probes
	for _, v := range append(answers, answer{"tasks without a type", "\n", []string{""}}) {
		types, err := probe(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Outrider-Probe", "1")
			fmt.Fprint(w, v.Body)
		})
		if err != nil || !slices.Equal(types, v.Types) {
			t.Errorf("%s: got %q, %v", v.Name, types, err)
		}
	}
}

func TestUnrecognizedProbeAnswers(t *testing.T) {
	t.Parallel()
	for status, notFound := range map[int]bool{200: false, 302: true, 401: false, 404: true, 405: false} {
		_, err := probe(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		if err == nil || errors.Is(err, ErrProbeRejected) || errors.Is(err, ErrProbeNotFound) != notFound {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestOnlyTaskErrorsKeepTheirLines(t *testing.T) {
	t.Parallel()
	for keeps, want := range map[bool]string{true: ": failed\n\tat main\ntoken=***", false: ": failed at main token=***"} {
		s := &Sink{keepsLines: keeps}
		s.credentials.Store(&credentials{})
		if got := s.evidence(&http.Response{Body: io.NopCloser(strings.NewReader("failed\r\n\tat main\ntoken=abc\n"))}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEvidenceKeepsTheEndOfATraceback(t *testing.T) {
	body := "Traceback (most recent call last):\n" + strings.Repeat("  File \"tasks.py\", line 4, in run\n", 200) + "KeyError: 'email'\n"
	s := &Sink{}
	s.credentials.Store(&credentials{})
	got := s.evidence(&http.Response{Body: io.NopCloser(strings.NewReader(body))})
	if !strings.HasPrefix(got, ": Traceback") || !strings.HasSuffix(got, "KeyError: 'email'") || len(got) > keptOfTraceback+2 {
		t.Errorf("the evidence has %d bytes: %s", len(got), got)
	}
}
