package rabbitsink

import (
	"net"
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestTLS(t *testing.T) {
	url := testdb.RabbitMQ(t)
	u, err := amqp.ParseURI(url)
	if err != nil {
		t.Fatal(err)
	}
	admin, p := connect(t, url), place{name(), "key"}
	admin.exchange(p.exchange)
	admin.queue(p, nil)
	a := testtls.NewAuthority(t)
	secure := "amqps://" + faults.NewTLSProxy(t, net.JoinHostPort(u.Host, strconv.Itoa(u.Port)), a.Server("rabbitmq.test")).Addr()
	for what, c := range a.Clients("rabbitmq.test") {
		s := closeLater(t, open(t, Config{URLs: []string{secure}, User: u.Username, Password: u.Password, TLS: c.TLS}))
		r := publish(t, s, messages(p.String(), 1))[0]
		if c.OK && r.Status != sink.Delivered || !c.OK && (r.Status == sink.Delivered || r.Class != sink.ClassUnreachable) {
			t.Errorf("%s: %v %q %v", what, r.Status, r.Class, r.Err)
		}
	}
}
