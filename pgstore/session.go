package pgstore

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// session implements store.Session for one relay.
type session struct {
	member
	log       *eventLog
	acquiring sync.Mutex // held by Acquire, until its leases are registered
	previewed string     // the snapshot of the previous preview; empty before the first
}

var (
	_ store.Merger  = (*session)(nil)
	_ store.Sweeper = (*session)(nil)
)

// Join implements store.Store.
func (s *Store) Join(ctx context.Context, p store.JoinParams) (_ store.Session, err error) {
	defer s.explain(&err)
	if p.TTL <= 0 || p.Grace <= 0 {
		return nil, errors.New("pgstore: JoinParams.TTL and Grace are required")
	}
	if s.cfg.Inspect {
		return nil, errors.New("pgstore: a relay cannot join a store opened with Config.Inspect")
	}
	if err := s.checkJoin(ctx, true); err != nil {
		return nil, err
	}
	s.joined.Store(true)
	if err := s.log.checkPartitions(ctx); err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	if err := s.deliveryLog.Check(ctx, overrideConn(s.pool)); err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	ses := &session{member: member{db: s.database, params: p}, log: s.log}
	if !p.Again {
		for _, d := range p.Destinations {
			if err := s.addDestination(ctx, d); err != nil {
				return nil, err
			}
		}
	}
	ses.connMu.Lock()
	defer ses.connMu.Unlock()
	if err := ses.connect(ctx); err != nil {
		return nil, err
	}
	return ses, nil
}

// CheckJoin returns the error with which Join would refuse the database. It writes nothing.
func (s *Store) CheckJoin(ctx context.Context, _ []string) error { return s.checkJoin(ctx, false) }

// checkJoin passes record to checkSource.
func (s *Store) checkJoin(ctx context.Context, record bool) error {
	if err := s.checkSchema(ctx); err != nil {
		return err
	}
	if err := s.view().checkLocal(ctx); err != nil {
		return err
	}
	if err := s.view().checkDurable(ctx); err != nil {
		return err
	}
	return s.view().checkSource(ctx, record)
}

// checkSchema verifies the version of the tables, and the trigger of the doorbell.
func (db *database) checkSchema(ctx context.Context) error {
	conns := db.shared.Client(connpool.Delivery, db.usage().Session()).OpenDB()
	defer conns.Close()
	if err := migrate.Check(ctx, conns, migrate.Options{Dialect: outrider.Postgres, Schema: db.cfg.Schema}); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if !db.cfg.Doorbell {
		return nil
	}
	var exists bool
	if err := db.pool.QueryRow(ctx, `select to_regclass('outbox_doorbell') is not null`).Scan(&exists); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	if !exists {
		return outrider.WithHint(errors.New("pgstore: the doorbell (LISTEN/NOTIFY wake-up) is enabled, but its trigger is missing"),
			"create it with: outrider migrate doorbell on --db DSN")
	}
	return nil
}

// addDestination creates the first lease of a new destination.
func (db *database) addDestination(ctx context.Context, d store.Destination) error {
	return db.inTx(ctx, func(tx pgx.Tx) error {
		if err := lockDestination(ctx, tx, d.Name); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `select pg_advisory_xact_lock_shared(`+retentionLock+`)
			where not exists (select from outbox_leases where destination = $1)`, d.Name); err != nil {
			return Explain(fmt.Errorf("pgstore: register destination %q: %w", d.Name, err))
		}
		base, hi := `'3:3:'::pg_snapshot`, `0`
		if d.FromNow {
			base, hi = `pg_current_snapshot()`, `coalesce((select max(id) from outbox_events), 0)`
		}
		tag, err := tx.Exec(ctx, `
			insert into outbox_leases (destination, lanes, base, hi)
			select $1, -1, `+base+`, `+hi+`
			where not exists (select from outbox_leases where destination = $1)`, d.Name)
		if err != nil {
			return Explain(fmt.Errorf("pgstore: register destination %q: %w", d.Name, err))
		}
		if tag.RowsAffected() > 0 && d.FromNow {
			if _, err := tx.Exec(ctx, recordStartSQL, d.Name); err != nil {
				return Explain(fmt.Errorf("pgstore: record the start of destination %q: %w", d.Name, err))
			}
		}
		return nil
	})
}
