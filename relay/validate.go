package relay

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// minValidationDelay prevents a busy loop between the worker and the store.
const minValidationDelay = 100 * time.Millisecond

// refuse records an error of Destination.Validate. It counts no attempt.
func (w *worker) refuse(k *activeClaim, i int, err error) {
	w.passed++
	var temporary interface{ RetryAfter() time.Duration }
	if errors.As(err, &temporary) {
		w.resolver.deferRecord(k, i, max(temporary.RetryAfter(), minValidationDelay), sink.ClassSchema, err)
		return
	}
	w.resolver.fail(k, i, sink.ClassSchema, err)
}
