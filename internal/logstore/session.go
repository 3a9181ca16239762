package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// session is one relay's membership in a Stream.
type session struct {
	st *Store
	*member
	leases storekit.Registry[lease]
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
	if err := s.checkSource(ctx); err != nil {
		return nil, err
	}
	if err := s.deliveryLog.Check(ctx, s.readConn); err != nil {
		return nil, err
	}
	if !p.Again {
		for _, d := range p.Destinations {
			if err := s.addDestination(ctx, d); err != nil {
				return nil, err
			}
		}
	}
	m, err := s.members.join(ctx, p)
	if err != nil {
		return nil, err
	}
	return &session{st: s, member: m}, nil
}

// addDestination makes a destination known that is not yet.
func (s *Store) addDestination(ctx context.Context, d store.Destination) error {
	var known bool
	err := s.row(ctx, []any{&known}, `select exists (select 1 from outbox_leases where destination = ?)`, d.Name)
	if err != nil {
		return s.errorf("look up destination %q: %w", d.Name, err)
	}
	if known {
		return nil
	}
	base := `coalesce((select seq from sqlite_sequence where name = 'outbox_events'), 0)`
	if d.FromEarliest {
		base = `0`
	} else {
		var passed int64
		if err := s.row(ctx, []any{&passed}, `select count(*) from (select 1 from outbox_events where id > 0 limit 10000)`); err != nil {
			return s.errorf("register destination %q: %w", d.Name, err)
		}
		store.SayNew(s.cfg.Logger, d.Name, passed)
	}
	err = s.write(ctx, func(t *tx) error {
		_, err := t.exec(`
			insert into outbox_leases (destination, lanes, base)
			select ?1, -1, `+base+`
			where not exists (select 1 from outbox_leases where destination = ?1)`, d.Name)
		if err == nil {
			_, err = t.exec(recordStartSQL, d.Name)
		}
		return err
	})
	if err != nil {
		return s.errorf("register destination %q: %w", d.Name, err)
	}
	return nil
}

// Renew implements store.Session.
func (ses *session) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	return ses.renew(ctx, leases, ses.leases.Drop)
}
