package natssink

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/sink"
)

// goesOn waits until the sink gets something through again.
func goesOn(t *testing.T, s *Sink, stream string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		if r := publish(s, message(stream+".a", "2", "other"))[0]; r.Status != sink.Delivered {
			return fmt.Errorf("nothing is delivered: %+v", r)
		}
		return nil
	})
}

// A subject that is too long for a server's line is refused by itself; it, and whatever
// else has the client give up its connection for good, does not end the sink.
func TestOneEventDoesNotEndTheSink(t *testing.T) {
	url := embedded(t)
	stream := newStream(t, jetStream(t, url))
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	want(t, "before", publish(s, message(stream+".a", "1", "a"))[0], sink.Delivered, sink.ClassNone)
	want(t, "a long subject", publish(s, message(stream+"."+strings.Repeat("x", 4200), "bad", "k"))[0], sink.Reject, sink.ClassNoTarget)
	goesOn(t, s, stream)
	s.conn().Close()
	goesOn(t, s, stream)
}

// limited is a server with a user who has these rights, and an administrator.
func limited(t *testing.T, p *server.Permissions) (url, stream string, js jetstream.JetStream) {
	t.Helper()
	url = embedded(t, func(o *server.Options) {
		o.Users = []*server.User{{Username: "admin", Password: "p"}, {Username: "u", Password: "p", Permissions: p}}
	})
	js = jetStream(t, url, nats.UserInfo("admin", "p"))
	return url, newStream(t, js, func(c *jetstream.StreamConfig) { c.Duplicates = 100 * time.Millisecond }), js
}

// A user may not subscribe to where acknowledgements come. Each try would put the event
// into the stream once more: it is not sent, until the right inbox is named.
func TestPrivateInbox(t *testing.T) {
	url, stream, js := limited(t, &server.Permissions{Subscribe: &server.SubjectPermission{Allow: []string{"_INBOX_u.>"}}})
	s := closeLater(t, open(t, Config{URLs: []string{url}, User: "u", Password: "p", AckTimeout: 200 * time.Millisecond}))
	r := publish(s, message(stream+".a", "1", "k"))[0]
	testkit.Until(t, "the sink to notice that its subscription was refused", func() bool { return s.deaf.Load() != nil })
	for range 9 {
		r = publish(s, message(stream+".a", "1", "k"))[0]
	}
	want(t, "without a right", r, sink.NotSent, sink.ClassAuth)
	st, err := js.Stream(t.Context(), stream)
	if err != nil {
		t.Fatal(err)
	}
	info, err := st.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if info.State.Msgs > 1 {
		t.Errorf("%d copies of one event are in the stream", info.State.Msgs)
	}
	s = closeLater(t, open(t, Config{URLs: []string{url}, User: "u", Password: "p", InboxPrefix: "_INBOX_u"}))
	want(t, "with the inbox named", publish(s, message(stream+".a", "2", "k"))[0], sink.Delivered, sink.ClassNone)
}

// A user may publish, and not ask which streams there are: that there is none for a
// subject is the event's matter all the same, and no outage.
func TestMissingStreamWithLeastRights(t *testing.T) {
	url, _, _ := limited(t, &server.Permissions{
		Publish: &server.SubjectPermission{Allow: []string{"*.a"}}, Subscribe: &server.SubjectPermission{Allow: []string{"_INBOX.>"}},
	})
	s := closeLater(t, open(t, Config{URLs: []string{url}, User: "u", Password: "p", AckTimeout: time.Second}))
	for range 2 {
		want(t, "a subject without a stream", publishUntilAnswered(s, message("missing.a", "1", "k")), sink.Retry, sink.ClassNoTarget)
	}
}

// clogged forwards to a server, and takes nothing any more when it is told to.
func clogged(t *testing.T, target string) (address string, stop *atomic.Bool) {
	t.Helper()
	stop = &atomic.Bool{}
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	pump := func(to, from net.Conn) {
		defer to.Close()
		for b := make([]byte, 4096); ; {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			for stop.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", target)
			if err != nil {
				_ = in.Close()
				continue
			}
			go pump(out, in)
			go pump(in, out)
		}
	}()
	return l.Addr().String(), stop
}

// The peer takes no more bytes, as a host that is gone: Publish returns when its time is
// over.
func TestPublishReturnsWhenThePeerTakesNothing(t *testing.T) {
	url := embedded(t)
	stream := newStream(t, jetStream(t, url))
	address, stop := clogged(t, strings.TrimPrefix(url, "nats://"))
	defer stop.Store(false)
	s := closeLater(t, open(t, Config{URLs: []string{"nats://" + address}, AckTimeout: time.Second}))
	want(t, "before", publishUntilAnswered(s, message(stream+".a", "0", "k")), sink.Delivered, sink.ClassNone)
	stop.Store(true)
	var ms []sink.Message
	for i := range 200 {
		m := message(stream+".a", fmt.Sprint(i+1), fmt.Sprint("k", i))
		m.Payload = make([]byte, 100_000)
		ms = append(ms, m)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	done := make(chan struct{})
	go func() {
		s.Publish(ctx, sink.Batch{Messages: ms, Report: func(int, sink.Result) {}})
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(40 * time.Second): // by itself the client gives up after a minute
		t.Error("Publish has not returned, long after its context ended")
	}
}
