package kafkasink

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
)

// client is one producer with what has to be known about it. It is replaced
// when it is stuck, broken or has to start over; see Sink.replace.
type client struct {
	kc     *kgo.Client
	logger *slog.Logger
	logged *logged

	// limits are the largest batch per topic. The library asks once and keeps
	// to it, so the answer stays the same over the client's life.
	limit  func(topic string) int
	limits sync.Map // topic: int

	// Produce requests of which bytes were written, answers that were read,
	// and requests that were written and whose answer was lost.
	writes, answers, lost atomic.Int64

	// down is the error of the last connection, nil once anything was read.
	// refused is why the cluster takes no producer of ours; it stays.
	down, refused atomic.Pointer[error]
	outages       *outages

	// The addresses of the last connection or request that was tried, and of the last that failed.
	tried, failed atomic.Pointer[string]

	// renew asks for a new client before the next call is handed over.
	renew atomic.Bool

	// fenced: no byte leaves any more. onFence is told, once.
	fenced  atomic.Bool
	onFence func(*client)

	// warm are topics whose partitions the library has loaded. Until then it
	// buffers their records at a time of its own. Only read and written by
	// the call that hands over.
	warm map[string]bool
	// partitions is the number that each topic had when it became warm.
	partitions map[string]int

	// failing are partitions whose buffered records have been or are about
	// to be failed by the library while the callbacks are still to come.
	failing   atomic.Int32 // len(failingIn)
	settling  atomic.Bool  // a hand-over waits for those callbacks
	failingMu sync.Mutex
	failingIn map[place]bool
}

// place is a partition.
type place struct {
	topic     string
	partition int32
}

var errFenced = errors.New("the Kafka client was restarted")

func newClient(cfg Config, tc *tlsfiles.Loader, logged *logged, limit func(topic string) int, onFence func(*client)) (*client, error) {
	c := &client{
		logger: cfg.Logger, logged: logged, limit: limit, onFence: onFence, outages: newOutages(),
		warm: map[string]bool{}, partitions: map[string]int{}, failingIn: map[place]bool{},
	}
	opts := append(cfg.options(),
		kgo.WithHooks(c),
		kgo.WithLogger(c),
		kgo.ProducerBatchMaxBytesFn(func(topic string) int32 { return int32(c.batchLimit(topic)) }),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			c.tried.Store(&address)
			conn, err := cfg.connect(ctx, tc, network, address)
			if err != nil {
				return nil, err
			}
			return &fencedConn{Conn: conn, c: c}, nil
		}),
	)
	var err error
	c.kc, err = kgo.NewClient(opts...)
	return c, err
}

// connect opens a connection to a broker. It uses TLS unless tc is nil.
func (c *Config) connect(ctx context.Context, tc *tlsfiles.Loader, network, address string) (net.Conn, error) {
	conn, err := c.dial(ctx, network, address)
	if err != nil || tc == nil {
		return conn, err
	}
	return tc.Handshake(ctx, conn, address)
}

// batchLimit is the largest batch of a topic as this client has it.
func (c *client) batchLimit(topic string) int {
	if n, ok := c.limits.Load(topic); ok {
		return n.(int) //nolint:errcheck // only ints are stored
	}
	n, _ := c.limits.LoadOrStore(topic, c.limit(topic))
	return n.(int) //nolint:errcheck // only ints are stored
}

// fencedConn is a connection that stops writing when its client is fenced.
type fencedConn struct {
	net.Conn
	c *client
}

func (f *fencedConn) Write(b []byte) (int, error) {
	if f.c.fenced.Load() {
		return 0, errFenced
	}
	return f.Conn.Write(b)
}

// stop ends the client. What is with it is failed by the library with
// kgo.ErrClientClosed.
func (c *client) stop() {
	c.fenced.Store(true)
	c.kc.Close()
}

// downError is why the cluster cannot be reached, nil if it can.
func (c *client) downError() error {
	for _, p := range []*atomic.Pointer[error]{&c.refused, &c.down} {
		if err := p.Load(); err != nil {
			return *err
		}
	}
	return nil
}

const produceKey, metadataKey = 0, 3 // of the request, in the protocol

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *client) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if c.fenced.Load() { // the error of a client that is closing must not replace the cause
		return
	}
	if err == nil {
		c.outages.recordConnect(b.NodeID, nil)
		return
	}
	address := hostPort(b.Host, b.Port)
	if b.NodeID >= 0 { // a configured address has a negative ID
		err = advertisedError(b.Host, b.Port, err)
	} else {
		err = atBroker(&address, err)
	}
	c.outages.recordConnect(b.NodeID, err)
	c.failed.Store(&address)
	c.down.Store(&err)
	// Results tell of an outage only when the library has given up, after
	// DeliveryTimeout.
	if c.kc.BufferedProduceRecords() > 0 && c.logged.outageBegins(address) {
		c.logger.Warn("cannot connect to a Kafka broker; in-flight messages wait while the client reconnects", "error", err)
	}
}

