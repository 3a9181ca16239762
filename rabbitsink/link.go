package rabbitsink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/singleflight"

	"github.com/outrider-dev/outrider/sink"
)

// link is a connection.
type link struct {
	s       *Sink
	address string // host:port
	conn    *amqp.Connection
	raw     net.Conn
	blocked atomic.Pointer[string]    // why the server takes no messages; nil: it does
	waiting atomic.Pointer[time.Time] // when the first message after the last confirm was sent; nil: none was
	asking  singleflight.Group
	singles atomic.Uint64 // numbers the single-message channels

	mu       sync.Mutex
	channels map[string]*channel // by exchange
}

// watch hears of the server's alarms, until the connection ends.
func (l *link) watch(alarms <-chan amqp.Blocking) {
	for a := range alarms {
		if a.Active {
			l.blocked.Store(&a.Reason)
		} else {
			l.waiting.Store(nil)
			l.blocked.Store(nil)
		}
	}
}

// stalled reports whether another node should be tried, because this one has confirmed nothing for
// ConfirmTimeout. A node that has lost its cluster keeps its connections. An alarm applies to all nodes.
func (l *link) stalled() bool {
	since := l.waiting.Load()
	return since != nil && time.Since(*since) >= l.s.cfg.ConfirmTimeout && l.blocked.Load() == nil && len(l.s.cfg.URLs) > 1
}

// closeIfStalled closes a stalled connection without waiting for the node, and reports whether it did.
func (l *link) closeIfStalled() bool {
	stalled := l.stalled()
	if stalled {
		_ = l.raw.Close()
	}
	return stalled
}

// closeTimeout is how long a server may take to say goodbye.
const closeTimeout = 2 * time.Second

func (l *link) close() {
	_ = l.conn.CloseDeadline(time.Now().Add(closeTimeout)) // what matters has been confirmed
	_ = l.raw.Close()
}

// maxChannels is how many exchanges have a channel; servers allow 2,047.
const maxChannels = 500

// to is the channel to an exchange, which is there.
func (l *link) to(ctx context.Context, exchange string) (*channel, error) {
	l.mu.Lock()
	ch := l.channels[exchange]
	l.mu.Unlock()
	if ch != nil && !ch.ch.IsClosed() {
		return ch, nil
	}
	made, err := l.ask(ctx, "exchange "+exchange, func() (any, error) {
		ch, err := l.open(exchange)
		if err == nil {
			l.keep(exchange, ch)
		}
		return ch, err
	})
	ch, _ = made.(*channel)
	return ch, err
}

// apart is a channel for one message to an exchange.
func (l *link) apart(ctx context.Context, exchange string) (*channel, error) {
	made, err := l.ask(ctx, fmt.Sprint("message ", l.singles.Add(1)), func() (any, error) {
		ch, err := l.open(exchange)
		if err == nil {
			ch.single = true
		}
		return ch, err
	})
	ch, _ := made.(*channel)
	return ch, err
}

// ask waits for an answer to something, together with all who ask the same.
func (l *link) ask(ctx context.Context, what string, f func() (any, error)) (any, error) {
	asked := time.Now()
	answer := l.asking.DoChan(what, f)
	silent := time.NewTimer(l.s.cfg.ConfirmTimeout)
	defer silent.Stop()
	select {
	case r := <-answer:
		return r.Val, r.Err
	case <-silent.C:
		l.waiting.Store(&asked)
		_ = l.raw.Close() // the client would wait for good
		return nil, errSilent
	case <-ctx.Done():
		return nil, errStopped
	}
}

var errSilent = errors.New("the server is not responding")

// channelFor opens a channel after checking, if the user may, that exchange exists.
func (l *link) channelFor(exchange string) (*amqp.Channel, error) {
	c, err := l.conn.Channel()
	if err != nil || exchange == "" { // the default exchange always exists
		return c, err
	}
	// A passive declaration ignores the kind.
	if err = c.ExchangeDeclarePassive(exchange, amqp.ExchangeTopic, true, false, false, false, nil); err == nil {
		return c, nil
	}
	_ = c.Close()
	if isRefused(err) {
		return l.conn.Channel()
	}
	return nil, err
}

// isRefused reports a missing permission. From RabbitMQ 4.2.6, a passive declaration can
// require one that publishing does not.
func isRefused(err error) bool {
	var e *amqp.Error
	return errors.As(err, &e) && e.Code == amqp.AccessRefused
}

