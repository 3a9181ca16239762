// Package fanout publishes a batch for a sink that sends one message per request.
package fanout

import (
	"context"

	"github.com/outrider-dev/outrider/sink"
)

// Publish calls send for up to limit messages at once, and for those of one key in order. It reports each
// result. After ctx has ended, the messages that have not started are NotSent with the error stopped.
// send gets the index of a message, and must return soon after the end of ctx.
func Publish(ctx context.Context, b sink.Batch, limit int, stopped error, send func(i int) sink.Result) {
	type done struct {
		i int
		r sink.Result
	}
	q := sink.NewQueue(b)
	results := make(chan done, limit)
	inFlight := 0
	for q.Left() > 0 {
		for inFlight < limit && ctx.Err() == nil {
			i, ok := q.NextToSend()
			if !ok {
				break
			}
			inFlight++
			go func() { results <- done{i, send(i)} }()
		}
		if inFlight > 0 {
			result := <-results
			inFlight--
			q.Done(result.i, result.r)
		}
		if ctx.Err() != nil {
			q.Stop(sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: stopped})
		}
	}
}
