package httpsink

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

func TestCredentialRotation(t *testing.T) {
	requests := make(chan http.Header, 8)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Header
		http.Error(w, "received "+r.Header.Get("X-Access"), http.StatusUnprocessableEntity)
	}))
	defer endpoint.Close()
	var key, header faults.Secret
	s := open(t, Config{Allow: loopback, SecretSources: []secret.Source{&key}, HeaderSources: map[string]secret.Source{"X-Access": &header}})
	defer s.Close(t.Context())
	m := message(endpoint.URL, "{}")
	for _, version := range []string{"AAAAAAAA", "BBBBBBBB"} {
		header.Set(version)
		for _, invalid := range []string{"", "not a key"} {
			key.Set(invalid)
			if r := publish(t, s, m)[0]; r.Status != sink.NotSent || r.Class != sink.ClassAuth {
				t.Fatalf("key %q: %+v", invalid, r)
			}
		}
		text := "whsec_" + strings.Repeat(version, 4)
		key.Set(text)
		if r := publish(t, s, m)[0]; !strings.Contains(r.Err.Error(), "received ***") {
			t.Fatalf("the echoed header is not masked: %v", r.Err)
		}
		expected, err := newSigner(text)
		if h := <-requests; err != nil || h.Get("X-Access") != version ||
			h.Get("webhook-signature") != sign([]signer{expected}, m.ID, h.Get("webhook-timestamp"), m.Payload) {
			t.Errorf("%s: %v, %v", version, h, err)
		}
	}
}

func TestCertificateRotation(t *testing.T) {
	a := testtls.NewAuthority(t)
	endpoint := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("protocol %s", r.Proto)
		}
	}))
	endpoint.TLS, endpoint.EnableHTTP2 = a.Server("hooks.test"), true
	endpoint.StartTLS()
	defer endpoint.Close()
	files, renew := a.Outdated()
	s := open(t, Config{Allow: loopback, TLS: files})
	defer s.Close(t.Context())
	for _, want := range []sink.Status{sink.NotSent, sink.Delivered} {
		if r := publish(t, s, message(endpoint.URL, "{}"))[0]; r.Status != want {
			t.Fatalf("got %+v, want %v", r, want)
		}
		renew()
	}
}

func TestTaskRequestsUseCurrentCredentials(t *testing.T) {
	var header faults.Secret
	r := newReceiver(t)
	s, err := NewTaskSink(TaskConfig{Config: Config{Allow: loopback, HeaderSources: map[string]secret.Source{"X-Access": &header}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	m := message(r.URL+"/task", "{}")
	if result := s.call(t.Context(), m); result.Status != sink.NotSent {
		t.Fatalf("without credentials: %+v", result)
	}
	header.Set("current")
	s.call(t.Context(), m)
	if h := r.read(t, m.To, 1)[0].Headers; h["x-access"] != "current" {
		t.Errorf("headers %v", h)
	}
}

func TestResponseDoesNotRepeatASecretPath(t *testing.T) {
	const token = "Xk29fjQ81mZp"
	for name, respond := range map[string]func(http.ResponseWriter, *http.Request){
		"not found": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, "Cannot POST "+r.URL.Path, http.StatusNotFound)
		},
		"redirect": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "https://example.com"+r.URL.Path+"/", http.StatusFound)
		},
		"login page": func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, `<html><form action="/login?next=`+url.QueryEscape(r.URL.Path)+`">`)
		},
		"JSON": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, `{"path":"`+strings.ReplaceAll(r.URL.Path, "/", `\/`)+`"}`, http.StatusInternalServerError)
		},
	} {
		server := httptest.NewServer(http.HandlerFunc(respond))
		m := message(server.URL+"/hooks/s3/"+token, "{}")
		for _, r := range []sink.Result{publish(t, open(t, Config{Allow: loopback}), m)[0], sendTask(t, pageSink(t, server.URL, ""), m)} {
			if text := r.Err.Error(); strings.Contains(text, token) || !strings.Contains(text, "s3") || !strings.Contains(text, "[redacted]") {
				t.Errorf("%s: %s", name, text)
			}
		}
		server.Close()
	}
}
