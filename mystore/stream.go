package mystore

import (
	"cmp"
	"context"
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
	_ store.SQLStore   = (*Stream)(nil)
	_ store.Watcher    = (*Stream)(nil)
	_ store.Maintainer = (*Stream)(nil)
)

// OpenStream connects to a database that has the stream layout; see migrate.Positions. The user of
// a relay needs the PROCESS privilege.
func OpenStream(ctx context.Context, cfg Config) (_ *Stream, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	pool, err := connect(ctx, cfg)
	if err != nil {
		return nil, err
	}
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions} {
		if err := check(ctx, pool, set); err != nil {
			return nil, errors.Join(err, pool.Close())
		}
	}
	outbox := mystream.New(mystream.Config{
		Pool: pool, Errors: mylogin.Errors{}, Pipeline: mylogin.Pipeline, Send: mylogin.SendAll,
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
