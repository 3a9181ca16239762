package awsbatch

import (
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/sink"
)

var errStopped = errors.New("publish canceled before the message was sent")

func stopped() sink.Result {
	return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errStopped}
}

// call is the state of one Publish. One goroutine owns it.
//
// The services accept the entries that follow a failed entry of a request. A key therefore has at
// most one message in flight, and a request is filled with the messages of different keys.
type call struct {
	*Sink
	batch    sink.Batch
	queue    *sink.Queue
	backlogs map[string]*backlog
	// waiting are the backlogs that have entries, in the order of their next request.
	waiting  []*backlog
	finished chan *request
	inFlight int
	// admitted counts the messages that the queue has released.
	admitted int
}

// backlog holds the entries that are ready to be sent to one target.
type backlog struct {
	target awstarget.Target
	// maxBytes limits a request with several entries. It is halved when the service refuses one as too large.
	maxBytes int
	entries  []*Entry
	inFlight int
}

// minInFlight is the number of requests to a target from which a partial request waits to be filled.
// With fewer, waiting would slow down a batch that has few keys.
const minInFlight = 3

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	c := &call{Sink: s, batch: b, queue: sink.NewQueue(b), backlogs: map[string]*backlog{}, finished: make(chan *request, s.cfg.MaxInFlight)}
	for c.queue.Left() > 0 {
		if ctx.Err() != nil {
			c.stop()
			return
		}
		c.admit()
		var slots chan<- struct{}
		if c.nextBacklog() >= 0 {
			slots = s.slots
		} else if c.inFlight == 0 {
			continue
		}
		select {
		case r := <-c.finished:
			c.finish(r)
		case slots <- struct{}{}:
			c.start(ctx)
		case <-ctx.Done():
		}
	}
}

// admit encodes the messages that the queue has released.
func (c *call) admit() {
	for i, ok := c.queue.Next(); ok; i, ok = c.queue.Next() {
		c.admitted++
		m := &c.batch.Messages[i]
		b, err := c.backlogOf(m)
		if err != nil {
			c.queue.Done(i, sink.Result{Status: sink.Reject, Class: sink.ClassNoTarget, Err: err})
			continue
		}
		e, rejection := c.encoder.encode(m, b.target.FIFO())
		if e == nil {
			c.queue.Done(i, rejection)
			continue
		}
		e.index = i
		c.enqueue(b, e)
	}
}

func (c *call) backlogOf(m *sink.Message) (b *backlog, err error) {
	name := m.To
	if name == "" {
		if name, err = c.cfg.Targets.To(m.Record); err != nil {
			return nil, err
		}
	}
	if b = c.backlogs[name]; b != nil {
		return b, nil
	}
	b = &backlog{maxBytes: MaxMessageBytes}
	if c.cfg.Service == awstarget.SNS {
		b.maxBytes = DefaultTopicBytes
	}
	if b.target, err = c.cfg.resolve(name); err != nil {
		return nil, err
	}
	c.backlogs[name] = b
	return b, nil
}

func (c *call) enqueue(b *backlog, e *Entry) {
	if len(b.entries) == 0 {
		c.waiting = append(c.waiting, b)
	}
	b.entries = append(b.entries, e)
}

// nextBacklog returns the index in waiting of the first backlog that should send now, or -1. Each response
// releases only a few successors, and a request for each such group would cost time and money.
func (c *call) nextBacklog() int {
	return slices.IndexFunc(c.waiting, func(b *backlog) bool {
		return len(b.entries) >= MaxEntries || b.inFlight < minInFlight || c.admitted == len(c.batch.Messages)
	})
}

// start sends the next request. The caller has taken a slot.
func (c *call) start(ctx context.Context) {
	for len(c.finished) > 0 { // their successors can fill the request
		c.finish(<-c.finished)
	}
	c.admit()
	next := c.nextBacklog()
	if next < 0 {
		<-c.slots
		return
	}
	b := c.waiting[next]
	r := &request{backlog: b, entries: b.take()}
	if c.waiting = slices.Delete(c.waiting, next, next+1); len(b.entries) > 0 {
		c.waiting = append(c.waiting, b)
	}
	c.inFlight++
	b.inFlight++
	go func() {
		c.send(ctx, &c.batch, r)
		c.finished <- r
		<-c.slots
	}()
}

// take removes the entries of one request.
func (b *backlog) take() []*Entry {
	n, size := 1, b.entries[0].size
	for ; n < min(len(b.entries), MaxEntries) && !b.entries[0].isolated; n++ {
		if size += b.entries[n].size; size > b.maxBytes || b.entries[n].isolated {
			break
		}
	}
	entries := slices.Clone(b.entries[:n])
	clear(b.entries[:n])
	b.entries = b.entries[n:]
	return entries
}

// finish reports the results of a request, or divides a request that the service refused as a whole.
func (c *call) finish(r *request) {
	c.inFlight--
	r.backlog.inFlight--
	for _, s := range r.settled {
		c.queue.Done(s.index, s.result)
	}
	if r.refusal == nil {
		return
	}
	switch refusal := *r.refusal; {
	case refusal.Class == sink.ClassOversize && len(r.entries) > 1:
		size := 0
		for _, e := range r.entries {
			size += e.size
			c.enqueue(r.backlog, e)
		}
		r.backlog.maxBytes = min(r.backlog.maxBytes, size/2)
	case (refusal.Class == sink.ClassInvalid || refusal.Class == sink.ClassRefused) && len(r.entries) > 1:
		for _, e := range r.entries {
			e.isolated = true
			c.enqueue(r.backlog, e)
		}
	default:
		for _, e := range r.entries {
			c.queue.Done(e.index, refusal)
		}
		if refusal.Status == sink.NotSent || refusal.Class == sink.ClassThrottled { // further requests would fail too
			refusal.Status = sink.NotSent
			c.drop(r.backlog, refusal)
		}
	}
}

// drop reports the entries of a backlog without sending them.
func (c *call) drop(b *backlog, result sink.Result) {
	for _, e := range b.entries {
		c.queue.Done(e.index, result)
	}
	b.entries = nil
	c.waiting = slices.DeleteFunc(c.waiting, func(other *backlog) bool { return other == b })
}

// stop reports all messages after the context has ended, which also ends the requests in flight.
func (c *call) stop() {
	for c.inFlight > 0 {
		c.finish(<-c.finished)
	}
	for len(c.waiting) > 0 {
		c.drop(c.waiting[0], stopped())
	}
	c.queue.Stop(stopped())
}
