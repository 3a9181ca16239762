package natssink

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func message(to, id, key string) sink.Message {
	return sink.Message{To: to, Record: &outrider.Record{Event: outrider.Event{
		ID: id, Key: key, Type: "OrderPlaced", AggregateType: "order", AggregateID: "42",
		ContentType: "application/json", Payload: []byte("{}"),
	}}}
}

func publish(s sink.Sink, ms ...sink.Message) []sink.Result {
	rs := make([]sink.Result, len(ms))
	s.Publish(context.Background(), sink.Batch{Messages: ms, Report: func(i int, r sink.Result) { rs[i] = r }})
	return rs
}

// publishUntilAnswered repeats a message until the server answers within a short AckTimeout.
func publishUntilAnswered(s sink.Sink, m sink.Message) sink.Result {
	for end := time.Now().Add(sinktest.Patience); ; {
		if r := publish(s, m)[0]; r.Class != sink.ClassTimeout || time.Now().After(end) {
			return r
		}
	}
}

func want(t *testing.T, what string, r sink.Result, status sink.Status, class sink.Class) {
	t.Helper()
	if r.Status != status || r.Class != class {
		t.Errorf("%s: got %v %q (%v), want %v %q", what, r.Status, r.Class, r.Err, status, class)
	}
}

// tried is a sink that has been refused for a reason that it knows: between its
// first two attempts the library has forgotten it.
func tried(t *testing.T, s *Sink) *Sink {
	t.Helper()
	testkit.Until(t, "a refusal", func() bool { return s.down.Load() != nil })
	return s
}

func closeLater(t *testing.T, s *Sink) *Sink {
	t.Helper()
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

func TestReceipt(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url))
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	rs := publish(s, message(name+".a", "1", "k"), message(name+".a", "2", "k"), message(name+".a", "2", "k"))
	for i, want := range []string{name + "@1", name + "@2", name + "@2"} { // the third is a copy
		if rs[i].Receipt != want {
			t.Errorf("message %d: receipt %q, want %q", i, rs[i].Receipt, want)
		}
	}
}

// A stream that took the subject over does not get what is meant for another.
func TestExpectedStream(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url))
	want(t, "a message for its stream", publish(closeLater(t, open(t, Config{URLs: []string{url}, Stream: name})), message(name+".a", "1", "k"))[0], sink.Delivered, sink.ClassNone)
	other := closeLater(t, open(t, Config{URLs: []string{url}, Stream: "ORDERS", Subjects: rules(t, name+".a")}))
	want(t, "a message for another", publish(other, message(name+".a", "2", "k"))[0], sink.Retry, sink.ClassNoTarget)
	if err := checked(t, other, 10*time.Second); err == nil || !strings.Contains(err.Error(), "configured stream ORDERS") {
		t.Errorf("the check says %v", err)
	}
}

// An event that the stream drops for its id, although it was sent once, is told
// of; what is sent again may be a copy.
func TestCopiesAreTold(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url))
	var out strings.Builder
	s, err := New(Config{URLs: []string{url}, Logger: slog.New(slog.NewTextHandler(&out, nil))})
	if err != nil {
		t.Fatal(err)
	}
	closeLater(t, s)
	again := message(name+".a", "1", "k")
	again.Redelivery = true
	for _, r := range publish(s, message(name+".a", "1", "k"), again) {
		want(t, "a message and a copy of it", r, sink.Delivered, sink.ClassNone)
	}
	if out.Len() > 0 { // Publish has returned: nobody writes to it
		t.Errorf("of what was sent again it is said: %s", &out)
	}
	publish(s, message(name+".a", "1", "k"), message(name+".a", "1", "k"))
	if n := strings.Count(out.String(), "\n"); n != 1 || !strings.Contains(out.String(), "event=1 kept="+name+"@1 ") {
		t.Errorf("of two others with its id %d lines say: %s", n, &out)
	}
}

func TestHeadersThatNATSWouldChange(t *testing.T) {
	url := embedded(t)
	js := jetStream(t, url)
	name := newStream(t, js)
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	for _, h := range []map[string]string{
		{"a": "two\r\nlines: x"}, {"a": " space"}, {"a": "space "}, {"a b": "x"}, {"a:b": "x"}, {"": "x"}, {"ä": "x"},
	} {
		m := message(name+".a", "1", "k")
		m.Headers = h
		want(t, strings.Join(keys(h), ""), publish(s, m)[0], sink.Reject, sink.ClassInvalid)
	}
	if as := read(t, js, name+".a", 0); len(as) != 0 {
		t.Errorf("%d messages arrived changed", len(as))
	}
}

func keys(m map[string]string) []string {
	var ks []string
	for k, v := range m {
		ks = append(ks, k+"="+v)
	}
	return ks
}

