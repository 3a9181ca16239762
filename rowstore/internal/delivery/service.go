// Package delivery serves relays: it implements their sessions, leases, claims and commits.
// fresh.go does the main job, which is to fill a claim with pending rows.
//
// A table has no position, because any position would miss rows that commit late. Each claim
// therefore reads from the first pending row, and a tracker remembers in memory which rows are
// claimed or must wait. Claims and commits reach event rows through the eventTable interface.
package delivery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// Service is what the relays of one table share. It is safe for concurrent use.
type Service struct {
	o        *state.Outbox
	moved    func() error
	watcher  *watch.Watcher
	table    eventTable
	survey   *tablecheck.Survey
	records  *history.Records
	reuse    *history.Reuse
	requeues *history.Requeues

	// overlapping counts the transactions that may wait for other transactions; see mayOverlap.
	overlapping atomic.Int64
}

// mayOverlap admits a transaction that may wait for others, which need connections to finish. Such
// transactions get half of the pool, and none on SQLite, which has one writer. After a result of
// true, the caller must decrement overlapping.
func (s *Service) mayOverlap() bool {
	if s.o.Kind() == outrider.SQLite {
		return false
	}
	admitted := s.overlapping.Add(1) <= int64(connpool.Capacity(s.o.DB.Pool)/2)
	if !admitted {
		s.overlapping.Add(-1)
	}
	return admitted
}

// New returns the Service of a table. moved is rowstore.Config.Moved, and may be nil.
func New(o *state.Outbox, moved func() error, watcher *watch.Watcher, survey *tablecheck.Survey, records *history.Records, reuse *history.Reuse, requeues *history.Requeues) *Service {
	return &Service{o: o, moved: moved, watcher: watcher, table: mappedTable{o}, survey: survey, records: records, reuse: reuse, requeues: requeues}
}

// Join implements store.Store.
func (s *Service) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	o := s.o
	switch {
	case o.DB.Stateless():
		return nil, fmt.Errorf("rowstore: join: %w", state.ErrInspectOnly)
	case p.TTL <= 0 || p.Grace <= 0:
		return nil, errors.New("rowstore: JoinParams.TTL and Grace are required")
	case len(p.Destinations) > 1:
		return nil, outrider.WithHint(fmt.Errorf("rowstore: this outbox supports only one destination, but %d are configured", len(p.Destinations)),
			"configure one destination; each row has a single delivery status")
	}
	if err := s.checkTable(ctx); err != nil {
		return nil, err
	}
	payloads, err := tablecheck.FindUnmappedPayloads(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("rowstore: join: %w", o.DB.Explain(err))
	}
	ses := &session{svc: s, o: o, params: p, relay: rand.Int64N(1<<62) + 1, payloads: payloads, term: o.DB.Server.Term()}
	ses.heartbeat = &heartbeat{o: o, params: p, relay: ses.relay, moved: s.moved, leases: &ses.leases}
	if err := ses.term.Run(ctx, ses.register); err != nil {
		ses.heartbeat.disconnect()
		return nil, fmt.Errorf("rowstore: join: %w", o.DB.Explain(err))
	}
	return termSession{storekit.TermSession{Term: ses.term, Session: ses, Drop: ses.leases.Drop}, otherMethods{ses}}, nil
}

// CheckJoin returns the error with which Join would refuse the table or a destination. It writes nothing.
func (s *Service) CheckJoin(ctx context.Context, destinations []string) error {
	if err := s.checkTable(ctx); err != nil {
		return err
	}
	return s.o.DB.Write(ctx, func(t *state.Tx) error { return s.o.Sources.CheckRegister(t, destinations) })
}

func (s *Service) checkTable(ctx context.Context) error {
	o := s.o
	if o.TaskOnlyKey() != "" {
		return fmt.Errorf("rowstore: table %s: %s applies only to tasks; remove it for a relay", o.Name, o.TaskOnlyKey())
	}
	if err := o.CheckUse(ctx, o.DB.DB, mapping.Use{Relay: true}); err != nil {
		return fmt.Errorf("rowstore: table %s: %w", o.Name, err)
	}
	if err := tablecheck.MayWrite(ctx, o); err != nil {
		return fmt.Errorf("rowstore: join: %w", err)
	}
	return nil
}

// termSession takes its methods from TermSession, and the remaining ones from the session.
type termSession struct {
	storekit.TermSession
	otherMethods
}

type otherMethods struct{ *session }
