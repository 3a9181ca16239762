package httpsink

import (
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/hostload"
)

// pacingGap is the time without a deferral after which a host no longer counts as paced. It exceeds the default retry delays.
const pacingGap = time.Minute

// pacing counts the messages that a host's rate has deferred since the last pacingGap.
type pacing struct {
	mu    sync.Mutex
	count int
	last  time.Time
}

// add adds n deferrals, and returns the count.
func (p *pacing) add(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.last) > pacingGap {
		p.count = 0
	}
	if n > 0 {
		p.count, p.last = p.count+n, time.Now()
	}
	return p.count
}

// HostLoad reports to the relay which of several hosts has a backlog. It is not for other callers.
func (s *Sink) HostLoad() (load hostload.Load) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.several && len(s.hosts) < 2 {
		return load
	}
	var busiest string
	var mostDeferred, mostRequests, allRequests int
	for name, h := range s.hosts {
		if n := h.paced.add(0); n > mostDeferred {
			load.Paced, mostDeferred = name, n
		}
		n := int(h.requests.Load())
		if allRequests += n; n > mostRequests {
			busiest, mostRequests = name, n
		}
	}
	if 2*mostRequests <= allRequests {
		return load
	}
	switch load.Busiest = busiest; {
	case 10*mostRequests >= 9*s.cfg.MaxInFlight: // a request that has ended is not replaced at once
		load.Setting, load.Limit = "max_in_flight", s.cfg.MaxInFlight
	case mostRequests > s.cfg.MaxPerHost:
		load.Setting, load.Limit = "max_per_host", s.cfg.MaxPerHost
	}
	return load
}

var _ hostload.Reporter = (*Sink)(nil)
