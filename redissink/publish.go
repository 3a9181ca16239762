package redissink

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/sink"
)

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	q := sink.NewQueue(b)
	for q.Left() > 0 {
		if ctx.Err() != nil {
			q.Stop(sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errStopped})
			return
		}
		var w wave
		for len(w.is) < s.cfg.MaxInFlight {
			i, ok := q.NextToSend()
			if !ok {
				break
			}
			// A copy: the client may hold it for longer than the call lasts.
			body := &payload{data: bytes.Clone(b.Messages[i].Payload)}
			args, err := s.entry(&b.Messages[i], body)
			if err != nil {
				q.Done(i, sink.Result{Status: sink.Reject, Class: sink.ClassNoTarget, Err: err})
				continue
			}
			w.is, w.entries, w.bodies = append(w.is, i), append(w.entries, args), append(w.bodies, body)
		}
		results := s.send(ctx, &w)
		for n, i := range w.is {
			q.Done(i, results[n])
		}
	}
}

// wave are messages that go together, each of another key.
type wave struct {
	is      []int
	entries []*redis.XAddArgs
	bodies  []*payload
}

// payload records whether the client has begun to write it. The client's errors do not
// distinguish a failed connection setup from a failed command.
type payload struct {
	data    []byte
	written atomic.Bool
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (p *payload) MarshalBinary() ([]byte, error) {
	p.written.Store(true)
	return p.data, nil
}

// entry is a message as Redis gets it.
func (s *Sink) entry(m *sink.Message, body *payload) (*redis.XAddArgs, error) {
	stream := m.To
	if stream == "" {
		var err error
		if stream, err = s.cfg.Streams.To(m.Record); err != nil {
			return nil, err
		}
	}
	if stream == "" {
		return nil, errNoName
	}
	values := make([]any, 0, 2*(10+len(m.Headers)))
	fields(m, func(name, value string) { values = append(values, name, value) })
	values = append(values, payloadField, body)
	return &redis.XAddArgs{Stream: stream, MaxLen: s.cfg.MaxLen, Approx: s.cfg.MaxLen > 0, Values: values}, nil
}

const payloadField = "payload"

// fields calls f for each field of a message's entry, except the payload.
func fields(m *sink.Message, f func(name, value string)) {
	sink.Headers(m, func(name, value string) {
		if name == payloadField {
			name = sink.HeaderPrefix + name
		}
		f(name, value)
	})
	if m.Key != "" {
		f("key", m.Key)
	}
}

// send sends a wave, and tells what became of each message.
func (s *Sink) send(ctx context.Context, w *wave) []sink.Result {
	out := make([]sink.Result, len(w.is))
	if len(w.is) == 0 {
		return out
	}
	client, err := s.connector.current(ctx)
	if err != nil {
		return slices.Repeat([]sink.Result{setupFailure(err)}, len(out))
	}
	pipe := client.Pipeline()
	added := make([]*redis.StringCmd, len(w.entries))
	for n, e := range w.entries {
		added[n] = pipe.XAdd(ctx, e)
	}
	var replicas *redis.Cmd
	if s.cfg.Replicas > 0 {
		replicas = pipe.Do(ctx, "wait", s.cfg.Replicas, max(s.cfg.Timeout/2, time.Millisecond).Milliseconds())
	}
	done := make(chan struct{})
	go func() {
		if _, err := pipe.Exec(ctx); err != nil { // each command has its own error
			s.connector.failed.Store(true)
		}
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done(): // which the client does not look at while it waits
		for n := range out {
			out[n] = sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}
		}
		return out
	}
	var few error
	if replicas != nil {
		if n, err := replicas.Int(); err != nil || n < s.cfg.Replicas {
			few = errors.Join(errFew, err)
		}
	}
	for n, cmd := range added {
		id, err := cmd.Result()
		switch {
		case err != nil && ctx.Err() == nil && !w.bodies[n].written.Load():
			out[n] = setupFailure(err)
		case err != nil:
			out[n] = verdict(ctx, err)
		case few != nil:
			out[n] = sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: few}
		default:
			out[n] = sink.Result{Status: sink.Delivered, Receipt: w.entries[n].Stream + "@" + id}
		}
	}
	return out
}
