package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

// Check implements sink.Checker: a broker answers and takes the login, this
// producer may write with idempotence, and the topics of rules that do not
// depend on the event exist and may be written to. It sends nothing.
func (s *Sink) Check(ctx context.Context) error { return s.check(ctx, false) }

// CheckLeaders is like Check, but also requires that each partition of those topics has a
// leader that responds at its advertised address. Without such topics, it tries every broker.
// Check omits this because a relay can start while a partition is down.
func (s *Sink) CheckLeaders(ctx context.Context) error { return s.check(ctx, true) }

// pingTimeout is how long a check waits for a configured broker, unless that is the last one.
const pingTimeout = 3 * time.Second

// ping requires a response from any broker. The library tries the configured ones in order, and a
// frozen one would use up all the time, so it is then moved to the end.
func (c *client) ping(ctx context.Context, brokers []string) error {
	for next := 1; next < len(brokers); next++ {
		limited, cancel := context.WithTimeout(ctx, pingTimeout)
		err := c.pingWithCause(limited)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
		if err := c.kc.UpdateSeedBrokers(slices.Concat(brokers[next:], brokers[:next])...); err != nil {
			return err
		}
	}
	return c.pingWithCause(ctx)
}

// maxPings is how often a check asks a broker that closes its connections.
const maxPings = 5

// pingWithCause repeats a ping that has lost its connection without learning why.
//
// A ping can share a connection with the library's own requests. If the broker closes that connection, for example
// because it requires a login, only the first request gets the cause. A ping on a new connection gets it too.
func (c *client) pingWithCause(ctx context.Context) (err error) {
	for range maxPings {
		err = c.kc.Ping(ctx)
		netErr, isNet := errors.AsType[net.Error](err)
		if !kgo.IsRetryableBrokerErr(err) || isNet && netErr.Timeout() {
			break
		}
	}
	return err
}

func (s *Sink) check(ctx context.Context, leaders bool) error {
	s.mu.Lock()
	cl := s.client
	s.mu.Unlock()
	if err := cl.ping(ctx, s.cfg.Brokers); err != nil {
		return checkError("cannot connect to any broker", cmp.Or(cl.downError(), cl.named(err)), hintUnreachable)
	}
	names := s.cfg.Topics.Constants()
	if leaders { // first, because the next requests can go to an advertised address
		if err := checkLeaders(ctx, cl, names); err != nil {
			return err
		}
	}
	if _, _, err := cl.kc.ProducerID(ctx); err != nil {
		return checkError("cannot obtain a producer ID", cl.named(err), hintAuth)
	}
	if len(names) == 0 {
		return nil
	}
	found, err := s.topics.lookup(ctx, cl.kc, names...)
	if err != nil {
		return checkError("cannot fetch topic metadata", cl.named(err), hintUnreachable)
	}
	s.topics.put(found)
	var errs []error
	var there []string
	for name, ti := range found {
		if c := s.cfg.CreateTopics; c != nil && !c.ByBroker && ti.missing() {
			s.topics.forget(name) // the first message creates it
			continue
		}
		if ti.refuse != nil {
			errs = append(errs, fmt.Errorf("kafka: %w", ti.refuse.Err))
			continue
		}
		there = append(there, name)
	}
	return errors.Join(append(errs, s.checkWrite(ctx, cl, there)...)...)
}

// checkLeaders reports the first partition without a leader, or the first leader that does not respond.
func checkLeaders(ctx context.Context, cl *client, names []string) error {
	resp, err := metadataRequest(names).RequestWith(ctx, cl.kc)
	if err != nil {
		return checkError("cannot fetch topic metadata", cl.named(err), hintUnreachable)
	}
	leaders := map[int32]bool{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 && t.Topic != nil {
				return checkError("cannot send", place{*t.Topic, p.Partition}.wrap(kerr.LeaderNotAvailable), hintPartition)
			}
			leaders[p.Leader] = true
		}
	}
	for _, b := range resp.Brokers {
		if len(leaders) > 0 && !leaders[b.NodeID] {
			continue
		}
		if _, err := metadataRequest(nil).RequestWith(ctx, cl.kc.Broker(int(b.NodeID))); err != nil {
			return checkError(fmt.Sprint("cannot connect to broker ", b.NodeID), advertisedError(b.Host, b.Port, err), hintUnreachable)
		}
	}
	return nil
}

// checkError adds the hint for what an error turns out to be.
func checkError(what string, err error, hint string) error {
	if v := judge(err); v.class == sink.ClassAuth {
		hint = v.hint
	}
	return outrider.WithHint(fmt.Errorf("kafka: %s: %w", what, err), hint)
}

// opWrite is the ACL operation Write as a bit of a topic's authorised
// operations; a broker that does not tell them gives the lowest number.
const (
	opWrite   = 1 << 4
	opsUntold = -1 << 31
)

// checkWrite asks what the user may do with topics.
func (s *Sink) checkWrite(ctx context.Context, cl *client, names []string) []error {
	if len(names) == 0 {
		return nil
	}
	req := metadataRequest(names)
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, cl.kc)
	if err != nil {
		return []error{checkError("cannot check topic permissions", cl.named(err), hintUnreachable)}
	}
	var errs []error
	for _, t := range resp.Topics {
		if t.Topic != nil && t.AuthorizedOperations != opsUntold && t.AuthorizedOperations&opWrite == 0 {
			errs = append(errs, outrider.WithHint(
				fmt.Errorf("kafka: topic %q: %w", *t.Topic, kerr.TopicAuthorizationFailed), hintTopicAuth))
		}
	}
	return errs
}

var (
	_ sink.Sink    = (*Sink)(nil)
	_ sink.Checker = (*Sink)(nil)
)
