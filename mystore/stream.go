package mystore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
	"github.com/outrider-dev/outrider/internal/stream/mystream"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// Stream is an outbox with the stream layout. It serves any number of destinations, and never
// updates an event to deliver it. Its methods may be called from any goroutine.
type Stream struct {
	outbox *mystream.Outbox
	engine *logstore.Store
}

var (
	_ store.Store      = (*Stream)(nil)
	_ store.Watcher    = (*Stream)(nil)
	_ store.Maintainer = (*Stream)(nil)
)

// abandonedAfter is the time after which the server closes a silent connection that may be in a
// transaction. A frozen process therefore cannot keep its locks on the leases.
const abandonedAfter = time.Minute

// OpenStream connects to a database that has the stream layout; see migrate.Positions. The user of
// a relay needs the PROCESS privilege.
//
// Half of Config.MaxConns is for transactions and half for queries, but at least one for each. The
// sequencer, each relay's lock and renewals use further connections.
func OpenStream(ctx context.Context, cfg Config) (_ *Stream, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	var pools []*sql.DB
	defer func() {
		for i := 0; err != nil && i < len(pools); i++ {
			err = errors.Join(err, pools[i].Close())
		}
	}()
	for _, p := range []struct {
		conns       int
		idleTimeout time.Duration
	}{{(cfg.MaxConns + 1) / 2, 0}, {max(1, cfg.MaxConns/2), abandonedAfter}, {0, 0}} {
		pool, err := mylogin.OpenPool(cfg.DSN, cfg.DSNSource, p.conns, p.idleTimeout)
		if err != nil {
			return nil, err
		}
		pools = append(pools, pool)
	}
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions} {
		if err := check(ctx, pools[0], set); err != nil {
			return nil, err
		}
	}
	outbox := mystream.New(mystream.Config{
		Readers: pools[0], Writers: pools[1], Control: pools[2], Errors: mylogin.Errors{}, Pipeline: mylogin.Pipeline, Send: mylogin.SendAll,
		BusyPoll: cmp.Or(cfg.BusyPoll, 2*time.Millisecond), IdlePoll: cmp.Or(cfg.IdlePoll, 50*time.Millisecond),
		Logger: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	})
	return &Stream{outbox, outbox.Engine}, nil
}

// Capabilities implements store.Store.
func (s *Stream) Capabilities() store.Capabilities {
	return store.Capabilities{FanOut: true, Sequences: true, LiveTakeOver: true}
}

// Join implements store.Store.
func (s *Stream) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	return s.engine.Join(ctx, p)
}

// Watch implements store.Watcher. It polls at an interval that follows the arrival rate, between
// Config.BusyPoll and Config.IdlePoll.
func (s *Stream) Watch(ctx context.Context, notify func()) error { return s.outbox.Watch(ctx, notify) }

// Maintain implements store.Maintainer. It checks the server and the row IDs, and removes the
// delivery records of deleted events.
func (s *Stream) Maintain(ctx context.Context) error { return s.outbox.Maintain(ctx) }

// Close implements store.Store.
func (s *Stream) Close() error { return s.outbox.Close() }
