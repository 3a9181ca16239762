package httpsink

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func message(to, payload string) sink.Message {
	return sink.Message{To: to, Record: &outrider.Record{Event: outrider.Event{
		ID: "01a2a354-07bd-7d48-abc7-1bdc768876dd", Type: "OrderPlaced", AggregateType: "order", AggregateID: "7", Key: "7",
		ContentType: "application/json", Payload: []byte(payload)}}}
}

func publish(t *testing.T, s *Sink, ms ...sink.Message) []sink.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
	defer cancel()
	out := make([]sink.Result, len(ms))
	s.Publish(ctx, sink.Batch{Messages: ms, Report: func(i int, r sink.Result) { out[i] = r }})
	return out
}

// The signature that the specification's libraries are tested with.
func TestSignature(t *testing.T) {
	hmac, err := newSigner("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	seed := base64.StdEncoding.EncodeToString(make([]byte, ed25519.SeedSize))
	asymmetric, err := newSigner("whsk_" + seed)
	if err != nil {
		t.Fatal(err)
	}
	const id, at, body = "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", `{"test": 2432232314}`
	first, second, _ := strings.Cut(sign([]signer{hmac, asymmetric}, id, at, []byte(body)), " ")
	if want := "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; first != want {
		t.Errorf("HMAC: got %s, want %s", first, want)
	}
	text, ok := strings.CutPrefix(second, "v1a,")
	sig, err := base64.StdEncoding.DecodeString(text)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey) //nolint:errcheck // it is one
	if !ok || err != nil || !ed25519.Verify(key, []byte(id+"."+at+"."+body), sig) {
		t.Errorf("ed25519: %s does not verify (%v)", second, err)
	}
	for _, bad := range []string{"", "secret", "whsec_c2hvcnQ=", "whsk_c2hvcnQ=", "whsec_%", "other_" + seed} {
		if _, err := newSigner(bad); err == nil {
			t.Errorf("%q is taken for a secret", bad)
		}
	}
}

