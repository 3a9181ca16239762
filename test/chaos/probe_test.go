//go:build linux

package chaos_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"syscall"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// point is a moment in the life of a batch.
type point string

const (
	pointStarted  point = "started"  // its start is committed, nothing is sent
	pointHanded   point = "handed"   // it is on its way to the broker
	pointAcked    point = "acked"    // the broker has confirmed its first message
	pointReported point = "reported" // all of it is answered
	pointSettling point = "settling" // its outcomes are about to be committed
	pointSettled  point = "settled"  // they are committed
	pointRandom   point = "random"   // any
)

// points that a relay is made to die at.
var points = []point{pointStarted, pointHanded, pointAcked, pointReported, pointSettling, pointSettled, pointRandom}

// probe stands between the relay and its store and sink. It counts what is in
// hand, and kills or stops its own process at a point.
type probe struct {
	gauges *gauges
	stored *slog.Logger // receives the errors that are stored with events

	mu     sync.Mutex
	claims map[*store.Claim]bool // started and not wholly settled
	sent   map[addressed]bool    // events that the broker may have
	point  point
	signal syscall.Signal
	left   int
}

// addressed identifies an event at one destination.
type addressed struct{ destination, id string }

func newProbe(g *gauges) *probe {
	return &probe{gauges: g, stored: slog.New(slog.DiscardHandler), claims: map[*store.Claim]bool{}, sent: map[addressed]bool{}}
}

// arm has the signal sent when the point is reached for the nth time.
func (p *probe) arm(sig syscall.Signal, at point, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.point, p.signal, p.left = at, sig, n
}

// at is called at each point. Nothing behind it happens in a process that it
// kills: the mutex is kept.
func (p *probe) at(here point) {
	p.mu.Lock()
	if p.point != here {
		p.mu.Unlock()
		return
	}
	if p.left--; p.left > 0 {
		p.mu.Unlock()
		return
	}
	p.point = ""
	if err := syscall.Kill(os.Getpid(), p.signal); err != nil {
		panic(err)
	}
	if p.signal == syscall.SIGKILL {
		select {}
	}
	p.mu.Unlock()
}

// starting counts claims whose start is about to be committed, once each.
func (p *probe) starting(claims []*store.Claim) (change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range claims {
		if !p.claims[c] {
			p.claims[c] = true
			change += len(c.Records)
		}
	}
	p.gauges.InHand.Add(int64(change))
	return change
}

// settled counts what is in hand no more. What goes back although the broker
// may have it will be there twice: it had no clear end, or it was sent behind a
// slow message of its key.
func (p *probe) settled(settlements []store.Settlement) (change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for _, s := range settlements {
		for i, o := range s.Outcomes {
			if o.Message != "" {
				p.stored.Info("stored", "destination", s.Claim.Lease.Destination, "class", o.Class, "attempts", o.Attempts, "error", o.Message)
			}
			if o.State == store.Unchanged || o.State == store.InHand {
				continue
			}
			n--
			id := addressed{s.Claim.Lease.Destination, s.Claim.Records[i].ID}
			if p.sent[id] && o.State != store.Published {
				p.gauges.Again.Add(1)
			}
			delete(p.sent, id)
		}
	}
	p.gauges.InHand.Add(int64(n))
	return n
}

// sending notes what is handed to the sink, and counts what is sent once more
// while it is in hand although the broker may have it.
func (p *probe) sending(destination string, msgs []sink.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range msgs {
		id := addressed{destination, msgs[i].ID}
		if p.sent[id] {
			p.gauges.Again.Add(1)
		}
		p.sent[id] = true
	}
}

// refused notes that the broker does not have an event by this sending.
func (p *probe) refused(id addressed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.sent, id)
}

// nativeStore is what both native streams are.
type nativeStore interface {
	store.Store
	store.Watcher
	store.Maintainer
}

type probedStore struct {
	nativeStore
	probe *probe
}

func (s probedStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	ses, err := s.nativeStore.Join(ctx, p)
	if err != nil {
		return nil, err
	}
	s.probe.gauges.Joined.Store(1)
	return probedSession{ses.(nativeSession), s.probe, &inFlight{byLease: map[leaseTerm]int{}}}, nil
}

type nativeSession interface {
	store.Session
	store.Merger
}

type probedSession struct {
	nativeSession
	probe *probe
	held  *inFlight
}

func (s probedSession) Commit(ctx context.Context, c store.CommitParams) error {
	p := s.probe
	if len(c.Settle) > 0 {
		p.at(pointSettling)
	}
	started := p.starting(c.Start)
	total := s.held.add(c.Lease, started)
	p.gauges.raiseMost(int64(total))
	err := s.nativeSession.Commit(ctx, c)
	switch {
	case errors.Is(err, store.ErrFenced):
		s.held.lose(c.Lease.ID)
		p.gauges.Fenced.Add(1)
		p.gauges.Stale.Add(int64(len(c.Settle)))
	case err == nil:
		settled := p.settled(c.Settle)
		s.held.add(c.Lease, settled)
		if len(c.Settle) > 0 {
			p.at(pointSettled)
		}
		if len(c.Start) > 0 {
			p.at(pointStarted)
		}
	}
	return err
}

func (s probedSession) Claim(ctx context.Context, c store.ClaimParams) (*store.Claim, error) {
	claim, err := s.nativeSession.Claim(ctx, c)
	if errors.Is(err, store.ErrFenced) {
		s.held.lose(c.Lease.ID)
		s.probe.gauges.Fenced.Add(1)
	}
	return claim, err
}

func (s probedSession) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	r, err := s.nativeSession.Renew(ctx, leases)
	s.held.lose(r.Lost...)
	s.probe.gauges.Fenced.Add(int64(len(r.Lost)))
	return r, err
}

type probedSink struct {
	sink.Sink
	probe       *probe
	destination string
}

func (s probedSink) Publish(ctx context.Context, b sink.Batch) {
	p := s.probe
	var first sync.Once
	report, accepted := b.Report, b.Accepted
	b.Report = func(i int, r sink.Result) {
		switch r.Status {
		case sink.Delivered:
			p.gauges.Delivered.Add(1)
			first.Do(func() { p.at(pointAcked) })
		case sink.Unknown:
		default:
			p.refused(addressed{s.destination, b.Messages[i].ID})
		}
		report(i, r)
	}
	if accepted != nil {
		b.Accepted = func() {
			p.at(pointHanded)
			accepted()
		}
	}
	p.sending(s.destination, b.Messages)
	s.Sink.Publish(ctx, b)
	p.at(pointReported)
}
