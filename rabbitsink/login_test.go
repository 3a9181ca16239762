package rabbitsink

import (
	"bytes"
	"context"
	"net"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestRotation(t *testing.T) {
	u, err := url.Parse(testdb.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	admin, p := connect(t, u.String()), place{name(), "key"}
	admin.exchange(p.exchange)
	admin.queue(p, nil)
	a := testtls.NewAuthority(t)
	files, renew := a.Outdated()
	var password faults.Secret
	s := closeLater(t, open(t, Config{URLs: []string{"amqps://" + faults.NewTLSProxy(t, u.Host, a.Server("rabbitmq.test")).Addr()},
		User: u.User.Username(), PasswordSource: &password, TLS: files}))
	expect := func(status sink.Status, class sink.Class) {
		t.Helper()
		if r := publish(t, s, messages(p.String(), 1))[0]; r.Status != status || r.Class != class {
			t.Fatalf("got %+v, want %v %q", r, status, class)
		}
	}
	expect(sink.NotSent, sink.ClassAuth)
	current, _ := u.User.Password()
	password.Set(current)
	expect(sink.NotSent, sink.ClassUnreachable)
	renew()
	expect(sink.Delivered, sink.ClassNone)
}

// refusingConn makes any server refuse passive declarations with code 403, as RabbitMQ
// 4.2.6 does for a write-only user. It turns them into declarations of a reserved name.
type refusingConn struct {
	net.Conn
	refused *atomic.Int32
}

func (c refusingConn) Write(frame []byte) (int, error) {
	const methodAt, nameAt, flagsFromEnd = 7, 14, 6
	const exchangeDeclare, queueDeclare = "\x00\x28\x00\x0a", "\x00\x32\x00\x0a"
	if len(frame) > nameAt && slices.Contains([]string{exchangeDeclare, queueDeclare}, string(frame[methodAt:methodAt+4])) {
		frame = bytes.Clone(frame)
		copy(frame[nameAt:], "amq.")
		frame[len(frame)-flagsFromEnd] &^= 1 // passive
		c.refused.Add(1)
	}
	return c.Conn.Write(frame)
}

func TestRefusedPassiveDeclaration(t *testing.T) {
	address := testdb.RabbitMQ(t)
	admin, p := connect(t, address), place{name(), "key"}
	admin.exchange(p.exchange)
	admin.queue(p, nil)
	var refused atomic.Int32
	s := closeLater(t, open(t, Config{URLs: []string{address}, dial: func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := net.Dial(network, address)
		return refusingConn{conn, &refused}, err
	}}))
	if r := publish(t, s, messages(p.String(), 1))[0]; r.Status != sink.Delivered {
		t.Fatalf("existing exchange: %+v", r)
	}
	if r := publish(t, s, messages(name()+"/key", 1))[0]; r.Class != sink.ClassNoTarget {
		t.Errorf("missing exchange: %+v", r)
	}
	if err := s.link.queue(t.Context(), p.String()); err != nil || refused.Load() != 3 {
		t.Errorf("queue check: %v after %d refusals", err, refused.Load())
	}
}