func (l *link) open(exchange string) (*channel, error) {
	c, err := l.channelFor(exchange)
	if err != nil {
		return nil, err
	}
	ch := &channel{l: l, ch: c, way: map[uint64]*sent{}, awake: time.Now()}
	closes := c.NotifyClose(make(chan *amqp.Error, 1))
	if err := c.Confirm(false); err != nil {
		_ = c.Close()
		return nil, err
	}
	// Without room, so that a return is taken before the confirm that follows it.
	go ch.listen(c.NotifyReturn(make(chan amqp.Return)), c.NotifyPublish(make(chan amqp.Confirmation)), closes)
	return ch, nil
}

// keep has others use a channel, and closes some that nobody does if there are many.
func (l *link) keep(exchange string, ch *channel) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.channels) >= maxChannels {
		for exchange, old := range l.channels {
			if old.idle() {
				delete(l.channels, exchange)
				go old.ch.Close() //nolint:errcheck // nothing is on its way there
			}
		}
	}
	l.channels[exchange] = ch
}

// queue looks whether there is one.
func (l *link) queue(ctx context.Context, name string) error {
	_, err := l.ask(ctx, "queue "+name, func() (any, error) {
		c, err := l.conn.Channel()
		if err != nil {
			return nil, err
		}
		defer c.Close() //nolint:errcheck // the answer may have ended it
		return c.QueueDeclarePassive(name, true, false, false, false, nil)
	})
	if isRefused(err) {
		return nil
	}
	return err
}

// channel carries what goes to one exchange.
type channel struct {
	l  *link
	ch *amqp.Channel

	single bool // it is for one message

	// publishing is held from the choice of a delivery tag to its use.
	publishing sync.Mutex

	mu      sync.Mutex
	way     map[uint64]*sent // what awaits its confirm, by delivery tag
	works   bool             // something was confirmed
	retired bool             // it takes nothing more
	awake   time.Time        // when detectFreeze last ran
}

// sent is a message on its way.
type sent struct {
	c       *call
	i       int
	confirm *amqp.DeferredConfirmation
	back    *amqp.Return // nil: it did not come back
	early   bool         // the server responded before send stored confirm
	frozen  bool         // the client may have discarded its return
}

// idle retires a channel on which nothing is on its way.
func (ch *channel) idle() bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.retired = len(ch.way) == 0
	return ch.retired
}

// appIDPrefix precedes the delivery tag in a message's app_id. A returned message has
// its properties but no delivery tag, and no value from the event is certain to be unique.
const appIDPrefix = "outrider/"

// send lets a message leave. Its answer comes as an event, unless there is an error.
func (ch *channel) send(c *call, i int, p place, msg *amqp.Publishing) (tag uint64, err error) {
	ch.publishing.Lock()
	defer ch.publishing.Unlock()
	tag = ch.ch.GetNextPublishSeqNo()
	s := &sent{c: c, i: i}
	ch.mu.Lock()
	if ch.retired {
		ch.mu.Unlock()
		return 0, errRetired
	}
	ch.way[tag] = s
	ch.mu.Unlock()
	msg.AppId = appIDPrefix + strconv.FormatUint(tag, 10)
	ch.l.waiting.CompareAndSwap(nil, new(time.Now()))
	confirm, err := ch.ch.PublishWithDeferredConfirm(p.exchange, p.key, true, false, *msg)
	if err != nil {
		if ch.take(tag) == nil {
			err = nil // the end of the channel has answered it
		}
		return tag, err
	}
	ch.mu.Lock()
	s.confirm = confirm
	early := s.early
	ch.mu.Unlock()
	if early {
		ch.confirmed(tag)
	}
	return tag, nil
}

// take takes a message out; nil: its answer is on the way already.
func (ch *channel) take(tag uint64) *sent {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	s := ch.way[tag]
	delete(ch.way, tag)
	return s
}

// overtakes is how often it is looked whether later messages were confirmed before earlier
// ones: the client tells of them in the order in which they were sent, and one queue may be
// silent while others work.
const overtakes = 100 * time.Millisecond

// listen takes the server's answers, until the channel ends.
func (ch *channel) listen(returns <-chan amqp.Return, confirms <-chan amqp.Confirmation, closes <-chan *amqp.Error) {
	look := time.NewTicker(overtakes)
	defer look.Stop()
	for {
		select {
		case r, ok := <-returns:
			if !ok {
				returns = nil
				continue
			}
			ch.returned(&r)
		case c, ok := <-confirms:
			if !ok {
				ch.ended(<-closes)
				return
			}
			ch.confirmed(c.DeliveryTag)
		case <-look.C:
			ch.detectFreeze()
			for _, tag := range ch.overtaken() {
				ch.confirmed(tag)
			}
		}
	}
}