// A stream drops what it has, by an id that it looks for under all subjects.
// Destinations that share one have each event of their own; what is repeated to one
// of them is dropped.
func TestDestinationsShareAStream(t *testing.T) {
	for name, url := range map[string]string{"embedded": embedded(t), "real": testdb.NATS(t)} {
		t.Run(name, func(t *testing.T) {
			js := jetStream(t, url)
			stream := newStream(t, js)
			to := func(destination, subject string) {
				t.Helper()
				s := closeLater(t, open(t, Config{URLs: []string{url}, Destination: destination}))
				for range 2 {
					want(t, destination+" "+subject, publish(s, message(stream+"."+subject, "1", "k"))[0], sink.Delivered, sink.ClassNone)
				}
			}
			to("", "orders")
			to("", "audit")
			to("one", "orders")
			to("two", "orders")
			st, err := js.Stream(t.Context(), stream)
			if err != nil {
				t.Fatal(err)
			}
			info, err := st.Info(t.Context())
			if err != nil || info.State.Msgs != 4 {
				t.Errorf("the stream has %d messages of four, %v", info.State.Msgs, err)
			}
		})
	}
}

// An event's header must not command the server: this one would empty the
// stream.
func TestHeadersThatCommand(t *testing.T) {
	url := embedded(t)
	js := jetStream(t, url)
	name := newStream(t, js, func(c *jetstream.StreamConfig) { c.AllowRollup = true })
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	m := message(name+".a", "2", "k")
	m.Headers = map[string]string{"Nats-Rollup": "all", "nats-msg-id": "1"}
	rs := publish(s, message(name+".a", "1", "k"), m)
	want(t, "with Nats-Rollup", rs[1], sink.Delivered, sink.ClassNone)
	as := read(t, js, name+".a", 2)
	if len(as) != 2 || as[1].Headers["header.Nats-Rollup"] != "all" || as[1].Headers["header.nats-msg-id"] != "1" {
		t.Errorf("got %d messages, %v", len(as), as)
	}
}

func TestBadSubjects(t *testing.T) {
	s := closeLater(t, open(t, Config{URLs: []string{embedded(t)}}))
	for _, to := range []string{"", ".a", "a.", "a..b", "a b", "a.*", "a.>", "$JS.API.STREAM.DELETE.x", "_INBOX.x", "a\n"} {
		want(t, to, publish(s, message(to, "1", "k"))[0], sink.Reject, sink.ClassNoTarget)
	}
}

func TestSubjectsByRules(t *testing.T) {
	url := embedded(t)
	js := jetStream(t, url)
	name := newStream(t, js)
	rule, err := route.ParseRule("type:Order*", name+".{type|dot}")
	if err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}, Subjects: route.Rules{rule}}))
	other := message("", "2", "k2")
	other.Type = "Refund"
	rs := publish(s, message("", "1", "k"), other)
	want(t, "with a rule", rs[0], sink.Delivered, sink.ClassNone)
	want(t, "without a rule", rs[1], sink.Reject, sink.ClassNoTarget)
	if !errors.Is(rs[1].Err, route.ErrNoRule) {
		t.Errorf("got %v, want ErrNoRule", rs[1].Err)
	}
	if as := read(t, js, name+".order.placed", 1); len(as) != 1 {
		t.Errorf("%d arrived", len(as))
	}
}

func TestFullStream(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url), func(c *jetstream.StreamConfig) {
		c.MaxMsgs, c.Discard = 1, jetstream.DiscardNew
	})
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	rs := publish(s, message(name+".a", "1", "k"), message(name+".a", "2", "k"), message(name+".a", "3", "k"))
	want(t, "the first", rs[0], sink.Delivered, sink.ClassNone)
	want(t, "into the full stream", rs[1], sink.Retry, sink.ClassThrottled)
	want(t, "behind it", rs[2], sink.NotSent, sink.ClassHeld)
}

func TestOverTheStreamsLimit(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url), func(c *jetstream.StreamConfig) { c.MaxMsgSize = 1000 })
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	m := message(name+".a", "1", "k")
	m.Payload = make([]byte, 1000)
	want(t, "over max_msg_size", publish(s, m)[0], sink.Reject, sink.ClassOversize)
}

