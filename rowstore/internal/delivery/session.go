package delivery

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// session is the membership of one relay. It and its leases last while its row in {relays} is renewed.
type session struct {
	svc       *Service
	o         *state.Outbox
	params    store.JoinParams
	relay     int64          // a random number that identifies the relay
	term      *dbserver.Term // in which it joined
	payloads  tablecheck.UnmappedPayloads
	heartbeat *heartbeat
	leases    storekit.Registry[lease]

	// acquiring serializes Acquire. One call would otherwise take over a lease that another has
	// acquired but not yet registered.
	acquiring    sync.Mutex
	closed       atomic.Bool // by Leave or Kill
	loseResponse atomic.Bool
}

var _ store.Merger = (*session)(nil)

var errClosed = errors.New("rowstore: the session is closed")

// register records the destination and the relay.
func (s *session) register(ctx context.Context) error {
	err := s.o.DB.Write(ctx, func(t *state.Tx) error {
		for _, d := range s.params.Destinations {
			if _, err := s.o.Sources.Register(t, d); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		_, _, err = s.heartbeat.renew(ctx)
	}
	return err
}

// Renew implements store.Session. Most calls only read.
func (s *session) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	if s.closed.Load() {
		return store.Renewal{}, errClosed
	}
	r, epochs, err := s.heartbeat.renew(ctx)
	if err != nil {
		return store.Renewal{}, fmt.Errorf("rowstore: renew: %w", s.o.DB.Explain(err))
	}
	r.Lost = s.leases.DropLost(leases, epochs)
	return r, nil
}

const leaveTimeout = 10 * time.Second

// Leave implements store.Session. Other relays can take over its remaining leases at once, and
// recover them as after a crash.
func (s *session) Leave(ctx context.Context) error {
	if s.closed.Swap(true) {
		return nil
	}
	defer s.heartbeat.disconnect()
	ctx, cancel := context.WithTimeout(connpool.As(ctx, connpool.Renewal), leaveTimeout)
	defer cancel()
	err := s.o.Background.Write(ctx, func(t *state.Tx) error {
		_, err := t.Exec(`delete from {relays} where relay = ?`, s.relay)
		if err == nil && s.term.Ended() { // a change of the server must not count as a crash against the events in flight
			_, err = t.Exec(`update {leases} set owner = null, epoch = epoch + 1 where source = ? and owner = ?`, s.o.Source, s.relay)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("rowstore: leave: %w", err)
	}
	if p := s.o.Relays.Presence; p != nil {
		p.Forget(s.relay)
	}
	return nil
}

// Kill ends the session's connection without Leave, as a crash does. It is for tests, including
// those of other packages.
func (s *session) Kill() {
	s.closed.Store(true)
	s.heartbeat.disconnect()
}

// LoseAnswer makes the next successful write report an ambiguous commit. It is for tests, including
// those of other packages.
func (s *session) LoseAnswer(lose bool) { s.loseResponse.Store(lose) }

// injectedError returns the error that LoseAnswer has requested, once.
func (s *session) injectedError() error {
	if s.loseResponse.CompareAndSwap(true, false) {
		return fmt.Errorf("%w: the response was lost", storekit.ErrAmbiguous)
	}
	return nil
}
