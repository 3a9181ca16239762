package rabbitsink

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func messages(to string, n int) []sink.Message {
	ms := make([]sink.Message, n)
	for i := range ms {
		ms[i] = sink.Message{To: to, Record: &outrider.Record{Event: outrider.Event{
			ID: outrider.NewID(), Type: "OrderPlaced", Key: fmt.Sprint(i), ContentType: "application/json", Payload: []byte("{}")}}}
	}
	return ms
}

func publish(t *testing.T, s *Sink, ms []sink.Message, report ...func(int)) []sink.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
	defer cancel()
	out := make([]sink.Result, len(ms))
	s.Publish(ctx, sink.Batch{Messages: ms, Report: func(i int, r sink.Result) {
		out[i] = r
		for _, f := range report {
			f(i)
		}
	}})
	return out
}

func closeLater(t *testing.T, s *Sink) *Sink {
	t.Helper()
	t.Cleanup(func() { _ = s.Close(context.WithoutCancel(t.Context())) })
	return s
}

// The server confirms what no queue gets. It does not count as delivered, from the first or
// from when the binding goes.
func TestUnroutable(t *testing.T) {
	url := testdb.RabbitMQ(t)
	a := connect(t, url)
	p := place{name(), "here"}
	a.exchange(p.exchange)
	a.queue(p, nil)
	s := closeLater(t, open(t, Config{URLs: []string{url}, MaxInFlight: 10}))
	for i, r := range publish(t, s, messages(p.exchange+"/typo", 10)) {
		if r.Status != sink.Retry || r.Class != sink.ClassNoTarget || !strings.Contains(r.Err.Error(), "typo") || outrider.Hint(r.Err) == "" {
			t.Fatalf("message %d without a binding: %v %q %v", i, r.Status, r.Class, r.Err)
		}
	}
	ms, reported := messages(p.String(), 1000), 0
	rs := publish(t, s, ms, func(int) {
		if reported++; reported == 300 {
			if err := a.ch.QueueUnbind(p.String(), p.key, p.exchange, nil); err != nil {
				t.Error(err)
			}
		}
	})
	there := map[string]bool{}
	for _, x := range a.read(t, p.String(), 0) {
		there[x.ID] = true
	}
	delivered := 0
	for i, r := range rs {
		if r.Status == sink.Delivered {
			delivered++
		}
		if (r.Status == sink.Delivered) != there[ms[i].ID] {
			t.Fatalf("message %d is %v, and in the queue: %v", i, r.Status, there[ms[i].ID])
		}
	}
	if delivered < 300 || delivered == len(ms) {
		t.Errorf("%d were delivered", delivered)
	}
}

// The manual's recipe for events without a subscriber.
func TestAlternateExchange(t *testing.T) {
	url := testdb.RabbitMQ(t)
	a := connect(t, url)
	shop, alternate := name(), name()
	if err := a.ch.ExchangeDeclare(shop, amqp.ExchangeTopic, false, true, false, false, amqp.Table{"alternate-exchange": alternate}); err != nil {
		t.Fatal(err)
	}
	a.exchange(alternate)
	a.queue(place{shop, "order.placed"}, nil) // the exchange is deleted with its last binding
	a.queue(place{alternate, "order.viewed"}, nil)
	a.queue(place{alternate, "order.liked"}, amqp.Table{"x-max-length": int32(0)})
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	for _, key := range []string{"order.placed", "order.viewed", "order.liked"} {
		if r := publish(t, s, messages(shop+"/"+key, 1))[0]; r.Status != sink.Delivered {
			t.Errorf("%s: %v: %v", key, r.Status, r.Err)
		}
	}
	for queue, want := range map[string]int{shop + "/order.placed": 1, alternate + "/order.viewed": 1, alternate + "/order.liked": 0} {
		if got := len(a.read(t, queue, want)); got != want {
			t.Errorf("%s has %d messages, want %d", queue, got, want)
		}
	}
	r := publish(t, s, messages(shop+"/order.typo", 1))[0]
	if r.Status != sink.Retry || r.Class != sink.ClassNoTarget || !strings.Contains(outrider.Hint(r.Err), "alternate exchange") {
		t.Errorf("a key that neither exchange routes: %v %q, hint %q", r.Status, r.Class, outrider.Hint(r.Err))
	}
}

