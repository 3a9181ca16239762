package natssink

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

// call is one Publish. All but events belongs to its goroutine.
type call struct {
	s        *Sink
	ctx      context.Context
	b        sink.Batch
	subjects []string // read by others, and not changed once anything is sent
	events   chan event

	queue    *sink.Queue
	flight   []flight // messages on their way, oldest first, and some that are not any more
	inFlight int
	nobody   map[string]sink.Result // subject: what was found out about it
	unclear  []event                // of messages that no stream has taken, until it is known why
	causes   chan cause             // one at most is being found out

	duplicates                duplicates
	limitChecked, limitRaised bool // see publishFailed
}

// cause is why no stream has taken the messages of a subject.
type cause struct {
	subject string
	r       sink.Result
}

// event is the answer to a message on its way.
type event struct {
	i      int
	r      sink.Result
	copied bool // the stream has dropped it for its id
	stream string
	seq    uint64 // of the original, if copied
}

// flight is a message on its way.
type flight struct {
	reply    string
	i        int
	deadline time.Time
}

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	c := &call{
		s: s, ctx: ctx, b: b, queue: sink.NewQueue(b),
		subjects: make([]string, len(b.Messages)),
		events:   make(chan event, s.cfg.MaxInFlight), // one per message on its way: none blocks
		nobody:   map[string]sink.Result{},
		causes:   make(chan cause, 1),
	}
	defer c.logDuplicates()
	c.places()
	timer := time.NewTimer(s.cfg.AckTimeout)
	defer timer.Stop()
	for c.queue.Left() > 0 {
		for c.inFlight < s.cfg.MaxInFlight && ctx.Err() == nil {
			i, ok := c.queue.NextToSend()
			if !ok {
				break
			}
			c.send(i)
		}
		if ctx.Err() != nil {
			c.cut()
			return
		}
		if c.queue.Left() == 0 {
			return
		}
		select {
		case e := <-c.events:
			c.answered(e) //nolint:contextcheck // c.ctx is this context
		case why := <-c.causes:
			c.found(why) //nolint:contextcheck // c.ctx is this context
		case <-ctx.Done():
		case <-timer.C:
			timer.Reset(c.expire())
		}
	}
}

// places finds out where the messages go.
func (c *call) places() {
	for i := range c.b.Messages {
		m := &c.b.Messages[i]
		if c.subjects[i] = m.To; m.To == "" {
			c.subjects[i], _ = c.s.cfg.Subjects.To(m.Record)
		}
	}
}

// send lets a message leave, or answers it.
func (c *call) send(i int) {
	m := &c.b.Messages[i]
	msg := &nats.Msg{Subject: c.subjects[i], Data: m.Payload}
	if r, ok := c.prepare(m, msg); !ok {
		c.queue.Done(i, r)
		return
	}
	if seq, ok := c.duplicates.replaces[i]; ok {
		msg.Header[nats.MsgIdHdr][0] += "/" + strconv.FormatUint(seq, 10)
	}
	if deaf := c.s.deaf.Load(); deaf != nil { // it would be stored again and again
		c.queue.Done(i, sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(*deaf, hintInbox)})
		return
	}
	msg.Reply = c.s.await(c, i)
	c.inFlight++
	if err := c.s.conn().PublishMsg(msg); err != nil {
		if c.s.take(msg.Reply) {
			c.inFlight--
			c.queue.Done(i, c.publishFailed(err))
		}
		return
	}
	c.flight = append(c.flight, flight{msg.Reply, i, time.Now().Add(c.s.cfg.AckTimeout)})
}

// replayHeader has the ID of the bulk operation that has released an event. It is part of Nats-Msg-Id, so
// that the stream stores each replay once.
const replayHeader = "replay_id"

// prepare fills in the headers and finds what NATS cannot carry.
func (c *call) prepare(m *sink.Message, msg *nats.Msg) (sink.Result, bool) {
	err := checkSubject(msg.Subject)
	if m.To == "" && msg.Subject == "" {
		_, err = c.s.cfg.Subjects.To(m.Record)
	}
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassNoTarget, Err: outrider.WithHint(err, hintStream)}, false
	}
	msg.Header = make(nats.Header, 8+len(m.Headers))
	add := func(name, value string) {
		if strings.ContainsAny(value, "\r\n") || value != strings.Trim(value, " \t\n\r") {
			err = fmt.Errorf("header %q contains a line break or leading or trailing whitespace", name)
		}
		if strings.IndexFunc(name, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == ':' }) >= 0 {
			err = fmt.Errorf("invalid header name %q: use printable ASCII without spaces or colons", name)
		}
		if len(name) > 5 && strings.EqualFold(name[:5], "Nats-") {
			name = sink.HeaderPrefix + name
		}
		msg.Header[name] = []string{value}
	}
	sink.Headers(m, add)
	if m.Key != "" {
		add("key", m.Key)
	}
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}, false
	}
	id := c.s.msgID(m.ID, msg.Subject)
	if operation := m.Headers[replayHeader]; operation != "" {
		id += "/" + operation
	}
	msg.Header[nats.MsgIdHdr] = []string{id}
	if c.s.cfg.Stream != "" {
		msg.Header[nats.ExpectedStreamHdr] = []string{c.s.cfg.Stream}
	}
	return sink.Result{}, true
}