// named adds the broker's address to the library's error for a connection or a login.
func (c *client) named(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return atBroker(c.tried.Load(), err)
	case isNetwork(err), isLogin(err):
		return atBroker(c.failed.Load(), err)
	}
	return err
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (c *client) OnBrokerWrite(b kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	address := hostPort(b.Host, b.Port)
	c.tried.Store(&address)
	c.outages.addresses.Store(b.NodeID, &address)
	if key == produceKey && n > 0 {
		c.writes.Add(1)
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *client) OnBrokerE2E(b kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	err := e.Err()
	if err != nil {
		c.failed.Store(new(hostPort(b.Host, b.Port)))
	}
	switch {
	case err == nil:
		c.down.Store(nil)
		if key == produceKey || key == metadataKey { // a handshake can succeed before a login fails
			c.logged.responded(hostPort(b.Host, b.Port))
		}
		if key == produceKey {
			c.answers.Add(1)
		}
	case key == produceKey && e.BytesWritten > 0:
		c.lost.Add(1)
	}
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned. The
// library calls it under the partition's lock, right after the record was
// buffered and before it can be sent. A record that got into a partition
// behind the library's back, that is while earlier records of it have been
// failed and their callbacks are to come, must not leave: an earlier one of
// its key may be among them.
func (c *client) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	if s, ok := r.Context.(*slot); ok {
		s.partition.Store(r.Partition)
	}
	if c.failing.Load() > 0 && c.isFailing(place{r.Topic, r.Partition}) {
		c.fence()
	}
}

// fence keeps all bytes back from now on. It does not block.
func (c *client) fence() {
	if c.fenced.CompareAndSwap(false, true) {
		c.onFence(c)
	}
}

func (c *client) isFailing(p place) bool {
	c.failingMu.Lock()
	defer c.failingMu.Unlock()
	return c.failingIn[p]
}

func (c *client) setFailing(p place, is bool) {
	c.failingMu.Lock()
	defer c.failingMu.Unlock()
	if is {
		c.failingIn[p] = true
	} else {
		delete(c.failingIn, p)
	}
	c.failing.Store(int32(len(c.failingIn)))
}

func (c *client) failingPlaces() []place {
	c.failingMu.Lock()
	defer c.failingMu.Unlock()
	ps := make([]place, 0, len(c.failingIn))
	for p := range c.failingIn {
		ps = append(ps, p)
	}
	return ps
}

// barrier returns when the callbacks that are due have run. Callbacks run one
// after another, so that of a record that fails at once, for want of a topic,
// is the last of them.
func (c *client) barrier() {
	done := make(chan struct{})
	c.kc.TryProduce(context.Background(), &kgo.Record{}, func(*kgo.Record, error) { close(done) })
	<-done
	runtime.Gosched()
}

// Level implements kgo.Logger.
func (c *client) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Lines of the library's log that stand for hooks which it does not have.
const (
	// These two are written under the partition's lock just before everything
	// that is buffered in the partition is failed;
	// TestFailureIsNoticedAtOnce fails if they change.
	logBatchFailed = "batch in a produce request failed"
	logLoadFailed  = "produce partition load error, bumping error count on first stored batch"

	// These are written for each attempt, as long as a broker is away; see
	// OnBrokerConnect.
	logNoConnection = "unable to open connection to broker"
	logNoProducerID = "unable to load producer ID"

	// This has a network error, but is the only sign that the broker requires a login.
	logNoLogin = "is SASL missing?"

	// This is written before everything that is buffered anywhere is failed.
	// What is in a topic of which the library is just now learning the
	// partitions it misses, and would keep without ever sending it;
	// TestRefusedProducerKeepsNothing fails if the line changes.
	logRefused = "fatal InitProducerID error, failing all buffered records"

	// This debug line ends with a summary of a produce response, the only report of
	// an error that the library retries. TestOutageHasItsCause fails if it changes.
	logProduced = "produced"
)

// Log implements kgo.Logger.
func (c *client) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	if msg == logBatchFailed || msg == logLoadFailed {
		c.noteFailing(msg, keyvals)
	}
	if msg == logRefused {
		c.noteRefused(keyvals)
	}
	if msg == logProduced && len(keyvals) > 0 {
		summary, _ := keyvals[len(keyvals)-1].(string)
		c.outages.recordResponse(summary)
	}
	switch {
	case level != kgo.LogLevelError && level != kgo.LogLevelWarn:
	case reportedElsewhere(msg, keyvals) || !c.logged.first(msg):
		c.logger.Debug("kafka client: "+msg, keyvals...)
	case level == kgo.LogLevelError:
		c.logger.Error("kafka client: "+msg, keyvals...)
	default:
		c.logger.Warn("kafka client: "+msg, keyvals...)
	}
}

// reportedElsewhere reports whether OnBrokerConnect or a message's result has the cause of a log line.
func reportedElsewhere(msg string, keyvals []any) bool {
	return strings.HasPrefix(msg, logNoConnection) || strings.HasPrefix(msg, logNoProducerID) || msg == logLoadFailed ||
		isNetwork(loggedError(keyvals)) && !strings.Contains(msg, logNoLogin)
}

// loggedError returns the error of a log line, or nil.
func loggedError(keyvals []any) error {
	for i := 0; i+1 < len(keyvals); i += 2 {
		if err, ok := keyvals[i+1].(error); ok && keyvals[i] == "err" {
			return err
		}
	}
	return nil
}

func (c *client) noteFailing(msg string, keyvals []any) {
	var p place
	fails := msg == logBatchFailed
	for i := 0; i+1 < len(keyvals); i += 2 {
		switch keyvals[i] {
		case "topic":
			p.topic, _ = keyvals[i+1].(string)
		case "partition":
			p.partition, _ = keyvals[i+1].(int32)
		case "will_fail":
			fails, _ = keyvals[i+1].(bool)
		}
	}
	if fails {
		c.setFailing(p, true)
	}
}

// noteRefused has the client replaced, which ends what is left in it.
func (c *client) noteRefused(keyvals []any) {
	err := c.named(loggedError(keyvals))
	if err == nil {
		err = errors.New(logRefused)
	}
	c.refused.Store(&err)
	c.fence()
}