// A full queue that refuses more does so for a while.
func TestFullQueue(t *testing.T) {
	url := testdb.RabbitMQ(t)
	for _, kind := range []string{"classic", "quorum"} {
		t.Run(kind, func(t *testing.T) {
			a := connect(t, url)
			queue := name()
			args := amqp.Table{"x-queue-type": kind, "x-max-length": int32(10), "x-overflow": "reject-publish"}
			if _, err := a.ch.QueueDeclare(queue, true, false, false, false, args); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _, _ = a.ch.QueueDelete(queue, false, false, false) })
			roomy := place{name(), "here"}
			a.exchange(roomy.exchange)
			a.queue(roomy, nil)
			if err := a.ch.QueueBind(queue, "full", roomy.exchange, false, nil); err != nil {
				t.Fatal(err)
			}
			ms := messages(roomy.String(), 3000)
			for i := 0; i < len(ms); i += 3 {
				ms[i].To = roomy.exchange + "/full"
			}

			delivered := 0
			for i, r := range publish(t, closeLater(t, open(t, Config{URLs: []string{url}})), ms) {
				limited := ms[i].To != roomy.String()
				if limited && r.Status == sink.Delivered {
					delivered++
				}
				if r.Status != sink.Delivered && (!limited || r.Status != sink.Retry || r.Class != sink.ClassThrottled) {
					t.Fatalf("message %d to %s: %v %q: %v", i, ms[i].To, r.Status, r.Class, r.Err)
				}
			}
			held, err := a.ch.QueuePurge(queue, false)
			if err != nil || held != delivered || held == len(ms)/3 {
				t.Errorf("%d messages were reported as delivered, and the queue holds %d (%v)", delivered, held, err)
			}
		})
	}
}

// The exchange goes while messages are on their way, and comes back.
func TestExchangeDeletedMeanwhile(t *testing.T) {
	url := testdb.RabbitMQ(t)
	a := connect(t, url)
	p := place{name(), "here"}
	a.exchange(p.exchange)
	a.queue(p, nil)
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	if r := publish(t, s, messages(p.String(), 1))[0]; r.Status != sink.Delivered {
		t.Fatal(r.Err)
	}
	if err := a.ch.ExchangeDelete(p.exchange, false, false); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		for _, r := range publish(t, s, messages(p.String(), 3)) {
			if r.Status == sink.Delivered || r.Class != sink.ClassNoTarget {
				t.Errorf("to an exchange that has gone: %v %q %v", r.Status, r.Class, r.Err)
			}
		}
	}
	a.exchange(p.exchange)
	if err := a.ch.QueueBind(p.String(), p.key, p.exchange, false, nil); err != nil {
		t.Fatal(err)
	}
	if r := publish(t, s, messages(p.String(), 1))[0]; r.Status != sink.Delivered {
		t.Errorf("to one that is back: %v", r.Err)
	}
}

// The default exchange leads to a queue by its name.
func TestQueueByItsName(t *testing.T) {
	url := testdb.RabbitMQ(t)
	a := connect(t, url)
	q := name()
	if _, err := a.ch.QueueDeclare(q, false, true, false, false, nil); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	if r := publish(t, s, messages("/"+q, 1))[0]; r.Status != sink.Delivered || r.Receipt != "/"+q {
		t.Errorf("%v %s %v", r.Status, r.Receipt, r.Err)
	}
}

func TestLoginRefused(t *testing.T) {
	s := closeLater(t, open(t, Config{URLs: []string{testdb.RabbitMQ(t)}, User: "guest", Password: "wrong"}))
	if r := publish(t, s, messages("x/y", 1))[0]; r.Status != sink.NotSent || r.Class != sink.ClassAuth || outrider.Hint(r.Err) != hintAuth {
		t.Errorf("%v %q %v", r.Status, r.Class, r.Err)
	}
	if err := s.Check(t.Context()); err == nil || outrider.Hint(err) != hintAuth {
		t.Errorf("Check: %v", err)
	}
}

// A server that is low on memory takes nothing: what is not sent yet waits, and costs nothing.
func TestBlocked(t *testing.T) {
	url := testdb.RabbitMQ(t)
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	if err := s.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	alarms := make(chan amqp.Blocking)
	go s.link.watch(alarms)
	alarms <- amqp.Blocking{Active: true, Reason: "low on memory"}
	alarms <- amqp.Blocking{Active: true, Reason: "low on disk"} // the first one has been taken
	for _, r := range publish(t, s, messages("x/y", 3)) {
		if r.Status != sink.NotSent || r.Class != sink.ClassThrottled || !errors.Is(r.Err, errBlocked) {
			t.Errorf("%v %q %v", r.Status, r.Class, r.Err)
		}
	}
	alarms <- amqp.Blocking{}
	close(alarms)
	testkit.Until(t, "the end of the alarm", func() bool { return s.link.blocked.Load() == nil })
}

func TestConfig(t *testing.T) {
	url := []string{"amqp://h"}
	for want, cfg := range map[string]Config{
		"URLs is required": {},
		"URLs[0]":          {URLs: []string{"http://h"}},
		"TLS requires":     {URLs: url, TLS: &sink.TLS{}},
		"ConfirmTimeout":   {URLs: url, ConfirmTimeout: 1},
		"MaxInFlight":      {URLs: url, MaxInFlight: -1},
		"Password":         {URLs: url, Password: "x"},
		"set together":     {URLs: []string{"amqps://h"}, TLS: &sink.TLS{KeyFile: "x"}},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}
