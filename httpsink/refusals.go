package httpsink

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/sink"
)

// refusals tells whether a host refuses all events or a single one.
type refusals struct {
	throttled refusal.Tracker // 429 and 503, by URL
	denied    refusal.Tracker // 401, 403 and 407, for the whole host
}

// reclassify makes the throttling of one event use attempts while the host accepts others. If the
// only host denies access to every event, it makes that an outage. With several hosts it does
// not, because the relay's breaker would then delay the others.
func (f *refusals) reclassify(r sink.Result, row, url string, began time.Time, onlyHost func() bool) sink.Result {
	switch {
	case r.Status == sink.Unknown, r.Status == sink.NotSent: // no response
	case r.Class == sink.ClassThrottled:
		if f.throttled.Refused(refusal.Refusal{Row: row, Group: url, Result: r, Allowance: refusal.Allowance(r.Class)}).Counts {
			return refusal.Counted(r)
		}
	case r.Class == sink.ClassAuth && !errors.Is(r.Err, errForbidden):
		if f.denied.Refused(refusal.Refusal{Row: row, Result: r}).Outage && onlyHost() {
			r.Status = sink.NotSent
		}
	default:
		success := r.Status == sink.Delivered
		f.throttled.Responded(refusal.Response{Row: row, Group: url, Began: began, Success: success})
		f.denied.Responded(refusal.Response{Row: row, Began: began, Success: success})
	}
	return r
}

// hasOneHost reports whether the rules and the messages so far all name the same host.
func (s *Sink) hasOneHost() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.several && len(s.hosts) == 1
}
