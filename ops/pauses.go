package ops

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// Pauses pauses and resumes destinations in all relays that call FollowPauses, as
// the daemon does.
type Pauses struct {
	cfg   ServiceConfig
	db    *opsdb.DB
	audit *AuditLog
}

// PauseRequest names a destination to pause or resume.
type PauseRequest struct {
	Destination string `json:"destination"`
	Reason      string `json:"reason,omitempty"`
}

// PauseResult is the state of a destination after a PauseRequest.
type PauseResult struct {
	Destination string `json:"destination"`
	Paused      bool   `json:"paused"`
	// Changed is false if the destination was already in that state.
	Changed bool `json:"changed"`
}

// DestinationPause describes a paused destination.
type DestinationPause struct {
	Destination string    `json:"destination"`
	By          string    `json:"by"`
	Reason      string    `json:"reason,omitempty"`
	At          time.Time `json:"at"`
}

// PausedDestinations lists the paused destinations by name.
func (p *Pauses) PausedDestinations(ctx context.Context) ([]DestinationPause, error) {
	rows, err := p.db.Pauses(ctx, p.cfg.Table)
	if err != nil {
		return nil, fmt.Errorf("list paused destinations: %w", err)
	}
	return convertAll(rows, func(r opsdb.PauseRow) DestinationPause { return DestinationPause(r) }), nil
}

// PauseDestination stops delivery until ResumeDestination is called. Events
// accumulate and use no attempts.
func (p *Pauses) PauseDestination(ctx context.Context, by Actor, r PauseRequest) (PauseResult, error) {
	changed, err := p.change(ctx, by, "destination.pause", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		return p.db.InsertPause(ctx, tx, p.cfg.Table, opsdb.PauseRow{Destination: r.Destination, By: by.Name, Reason: r.Reason})
	})
	return PauseResult{Destination: r.Destination, Paused: true, Changed: changed}, err
}

// ResumeDestination ends a pause.
func (p *Pauses) ResumeDestination(ctx context.Context, by Actor, r PauseRequest) (PauseResult, error) {
	changed, err := p.change(ctx, by, "destination.resume", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		return p.db.DeletePause(ctx, tx, p.cfg.Table, r.Destination)
	})
	return PauseResult{Destination: r.Destination, Changed: changed}, err
}

// change validates a request, and commits write together with its audit entry.
func (p *Pauses) change(ctx context.Context, by Actor, action string, r PauseRequest, write func(context.Context, *sql.Tx) (bool, error)) (changed bool, err error) {
	if err := checkRequester(by, r.Reason); err != nil {
		return false, err
	}
	if err := p.audit.Ready(ctx); err != nil {
		return false, err
	}
	if err := p.requireDestination(ctx, r.Destination); err != nil {
		return false, err
	}
	err = p.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
		if changed, err = write(ctx, tx); err != nil || !changed {
			return err
		}
		return p.audit.Append(ctx, tx, by, AuditRecord{Action: action, Outcome: "done", Destination: r.Destination, Reason: r.Reason})
	})
	return changed, err
}

// requireDestination accepts a destination that is registered, or that was retired while paused.
func (p *Pauses) requireDestination(ctx context.Context, name string) error {
	known, err := pausedNames(ctx, p.db, p.cfg.Table)
	inspector, ok := p.cfg.Store.(store.Inspector)
	if err != nil || !ok || slices.Contains(known, name) || slices.Contains(p.cfg.Workers, name) {
		return err
	}
	status, err := inspector.Status(ctx)
	if err != nil {
		return err
	}
	known = convertAll(status.Destinations, func(d store.DestinationStatus) string { return d.Name })
	if slices.Contains(known, name) {
		return nil
	}
	hint := "a relay registers a destination when it first starts"
	if len(known) > 0 {
		hint = "available destinations: " + strings.Join(known, ", ")
	}
	return outrider.WithHint(errorf(ErrNotFound, "destination %q not found", name), hint)
}

func pausedNames(ctx context.Context, db *opsdb.DB, table string) ([]string, error) {
	rows, err := db.Pauses(ctx, table)
	return convertAll(rows, func(r opsdb.PauseRow) string { return r.Destination }), err
}

// pausePoll is how often FollowPauses reads the paused destinations.
const pausePoll = time.Second

// FollowPauses passes the paused destinations to apply, normally relay.Relay.SetPaused:
// once before it returns, and then every second until stop is called or ctx ends. Call
// it before the relay runs. If a read fails, it logs the error and changes nothing.
func (p *Pauses) FollowPauses(ctx context.Context, apply func(destinations []string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	failing := false
	read := func() {
		names, err := pausedNames(ctx, p.db, p.cfg.Table)
		if err == nil {
			apply(names)
		} else if !failing && ctx.Err() == nil {
			p.cfg.Logger.Warn("cannot read paused destinations; pause and resume have no effect until this is fixed", "error", err)
		}
		failing = err != nil
	}
	read()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pausePoll):
				read()
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
