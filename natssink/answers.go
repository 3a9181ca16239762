package natssink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

const (
	hintStream = "create a stream that captures the subject, or correct the routing rule"
	hintOther  = "add the subject to the configured stream, or set stream to the one that captures it"
	hintReach  = "check the server addresses, that JetStream is enabled, and whether the servers require tls_first"
	hintAuth   = "check the user and password, token, NKey or credentials file"
	hintRights = "allow the user to publish to the subject"
	hintInbox  = "allow the user to subscribe to _INBOX.>, or set inbox_prefix to a permitted prefix"
)

var (
	errStopped = errors.New("publish canceled before the message was sent")
	errCut     = errors.New("publish canceled while the message was in flight")
	errTimeout = errors.New("timed out waiting for the JetStream acknowledgment")
	errNobody  = errors.New("no stream accepted the message")
	errNowhere = errors.New("JetStream returned no sequence number: an earlier attempt may still be replicating, or the stream has no interested consumer")
)

// pubAck is JetStream's answer to a publish.
type pubAck struct {
	Stream    string              `json:"stream"`
	Seq       uint64              `json:"seq"`
	Duplicate bool                `json:"duplicate"`
	Error     *jetstream.APIError `json:"error"`
}

// acknowledged is called for every answer.
func (s *Sink) acknowledged(m *nats.Msg) {
	s.settle(m.Subject, answer(m))
}

// answer reads an answer to the i-th message; i is filled in by who knows it.
func answer(m *nats.Msg) (e event) {
	var a pubAck
	e.r = a.read(m)
	e.stream, e.seq = a.Stream, a.Seq
	e.copied = a.Duplicate && e.r.Status == sink.Delivered
	return e
}

func (a *pubAck) read(m *nats.Msg) sink.Result {
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		// Nobody listens. Whether a stream ought to is found out later.
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: errNobody}
	}
	if err := json.Unmarshal(m.Data, a); err != nil {
		// Somebody else answered, a subscriber of the subject perhaps.
		return sink.Result{Status: sink.Unknown, Class: sink.ClassOther,
			Err: fmt.Errorf("the response is not a JetStream acknowledgment: %w", err)}
	}
	switch {
	case a.Error != nil:
		return verdict(a.Error)
	case a.Stream == "":
		return sink.Result{Status: sink.Unknown, Class: sink.ClassOther,
			Err: errors.New("the response is not a JetStream acknowledgment")}
	case a.Seq == 0:
		// Servers of 2.10 call a message a copy when an earlier try has only been
		// proposed to the other replicas, which may never get it. Those before 2.10.19
		// say the same of what a stream that keeps by interest has dropped, since no
		// consumer wants it. The two cannot be told apart, and both end with the
		// stream's duplicate window: then the message is taken as a new one.
		return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errNowhere}
	}
	return sink.Result{Status: sink.Delivered, Receipt: a.Stream + "@" + strconv.FormatUint(a.Seq, 10)}
}

// JetStream's error codes that tell more than their class does.
const (
	codeAccountFull  = 10002 // account's storage is used up
	codeInsufficient = 10023 // no resources at the moment
	codeMemory       = 10028 // account's or server's memory is used up
	codeStorage      = 10047 // account's or server's storage is used up
	codeTooLarge     = 10054 // over the stream's max_msg_size
	codeOther        = 10060 // another stream than the one that is expected
	codeStoreFailed  = 10077 // stream is full and discards new messages, or see verdict
	codeHeaders      = 10097 // over the 64 KiB that a stream takes
	codeInProcess    = 10158 // an earlier try is not yet in the stream
)

// verdict sorts an answer that is a no. Final is only what speaks of the message
// alone. What a full stream or server refuses will fit when consumers have caught
// up or an operator made room; other noes, as of a sealed stream, are of the
// stream, and somebody may mend that. No answer is about a header of JetStream's
// own, since an event's never goes out as one.
func verdict(e *jetstream.APIError) sink.Result {
	r := sink.Result{Status: sink.Retry, Class: sink.ClassRefused, Err: e}
	switch {
	case e.ErrorCode == codeTooLarge, e.ErrorCode == codeHeaders,
		e.ErrorCode == codeStoreFailed && strings.HasSuffix(e.Description, " large"): // for any file, at 32 MiB
		r.Status, r.Class = sink.Reject, sink.ClassOversize
	case e.ErrorCode == codeOther:
		r.Class, r.Err = sink.ClassNoTarget, outrider.WithHint(e, hintOther)
	case e.ErrorCode == codeInProcess:
		r.Status, r.Class = sink.Unknown, sink.ClassTimeout
	case e.Code == http.StatusTooManyRequests, e.ErrorCode == codeAccountFull, e.ErrorCode == codeInsufficient,
		e.ErrorCode == codeMemory, e.ErrorCode == codeStorage, e.ErrorCode == codeStoreFailed:
		r.Class = sink.ClassThrottled
	case e.Code >= http.StatusInternalServerError: // a replica that is out of step: others may have the message
		r.Status, r.Class = sink.Unknown, sink.ClassOther
	}
	return r
}

func permissionResult(err error) sink.Result {
	return sink.Result{Status: sink.Retry, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintRights)}
}