// msgID is what the stream knows a message by. It takes a message of any subject
// for a copy that has an id which it knows: two destinations may share a stream,
// and each has its own.
func (s *Sink) msgID(event, subject string) string {
	if s.cfg.Destination != "" {
		return event + "/" + s.cfg.Destination
	}
	return event + "/" + subject
}

// answered takes the answer to a message on its way.
func (c *call) answered(e event) {
	if errors.Is(e.r.Err, errNobody) {
		r, ok := c.nobody[c.subjects[e.i]]
		if !ok {
			c.ask(e)
			return
		}
		e.r = r
	}
	c.inFlight--
	if e.copied {
		c.handleDuplicate(e)
		return
	}
	c.queue.Done(e.i, e.r)
}

// ask has it found out why no stream has taken a message, which counts as on its way
// until then. Others are sent and answered meanwhile.
func (c *call) ask(e event) {
	if c.unclear = append(c.unclear, e); len(c.unclear) == 1 {
		subject := c.subjects[e.i]
		go func() { c.causes <- cause{subject, c.s.whyNobody(c.ctx, subject)} }()
	}
}

// found answers the messages of which it is now known. Where JetStream cannot be
// asked that goes for all that are unclear: each question would take its time.
func (c *call) found(why cause) {
	unclear := c.unclear
	c.unclear = nil
	c.nobody[why.subject] = why.r
	for _, e := range unclear {
		if why.r.Status == sink.NotSent {
			c.nobody[c.subjects[e.i]] = why.r
		}
		c.answered(e)
	}
}

// tellCopy warns of an event that is sent for the first time and is a copy for
// the stream, which keeps the one that it had.
func (s *Sink) tellCopy(id, kept string) {
	now, before := time.Now().UnixNano(), s.told.Load()
	if before != 0 && time.Duration(now-before) < time.Minute || !s.told.CompareAndSwap(before, now) {
		return
	}
	s.cfg.Logger.Warn("JetStream dropped a new event because its ID was already used; other events may be affected",
		"event", id, "kept", kept,
		"hint", "event IDs must be unique; give each source that generates its own IDs a different destination name; duplicates are expected after a destination is reset, for example by outrider retire")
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
		if c.s.take(f.reply) {
			c.inFlight--
			c.queue.Done(f.i, sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errTimeout})
		}
	}
	return c.s.cfg.AckTimeout
}

// cut ends the call: what is on its way is unknown, the rest was not sent.
func (c *call) cut() {
	for _, f := range c.flight {
		if c.s.take(f.reply) {
			c.inFlight--
			c.queue.Done(f.i, sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut})
		}
	}
	if len(c.unclear) > 0 {
		<-c.causes // which ends with the call
	}
	for _, e := range c.unclear {
		c.inFlight--
		c.queue.Done(e.i, sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errNobody})
	}
	for c.inFlight > 0 { // answers that are in the channel or about to be
		e := <-c.events
		c.inFlight--
		if errors.Is(e.r.Err, errNobody) {
			e.r = sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errNobody}
		}
		c.queue.Done(e.i, e.r)
	}
	c.queue.Stop(sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errStopped})
}

// maxSubject leaves room for the reply in what servers take as one line by default.
const maxSubject = 3800

// checkSubject applies the rules of NATS for a subject to publish to.
func checkSubject(subject string) error {
	// Beyond some 4,000 bytes the server ends the connection.
	if len(subject) > maxSubject {
		return fmt.Errorf("subject %.40q... has %d bytes; the limit is %d", subject, len(subject), maxSubject)
	}
	bad := subject == "" || strings.HasPrefix(subject, ".") || strings.HasSuffix(subject, ".") ||
		strings.Contains(subject, "..") || strings.ContainsAny(subject, " \t\r\n\x00*>")
	// $ begins the server's own subjects, and commands to it.
	if bad || strings.HasPrefix(subject, "$") || strings.HasPrefix(subject, "_INBOX.") {
		return fmt.Errorf("invalid or reserved subject %q", subject)
	}
	return nil
}
