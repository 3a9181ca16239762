package rabbitsink

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

func TestRetryUsesRaisedLimit(t *testing.T) {
	url := testdb.RabbitMQ(t)
	a, p := connect(t, url), place{name(), "here"}
	a.exchange(p.exchange)
	a.queue(p, nil)
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	// The limit is global and the server is shared, so the earlier refusal is simulated.
	if s.learn(&amqp.Error{Reason: "PRECONDITION_FAILED - message size 6000 is larger than configured max size 5000"}) != 5000 {
		t.Fatal("the limit was not recorded")
	}
	ms := messages(p.String(), 1)
	ms[0].Payload = make([]byte, 6000)
	if r := publish(t, s, ms)[0]; r.Status != sink.Delivered {
		t.Errorf("got %v %q (%v), want delivered", r.Status, r.Class, r.Err)
	}
}
