package logstore

import (
	"context"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// session is one relay's membership in a Store.
type session struct {
	*member
	st     *Store
	leases storekit.Registry[lease]
	// acquiring serializes Acquire. Otherwise one call would take the leases that another has
	// committed but not yet registered.
	acquiring sync.Mutex
	// previewed is the position at which the previous preview ended. It is nil before the first.
	previewed *int64
}

var (
	_ store.Merger  = (*session)(nil)
	_ store.Sweeper = (*session)(nil)
)

// Join implements store.Store.
func (s *Store) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	if p.TTL <= 0 || p.Grace <= 0 {
		return nil, s.errorf("JoinParams.TTL and Grace are required")
	}
	if _, err := s.time(ctx); err != nil { // connects, which can begin a new term
		return nil, s.errorf("join: %w", err)
	}
	var ses *session
	term := s.cfg.Server.Term()
	err := term.Run(ctx, func(ctx context.Context) (err error) {
		ses, err = s.join(ctx, p)
		return err
	})
	if err != nil {
		return nil, err
	}
	ses.term = term
	return termSession{storekit.TermSession{Term: term, Session: ses, Drop: ses.leases.Drop}, otherMethods{ses}}, nil
}

// termSession takes its methods from TermSession, and the remaining ones from the session.
type termSession struct {
	storekit.TermSession
	otherMethods
}

type otherMethods struct{ *session }

func (s *Store) join(ctx context.Context, p store.JoinParams) (*session, error) {
	if err := s.checkSource(ctx); err != nil {
		return nil, err
	}
	if log, ok := s.log.(*sequencedLog); ok {
		log.recent.clear() // they may be those of another server
	}
	if err := s.deliveryLog.Check(ctx, s.readConn); err != nil {
		return nil, err
	}
	if err := s.createNumber(ctx, p); err != nil {
		return nil, s.errorf("join: %w", err)
	}
	if !p.Again {
		for _, d := range p.Destinations {
			if err := s.addDestination(ctx, d); err != nil {
				return nil, s.errorf("register destination %q: %w", d.Name, err)
			}
		}
	}
	m, err := s.members.join(ctx, p)
	if err != nil {
		return nil, err
	}
	return &session{st: s, member: m}, nil
}

// addDestination creates the lease of a new destination, and records its start position.
func (db *database) addDestination(ctx context.Context, d store.Destination) error {
	const knownSQL = `select exists (select 1 from {leases} where destination = ?)`
	var known bool
	if err := db.row(ctx, []any{&known}, knownSQL, d.Name); err != nil || known {
		return err
	}
	var start int64
	if d.FromNow {
		var err error
		if start, err = db.log.end(ctx); err != nil {
			return err
		}
	}
	return db.write(ctx, func(t *tx) error {
		if t.dialect.kind == outrider.MySQL { // there may be no lease yet that write could lock
			if err := t.queue(`select count(*) into @outrider_locked from outbox_stream for update`); err != nil {
				return err
			}
		}
		if err := t.row([]any{&known}, knownSQL, d.Name); err != nil || known {
			return err
		}
		err := t.queue(`insert into {leases} (destination, lanes, base, open) values (?, -1, ?, ?)`, d.Name, start, noneUnsettled)
		if err != nil {
			return err
		}
		return t.queue(`
			insert into {journal} (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts, settled_at)
			select -lease, destination, lease, 0, 0, '', 'start', 0, base, 0, 0, '[]', {now} from {leases} where destination = ? and base > 0`, d.Name)
	})
}

// Renew implements store.Session.
func (ses *session) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	r, epochs, err := ses.renew(ctx, leases)
	if err != nil {
		return store.Renewal{}, ses.db.errorf("renew: %w", err)
	}
	for _, l := range leases {
		if epochs[l.ID] != l.Epoch {
			r.Lost = append(r.Lost, l.ID)
			ses.leases.Drop(l)
		}
	}
	return r, nil
}
