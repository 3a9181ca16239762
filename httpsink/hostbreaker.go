package httpsink

import (
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
)

const (
	// After hostFailures consecutive requests without a response, a host gets only trial
	// requests. The pause before each doubles from firstHostPause to hostPause.
	firstHostPause = 250 * time.Millisecond
	hostFailures   = 5
	hostPause      = 5 * time.Second
	// maxFailedRows limits hostBreaker.failed. A full set is cleared.
	maxFailedRows = 20_000
)

var errDown = fmt.Errorf("%d consecutive requests to the host failed; backing off for up to %v", hostFailures, hostPause)

// hostBreaker stops the requests to a host that does not respond, so that its timeouts do not delay
// other hosts. Untried events have their own circuit, which the failures of retries do not open.
// The zero value is closed.
type hostBreaker struct {
	mu        sync.Mutex
	untried   circuit
	retries   circuit
	responses int
	lastError string          // its summary
	failed    map[string]bool // rows that got no response (true), or that the breaker refused (false)

	// The newest event that the breaker refused still counts as untried, so that it gets the next trial.
	newestRow     string
	newestCreated time.Time
}

// circuit counts consecutive failures.
type circuit struct {
	failures int
	trials   int
	trialAt  time.Time
	inTrial  bool
}

func (c *circuit) open() bool { return c.failures >= hostFailures }

func (c *circuit) fail() {
	c.failures++
	if c.failures == hostFailures {
		c.pause()
	}
}

func (c *circuit) pause() {
	c.trialAt = time.Now().Add(backoff.Doubled(firstHostPause, hostPause, c.trials))
	c.trials++
}

// admission is a request that the breaker has allowed.
type admission struct {
	row       string
	circuit   *circuit
	trial     bool
	responses int // hostBreaker.responses when it began
}

// admit returns an error if a message must not be sent. Otherwise the caller must call record.
func (b *hostBreaker) admit(m *sink.Message, probe bool) (admission, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := &b.untried
	sent, known := b.failed[m.Row]
	if known && m.Row != b.newestRow {
		c = &b.retries
	}
	trial := !probe && (b.untried.open() || sent && b.retries.open())
	if trial && (c.inTrial || time.Now().Before(c.trialAt)) {
		if c == &b.untried && !m.CreatedAt.Before(b.newestCreated) {
			b.newestRow, b.newestCreated = m.Row, m.CreatedAt
		}
		b.remember(m.Row, sent)
		return admission{}, fmt.Errorf("%w%s%s", errDown, cause.LastError, b.lastError)
	}
	if m.Row == b.newestRow {
		b.newestRow = ""
	}
	c.inTrial = c.inTrial || trial
	return admission{row: m.Row, circuit: c, trial: trial, responses: b.responses}, nil
}

// record takes the result of a request.
func (b *hostBreaker) record(a admission, r sink.Result) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.trial && a.circuit.inTrial {
		a.circuit.inTrial = false
		a.circuit.pause()
	}
	switch r.Class {
	case sink.ClassStopped:
	case sink.ClassUnreachable, sink.ClassTimeout:
		b.remember(a.row, true)
		if a.responses != b.responses { // the host has responded to others meanwhile
			return
		}
		b.lastError = cause.Summary(fmt.Sprint(r.Err))
		b.retries.fail()
		if a.circuit == &b.untried {
			b.untried.fail()
		}
	default:
		b.responses++
		b.untried, b.retries = circuit{}, circuit{}
		delete(b.failed, a.row)
	}
}

func (b *hostBreaker) remember(row string, sent bool) {
	if b.failed == nil || len(b.failed) >= maxFailedRows {
		b.failed = map[string]bool{}
	}
	if row != "" {
		b.failed[row] = sent
	}
}

// paused reports whether the breaker is open, and has had a failure recently.
func (b *hostBreaker) paused() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(time.Since(b.untried.trialAt), time.Since(b.retries.trialAt)) < hostPause
}