// A subscriber that answers is no stream, whatever it says.
func TestPlainSubscriberIsNoStream(t *testing.T) {
	url := embedded(t)
	nc, err := nats.Connect(url, nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for i, reply := range []string{"OK", `{"seq":1}`, ""} {
		subject := []string{"plain.a", "plain.b", "plain.c"}[i]
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond([]byte(reply)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	for _, to := range []string{"plain.a", "plain.b", "plain.c"} {
		want(t, to, publish(s, message(to, "1", "k"))[0], sink.Unknown, sink.ClassOther)
	}
}

func TestNoAcknowledgementInTime(t *testing.T) {
	url := embedded(t)
	nc, err := nats.Connect(url, nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Subscribe("silent", func(*nats.Msg) {}); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}, AckTimeout: 50 * time.Millisecond}))
	rs := publish(s, message("silent", "1", "k"), message("silent", "2", "k"), message("silent", "3", "other"))
	want(t, "without an answer", rs[0], sink.Unknown, sink.ClassTimeout)
	want(t, "behind it", rs[1], sink.NotSent, sink.ClassHeld)
	want(t, "of another key", rs[2], sink.Unknown, sink.ClassTimeout)
}

func TestLostConnectionIsUnknown(t *testing.T) {
	url := embedded(t)
	nc, err := nats.Connect(url, nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	arrived := make(chan struct{}, 1)
	if _, err := nc.Subscribe("silent", func(*nats.Msg) { arrived <- struct{}{} }); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	network := sinktest.NewNetwork()
	s := closeLater(t, open(t, Config{URLs: []string{url}, AckTimeout: time.Hour, dial: network.Dial}))
	mend := func() {}
	go func() {
		<-arrived
		mend = network.Break(t)
		close(arrived)
	}()
	rs := publish(s, message("silent", "1", "k"), message("silent", "2", "k"))
	want(t, "on its way", rs[0], sink.Unknown, sink.ClassUnreachable)
	want(t, "behind it", rs[1], sink.NotSent, sink.ClassHeld)
	<-arrived
	want(t, "without a connection", publish(s, message("silent", "3", "k"))[0], sink.NotSent, sink.ClassUnreachable)
	mend()
}

func TestNoPermissionToPublish(t *testing.T) {
	url := embedded(t, func(o *server.Options) {
		o.Users = []*server.User{{Username: "u", Password: "p", Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Deny: []string{"denied.>"}},
		}}}
	})
	js := jetStream(t, url, nats.UserInfo("u", "p"))
	name := newStream(t, js)
	s := closeLater(t, open(t, Config{URLs: []string{url}, User: "u", Password: "p", AckTimeout: time.Hour}))
	rs := publish(s, message("denied.a", "1", "k"), message(name+".a", "2", "other"))
	want(t, "to a denied subject", rs[0], sink.Retry, sink.ClassAuth)
	want(t, "to another", rs[1], sink.Delivered, sink.ClassNone)
	if outrider.Hint(rs[0].Err) == "" {
		t.Error("no hint")
	}
}

func TestLogins(t *testing.T) {
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, _ := user.PublicKey()
	seed, _ := user.Seed()
	seedFile := filepath.Join(t.TempDir(), "user.nk")
	if err := os.WriteFile(seedFile, seed, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		server    func(*server.Options)
		good, bad Config
	}{
		"password": {func(o *server.Options) { o.Username, o.Password = "u", "p" },
			Config{User: "u", Password: "p"}, Config{User: "u", Password: "wrong"}},
		"token": {func(o *server.Options) { o.Authorization = "secret" }, Config{Token: "secret"}, Config{Token: "wrong"}},
		"nkey": {func(o *server.Options) { o.Nkeys = []*server.NkeyUser{{Nkey: public}} },
			Config{NKeyFile: seedFile}, Config{}},
	} {
		t.Run(name, func(t *testing.T) {
			url := embedded(t, c.server)
			ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
			defer cancel()
			c.good.URLs, c.bad.URLs = []string{url}, []string{url}
			if err := closeLater(t, open(t, c.good)).Check(ctx); err != nil {
				t.Errorf("good login: %v", err)
			}
			s := tried(t, closeLater(t, open(t, c.bad)))
			want(t, "bad login", publish(s, message("a", "1", "k"))[0], sink.NotSent, sink.ClassAuth)
			short, stop := context.WithTimeout(ctx, 100*time.Millisecond)
			defer stop()
			if err := s.Check(short); outrider.Hint(err) != hintAuth {
				t.Errorf("Check with a bad login: %v, hint %q", err, outrider.Hint(err))
			}
		})
	}
}

