package pubsubsink

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/outrider-dev/outrider/internal/sinkkit/pubsubname"
	"github.com/outrider-dev/outrider/sink"
)

// Publish implements [sink.Sink].
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	if len(b.Messages) == 0 {
		return
	}
	sequences := s.split(&b)
	authorized, err := s.login.authorize(ctx)
	if err != nil {
		r := loginFailure(ctx, err)
		for _, q := range sequences {
			q.fail(len(q.waiting), r)
		}
		return
	}
	var next atomic.Int64
	work := func() {
		for i := next.Add(1) - 1; i < int64(len(sequences)); i = next.Add(1) - 1 {
			s.deliver(authorized, sequences[i])
		}
	}
	var workers sync.WaitGroup
	for range min(len(sequences), s.cfg.MaxInFlight) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()
}

// split divides a batch into a sequence for each ordering key, and sequences of unordered
// messages, each for one topic and short enough for one request.
func (s *Sink) split(b *sink.Batch) (sequences []*sequence) {
	type group struct{ key, topic string }
	open := map[group]*sequence{}
	for i := range b.Messages {
		m := &b.Messages[i]
		e := entry{index: i, topic: m.To}
		if e.topic == "" {
			e.topic, e.routeErr = s.cfg.Topics.To(m.Record)
		}
		g := group{key: m.Key}
		if m.Key == "" || s.cfg.NoOrderingKeys {
			g = group{topic: e.topic}
		}
		q := open[g]
		if q == nil || !q.ordered && len(q.waiting) == maxRequestMessages {
			q = &sequence{batch: b, ordered: g.key != ""}
			open[g], sequences = q, append(sequences, q)
		}
		q.waiting = append(q.waiting, e)
	}
	return sequences
}

// deliver sends the requests of a sequence, one at a time.
func (s *Sink) deliver(ctx context.Context, q *sequence) {
	for len(q.waiting) > 0 {
		r, problem := s.nextRequest(q)
		if len(r.ends) == 0 {
			q.fail(1, problem)
			continue
		}
		s.send(ctx, q, r, 0, len(r.ends))
	}
}

// nextRequest returns a request for the longest valid prefix of the waiting messages. If that is
// empty, the result describes the problem of the first message.
func (s *Sink) nextRequest(q *sequence) (*request, sink.Result) {
	r, first := &request{}, q.waiting[0]
	switch {
	case first.routeErr != nil:
		return r, reject(sink.ClassNoTarget, first.routeErr)
	case !pubsubname.IsTopic(first.topic):
		return r, reject(sink.ClassNoTarget, fmt.Errorf("the topic name %.300q is invalid; %s", first.topic, pubsubname.TopicRule))
	}
	r.topic = s.cfg.resourceName(first.topic)
	n := 1
	for n < min(len(q.waiting), maxRequestMessages) && q.waiting[n].topic == first.topic {
		n++
	}
	for _, e := range q.waiting[:n] {
		if class, err := r.add(&q.batch.Messages[e.index], !s.cfg.NoOrderingKeys, n); err != nil {
			return r, reject(class, err)
		}
	}
	return r, sink.Result{}
}

// send publishes count messages of r, beginning at index from, and reports their results. They are
// the first ones that wait in q.
func (s *Sink) send(ctx context.Context, q *sequence, r *request, from, count int) {
	conn, err := s.pool.acquire(ctx)
	if err != nil {
		q.fail(len(q.waiting), stopped(false))
		return
	}
	n := 0
	for n < count && q.batch.MaySend() {
		n++
	}
	if n == 0 {
		s.pool.release(conn)
		q.fail(len(q.waiting), sink.LeaseExpired())
		return
	}
	ids, result := s.call(ctx, conn, r.slice(from, from+n), n)
	s.pool.release(conn)
	switch {
	case result.Status == sink.Delivered:
		q.succeed(ids)
	case result.Status == sink.Reject && n > 1: // Pub/Sub stored nothing, and does not name the invalid message
		s.send(ctx, q, r, from, n/2)
		if len(q.waiting) > 0 {
			s.send(ctx, q, r, from+n/2, n-n/2)
		}
	default:
		q.fail(n, result)
	}
	if n < count {
		q.fail(len(q.waiting), sink.LeaseExpired())
	}
}

// call sends a request of n messages, and returns their IDs if it succeeds.
func (s *Sink) call(ctx context.Context, conn *connection, r *pubsubpb.PublishRequest, n int) ([]string, sink.Result) {
	limited, cancel := context.WithTimeout(routed(ctx, "topic", r.Topic), s.cfg.Timeout)
	defer cancel()
	var server peer.Peer // gRPC sets it only if the request was given to a connection
	response, err := pubsubpb.NewPublisherClient(conn).Publish(limited, r, grpc.Peer(&server))
	if err != nil {
		return nil, s.classify(ctx, err, server.Addr != nil)
	}
	if got := len(response.MessageIds); got != n {
		return nil, sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: fmt.Errorf("pubsub: the response has %d message IDs for %d messages", got, n)}
	}
	return response.MessageIds, sink.Result{Status: sink.Delivered}
}

// routed adds the header with which Google's front ends route a request.
func routed(ctx context.Context, field, resource string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "x-goog-request-params", field+"="+url.QueryEscape(resource))
}
