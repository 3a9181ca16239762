package rabbitsink

import (
	"context"
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

const (
	hintExchange = "declare the exchange or correct the routing rule"
	hintBinding  = "bind a queue or correct the route; for events without a subscriber, set an alternate exchange (docs/destinations/rabbitmq.md)"
	hintReach    = "check the server addresses and whether the servers require TLS (amqps://)"
	hintAuth     = "check the user, password and virtual host"
	hintRights   = "grant the user permission to write to the exchange"
	hintBlocked  = "free memory or disk space on the server, or raise its limits"
)

var (
	errBlocked = errors.New("the server has blocked publishing")
	errNack    = errors.New("the server rejected the message (nack): a queue is full or has failed")
	errStopped = errors.New("publish canceled before the message was sent")
	errCut     = errors.New("publish canceled while the message was in flight")
	errTimeout = errors.New("timed out waiting for the publisher confirm")
	errStalled = errors.New("timed out waiting for any publisher confirm; trying the next node")
	errRetired = errors.New("the channel was closed because it was idle")
	errFrozen  = errors.New("the relay was suspended while the message was in flight, and may have missed its return")
)

// String is the place as rules write it.
func (p place) String() string { return p.exchange + "/" + p.key }

// atNode adds a node's address to an error, if it is known.
func atNode(address string, err error) error {
	if address == "" {
		return err
	}
	return fmt.Errorf("node %s: %w", address, err)
}

// named adds the node's address to a failure, unless the message or its target is the cause.
func (l *link) named(r sink.Result) sink.Result {
	if r.Err != nil && r.Status != sink.Reject && r.Class != sink.ClassNoTarget {
		r.Err = atNode(l.address, r.Err)
	}
	return r
}

// unroutable is the answer to a message that came back.
func unroutable(r *amqp.Return) sink.Result {
	return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget,
		Err: outrider.WithHint(fmt.Errorf("exchange %q has no queue for routing key %q: %s", r.Exchange, r.RoutingKey, r.ReplyText), hintBinding)}
}

// notSent is the answer to a message that could not leave.
func notSent(err error) sink.Result {
	if errors.Is(err, errStopped) {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: err}
	}
	if errors.Is(err, secret.ErrUnavailable) {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintAuth)}
	}
	var e *amqp.Error
	if errors.As(err, &e) {
		switch e.Code {
		case amqp.NotFound:
			return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: outrider.WithHint(err, hintExchange)}
		case amqp.AccessRefused, amqp.NotAllowed:
			return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintAuth)}
		}
	}
	return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, hintReach)}
}

// lost is the answer to a message that was on its way when its channel ended. works: there
// was one before that was taken. maxBytes is what the server has said of a message that was
// larger.
func lost(why *amqp.Error, works bool, maxBytes, size int) sink.Result {
	switch {
	case maxBytes > 0 && size > maxBytes:
		return sink.Result{Status: sink.Reject, Class: sink.ClassOversize, Err: why}
	case why.Code == amqp.AccessRefused && !works: // it has refused the first one already
		return sink.Result{Status: sink.Retry, Class: sink.ClassAuth, Err: outrider.WithHint(why, hintRights)}
	case why.Code == amqp.NotFound:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassNoTarget, Err: outrider.WithHint(why, hintExchange)}
	case why.Code == amqp.PreconditionFailed:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: fmt.Errorf("the channel was closed because the server rejected another message: %w", why)}
	}
	return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: fmt.Errorf("connection lost before the publisher confirm: %w", why)}
}

// Check implements sink.Checker: a server answers and takes the login, and what the rules
// name without regard to the event is there. It sends nothing.
func (s *Sink) Check(ctx context.Context) error {
	l, err := s.connected(ctx)
	if err != nil {
		return fmt.Errorf("rabbitmq: %w", notSent(err).Err)
	}
	var errs []error
	if why := l.blocked.Load(); why != nil {
		errs = append(errs, outrider.WithHint(fmt.Errorf("rabbitmq: %w: %s", atNode(l.address, errBlocked), *why), hintBlocked))
	}
	for _, to := range s.cfg.Places.Constants() {
		p, err := parsePlace(to)
		if err == nil && p.exchange != "" {
			_, err = l.to(ctx, p.exchange)
		} else if err == nil {
			err = l.queue(ctx, p.key)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("rabbitmq: %s: %w", to, l.named(notSent(err)).Err))
		}
	}
	return errors.Join(errs...)
}

var _ sink.Checker = (*Sink)(nil)
