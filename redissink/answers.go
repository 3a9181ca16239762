package redissink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

const (
	hintReach  = "check the server addresses and whether the servers require TLS"
	hintAuth   = "check the user and password"
	hintRights = "grant the user permission to run XADD on the stream"
	hintSetup  = "grant the user permission to run the command named in the error"
	hintMemory = "free memory on the server or raise maxmemory; events wait in the outbox until then"
	hintType   = "the Redis key exists but is not a stream; use a different stream name"
)

var (
	errNoName  = errors.New("the stream name is empty")
	errStopped = errors.New("publish canceled before the message was sent")
	errCut     = errors.New("publish canceled while the message was in flight")
	errFew     = errors.New("fewer replicas than required acknowledged the message")
)

// verdict sorts what went wrong with a message.
func verdict(ctx context.Context, err error) sink.Result {
	var dial dialError
	var server redis.Error
	var network net.Error
	switch {
	case errors.As(err, &dial), errors.Is(err, redis.ErrPoolTimeout), errors.Is(err, redis.ErrClosed):
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, hintReach)}
	case errors.As(err, &server):
		return refusal(err)
	case ctx.Err() != nil:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}
	case errors.As(err, &network) && network.Timeout():
		return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: err}
	}
	return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: fmt.Errorf("connection lost before the response: %w", err)}
}

// setupFailure classifies an error that occurred before a message was written.
func setupFailure(err error) sink.Result {
	class, hint := sink.ClassUnreachable, hintReach
	switch loss, loses := errors.AsType[lossError](err); {
	case loses:
		hint = loss.hint
	case redis.IsAuthError(err), errors.Is(err, secret.ErrUnavailable):
		class, hint = sink.ClassAuth, hintAuth
	case redis.IsPermissionError(err):
		class, hint = sink.ClassAuth, hintSetup
	}
	return sink.Result{Status: sink.NotSent, Class: class, Err: outrider.WithHint(err, hint)}
}

// refusal sorts what a server has answered.
func refusal(err error) sink.Result {
	switch {
	case redis.IsAuthError(err):
		return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintAuth)}
	case redis.IsPermissionError(err):
		return sink.Result{Status: sink.Retry, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintRights)}
	case redis.IsOOMError(err):
		return sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, Err: outrider.WithHint(err, hintMemory)}
	case redis.IsLoadingError(err), redis.IsReadOnlyError(err), redis.IsClusterDownError(err), redis.IsMasterDownError(err),
		redis.IsTryAgainError(err), redis.IsMaxClientsError(err), redis.IsNoReplicasError(err):
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: err}
	case strings.HasPrefix(err.Error(), "WRONGTYPE"):
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: outrider.WithHint(err, hintType)}
	case strings.HasPrefix(err.Error(), "MISCONF"): // it cannot write to its disk
		return sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, Err: err}
	}
	return sink.Result{Status: sink.Retry, Class: sink.ClassRefused, Err: err}
}

// Check implements sink.Checker: a server answers and takes the login, and reports no
// setting with which it loses entries. It sends nothing.
func (s *Sink) Check(ctx context.Context) error {
	client, err := s.connector.current(ctx)
	if err == nil {
		err = client.Ping(ctx).Err()
	}
	if err != nil {
		s.connector.failed.Store(true)
		return fmt.Errorf("redis: %w", setupFailure(err).Err)
	}
	return nil
}

var _ sink.Checker = (*Sink)(nil)
