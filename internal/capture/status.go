package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	Unknown    Health = "unknown"    // this role cannot verify capture
	Failing    Health = "failing"    // the trigger rejects the application's writes
)

// Status is the stored State together with the result of verifying it.
// Its methods accept nil, which means that capture is not installed.
type Status struct {
	State
	Health Health
	// Problem is the reason for Lost or Unknown. With Inactive, it is why no relay can capture.
	Problem string
	// Continues reports that new rows are still captured, although Health is Lost.
	Continues bool
	// NextEvent is the Scope.FromEvent with which a later verification omits no event.
	NextEvent int64
	fix       string
	reused    bool // the loss is that of reused event IDs

	// WriteErr is set, with a hint, if the trigger's user cannot insert events.
	WriteErr error
	// UnverifiedUser is the trigger's user, if this role cannot see whether it has its privileges.
	UnverifiedUser string

	// deniedOwner is the table's owner, if the trigger prevents it from adding partitions.
	deniedOwner string

	// The remaining fields apply to Log.
	Slot          Slot
	Origin        Origin
	CapturedUntil time.Time
	Lag           time.Duration
	LagBytes      int64
}

// Scope adjusts a verification.
type Scope struct {
	// Mapping defaults to the one with which a relay last tried to capture.
	Mapping *Mapping
	// SkipEvents omits the search for reused event IDs, which is too slow to repeat every second.
	SkipEvents bool
	// FromEvent extends that search from the newest events back to this row of the outbox.
	FromEvent int64
}

// Stored returns the stored state.
func (s *Status) Stored() *State {
	if s == nil {
		return nil
	}
	return &s.State
}

// gapError is ErrLost for capture that has not stopped.
type gapError struct{ problem string }

func (e gapError) Error() string { return "capture needs a resync: " + e.problem }

func (gapError) Is(target error) bool { return target == ErrLost }

// Err returns ErrNotInstalled, ErrLost, ErrMismatch or ErrUnknown with a hint, or nil if capture is verified and can run.
func (s *Status) Err() error {
	const resync = "preview the repair: outrider capture resync"
	switch {
	case s == nil:
		return outrider.WithHint(ErrNotInstalled, "run: outrider migrate up; if you already did, grant this role SELECT on outbox_capture")
	case s.Health == Incomplete:
		return outrider.WithHint(fmt.Errorf("%w: the existing rows have not been copied", ErrNotInstalled), "unless it is still running, repeat: outrider migrate up")
	case s.Health == Lost && s.Continues:
		return outrider.WithHint(gapError{s.Problem}, strings.TrimSpace(s.fix+" "+resync))
	case s.Health == Lost:
		return outrider.WithHint(fmt.Errorf("%w: %s", ErrLost, s.Problem), resync)
	case s.Health == Unknown:
		return outrider.WithHint(fmt.Errorf("%w: %s", ErrUnknown, s.Problem), s.fix)
	case s.Problem != "":
		return outrider.WithHint(fmt.Errorf("%w: %s", ErrMismatch, s.Problem), s.fix)
	}
	return nil
}

// OwnerErr returns an error if the trigger prevents the table's owner from adding partitions.
func (s *Status) OwnerErr() error {
	if s == nil || s.deniedOwner == "" {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("role %s owns table %s, but cannot add partitions without EXECUTE on the capture trigger's function", s.deniedOwner, s.Table),
		"as the role that installed capture, run: outrider migrate up")
}

// Status is Verify with the default Scope.
func (db DB) Status(ctx context.Context) (*Status, error) { return db.Verify(ctx, Scope{}) }

// Verify checks everything on which capture depends, with the privileges of the current role.
// Commands, relays and the console all use it. It returns nil if State does.
func (db DB) Verify(ctx context.Context, scope Scope) (*Status, error) {
	state, err := db.State(ctx)
	for err == nil && state != nil {
		s := &Status{State: *state, Health: Active, NextEvent: scope.FromEvent}
		var source logSource
		if source, err = db.inspect(ctx, s); err != nil {
			return nil, fmt.Errorf("inspect capture: %w", err)
		}
		// Slots are not transactional. Compared with an earlier reading of the
		// checkpoint, a healthy slot could appear to be ahead.
		if state, err = db.State(ctx); state == nil || state.Epoch != s.Epoch || state.Object != s.Object {
			continue
		}
		if s.Mode == Log {
			beyondLog := s.LSN > s.Slot.walEnd
			s.State = *state
			s.assessLog(db.Quote(s.Schema, s.Table), source, scope.Mapping, beyondLog)
		}
		if s.IsCopy() {
			if err := db.inspectCopies(ctx, s); err != nil {
				return nil, fmt.Errorf("inspect capture: %w", err)
			}
		} else if !scope.SkipEvents && (s.Health == Unknown || s.Err() == nil) {
			if err := db.inspectEvents(ctx, s); err != nil {
				return nil, fmt.Errorf("check the IDs of captured events: %w", err)
			}
		}
		return s, nil
	}
	return nil, err
}

