package relay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

const (
	waitInterval = time.Second // between measurements, while a worker has claims
	waitWindow   = 8           // intervals over which rates are computed
	waitExpiry   = 3 * waitInterval

	minBusyKey    = 3                      // claimed events of a key that can limit a lease
	slowResponse  = 100 * time.Millisecond // a faster receiver is not blamed unless a limit is reached
	smallClaim    = 100                    // records, below which the size of claims limits any destination
	maxNamedKeys  = 5
	maxNamedBytes = 1000
)

// waitMeter finds out what limits a worker. Other goroutines may call only current.
type waitMeter struct {
	dest   *destination
	claims *claimQueue
	calls  *dispatcher

	stepAt  time.Duration // of the last observation
	sending bool          // a call was open then
	sent    time.Duration // the total time with an open call
	marks   []waitMark
	latest  atomic.Pointer[measuredWait]
}

// waitMark has the totals at one time.
type waitMark struct {
	at, sent            time.Duration
	delivered, failures int64
}

type measuredWait struct {
	Wait
	at time.Duration
}

// current returns the latest measurement, if it is recent and has found something.
func (m *waitMeter) current(now time.Duration) (Wait, bool) {
	w := m.latest.Load()
	if w == nil || w.Kind == "" || now-w.at > waitExpiry {
		return Wait{}, false
	}
	return w.Wait, true
}

// observe must end each step of the worker. It returns when the next measurement is due.
func (m *waitMeter) observe(now time.Duration) (recheckAt time.Duration) {
	if m.sending {
		m.sent += now - m.stepAt
	}
	m.stepAt, m.sending = now, !m.calls.idle()
	if m.claims.empty() {
		return 0
	}
	if n := len(m.marks); n > 0 {
		if last := m.marks[n-1].at; now < last+waitInterval {
			return last + waitInterval
		} else if now > last+waitExpiry {
			m.marks = m.marks[:0]
		}
	}
	mark := waitMark{now, m.sent, int64(m.dest.availability.delivered()), m.calls.listener.failures.Load()}
	if len(m.marks) > 0 {
		m.latest.Store(&measuredWait{m.measure(m.marks[0], mark), now})
	}
	if m.marks = append(m.marks, mark); len(m.marks) > waitWindow {
		m.marks = slices.Delete(m.marks, 0, 1)
	}
	return now + waitInterval
}

// measure returns what the worker has waited for between two marks. Kind is empty if that is unknown.
func (m *waitMeter) measure(from, to waitMark) Wait {
	limits, span, delivered := m.dest.Limits, to.at-from.at, to.delivered-from.delivered
	w := Wait{Latency: m.calls.latency, PerSecond: float64(delivered) / span.Seconds()}
	if age := m.calls.unansweredFor(to.at); age > max(2*w.Latency, waitInterval) {
		w.Latency, w.Unanswered = age, true
	}
	// A higher rate is spread over several hosts.
	if rate := float64(limits.PerSecond); rate > 0 && w.PerSecond >= 0.8*rate && w.PerSecond <= 1.5*rate {
		return limits.rateWait()
	}
	if 10*(to.failures-from.failures) > delivered { // the errors are the cause
		return Wait{}
	}
	load := m.load()
	w.Replays = 2*load.replays > load.records
	sending := 2*(to.sent-from.sent) >= span
	// A concurrency that is exceeded applies to each of several hosts.
	limited := limits.Concurrency > 0 && w.PerSecond*w.Latency.Seconds() <= 2*float64(limits.Concurrency)
	// A small claim has few keys, however many the backlog has.
	full := limited && limits.Concurrency > 1 && len(load.perKey) >= limits.Concurrency &&
		w.PerSecond*w.Latency.Seconds() >= 0.7*float64(limits.Concurrency)
	size := m.dest.claimSize().records

	switch {
	case sending && limits.Linger >= slowResponse && w.Latency <= 2*limits.Linger:
		return Wait{Kind: WaitSetting, Setting: "linger", Value: limits.Linger.String()}
	case sending && w.Unanswered:
		w.Kind = WaitReceiver
	case sending && !full && !m.dest.orderedInFlight && load.longest >= minBusyKey && load.longest*cmp.Or(limits.Concurrency, maxBusyKeys) >= load.records:
		if w.Keys, w.KeyCount = load.busiestKeys(); len(w.Keys) > 0 {
			w.Kind = WaitKey
		}
	case sending && limited && max(load.largest, m.calls.outstanding()) > limits.Concurrency:
		w.Kind, w.Setting, w.Value = WaitSetting, limits.ConcurrencySetting, fmt.Sprint(limits.ConcurrencyValue)
		// A receiver that queues requests answers the first one early. The span can miss one round.
		if busy := span * time.Duration(limits.Concurrency); delivered > 0 && busy/time.Duration(delivered+int64(limits.Concurrency)) > w.Latency {
			w.Latency = busy / time.Duration(delivered)
		}
	case load.backlog && load.largest >= size && size <= max(smallClaim, limits.Concurrency):
		w.Kind, w.Setting, w.Value = WaitSetting, "max_records", fmt.Sprint(size)
		if cfg := &m.dest.relay.cfg; size < cfg.MaxRecords {
			w.Setting, w.Value = "max_records_in_flight", fmt.Sprint(cfg.MaxRecordsInFlight)
		}
	case sending && w.Latency >= slowResponse:
		w.Kind = WaitReceiver
	case load.backlog && delivered > 0 && 2*load.longest <= load.records:
		w.Kind = WaitRelay
	}
	return w
}

func (l Limits) rateWait() Wait {
	return Wait{Kind: WaitSetting, Setting: "max_per_second", Value: fmt.Sprint(l.PerSecond)}
}

// claimedLoad describes the started claims of a worker.
type claimedLoad struct {
	records, replays int
	largest          int // the records of one claim
	longest          int // the records of one key
	perKey           map[string]int
	backlog          bool // the store has more events
}

func (m *waitMeter) load() claimedLoad {
	l := claimedLoad{perKey: map[string]int{}}
	for _, cl := range m.claims.all() {
		if cl.stage < stageStarting {
			continue
		}
		l.records += len(cl.state)
		l.largest, l.backlog = max(l.largest, len(cl.state)), l.backlog || cl.claim.More
		for i := range cl.state {
			rec := cl.record(i)
			if rec.Key != "" {
				l.perKey[rec.Key]++
			}
			if rec.Headers[replayCountHeader] != "" {
				l.replays++
			}
		}
	}
	for _, n := range l.perKey {
		l.longest = max(l.longest, n)
	}
	return l
}

// busiestKeys counts the keys that have at least half as many records as the busiest, and names some.
func (l claimedLoad) busiestKeys() (named []string, count int) {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(l.perKey)), func(key string) bool { return 2*l.perKey[key] < l.longest })
	slices.SortFunc(keys, func(a, b string) int { return cmp.Or(l.perKey[b]-l.perKey[a], cmp.Compare(a, b)) })
	for _, key := range keys {
		if len(named) < maxNamedKeys && len(key) <= maxNamedBytes {
			named = append(named, key)
		}
	}
	return named, len(keys)
}
