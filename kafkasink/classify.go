package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

var (
	errStale   = errors.New("not sent, to preserve order after an earlier message failed")
	errLate    = errors.New("not sent because an earlier attempt or an earlier message with the same key is still in flight")
	errStopped = errors.New("publish canceled before the message was sent")
	errCut     = errors.New("publish canceled while the message was in flight")
	errShared  = errors.New("the broker rejected the batch containing this message; it will be retried individually")
	errTimeout = errors.New("no acknowledgment within the delivery timeout")
)

// verdict is what an error says of a record.
type verdict struct {
	status sink.Status
	class  sink.Class
	// own: the fault of one record of a batch, and nobody says of which.
	own bool
	// renew: the producer cannot go on after it.
	renew bool
	hint  string
}

// judge sorts what the library says of a record that failed for good. None of
// these leaves the record in the log, except where an answer was lost before;
// the caller knows that.
func judge(err error) verdict {
	switch {
	case errors.Is(err, secret.ErrUnavailable):
		return verdict{status: sink.NotSent, class: sink.ClassAuth, renew: true, hint: hintCredentials}
	case errors.Is(err, kerr.UnknownTopicOrPartition): // it may be made at any time, as by a deploy that comes second
		return verdict{status: sink.Retry, class: sink.ClassNoTarget, hint: hintTopic}
	case errors.Is(err, kerr.InvalidTopicException):
		return verdict{status: sink.Reject, class: sink.ClassNoTarget, hint: hintTopic}
	case errors.Is(err, kerr.UnknownTopicID): // deleted and made again: the library keeps to the old one
		return verdict{status: sink.NotSent, class: sink.ClassHeld, renew: true}
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return verdict{status: sink.Retry, class: sink.ClassAuth, hint: hintTopicAuth}
	case isLogin(err), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return verdict{status: sink.NotSent, class: sink.ClassAuth, renew: true, hint: hintAuth}
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return verdict{status: sink.Reject, class: sink.ClassOversize, own: true, renew: true}
	case errors.Is(err, kerr.InvalidTimestamp): // of the time of sending; else see Sink.judge
		return verdict{status: sink.Retry, class: sink.ClassRefused, hint: hintClock}
	case errors.Is(err, kerr.InvalidRecord):
		return verdict{status: sink.Reject, class: sink.ClassInvalid, own: true}
	case errors.Is(err, kerr.CorruptMessage): // perhaps on its way
		return verdict{status: sink.Retry, class: sink.ClassInvalid, own: true}
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch),
		errors.Is(err, kerr.InvalidProducerIDMapping), errors.Is(err, kerr.OutOfOrderSequenceNumber),
		errors.Is(err, kerr.UnknownProducerID):
		return verdict{status: sink.Unknown, class: sink.ClassOther, renew: true}
	case isNetwork(err):
		return verdict{status: sink.NotSent, class: sink.ClassUnreachable, hint: hintUnreachable}
	}
	var ke *kerr.Error
	if errors.As(err, &ke) && !ke.Retriable {
		// It may be one record's doing, and it may pass: an error inside the broker, an
		// upgrade that is half done, a policy, by which Azure Event Hubs also throttles.
		return verdict{status: sink.Retry, class: sink.ClassRefused, own: true}
	}
	if errors.As(err, &ke) {
		return verdict{status: sink.Retry, class: sink.ClassOther}
	}
	return verdict{status: sink.Unknown, class: sink.ClassOther, renew: true}
}

const (
	hintTopic       = "create the topic or correct the routing rule; the relay creates topics only with create_topics"
	hintClock       = "check the clocks of this host and the brokers, and the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms"
	hintTopicAuth   = "grant the user the Write and Describe ACL operations on the topic"
	hintAuth        = "check the SASL mechanism and credentials, and the IdempotentWrite ACL operation on the cluster"
	hintCredentials = "check the source of the SASL credentials; for AWS_MSK_IAM with custom host names, also set AWS_REGION"
	hintPartition   = "check that the partition has a leader, and at least min.insync.replicas replicas in sync"
	hintUnreachable = "check the broker addresses, that their advertised listeners are reachable from this host, and whether they require TLS or SASL"
)

func isLogin(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.IllegalSaslState)
}

func isNetwork(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errFenced)
}

// result is what is reported for a record that failed with err. maybeSent: an
// earlier attempt was written and its answer was lost.
func (v verdict) result(err error, maybeSent bool) sink.Result {
	r := sink.Result{Status: v.status, Class: v.class, Err: outrider.WithHint(err, v.hint)}
	if maybeSent && r.Status != sink.Unknown {
		r.Status = sink.Unknown
		r.Err = fmt.Errorf("an earlier attempt was not acknowledged and may have succeeded: %w", r.Err)
	}
	return r
}

// closedResult is for records of a client that was taken down with them.
func (c *client) closedResult(sl *slot, wrote bool) sink.Result {
	r := c.timeoutResult(sl)
	if !wrote {
		r.Status = sink.NotSent
		if r.Class == sink.ClassTimeout {
			r.Class = sink.ClassUnreachable
		}
	}
	return r
}

// timeoutResult is for records without an answer.
func (c *client) timeoutResult(sl *slot) sink.Result {
	p := place{sl.rec.Topic, sl.partition.Load()}
	hint, err := c.outages.of(c.kc, p)
	if err == nil || c.refused.Load() != nil {
		hint, err = hintUnreachable, c.downError()
	}
	if err == nil {
		return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: c.stalled(p, errTimeout)}
	}
	v := judge(err)
	if v.class != sink.ClassAuth {
		v = verdict{class: sink.ClassUnreachable, hint: hint}
	}
	return sink.Result{Status: sink.Unknown, Class: v.class, Err: outrider.WithHint(c.stalled(p, err), v.hint)}
}

// timedOut reports whether the caller's deadline has passed. By default, the relay's deadline
// passes just before DeliveryTimeout.
func (c *call) timedOut() bool { return errors.Is(c.ctx.Err(), context.DeadlineExceeded) }

// cutResult is for a record that is still with the client when its call ends.
func (c *call) cutResult(sl *slot) sink.Result {
	if c.ctx.Err() != nil && !c.timedOut() {
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}
	}
	return c.client.timeoutResult(sl)
}

// stoppedResult is for a message that was not handed over before its call's context ended.
func (c *call) stoppedResult() sink.Result {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	err := c.s.client.downError()
	if !c.timedOut() {
		err = errStopped
	} else if err == nil {
		err = atBroker(c.s.client.tried.Load(), errStopped)
	}
	return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: err}
}

// lateResult is for a message that waits for an earlier record, which was cut off.
func lateResult(earlier *slot) sink.Result {
	return sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Part: true, Err: earlier.call.client.timeoutResult(earlier).Err}
}
