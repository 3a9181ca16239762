package kafkasink

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// outages holds the errors that the library retries without calling a record's callback.
type outages struct {
	addresses sync.Map // broker ID: *string

	mu         sync.Mutex
	brokers    map[int32]error // the result of the last attempt to connect
	partitions map[place]error // the error in the last produce response, if it is retried
}

func newOutages() *outages {
	return &outages{brokers: map[int32]error{}, partitions: map[place]error{}}
}

func (o *outages) recordConnect(broker int32, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.brokers[broker] = err
}

// producedPart matches a topic, or the result of a partition, in a summary such as
// "orders[0{7=>9}, 1{retrying@-1,2(NOT_ENOUGH_REPLICAS: ...)}]". It omits skipped batches.
var producedPart = regexp.MustCompile(`([\w.-]+)\[|(\d+)\{(?:retrying@[^(]*\((\w+)|\d|err@)`)

// recordResponse takes the summary in the line logProduced.
func (o *outages) recordResponse(summary string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.partitions) == 0 && !strings.Contains(summary, "retrying@") {
		return
	}
	var topic string
	for _, match := range producedPart.FindAllStringSubmatch(summary, -1) {
		partition, _ := strconv.ParseInt(match[2], 10, 32)
		switch p := (place{topic, int32(partition)}); {
		case match[1] != "":
			topic = match[1]
		case match[3] != "":
			o.partitions[p] = errors.New(match[3])
		default:
			delete(o.partitions, p)
		}
	}
}

// of returns the error that delays a partition and its hint, or nil if none is known.
func (o *outages) of(kc *kgo.Client, p place) (hint string, err error) {
	leader, _, err := kc.PartitionLeader(p.topic, p.partition)
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return hintPartition, errors.New(code.Message) // with its description, status would omit the partition
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.brokers[leader]; err != nil {
		return hintUnreachable, err
	}
	return hintPartition, o.partitions[p]
}

// stalled adds the topic, the partition and a broker to an error. The broker is the partition's
// leader, or the last one tried if nothing was sent to a leader.
func (c *client) stalled(p place, err error) error {
	id, _, _ := c.kc.PartitionLeader(p.topic, p.partition)
	stored, _ := c.outages.addresses.Load(id)
	leader, _ := stored.(*string)
	return p.wrap(atBroker(cmp.Or(leader, c.tried.Load()), err))
}

// wrap adds the topic to an error, and the partition if that is known.
func (p place) wrap(err error) error {
	if p.partition < 0 {
		return fmt.Errorf("topic %q: %w", p.topic, err)
	}
	return fmt.Errorf("topic %q partition %d: %w", p.topic, p.partition, err)
}

// brokerError is an error that begins with a broker's address.
type brokerError struct{ error }

func (e brokerError) Unwrap() error { return e.error }

// advertisedError adds a broker's address, which can differ from all configured ones.
func advertisedError(host string, port int32, err error) error {
	if dial, ok := errors.Unwrap(err).(*net.OpError); ok { //nolint:errorlint // removes only the library's "unable to dial"
		err = dial
	}
	return brokerError{fmt.Errorf("advertised address %s: %w", hostPort(host, port), withoutGuess(err))}
}

// atBroker adds a broker's address to an error, unless the address is nil or the error has one.
func atBroker(address *string, err error) error {
	if _, named := errors.AsType[brokerError](err); named || address == nil {
		return err
	}
	return brokerError{fmt.Errorf("broker %s: %w", *address, withoutGuess(err))}
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// withoutGuess removes the library's guess that a broker that closes a new connection requires TLS.
// A proxy does the same while its broker is down. hintUnreachable still mentions TLS.
func withoutGuess(err error) error {
	if cause, _, ok := strings.Cut(err.Error(), ", which often happens when the broker requires TLS"); ok {
		return fmt.Errorf("%s: %w", cause, io.EOF)
	}
	return err
}

// quietPeriod is how long a problem must be absent before it is logged again.
const quietPeriod = time.Minute

// logged records the problems that a Sink has logged. It outlives the clients, which an outage can replace.
type logged struct {
	mu     sync.Mutex
	seen   map[string]time.Time // when each of the library's messages last occurred
	broker string               // the address with which the outage began
	failed time.Time            // when a connection last failed; zero after the outage
}

// first reports whether a message of the library begins a series.
func (l *logged) first(msg string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.seen[msg]
	l.seen[msg] = time.Now()
	return time.Since(last) >= quietPeriod
}

// outageBegins records a failed connection, and reports whether it is the first of an outage.
func (l *logged) outageBegins(address string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	begins := time.Since(l.failed) >= quietPeriod
	if begins {
		l.broker = address
	}
	l.failed = time.Now()
	return begins
}

// responded ends the outage that began with this broker. Other brokers can respond throughout.
func (l *logged) responded(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if address == l.broker {
		l.broker, l.failed = "", time.Time{}
	}
}
