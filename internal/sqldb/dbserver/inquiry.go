package dbserver

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// inquireAfter is the wait for one response after which the server is asked about the statement.
	inquireAfter = 10 * time.Second
	// inquiryInterval separates the inquiries about one connection, and limits each of them.
	inquiryInterval = 20 * time.Second
)

// errLost replaces the error of a connection that was closed after an Inquiry.
var errLost = outrider.WithHint(fmt.Errorf("%w on one connection", ErrUnresponsive),
	"check the proxies and firewalls between Outrider and the server; the connection is replaced automatically")

// An Inquiry opens a new connection, and reports whether the server may still be running the statement of
// another one.
type Inquiry func(context.Context) (running bool, err error)

// SetInquiry lets the Tracker close the connection if it stops responding while the server works.
func (l *Link) SetInquiry(f Inquiry) {
	l.tracker.mu.Lock()
	defer l.tracker.mu.Unlock()
	l.inquiry = f
}

// startInquiry asks about a connection that has long been waiting for a response, unless an inquiry
// is running. The caller holds mu.
func (t *Tracker) startInquiry() {
	if t.inquiring {
		return
	}
	for l := range t.links {
		if began := l.readingSince(); began != 0 && l.inquiry != nil && l.admitted() &&
			t.since(began) >= ctxtime.Limit(inquireAfter) && t.since(l.inquired) >= inquiryInterval {
			t.inquiring, l.inquired = true, t.clock()
			go t.inquire(l, l.inquiry, began)
			return
		}
	}
}

func (t *Tracker) inquire(l *Link, inquiry Inquiry, began int64) {
	ctx, cancel := context.WithTimeout(l.ctx, inquiryInterval)
	defer cancel()
	running, err := inquiry(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inquiring = false; err == nil && !running && l.readingSince() == began {
		t.retire(l, errLost)
		t.Expire() // so that the idle connections do not each hang in turn
	}
}

// readingSince returns the start of the wait for a response, or 0. The caller holds tracker.mu.
func (l *Link) readingSince() int64 {
	for s := range l.sockets {
		if s.writing.Load() == 0 { // a driver can read during a slow write
			return s.reading.Load()
		}
	}
	return 0
}