func (db DB) inspect(ctx context.Context, s *Status) (source logSource, err error) {
	switch {
	case db.Dialect == outrider.MySQL:
		return source, db.inspectMySQLTrigger(ctx, s)
	case s.Mode == Trigger:
		return source, db.inspectPostgresTrigger(ctx, s)
	}
	if s.Origin = parseOrigin(s.mapping); s.Origin.Cluster == "" {
		if s.Origin.Cluster, err = db.outboxCluster(ctx); err != nil {
			return source, err
		}
	}
	if s.Slot, err = db.ReadSlot(ctx, s.Object); err != nil {
		return source, err
	}
	return db.readLogSource(ctx, s.Publication, s.Schema, s.Table)
}

// assessLog reports the gravest problem: one that stops capture until a resync, then
// one that stops it until the mapping is corrected, then a gap.
func (s *Status) assessLog(table string, source logSource, mapping *Mapping, beyondLog bool) {
	if s.incomplete() {
		s.Health = Incomplete
		return
	}
	s.CapturedUntil = time.UnixMicro(s.capturedUntil).UTC()
	s.Lag, s.LagBytes = max(0, s.Slot.readAt.Sub(s.CapturedUntil)), max(0, s.Slot.walEnd-s.LSN)
	stored, mapped := s.Origin, s.Origin.Mapped
	if mapping != nil {
		mapped = mapping.withDefaults().sentColumns()
	}
	s.Origin = stored.updated(source, mapped)
	// No row can have lost a column that capture has not used yet.
	used := slices.DeleteFunc(slices.Clone(mapped), func(name string) bool { return stored.Columns != nil && s.Origin.Columns[name].Since == 0 })
	stopped, gap := s.Lost, ""
	if strings.HasSuffix(s.Lost, gapSuffix) {
		stopped, gap = "", s.Lost
	}
	stopped = cmp.Or(stopped, s.Slot.Problem(s.LSN), checkpointProblem(stored.Cluster, source.cluster, beyondLog), source.publicationProblem(table, used))
	missing := slices.IndexFunc(mapped, func(name string) bool { return source.numbers[name] == 0 })
	unpublished := source.publicationProblem(table, mapped)
	partition, partitionFix := source.partitionProblem()
	switch {
	case stopped != "":
		s.Health, s.Problem = Lost, stopped
	case missing >= 0:
		s.Health, s.Problem = Inactive, fmt.Sprintf("table %s has no column %q", table, mapped[missing])
		s.fix = "correct the table mapping, and reload or start the relays; new rows wait in the slot"
	case unpublished != "":
		s.Health, s.Problem, s.fix = Inactive, unpublished, "add that column with ALTER PUBLICATION, or remove it from the table mapping"
	case partition != "":
		s.Health, s.Continues, s.Problem, s.fix = Lost, true, partition+gapSuffix, partitionFix+" Then"
	case gap != "":
		s.Health, s.Continues, s.Problem = Lost, true, strings.Replace(gap, " is ", " was ", 1)
	case !s.Slot.Active:
		s.Health = Inactive
	}
}

// gapSuffix ends a value of outbox_capture.lost that does not stop capture.
const gapSuffix = "; other rows are still captured"

func checkpointProblem(stored, present string, beyondLog bool) string {
	switch {
	case stored != "" && stored != present:
		return "the checkpoint belongs to another cluster (" + stored + ")"
	case beyondLog:
		return "the checkpoint is beyond the end of this server's WAL, so it belongs to another cluster"
	}
	return ""
}

// RecordLoss stores a loss of log capture, so that removing its cause cannot hide the gap.
// It has no effect if s is out of date. A loss that stops capture also fences the capturing relay.
func (db DB) RecordLoss(ctx context.Context, s *Status) (err error) {
	switch {
	case s == nil || s.Mode != Log || s.Health != Lost:
	case !s.Continues:
		err = db.MarkLost(ctx, s.Stored(), s.Problem)
	case s.Lost == "" && strings.HasSuffix(s.Problem, gapSuffix):
		_, err = db.ExecContext(ctx, `update outbox_capture set lost = $1 where epoch = $2 and lost = ''`, s.Problem, s.Epoch)
	}
	return err
}

// ErrOutdated reports a trigger that was installed for a different mapping.
var ErrOutdated = errors.New("the capture trigger has another mapping than the configuration")

// CheckSpec returns an error if capture is installed, but not as spec describes.
func (s *Status) CheckSpec(spec Spec) error {
	if s == nil {
		return nil
	}
	if err := s.conflict(spec); err != nil || !s.outdated(spec) {
		return err
	}
	return outrider.WithHint(ErrOutdated, "update it: outrider migrate up")
}
