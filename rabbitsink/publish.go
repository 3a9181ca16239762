package rabbitsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/sink"
)

// call is one Publish. All but events belongs to its goroutine.
type call struct {
	s      *Sink
	l      *link
	ctx    context.Context
	b      sink.Batch
	q      *sink.Queue
	places []place // read by others, and not changed once a message is sent
	events chan event

	flight   []flight // messages on their way, oldest first, and some that are not any more
	inFlight int
	closed   map[string]error // exchange: why there is no channel to it
}

// event is the answer to a message on its way.
type event struct {
	i int
	r sink.Result
}

// flight is a message on its way.
type flight struct {
	ch       *channel
	tag      uint64
	i        int
	deadline time.Time
}

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	c := &call{
		s: s, ctx: ctx, b: b, q: sink.NewQueue(b), places: make([]place, len(b.Messages)),
		events: make(chan event, s.cfg.MaxInFlight), // one per message on its way: none blocks
		closed: map[string]error{},
	}
	if c.q.Left() == 0 {
		return
	}
	var err error
	if c.l, err = s.connected(ctx); err != nil {
		c.q.Stop(notSent(err))
		return
	}
	timer := time.NewTimer(s.cfg.ConfirmTimeout)
	defer timer.Stop()
	for c.q.Left() > 0 {
		c.fill()
		if ctx.Err() != nil {
			c.cut()
			return
		}
		if c.inFlight == 0 {
			continue // each was answered at once, or none is left
		}
		select {
		case e := <-c.events:
			c.answered(e)
		case <-ctx.Done():
		case <-timer.C:
			timer.Reset(c.expire())
			c.l.closeIfStalled()
		}
	}
}

// fill lets messages leave for as long as there is room.
func (c *call) fill() {
	for c.inFlight < c.s.cfg.MaxInFlight && c.ctx.Err() == nil {
		if why := c.l.blocked.Load(); why != nil {
			c.q.Stop(sink.Result{Status: sink.NotSent, Class: sink.ClassThrottled, Err: fmt.Errorf("%w: %s", atNode(c.l.address, errBlocked), *why)})
			return
		}
		i, ok := c.q.NextToSend()
		if !ok {
			return
		}
		c.send(i)
	}
}

// send lets a message leave, or answers it.
func (c *call) send(i int) {
	msg, r, ok := c.prepare(i)
	if !ok {
		c.q.Done(i, r)
		return
	}
	ch, tag, err := c.leave(i, msg)
	if errors.Is(err, sink.ErrLeaseExpired) {
		c.q.Done(i, sink.LeaseExpired())
		return
	}
	if err != nil {
		c.q.Done(i, c.l.named(notSent(err)))
		return
	}
	c.inFlight++
	c.flight = append(c.flight, flight{ch, tag, i, time.Now().Add(c.s.cfg.ConfirmTimeout)})
}

// leave sends a message on its exchange's channel.
func (c *call) leave(i int, msg *amqp.Publishing) (ch *channel, tag uint64, err error) {
	p := c.places[i]
	if err := c.closed[p.exchange]; err != nil {
		return nil, 0, err
	}
	for {
		if c.s.unproven(len(msg.Body)) {
			ch, err = c.l.apart(c.ctx, p.exchange)
		} else {
			ch, err = c.l.to(c.ctx, p.exchange)
		}
		if err != nil {
			c.closed[p.exchange] = err // others would ask for the same
			return nil, 0, err
		}
		if !c.b.MaySend() { // opening the channel may have taken long
			if ch.single {
				go ch.ch.Close() //nolint:errcheck // nothing was sent on it
			}
			return nil, 0, sink.ErrLeaseExpired
		}
		if tag, err = ch.send(c, i, p, msg); !errors.Is(err, errRetired) {
			return ch, tag, err
		}
	}
}

// answered takes the answer to a message on its way.
func (c *call) answered(e event) {
	c.inFlight--
	c.q.Done(e.i, c.l.named(e.r))
}

// expire answers what has waited too long, and says when to look again.
func (c *call) expire() time.Duration {
	now := time.Now()
	for len(c.flight) > 0 {
		f := c.flight[0]
		if f.deadline.After(now) {
			return f.deadline.Sub(now)
		}
		c.flight = c.flight[1:]
		if f.ch.take(f.tag) != nil {
			c.answered(event{f.i, sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errTimeout}})
		}
	}
	return c.s.cfg.ConfirmTimeout
}

// cut ends the call: what is on its way is unknown, the rest was not sent.
func (c *call) cut() {
	for _, f := range c.flight {
		if f.ch.take(f.tag) != nil {
			c.answered(event{f.i, sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}})
		}
	}
	for c.inFlight > 0 { // answers that are in the channel or about to be
		c.answered(<-c.events)
	}
	c.q.Stop(c.l.named(notSent(errStopped)))
}

var errNoRoom = errors.New("the headers exceed the server's frame size")

// prepare makes the message, and finds what AMQP cannot carry.
func (c *call) prepare(i int) (*amqp.Publishing, sink.Result, bool) {
	m := &c.b.Messages[i]
	reject := func(class sink.Class, err error) (*amqp.Publishing, sink.Result, bool) {
		return nil, sink.Result{Status: sink.Reject, Class: class, Err: err}, false
	}
	to, err := m.To, error(nil)
	if to == "" {
		to, err = c.s.cfg.Places.To(m.Record)
	}
	if err == nil {
		c.places[i], err = parsePlace(to)
	}
	if err != nil {
		return reject(sink.ClassNoTarget, err)
	}
	headers := make(amqp.Table, 9+len(m.Headers))
	size := 0
	add := func(name, value string) {
		if name == "CC" || name == "BCC" {
			name = sink.HeaderPrefix + name
		}
		if len(name) > maxName {
			err = fmt.Errorf("header name %.40q... exceeds %d bytes", name, maxName)
		}
		headers[name] = value
		size += len(name) + len(value) + 6
	}
	sink.Headers(m, add)
	if m.Key != "" {
		add("key", m.Key)
	}
	if err != nil {
		return reject(sink.ClassInvalid, err)
	}
	// They have to fit into one frame, together with the properties.
	if frame := c.l.conn.Config.FrameSize; frame > 0 && size > frame-2000 {
		return reject(sink.ClassInvalid, fmt.Errorf("%w: %d bytes, limit %d", errNoRoom, size, frame-2000))
	}
	return &amqp.Publishing{
		Headers: headers, Body: m.Payload, DeliveryMode: amqp.Persistent, Timestamp: m.CreatedAt,
		MessageId: short(m.ID), Type: short(m.Type), ContentType: short(m.ContentType),
	}, sink.Result{}, true
}

// short is a text if there is room for it in a property. It is a header in any case.
func short(s string) string {
	if len(s) > maxName {
		return ""
	}
	return s
}
