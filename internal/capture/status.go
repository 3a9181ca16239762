package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
)

// Health summarizes a Status.
type Health string

// The values of Health.
const (
	Active     Health = "active"
	Inactive   Health = "inactive"   // no relay reads the slot, which retains WAL
	Lost       Health = "lost"       // a resync is required
	Incomplete Health = "incomplete" // the installation has not finished
)

// Status is the stored State together with the condition of the slot or trigger.
// Its methods accept nil, which means that capture is not installed.
type Status struct {
	State
	Health Health
	// Problem is the reason for Lost.
	Problem string

	// The remaining fields apply to Log.
	Slot          Slot
	CapturedUntil time.Time
	Lag           time.Duration
	LagBytes      int64
}

// Stored returns the stored state.
func (s *Status) Stored() *State {
	if s == nil {
		return nil
	}
	return &s.State
}

// Err returns ErrNotInstalled or ErrLost with a hint, or nil if capture can run.
func (s *Status) Err() error {
	switch {
	case s == nil:
		return outrider.WithHint(ErrNotInstalled, "run: outrider migrate up; if you already did, grant this role SELECT on outbox_capture")
	case s.Health == Incomplete:
		return outrider.WithHint(fmt.Errorf("%w: the existing rows have not been copied", ErrNotInstalled), "unless it is still running, repeat: outrider migrate up")
	case s.Health == Lost:
		return outrider.WithHint(fmt.Errorf("%w: %s", ErrLost, s.Problem), "preview the repair: outrider capture resync")
	}
	return nil
}

// Status returns nil if State does.
func (db DB) Status(ctx context.Context) (*Status, error) {
	state, err := db.State(ctx)
	for err == nil && state != nil {
		s := &Status{State: *state, Health: Active}
		if err := db.inspect(ctx, s); err != nil {
			return nil, fmt.Errorf("inspect capture: %w", err)
		}
		// Slots are not transactional. Compared with an earlier reading of the
		// checkpoint, a healthy slot could appear to be ahead.
		if state, err = db.State(ctx); state != nil && state.Epoch == s.Epoch && state.Object == s.Object {
			s.State = *state
			s.assess()
			return s, nil
		}
	}
	return nil, err
}

func (db DB) inspect(ctx context.Context, s *Status) (err error) {
	if s.Mode == Log {
		if s.Slot, err = db.ReadSlot(ctx, s.Object); err == nil {
			s.Problem, err = db.PublicationProblem(ctx, s.Publication, s.Schema, s.Table)
		}
		return err
	}
	var fires, interrupted bool
	if db.Dialect == outrider.MySQL {
		fires, err = db.mysqlTriggerFires(ctx, &s.State)
	} else {
		fires, interrupted, err = db.inspectPostgresTrigger(ctx, &s.State)
	}
	switch {
	case !fires:
		s.Health, s.Problem = Lost, "trigger "+s.Object+" is missing or disabled"
	case interrupted:
		s.Health, s.Problem = Lost, "trigger "+s.Object+" was disabled and enabled again; only the rows inserted in between are missing"
	}
	return err
}

func (s *Status) assess() {
	if s.Mode != Log {
		return
	}
	if s.incomplete() {
		s.Health, s.Problem = Incomplete, ""
		return
	}
	s.CapturedUntil = time.UnixMicro(s.capturedUntil).UTC()
	s.Lag, s.LagBytes = max(0, s.Slot.readAt.Sub(s.CapturedUntil)), max(0, s.Slot.walEnd-s.LSN)
	s.Problem = cmp.Or(s.Lost, s.Slot.Problem(s.LSN), s.Problem)
	switch {
	case s.Problem != "":
		s.Health = Lost
	case !s.Slot.Active:
		s.Health = Inactive
	}
}

// CheckSpec returns an error if capture is installed, but not as spec describes.
func (s *Status) CheckSpec(spec Spec) error {
	if s == nil {
		return nil
	}
	if err := s.conflict(spec); err != nil || !s.outdated(spec) {
		return err
	}
	return outrider.WithHint(errors.New("the capture trigger has another mapping than the configuration"), "update it: outrider migrate up")
}
