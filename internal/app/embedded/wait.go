package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// databaseWait is shorter than the 30 seconds after which Gunicorn kills a worker that has not started.
	databaseWait = 25 * time.Second
	// backgroundAfter is how long a server that does not respond delays a background start.
	backgroundAfter = 5 * time.Second

	databaseRetry  = 500 * time.Millisecond
	outageReminder = time.Minute
)

// errStopped reports that the parent has stopped a child that was waiting. It is no failure.
var errStopped = errors.New("stopped while waiting for the database")

// repeatAfterOutage calls start again if it has failed because a database has become unavailable.
func (c *child) repeatAfterOutage(ctx context.Context, start func() error) error {
	for {
		startErr := start()
		if startErr == nil || ctx.Err() != nil {
			return startErr
		}
		if waited, err := c.awaitDatabase(ctx); err != nil {
			return err
		} else if !waited {
			return startErr
		}
	}
}

// awaitDatabase returns once the server of each source responds, even with a refusal, which a later step reports.
// It fails at c.waitUntil, except in a background start. Only the modes run and wait use it.
func (c *child) awaitDatabase(ctx context.Context) (waited bool, err error) {
	if c.settings.Mode != modeRun && c.settings.Mode != modeWait {
		return false, nil
	}
	ctx, cancel := c.input.untilEnd(ctx)
	defer cancel()
	background := c.settings.BackgroundStart || c.config.InboxOnly() // a consumer works without the cleanup of its inbox
	limit := max(time.Until(c.waitUntil), 2*databaseRetry)           // a late call still gets time for one connection
	if background {
		limit = backgroundAfter
	}
	limited, cancelLimit := context.WithTimeout(ctx, limit)
	defer cancelLimit()
	outage := c.findOutage(limited)
	switch {
	case outage == nil: // even after a stop, which must not hide an invalid setting
		return false, nil
	case ctx.Err() != nil:
		return true, errStopped
	case background:
		c.awaitInBackground(ctx, outage)
	default:
		err = c.awaitBriefly(limited, outage)
	}
	if ctx.Err() != nil {
		return true, errStopped
	}
	if err == nil {
		c.log.Info("the database is available")
	}
	return true, err
}

// awaitBriefly fails if the outage lasts until the end of ctx.
func (c *child) awaitBriefly(ctx context.Context, outage error) error {
	c.log.Warn("waiting for the database", "limit", databaseWait, "error", outage, "hint", outrider.Hint(outage))
	for ctxtime.Sleep(ctx, databaseRetry) {
		latest := c.findOutage(ctx)
		if latest == nil {
			return nil
		}
		if ctx.Err() == nil { // otherwise it only reports the deadline
			outage = latest
		}
	}
	return fmt.Errorf("the database was unavailable for %s (to start without it, enable %s): %w",
		databaseWait, c.settings.advice("outrider.embedded.background-start", c.settings.option("background_start")), outage)
}

// awaitInBackground lets the parent start, and returns at the end of the outage or of ctx.
func (c *child) awaitInBackground(ctx context.Context, outage error) {
	level, nextLog := slog.LevelWarn, time.Now()
	for ; outage != nil && ctx.Err() == nil; outage = c.findOutage(ctx) {
		if !time.Now().Before(nextLog) {
			c.log.Log(ctx, level, "nothing is delivered until the database is available", "error", outage, "hint", outrider.Hint(outage))
			level, nextLog = slog.LevelError, time.Now().Add(outageReminder)
		}
		c.reportReady(c.stopLimit())
		ctxtime.Sleep(ctx, databaseRetry)
	}
}

// findOutage returns the error of the first source whose server is unavailable.
func (c *child) findOutage(ctx context.Context) error {
	for _, source := range c.config.Sources {
		if err := drivers.CheckAvailable(ctx, source); err != nil {
			return err
		}
	}
	return nil
}