// maxFreeze is less than the five seconds after which the client discards a return that listen has not received.
const maxFreeze = 4 * time.Second

// detectFreeze marks the messages in flight if listen has not run for maxFreeze, as in a suspended process.
// Their confirmations then do not prove that they were routed. A buffer for returns would not be enough,
// because the client selects at random between a free buffer and its expired timer.
func (ch *channel) detectFreeze() {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	now := time.Now()
	if now.Sub(ch.awake) > maxFreeze {
		for _, s := range ch.way {
			s.frozen = true
		}
	}
	ch.awake = now
}

// overtaken are confirmed messages that the client has not told of. Of a no it cannot be
// said whether it is one, or the end of the channel.
func (ch *channel) overtaken() (tags []uint64) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for tag, s := range ch.way {
		if s.confirm != nil && s.confirm.Acked() {
			tags = append(tags, tag)
		}
	}
	return tags
}

// returned notes that a message had no queue to go to. Its confirm follows.
func (ch *channel) returned(r *amqp.Return) {
	tag, err := strconv.ParseUint(strings.TrimPrefix(r.AppId, appIDPrefix), 10, 64)
	if err != nil {
		return
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if s := ch.way[tag]; s != nil {
		s.back = r
	}
}

// awaitsSend reports whether send has yet to store a message's confirmation. If so, send reports the result.
func (ch *channel) awaitsSend(tag uint64) bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	s := ch.way[tag]
	if s == nil || s.confirm != nil {
		return false
	}
	s.early = true
	return true
}

// confirmed reports the result of a message to which the server has responded.
//
// Only the message's DeferredConfirmation has that response. If the server rejects message 2 and
// then acknowledges all messages up to 3, NotifyPublish reports all three as acknowledged.
func (ch *channel) confirmed(tag uint64) {
	ch.l.waiting.Store(nil)
	if ch.awaitsSend(tag) {
		return
	}
	if ch.single { // also for one of which nobody waits to hear any more
		go ch.ch.Close() //nolint:errcheck // it has done what it was for
	}
	ch.detectFreeze()
	s := ch.take(tag)
	if s == nil {
		return
	}
	ch.mu.Lock()
	ch.works = true
	ch.mu.Unlock()
	ch.l.s.prove(len(s.c.b.Messages[s.i].Payload))
	switch {
	case s.back != nil:
		s.answer(unroutable(s.back))
	case !s.confirm.Acked():
		s.answer(sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, Err: errNack})
	case s.frozen:
		s.answer(sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errFrozen})
	default:
		s.answer(sink.Result{Status: sink.Delivered, Receipt: s.c.places[s.i].String()})
	}
}

// ended answers all that was on its way when the server ended the channel, or the
// connection broke.
func (ch *channel) ended(why *amqp.Error) {
	ch.mu.Lock()
	way := ch.way
	ch.way, ch.retired = map[uint64]*sent{}, true
	works := ch.works
	ch.mu.Unlock()
	if why == nil {
		why = amqp.ErrClosed
	}
	if why.Server { // a refusal is also a response
		ch.l.waiting.Store(nil)
	}
	max := ch.l.s.learn(why)
	for _, s := range way {
		if ch.l.stalled() {
			s.answer(sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: errStalled})
			continue
		}
		s.answer(lost(why, works, max, len(s.c.b.Messages[s.i].Payload)))
	}
}

func (s *sent) answer(r sink.Result) { s.c.events <- event{s.i, r} }

// limits is what is known of how large messages may be.
type limits struct {
	mu     sync.Mutex
	most   int // what the server has said of one that was too large; 0: nothing
	proven int // the largest that it has taken
}

// plain is a size that any server takes.
const plain = 128 << 10

// unproven reports whether a message is larger than any before: the server may end its channel
// for it, so it has one to itself. A message over the last known limit is sent in the same way,
// because the limit may have been raised.
func (l *limits) unproven(size int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return size > max(plain, l.proven) || l.most > 0 && size > max(l.most, l.proven)
}

func (l *limits) prove(size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.proven = max(l.proven, size)
}

// learn takes the limit from what the server says of a message beyond it.
func (l *limits) learn(e *amqp.Error) (most int) {
	var size int
	if _, err := fmt.Sscanf(e.Reason, "PRECONDITION_FAILED - message size %d is larger than configured max size %d", &size, &most); err != nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.most, l.proven = most, min(l.proven, most)
	return most
}
