package natssink

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
)

// lookupTimeout limits each query about a duplicate. The server sends no
// response to a user who lacks the privilege for the query.
const lookupTimeout = 2 * time.Second

var (
	errLookupDenied = errors.New("the user lacks permission to publish to $JS.API.STREAM.INFO or $JS.API.STREAM.MSG.GET")
	errConsumable   = errors.New("the original message may have been consumed or purged")
	errSuperseded   = errors.New("the original message may have been purged, or replaced under max_msgs_per_subject")
)

// duplicates is what one Publish knows about the messages that JetStream
// dropped as duplicates.
type duplicates struct {
	streams map[string]streamLookup
	// replaces maps the index of a message that was sent again to the stream
	// sequence of its removed original.
	replaces map[int]uint64
	// unverified are the IDs of events whose original was not found, and cause
	// is the reason for the last of them.
	unverified []string
	cause      error
}

// streamLookup is the result of querying a stream's state.
type streamLookup struct {
	stream jetstream.Stream
	err    error
}

// handleDuplicate completes a message that JetStream dropped as a duplicate.
// JetStream remembers an ID after its message is purged or deleted, so such a
// message is sent again under an ID derived from the original's sequence.
func (c *call) handleDuplicate(e event) {
	m, d := &c.b.Messages[e.i], &c.duplicates
	if d.streams == nil {
		d.streams, d.replaces = map[string]streamLookup{}, map[int]uint64{}
	}
	removed, err := c.wasRemoved(e.stream, e.seq)
	switch {
	case err != nil:
		d.unverified, d.cause = append(d.unverified, m.ID), err
	case removed && !c.b.MaySend():
		e.r = sink.LeaseExpired()
	case removed && e.seq > d.replaces[e.i]:
		d.replaces[e.i] = e.seq
		c.send(e.i)
		return
	case !m.Redelivery:
		c.s.tellCopy(m.ID, e.r.Receipt)
	}
	c.queue.Done(e.i, e.r)
}

// wasRemoved reports whether a message left its stream other than by being
// consumed. An error means that this cannot be determined.
func (c *call) wasRemoved(name string, seq uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(c.ctx, ctxtime.Limit(lookupTimeout))
	defer cancel()
	l, known := c.duplicates.streams[name]
	if !known {
		l.stream, l.err = c.s.lookUpStream(ctx, name)
		c.duplicates.streams[name] = l
	}
	if l.err != nil {
		return false, l.err
	}
	info := l.stream.CachedInfo()
	switch {
	case seq > info.State.LastSeq, seq >= info.State.FirstSeq && info.State.NumDeleted == 0:
		return false, nil
	case info.Config.Retention != jetstream.LimitsPolicy:
		return false, errConsumable
	case info.Config.MaxMsgsPerSubject > 0 && info.State.Msgs > 0:
		return false, errSuperseded // sending it again could replace a newer message
	case seq < info.State.FirstSeq:
		return true, nil
	}
	_, err := l.stream.GetMsg(ctx, seq)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return true, nil
	}
	if err != nil {
		c.duplicates.streams[name] = streamLookup{err: err}
	}
	return false, err
}

func (s *Sink) lookUpStream(ctx context.Context, name string) (jetstream.Stream, error) {
	if s.lookupDenied.Load() {
		return nil, errLookupDenied
	}
	js, err := jetstream.New(s.conn())
	if err != nil {
		return nil, err
	}
	return js.Stream(ctx, name)
}

// logDuplicates logs the duplicates whose original may not be in the stream.
func (c *call) logDuplicates() {
	const maxLogged = 10
	ids := c.duplicates.unverified
	if len(ids) == 0 {
		return
	}
	c.s.cfg.Logger.Warn("JetStream dropped events as duplicates; they count as published, but the stream may no longer contain them",
		"count", len(ids), "events", ids[:min(len(ids), maxLogged)], "cause", c.duplicates.cause,
		"hint", "if the stream was purged before these events were consumed, insert them again with new event IDs")
}
