package kafkasink

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// outages holds the errors that the library retries without calling a record's callback.
type outages struct {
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

// wrap adds the topic to an error, and the partition if that is known.
func (p place) wrap(err error) error {
	if p.partition < 0 {
		return fmt.Errorf("topic %q: %w", p.topic, err)
	}
	return fmt.Errorf("topic %q partition %d: %w", p.topic, p.partition, err)
}

// advertisedError adds a broker's address, which can differ from all configured ones.
func advertisedError(host string, port int32, err error) error {
	if dial, ok := errors.Unwrap(err).(*net.OpError); ok { //nolint:errorlint // removes only the library's "unable to dial"
		err = dial
	}
	return fmt.Errorf("advertised address %s: %w", net.JoinHostPort(host, strconv.Itoa(int(port))), err)
}