// Each answer becomes the status that the package promises, with what the endpoint has said.
func TestAnswers(t *testing.T) {
	var answer http.HandlerFunc
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { answer(w, r) }))
	t.Cleanup(srv.Close)
	later := time.Now().Add(time.Minute).UTC().Format(http.TimeFormat)
	for i, test := range []struct {
		code     int
		wish     string
		status   sink.Status
		class    sink.Class
		atLeast  time.Duration
		evidence string
	}{
		{204, "", sink.Delivered, sink.ClassNone, 0, ""},
		{301, "", sink.Retry, sink.ClassNoTarget, 0, "301 Moved Permanently: to http://elsewhere.test/x"},
		{400, "", sink.Reject, sink.ClassRefused, 0, "400 Bad Request: no such order"},
		{401, "", sink.Retry, sink.ClassAuth, 0, "401"},
		{404, "", sink.Retry, sink.ClassNoTarget, 0, "404"},
		{408, "", sink.Retry, sink.ClassRefused, 0, "408"},
		{413, "", sink.Reject, sink.ClassOversize, 0, "413"},
		{425, "", sink.Retry, sink.ClassRefused, 0, "425"},
		{429, "5", sink.Retry, sink.ClassThrottled, 5 * time.Second, "429"},
		{429, "0.5", sink.Retry, sink.ClassThrottled, 500 * time.Millisecond, "429"},
		{429, later, sink.Retry, sink.ClassThrottled, 50 * time.Second, "429"},
		{429, "Mon, 02 Jan 2006 15:04:05 GMT", sink.Retry, sink.ClassThrottled, 0, "429"},
		{429, "999999", sink.Retry, sink.ClassThrottled, time.Hour, "429"},
		{429, "abc", sink.Retry, sink.ClassThrottled, 0, "429"},
		{429, "-7", sink.Retry, sink.ClassThrottled, 0, "429"},
		{503, "7", sink.Retry, sink.ClassThrottled, 7 * time.Second, "503"},
		{500, "", sink.Retry, sink.ClassRefused, 0, "500"},
		{502, "", sink.Unknown, sink.ClassTimeout, 0, "502"},
		{504, "", sink.Unknown, sink.ClassTimeout, 0, "504"},
		{520, "", sink.Unknown, sink.ClassTimeout, 0, "520"},
		{521, "", sink.Unknown, sink.ClassTimeout, 0, "521"},
		{524, "", sink.Unknown, sink.ClassTimeout, 0, "524"},
		{525, "", sink.Unknown, sink.ClassTimeout, 0, "525"},
		{526, "", sink.Unknown, sink.ClassTimeout, 0, "526"},
		{530, "", sink.Unknown, sink.ClassTimeout, 0, "530"},
		{527, "", sink.Retry, sink.ClassRefused, 0, "527"},
	} {
		answer = func(w http.ResponseWriter, _ *http.Request) {
			if test.wish != "" {
				w.Header().Set("Retry-After", test.wish)
			}
			if test.code == 301 {
				w.Header().Set("Location", "http://elsewhere.test/x?token=secret")
			}
			w.WriteHeader(test.code)
			_, _ = io.WriteString(w, "no such\n order"+strings.Repeat("!", 10_000))
		}
		s := open(t, Config{Allow: loopback})
		r := publish(t, s, message(fmt.Sprint(srv.URL, "/", i), "{}"))[0]
		if r.Status != test.status || r.Class != test.class || r.RetryAfter < test.atLeast || r.RetryAfter > test.atLeast+10*time.Second {
			t.Errorf("%d %s: got %v %q after %v", test.code, test.wish, r.Status, r.Class, r.RetryAfter)
		}
		if want := test.code >= 500 || test.code == 408; r.MayHaveArrived != want {
			t.Errorf("%d: MayHaveArrived is %t", test.code, r.MayHaveArrived)
		}
		if r.Err != nil && (!strings.Contains(r.Err.Error(), test.evidence) || len(r.Err.Error()) > kept+200 || strings.Contains(r.Err.Error(), "secret")) {
			t.Errorf("%d: the evidence is %.300q", test.code, r.Err)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// Only public addresses are dialled, however they are written, and those that are allowed.
func TestGuard(t *testing.T) {
	for address, want := range map[string]bool{
		"93.184.216.34:443": true, "[2606:2800:220:1::1]:443": true,
		"127.0.0.1:80": false, "10.1.2.3:80": false, "172.16.0.1:80": false, "192.168.1.1:80": false, "169.254.169.254:80": false,
		"100.64.0.1:80": false, "0.0.0.0:80": false, "224.0.0.1:80": false, "255.255.255.255:80": false,
		"[::1]:80": false, "[::]:80": false, "[::ffff:127.0.0.1]:80": false, "[::ffff:169.254.169.254]:80": false, "[fe80::1%eth0]:80": false,
		"[fd00::1]:80": false, "[64:ff9b::7f00:1]:80": false, "[2002:7f00:1::]:80": false,
	} {
		if err := (Config{}).guard("tcp", address, nil); (err == nil) != want {
			t.Errorf("%s: %v", address, err)
		}
	}
	own := Config{Allow: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	if err := own.guard("tcp", "[::ffff:10.1.2.3]:80", nil); err != nil {
		t.Errorf("an allowed address: %v", err)
	}
	srv := newReceiver(t)
	s := open(t, Config{})
	r := publish(t, s, message(srv.URL+"/x", "{}"))[0]
	if r.Status != sink.Retry || r.Class != sink.ClassAuth || !errors.Is(r.Err, errForbidden) || outrider.Hint(r.Err) == "" {
		t.Errorf("to a loopback address: %v %q %v", r.Status, r.Class, r.Err)
	}
}

// What an event brings along cannot speak for the sink, or command the server.
func TestHeadersOfEvents(t *testing.T) {
	srv := newReceiver(t)
	s := open(t, Config{Allow: loopback, Headers: map[string]string{"Authorization": "Bearer ours", "X-Api-Key": "ours"}})
	m := message(srv.URL+"/x", "{}")
	m.Headers = map[string]string{"Authorization": "theirs", "Host": "elsewhere", "webhook-signature": "v1,x", "tenant": "acme", "x-api-key": "theirs"}
	if r := publish(t, s, m)[0]; r.Status != sink.Delivered {
		t.Fatal(r.Err)
	}
	got := srv.read(t, m.To, 1)[0].Headers
	for name, want := range map[string]string{"authorization": "Bearer ours", "x-api-key": "ours", "tenant": "acme", "outrider-header.host": "elsewhere", "outrider-header.authorization": "theirs"} {
		if got[name] != want {
			t.Errorf("%s: got %q, want %q", name, got[name], want)
		}
	}
	m.Headers = map[string]string{"a b": ""}
	if r := publish(t, s, m)[0]; r.Status != sink.Reject || r.Class != sink.ClassInvalid {
		t.Errorf("a name that HTTP does not have: %v %q", r.Status, r.Class)
	}
}

func TestCloudEvents(t *testing.T) {
	srv := newReceiver(t)
	m := message(srv.URL+"/binary", `{"n": 1}`)
	m.AggregateID, m.Headers = "7 ä%", map[string]string{"tenant": "acme", "Not-One": "x"}
	if r := publish(t, open(t, Config{Allow: loopback, Format: CloudEvent, Source: "/shop"}), m)[0]; r.Status != sink.Delivered {
		t.Fatal(r.Err)
	}
	a := srv.read(t, m.To, 1)[0]
	for name, want := range map[string]string{
		"ce-specversion": "1.0", "ce-id": m.ID, "ce-source": "/shop", "ce-type": "OrderPlaced", "ce-subject": "order/7%20%C3%A4%25",
		"ce-partitionkey": "7", "ce-tenant": "acme", "content-type": "application/json", "ce-datacontenttype": "",
	} {
		if a.Headers[name] != want {
			t.Errorf("%s: got %q, want %q", name, a.Headers[name], want)
		}
	}
	if string(a.Payload) != `{"n": 1}` {
		t.Errorf("the payload is %s", a.Payload)
	}
	m.To = srv.URL + "/structured"
	if r := publish(t, open(t, Config{Allow: loopback, Format: CloudEventJSON}), m)[0]; r.Status != sink.Delivered {
		t.Fatal(r.Err)
	}
	a = srv.read(t, m.To, 1)[0]
	if a.Headers["content-type"] != sink.CloudEventsJSON || !strings.Contains(string(a.Payload), `"data":{"n":1}`) || !strings.Contains(string(a.Payload), `"source":"/outrider"`) {
		t.Errorf("got %s as %s", a.Payload, a.Headers["content-type"])
	}
}

func TestConfig(t *testing.T) {
	for want, cfg := range map[string]Config{
		"Format":   {Format: "soap"},
		"Secrets":  {Secrets: []string{"x"}},
		"Headers":  {Headers: map[string]string{"a:b": ""}},
		"Timeout":  {Timeout: time.Millisecond},
		"TLS":      {TLS: &sink.TLS{CertFile: "x"}},
		"MaxPerHo": {MaxPerHost: -1},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// What counts as delivered can be told from a page that answers everybody.
func TestSuccess(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/page":
			_, _ = io.WriteString(w, "<html>please log in")
		case "/json":
			w.Header().Set("Content-Type", "application/json; charset=utf-8")
			_, _ = io.WriteString(w, "{}")
		case "/none":
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	t.Cleanup(srv.Close)
	for i, test := range []struct {
		cfg  Config
		want string // delivered of page, json and none
	}{
		{Config{}, "false true true"},
		{Config{AnswerType: "application/json"}, "false true true"},
		{Config{Success: []int{204}}, "false false true"},
		{Config{Success: []int{200}, AnswerType: "text/html"}, "true false false"},
	} {
		test.cfg.Allow = loopback
		s, got := open(t, test.cfg), []string{}
		for _, path := range []string{"page", "json", "none"} {
			r := publish(t, s, message(srv.URL+"/"+path, "{}"))[0]
			got = append(got, fmt.Sprint(r.Status == sink.Delivered))
			if r.Status != sink.Delivered && (r.Status != sink.Retry || r.Class != sink.ClassNoTarget) {
				t.Errorf("%d %s: %+v", i, path, r)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%d: delivered are %v, want %s", i, got, test.want)
		}
	}
}

// An endpoint's answer is kept without what looks like a secret.
func TestAnswersAreMasked(t *testing.T) {
	s := open(t, Config{Headers: map[string]string{"x-key": "Key/9f8e7d6c", "authorization": "Bearer supersecretvalue42"}, Allow: loopback})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "no "+strings.ToLower(strings.ReplaceAll(r.Header.Get("X-Key"), "/", `\/`))+", "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), http.StatusBadRequest)
	}))
	t.Cleanup(srv.Close)
	if r := publish(t, s, message(srv.URL, "{}"))[0]; !strings.Contains(r.Err.Error(), "no ***, ***") {
		t.Errorf("what the endpoint was called with is kept: %v", r.Err)
	}
	for text, want := range map[string]string{
		"token=verysecret, sorry":                    "token=***, sorry",
		`{"api_key": "k-1", "error": "no such key"}`: `{"api_key": "***", "error": "no such key"}`,
		"Authorization: Bearer abc.def":              "Authorization: Bearer ***",
		"bearer abc.def is over":                     "bearer *** is over",
		"no such order":                              "no such order",
	} {
		if got := redact.Text(text); got != want {
			t.Errorf("%q is kept as %q, want %q", text, got, want)
		}
	}
}
