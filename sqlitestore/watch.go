package sqlitestore

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
)

// Watch implements store.Watcher. It asks for the number by which SQLite tells
// that somebody else has committed, and only then for the last id; on a
// connection that never writes, so that commits of this process count as well.
// The interval follows the arrival rate, between BusyPoll and IdlePoll.
func (s *Stream) Watch(ctx context.Context, notify func()) error {
	c, err := s.aside.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // it was only read from
	version, err := c.PrepareContext(ctx, `pragma data_version`)
	if err != nil {
		return err
	}
	defer version.Close() //nolint:errcheck // as above
	ids, err := c.PrepareContext(ctx, `select coalesce((select seq from sqlite_sequence where name = 'outbox_events'), 0)`)
	if err != nil {
		return err
	}
	defer ids.Close() //nolint:errcheck // as above
	pacer := storekit.NewPollPacer(s.cfg.BusyPoll, s.cfg.IdlePoll)
	var lastVersion, lastID int64
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		v, id := lastVersion, lastID
		err := version.QueryRowContext(ctx).Scan(&v)
		if err == nil && v != lastVersion {
			err = ids.QueryRowContext(ctx).Scan(&id)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			notify() // the next claim reports the error
			timer.Reset(s.cfg.IdlePoll)
			continue
		}
		if id != lastID {
			notify()
		}
		pacer.Observe(time.Now(), id-lastID) //nolint:forbidigo // an interval in this process
		lastVersion, lastID = v, id
		timer.Reset(pacer.Interval())
	}
}
