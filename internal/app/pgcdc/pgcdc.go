// Package pgcdc copies inserts and logical decoding messages from the PostgreSQL
// write-ahead log into the native outbox. See internal/capture/README.md.
package pgcdc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	defaultTimeout = 30 * time.Second
	// ioTimeout bounds each statement, and the silence on a replication connection.
	ioTimeout = 2 * time.Minute
)

// Config configures Run.
type Config struct {
	// DB must use the pgx driver. Required.
	DB capture.DB
	// Spec must match what capture.Admin installed. Required.
	Spec capture.Spec
	// Owner is the relay's name in the status.
	Owner string
	// Interval separates idle checkpoints, confirmations and attempts to take over. Default: 1 s.
	Interval time.Duration
	// Timeout is when the server takes the slot from a relay that does not respond. Default: 30 s.
	Timeout time.Duration
	// Captured is called after each commit with the number of events, and how many of them were unmappable.
	Captured func(events, unmappable int)
	// Logger defaults to slog.Default().
	Logger *slog.Logger
}

// Run captures until ctx ends. While another relay holds the slot, it stands by.
// It logs errors and retries, so that it resumes by itself after a repair.
func Run(ctx context.Context, c Config) {
	c.Interval, c.Timeout = cmp.Or(c.Interval, time.Second), cmp.Or(c.Timeout, defaultTimeout)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	var lastError string
	var loggedAt time.Time
	for again := true; again; again = ctxtime.Sleep(ctx, c.Interval) {
		err := captureIfFree(ctx, c)
		if err == nil || ctx.Err() != nil || sqldb.SQLState(err) == codeInUse {
			continue
		}
		if err.Error() != lastError || time.Since(loggedAt) > time.Minute {
			lastError, loggedAt = err.Error(), time.Now()
			c.Logger.Error("cannot capture; events that were already captured are still delivered", "error", err, "hint", outrider.Hint(err))
		}
	}
}

func captureIfFree(ctx context.Context, c Config) error {
	setup, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	status, err := c.checkIntact(setup)
	// Saved even with a mismatch, so that commands report it and the new name of a column is known.
	if (err == nil || errors.Is(err, capture.ErrMismatch)) && !status.Slot.Active {
		err = cmp.Or(err, CheckPrivileges(setup, c.DB), c.DB.SaveOrigin(setup, status))
	}
	if err != nil || status.Slot.Active {
		return err
	}
	s := &session{Config: c, state: status.State}
	defer s.close(ctx)
	if err := s.open(setup, status); err != nil {
		return err
	}
	c.Logger.Info("capturing", "table", s.state.Table, "slot", s.state.Object)
	return s.run(ctx)
}

// checkIntact returns an error if capture must stop. It records a loss, so that a repair by hand cannot hide the gap.
func (c Config) checkIntact(ctx context.Context) (*capture.Status, error) {
	status, err := c.DB.Verify(ctx, capture.Scope{Mapping: &c.Spec.Mapping, SkipEvents: true})
	if err != nil {
		return nil, err
	}
	if err := status.CheckSpec(c.Spec); err != nil { // the mapping may be that of another table
		return status, err
	}
	if err = c.DB.RecordLoss(ctx, status); status != nil && status.Continues {
		return status, err
	}
	return status, errors.Join(status.Err(), err)
}
