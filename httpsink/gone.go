package httpsink

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/sink"
)

const (
	// forgetGone is how long a response with status 410 suspends the requests to its URL.
	forgetGone = time.Hour
	// maxGoneRows bounds the rows that are remembered for a URL. Further ones are sent.
	maxGoneRows = 10_000
	// replayHeader is set on events that a bulk operation has released.
	replayHeader = "replay_id"
)

var errGone = errors.New(cause.HTTPStatus + "410 Gone for an earlier event, so this one was not sent")

// goneURLs suspends the requests to URLs that have returned 410. An event that an operator sends
// again is exempt, and its delivery ends the suspension.
type goneURLs struct {
	mu   sync.Mutex
	urls map[string]suspension
}

type suspension struct {
	until time.Time
	// failed has the rows that were rejected. Only an operator can make the relay send one again.
	failed map[string]bool
}

// rejects reports whether a message must fail without a request.
func (g *goneURLs) rejects(url string, m *sink.Message, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.urls[url]
	if !now.Before(s.until) || s.failed[m.Row] || m.Headers[replayHeader] != "" || len(s.failed) >= maxGoneRows {
		return false
	}
	s.failed[m.Row] = true
	return true
}

// record takes the result of a request. Only status 410 is rejected as no_target.
func (g *goneURLs) record(url, row string, r sink.Result, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case r.Status == sink.Delivered:
		delete(g.urls, url)
	case r.Status == sink.Reject && r.Class == sink.ClassNoTarget:
		maps.DeleteFunc(g.urls, func(_ string, s suspension) bool { return !now.Before(s.until) })
		failed := g.urls[url].failed
		if failed == nil {
			failed = map[string]bool{}
		}
		if len(failed) < maxGoneRows {
			failed[row] = true
		}
		g.urls[url] = suspension{now.Add(forgetGone), failed}
	}
}