// notSent is the answer to a message that the client library did not take.
func (s *Sink) notSent(err error) sink.Result {
	switch {
	case errors.Is(err, nats.ErrMaxPayload):
		return sink.Result{Status: sink.Reject, Class: sink.ClassOversize,
			Err: fmt.Errorf("payload and headers exceed the server's limit of %d bytes: %w", s.conn().MaxPayload(), err)}
	case errors.Is(err, nats.ErrBadSubject):
		return sink.Result{Status: sink.Reject, Class: sink.ClassNoTarget, Err: outrider.WithHint(err, hintStream)}
	case errors.Is(err, nats.ErrHeadersNotSupported):
		// What the client says until a server has told what it can, and of none
		// that has JetStream.
		return s.unreachable(err)
	case errors.Is(err, nats.ErrBadHeaderMsg):
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	case errors.Is(err, nats.ErrReconnectBufExceeded), errors.Is(err, nats.ErrConnectionClosed),
		errors.Is(err, nats.ErrConnectionDraining):
		return s.unreachable(err)
	}
	return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: err}
}

// unreachable says why there is no connection.
func (s *Sink) unreachable(err error) sink.Result {
	if failure := s.credentialErr.Load(); failure != nil {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(*failure, hintAuth)}
	}
	if down := s.down.Load(); down != nil {
		err = *down
	} else if last := s.conn().LastError(); last != nil {
		err = last
	} else if errors.Is(err, nats.ErrReconnectBufExceeded) || errors.Is(err, nats.ErrHeadersNotSupported) && !s.conn().IsConnected() {
		err = errNoConnection // what the client says of it is about its buffer
	}
	r := sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, hintReach)}
	if isAuth(err) {
		r.Class, r.Err = sink.ClassAuth, outrider.WithHint(err, hintAuth)
	}
	return r
}

var errNoConnection = errors.New("nats: not yet connected to a server")

func isAuth(err error) bool {
	return errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) ||
		errors.Is(err, nats.ErrAuthRevoked) || strings.Contains(err.Error(), "Authorization Violation")
}

// whyNobody asks whether a stream ought to have taken a subject: none does, or
// it has no leader at the moment.
func (s *Sink) whyNobody(ctx context.Context, subject string) sink.Result {
	unknown := sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget,
		Err: outrider.WithHint(fmt.Errorf("no stream accepted subject %q, and the user lacks permission to list streams", subject), hintStream)}
	if s.blind.Load() {
		return unknown
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.AckTimeout)
	defer cancel()
	js, err := jetstream.New(s.conn())
	if err != nil {
		return sink.Result{Status: sink.Retry, Class: sink.ClassOther, Err: err}
	}
	stream, err := js.StreamNameBySubject(ctx, subject)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		// It may be made at any time, as by a deploy that comes second.
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget,
			Err: outrider.WithHint(fmt.Errorf("no stream captures subject %q", subject), hintStream)}
	case err == nil: // a part of the destination is down
		return sink.Result{Status: sink.Retry, Class: sink.ClassUnreachable,
			Err: fmt.Errorf("stream %s captures subject %q but is not responding; it may have no leader", stream, subject)}
	case s.blind.Load():
		return unknown
	}
	return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable,
		Err: outrider.WithHint(fmt.Errorf("no stream responded for subject %q, and the stream lookup failed: %w", subject, err), hintReach)}
}

// Check implements sink.Checker: a server answers and takes the login, it runs
// JetStream for this account, and streams listen to the subjects of rules that
// do not depend on the event. It sends nothing, and skips requests that the user may not send.
func (s *Sink) Check(ctx context.Context) error {
	if !s.conn().IsConnected() { // New has tried in vain: no longer than another try
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.conn().Opts.Timeout)
		defer cancel()
	}
	if err := s.conn().FlushWithContext(ctx); err != nil {
		return fmt.Errorf("nats: cannot connect to any server: %w", s.unreachable(err).Err)
	}
	js, err := jetstream.New(s.conn())
	if err != nil {
		return fmt.Errorf("nats: %w", err)
	}
	err = s.optional.run(ctx, accountInfoSubject, func(ctx context.Context) error {
		_, err := js.AccountInfo(ctx)
		return err
	})
	if denied := s.deaf.Load(); denied != nil {
		return outrider.WithHint(*denied, hintInbox)
	}
	if err != nil {
		return outrider.WithHint(fmt.Errorf("nats: JetStream: %w", err), hintReach)
	}
	var errs []error
	for _, subject := range s.cfg.Subjects.Constants() {
		errs = append(errs, s.optional.run(ctx, streamNamesSubject, func(ctx context.Context) error {
			return s.checkStream(ctx, js, subject)
		}))
	}
	return errors.Join(errs...)
}

// checkStream verifies that the expected stream captures subject.
func (s *Sink) checkStream(ctx context.Context, js jetstream.JetStream, subject string) error {
	switch name, err := js.StreamNameBySubject(ctx, subject); {
	case err != nil:
		return outrider.WithHint(fmt.Errorf("nats: subject %q: %w", subject, err), hintStream)
	case s.cfg.Stream != "" && name != s.cfg.Stream:
		return outrider.WithHint(fmt.Errorf("nats: subject %q belongs to stream %s, not to the configured stream %s", subject, name, s.cfg.Stream), hintOther)
	}
	return nil
}

var (
	_ sink.Sink    = (*Sink)(nil)
	_ sink.Checker = (*Sink)(nil)
)
