package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/store"
)

// captureLagLimit is the lag at which capture is reported as late.
const captureLagLimit = time.Minute

// CaptureStatus describes the copying of another table's inserts into the outbox.
type CaptureStatus struct {
	// Mode is "log" or "trigger".
	Mode  string `json:"mode"`
	Table string `json:"table"`
	// State is "active", "inactive" (no relay reads the slot), "lost" (a resync is required),
	// "incomplete" (the installation has not finished), "unknown" (this role cannot verify it),
	// "failing" (the trigger rejects writes) or "installed" (this role cannot verify the trigger's user).
	State string `json:"state"`
	// Problem is set if events may not be captured on time, or if capture obstructs the application.
	Problem *Finding `json:"problem,omitempty"`
	// Slot is set for the mode "log".
	Slot *CaptureSlot `json:"slot,omitempty"`
	// UnverifiedUser is the trigger's user if the State is "installed".
	UnverifiedUser string `json:"unverified_user,omitempty"`
}

// CaptureSlot is the position of log capture.
type CaptureSlot struct {
	Name string `json:"name"`
	// Owner is the relay that acquired the slot last.
	Owner string `json:"owner,omitempty"`
	// CapturedUntil is a time before which all committed events have been captured.
	CapturedUntil time.Time `json:"captured_until,omitzero"`
	// LagSeconds is the age of CapturedUntil. Without traffic, it is 1 to 3 seconds.
	LagSeconds float64 `json:"lag_seconds"`
	// LagBytes is the WAL after the checkpoint, including that of other tables.
	LagBytes         int64 `json:"lag_bytes"`
	RetainedWALBytes int64 `json:"retained_wal_bytes"`
	// WALHeadroomBytes can be written before the server may invalidate the slot. nil: unlimited.
	WALHeadroomBytes *int64 `json:"wal_headroom_bytes,omitempty"`
}

// Capture returns nil unless the outbox captures a table and the role can read outbox_capture.
func (q *Queries) Capture(ctx context.Context) (*CaptureStatus, error) {
	if q.cfg.mapped() {
		return nil, nil
	}
	s, err := capture.DB{DB: q.cfg.DB, Dialect: q.cfg.Dialect}.Status(ctx)
	if s == nil {
		return nil, err
	}
	status := &CaptureStatus{Mode: string(s.Mode), Table: s.Schema + "." + s.Table, State: string(s.Health)}
	if s.Health == capture.Active && s.UnverifiedUser != "" {
		status.State, status.UnverifiedUser = "installed", s.UnverifiedUser
	}
	if f := captureProblem(s); f.Code != "" {
		f.Severity = FindingSeverity(f.Code)
		status.Problem = &f
	}
	if s.Mode == capture.Log {
		status.Slot = &CaptureSlot{Name: s.Object, Owner: s.Owner, CapturedUntil: s.CapturedUntil, LagSeconds: s.Lag.Seconds(),
			LagBytes: s.LagBytes, RetainedWALBytes: s.Slot.RetainedBytes, WALHeadroomBytes: s.Slot.HeadroomBytes}
	}
	return status, nil
}

func captureProblem(s *capture.Status) Finding {
	lag := fmt.Sprintf("capture is %v behind, and slot %s retains %s of WAL", s.Lag.Round(time.Second), s.Object, humanize.IBytes(uint64(s.Slot.RetainedBytes)))
	switch {
	case s.WriteErr != nil:
		return ErrorFinding("capture-rejects-writes", s.WriteErr)
	case s.Health == capture.Lost:
		return ErrorFinding("capture-lost", s.Err())
	case s.Health == capture.Incomplete:
		return ErrorFinding("capture-missing", s.Err())
	case s.Health == capture.Unknown:
		return ErrorFinding("capture-unverified", s.Err())
	case s.Problem != "":
		return ErrorFinding("capture-mismatch", s.Err())
	case s.OwnerErr() != nil:
		return ErrorFinding("capture-owner-denied", s.OwnerErr())
	case s.Health == capture.Inactive:
		return Finding{Code: "capture-inactive", Message: "no relay is capturing; " + lag,
			Fix: "start a relay that has capture: log, and check its log; if capture is no longer needed, run: outrider capture remove"}
	case s.Lag > captureLagLimit:
		return Finding{Code: "capture-lag", Message: lag, Fix: "look for a large transaction or a stopped standby; see docs/runbook/capture-behind.md"}
	}
	return Finding{}
}

func (q *Queries) checkCaptureSettings(ctx context.Context, _ store.Status) ([]Finding, error) {
	if q.cfg.Doctor.CheckCapture == nil {
		return nil, nil
	}
	return q.cfg.Doctor.CheckCapture(ctx)
}

// captureChecks returns no check for an outbox without capture.
func (d *Doctor) captureChecks(ctx context.Context) []Check {
	status, err := d.service.Capture(ctx)
	if status == nil && err == nil {
		return nil
	}
	return []Check{{"capture", func(context.Context) ([]Finding, error) {
		switch {
		case err != nil:
			return nil, err
		case status.Problem != nil:
			return []Finding{*status.Problem}, nil
		case status.UnverifiedUser != "":
			return []Finding{{Code: "capture-user-unverified",
				Message: "writes to " + status.Table + " fail if " + status.UnverifiedUser + " is dropped or loses its privileges, which this role cannot verify",
				Fix:     "run outrider doctor as that user; to let this role detect a dropped user, grant it SELECT (user, host) ON mysql.user"}}, nil
		}
		return nil, nil
	}}}
}