// Of a server that is not there the log says why, without secrets; and where it is
// there, nothing is said. Only who asks for it: the relay says it, too.
func TestNoServerAtFirstIsSaid(t *testing.T) {
	refused := errors.New("played: refused")
	for _, test := range []struct {
		name string
		c    Config
		said bool
	}{
		{"not there", Config{URLs: []string{"nats://u:hidden@127.0.0.1:4222"}, dial: func(context.Context, string, string) (net.Conn, error) { return nil, refused }}, true},
		{"there", Config{URLs: []string{embedded(t)}}, false},
	} {
		var out strings.Builder
		test.c.Logger = slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
		s, err := New(test.c)
		if err != nil {
			t.Fatal(err)
		}
		closeLater(t, s)
		got := out.String() // New alone writes to it
		if !test.said && got != "" || test.said && (strings.Count(got, "\n") != 1 || !strings.Contains(got, "cannot connect") || !strings.Contains(got, "error=") || strings.Contains(got, `error=""`) || !strings.Contains(got, "level=DEBUG")) {
			t.Errorf("%s: %q", test.name, got)
		}
		if strings.Contains(got, "hidden") {
			t.Errorf("%s: a password is shown: %q", test.name, got)
		}
	}
}

// What is published before any server was there has not been sent: it costs no
// attempt, and goes out once there is one.
func TestNoServerAtFirstCostsNothing(t *testing.T) {
	url := embedded(t)
	stream := newStream(t, jetStream(t, url))
	var there atomic.Bool
	s, err := New(Config{URLs: []string{url}, AckTimeout: sinktest.Patience, Logger: slog.New(slog.DiscardHandler),
		dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if !there.Load() {
				return nil, errors.New("played: refused")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}})
	if err != nil {
		t.Fatal(err)
	}
	closeLater(t, s)
	publish := func() sink.Result {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
		defer cancel()
		got := make(chan sink.Result, 1)
		s.Publish(ctx, sink.Batch{
			Messages: []sink.Message{{To: stream + ".a", Record: &outrider.Record{Event: outrider.Event{ID: "1", Type: "T", Key: "a", Payload: []byte("x")}}}},
			Report:   func(_ int, r sink.Result) { got <- r },
		})
		return <-got
	}
	if r := publish(); r.Status != sink.NotSent || r.Class != sink.ClassUnreachable || r.Err == nil || outrider.Hint(r.Err) == "" {
		t.Errorf("with no server: %+v", r)
	}
	there.Store(true)
	testkit.Until(t, "a delivery", func() bool {
		r := publish()
		if r.Status == sink.Reject {
			t.Fatalf("once there is one: %+v", r)
		}
		return r.Status == sink.Delivered
	})
}

func rules(t *testing.T, subjects ...string) (rs route.Rules) {
	t.Helper()
	for _, s := range subjects {
		r, err := route.ParseRule("", s)
		if err != nil {
			t.Fatal(err)
		}
		rs = append(rs, r)
	}
	return rs
}

func TestCheck(t *testing.T) {
	url := embedded(t)
	name := newStream(t, jetStream(t, url))
	ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
	defer cancel()
	if err := closeLater(t, open(t, Config{URLs: []string{url}, Subjects: rules(t, name+".a", "{type}")})).Check(ctx); err != nil {
		t.Errorf("all is there: %v", err)
	}
	err := closeLater(t, open(t, Config{URLs: []string{url}, Subjects: rules(t, name+".a", "nobody.here")})).Check(ctx)
	if err == nil || !strings.Contains(err.Error(), "nobody.here") || outrider.Hint(err) == "" {
		t.Errorf("a subject without a stream: %v", err)
	}
	bare := embedded(t, func(o *server.Options) { o.JetStream = false })
	if err := closeLater(t, open(t, Config{URLs: []string{bare}})).Check(ctx); err == nil || outrider.Hint(err) == "" {
		t.Errorf("without JetStream: %v", err)
	}
	want(t, "without JetStream", publishUntilAnswered(closeLater(t, open(t, Config{URLs: []string{bare}, AckTimeout: 200 * time.Millisecond})),
		message("a", "1", "k")), sink.NotSent, sink.ClassUnreachable)
}

func TestConfig(t *testing.T) {
	good := Config{URLs: []string{"nats://127.0.0.1:4222"}}
	for field, change := range map[string]func(*Config){
		"URLs is required": func(c *Config) { c.URLs = nil },
		"URLs[0]":          func(c *Config) { c.URLs = []string{"localhost"} },
		"AckTimeout":       func(c *Config) { c.AckTimeout = -1 },
		"MaxInFlight":      func(c *Config) { c.MaxInFlight = -1 },
		"Subjects has":     func(c *Config) { c.Subjects = rules(t, "a b") },
		"exclusive":        func(c *Config) { c.User, c.Token = "u", "t" },
		"Password":         func(c *Config) { c.Password = "p" },
		"TLS":              func(c *Config) { c.TLS = &sink.TLS{CertFile: "x"} },
		"TLS.CAFile":       func(c *Config) { c.TLS = &sink.TLS{CAFile: "/no/such/file"} },
		"NKeyFile":         func(c *Config) { c.NKeyFile = "/no/such/file" },
		"CredsFile":        func(c *Config) { c.CredsFile = "/no/such/file" },
	} {
		c := good
		change(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
