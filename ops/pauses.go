package ops

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// Pauses pauses and resumes destinations in all task workers, and in the relays that call
// FollowRelayPauses, as the daemon does.
type Pauses struct {
	cfg     ServiceConfig
	db      *opsdb.DB
	queries *Queries
	audit   *AuditLog
}

// AllWorkers is the name that pauses or resumes every worker of a task table, including those that
// start later. Its pause is separate from those of single workers.
const AllWorkers = pauses.AllWorkers

// PauseRequest names a destination, a worker or AllWorkers to pause or resume.
type PauseRequest struct {
	Destination string `json:"destination"`
	Reason      string `json:"reason,omitempty"`
}

// PauseResult is the state of a destination after a PauseRequest.
type PauseResult struct {
	Destination string `json:"destination"`
	// Paused reports that a pause is recorded. Confirmation tells whether it is in effect.
	Paused bool `json:"paused"`
	// Changed is false if the destination was already in that state.
	Changed bool `json:"changed"`
	// Confirmation is nil after a resume.
	Confirmation *PauseConfirmation `json:"confirmation,omitempty"`
	// Scope is set after the pause of tasks.
	Scope PauseScope `json:"scope,omitzero"`
	// Remaining is set after a resume of tasks. It names the other pauses that still stop some of the same workers.
	Remaining []string `json:"remaining,omitempty"`
}

// DestinationPause describes a paused destination.
type DestinationPause struct {
	Destination string    `json:"destination"`
	By          string    `json:"by"`
	Reason      string    `json:"reason,omitempty"`
	At          time.Time `json:"at"`
	// Confirmation is never nil.
	Confirmation *PauseConfirmation `json:"confirmation,omitempty"`
	// Scope is set for the pause of tasks.
	Scope PauseScope `json:"scope,omitzero"`
	// WorkerOnly reports that the pause is limited to the worker of this name, even if the queue has the same name.
	WorkerOnly bool `json:"worker_only,omitempty"`
}

// PausedDestinations lists the paused destinations by name.
func (p *Pauses) PausedDestinations(ctx context.Context) ([]DestinationPause, error) {
	rows, err := p.table().List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list paused destinations: %w", err)
	}
	return p.describePauses(ctx, rows), nil
}

// PauseDestination stops delivery until ResumeDestination is called. Events
// accumulate and use no attempts. It waits up to five seconds for the running relays and
// workers to confirm the pause; a missing confirmation is not an error.
//
// The name of a configured or running worker pauses only that worker. A pause that already exists
// keeps its coverage; see PauseScope.
func (p *Pauses) PauseDestination(ctx context.Context, by Actor, r PauseRequest) (PauseResult, error) {
	var workerOnly bool
	if p.cfg.Tasks {
		workers, _ := p.readWorkerInstances(ctx) // a pause must be possible without the reports
		workerOnly = slices.Contains(namesOfWorkers(workers), r.Destination)
	}
	changed, err := p.change(ctx, by, "destination.pause", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		return p.insertPause(ctx, tx, opsdb.PauseRow{Destination: r.Destination, By: by.Name, Reason: r.Reason}, workerOnly)
	})
	result := PauseResult{Destination: r.Destination, Paused: true, Changed: changed}
	if err == nil {
		pause := p.awaitConfirmation(ctx, r.Destination)
		result.Confirmation, result.Scope = pause.Confirmation, pause.Scope
	}
	return result, err
}

// insertPause records a pause and its mark; see pauses.Table.WorkerMarks. It changes nothing, and
// returns false, if the name is already paused.
func (p *Pauses) insertPause(ctx context.Context, tx *sql.Tx, row opsdb.PauseRow, workerOnly bool) (bool, error) {
	inserted, err := p.db.Pauses.Insert(ctx, tx, p.cfg.Table, row)
	if err != nil || !inserted {
		return false, err
	}
	err = p.deleteMark(ctx, tx, row.Destination) // a resume by 0.10.0 leaves one
	if err == nil && workerOnly {
		_, err = p.db.Pauses.Insert(ctx, tx, p.table().WorkerMarks(), row)
	}
	return true, err
}

// deleteMark deletes the row that limits the pause of a name to one worker, if there is one.
func (p *Pauses) deleteMark(ctx context.Context, tx *sql.Tx, name string) error {
	if !p.cfg.Tasks {
		return nil
	}
	_, err := p.db.Pauses.Delete(ctx, tx, p.table().WorkerMarks(), name)
	return err
}

// ResumeDestination ends the pause of one name. Other pauses can still stop the same workers; see PauseResult.Remaining.
func (p *Pauses) ResumeDestination(ctx context.Context, by Actor, r PauseRequest) (PauseResult, error) {
	changed, err := p.change(ctx, by, "destination.resume", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		deleted, err := p.db.Pauses.Delete(ctx, tx, p.cfg.Table, r.Destination)
		if err != nil {
			return false, err
		}
		return deleted, p.deleteMark(ctx, tx, r.Destination)
	})
	result := PauseResult{Destination: r.Destination, Changed: changed}
	if err == nil && p.cfg.Tasks {
		result.Remaining = p.overlappingPauses(ctx, r.Destination)
	}
	return result, err
}

// change validates a request, and commits write together with its audit entry.
func (p *Pauses) change(ctx context.Context, by Actor, action string, r PauseRequest, write func(context.Context, *sql.Tx) (bool, error)) (changed bool, err error) {
	if err := p.checkRequest(ctx, by, r.Reason); err != nil {
		return false, err
	}
	if err := p.requireDestination(ctx, r.Destination); err != nil {
		return false, err
	}
	return p.commit(ctx, by, AuditRecord{Action: action, Outcome: auditDone, Destination: r.Destination, Reason: r.Reason}, write)
}

func (p *Pauses) checkRequest(ctx context.Context, by Actor, reason string) error {
	if err := checkRequester(by, reason); err != nil {
		return err
	}
	return p.audit.Ready(ctx)
}

// commit appends the audit entry only if write reports a change.
func (p *Pauses) commit(ctx context.Context, by Actor, entry AuditRecord, write func(context.Context, *sql.Tx) (bool, error)) (changed bool, err error) {
	err = p.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
		if changed, err = write(ctx, tx); err != nil || !changed {
			return err
		}
		return p.audit.Append(ctx, tx, by, entry)
	})
	return changed, err
}

// defaultQueue is the name under which several workers, and most Go programs, register a task table.
const defaultQueue = "tasks"

// requireDestination accepts a destination or worker that is configured, registered or running, or that was
// retired while paused. On a task table, it also accepts AllWorkers.
func (p *Pauses) requireDestination(ctx context.Context, name string) error {
	if p.cfg.Tasks && name == AllWorkers {
		return nil
	}
	known := append(convertAll(p.cfg.Doctor.Destinations, func(d DoctorDestination) string { return d.Name }), p.cfg.Workers...)
	paused, err := p.table().List(ctx)
	if err != nil || slices.Contains(known, name) || slices.ContainsFunc(paused, func(p pauses.Pause) bool { return p.Destination == name }) {
		return err
	}
	status, err := p.cfg.store.Status(ctx)
	if err != nil {
		return err
	}
	known = append(known, convertAll(status.Destinations, func(d store.DestinationStatus) string { return d.Name })...)
	running, _ := p.processes(ctx, nil) // without the reports, the other names remain
	known = append(known, convertAll(p.workerInstances(status, running), func(w workerInstance) string { return w.name })...)
	if p.cfg.Tasks && len(status.Destinations) == 0 && len(p.cfg.Workers) != 1 {
		known = append(known, defaultQueue)
	}
	if slices.Contains(known, name) {
		return nil
	}
	hint := "a relay registers a destination when it first starts; to pause it earlier, pass the configuration file with -c"
	if slices.Sort(known); len(known) > 0 {
		hint = "available destinations: " + strings.Join(slices.Compact(known), ", ")
	}
	return outrider.WithHint(errorf(ErrNotFound, "destination %q not found", name), hint)
}

func (p *Pauses) table() pauses.Table {
	return pauses.Table{DB: p.cfg.DB, Dialect: p.cfg.Dialect, Name: p.cfg.Table}
}

// FollowPauses passes the paused destinations to apply, normally relay.Relay.SetPaused:
// once before it returns, and then every second until stop is called or ctx ends. Call
// it before the relay runs. If a later read fails, it logs the error and changes nothing.
//
// It repeats the first read until that succeeds or ctx ends, because a pause may exist. Only a
// role without SELECT on outbox_pauses continues without it.
//
// It confirms pauses under the default name of a relay. Use FollowRelayPauses for any name.
func (p *Pauses) FollowPauses(ctx context.Context, apply func(destinations []string)) (stop func()) {
	return p.table().Follow(ctx, pauses.Report{Worker: p.cfg.Tasks}, p.cfg.Logger, apply)
}

// FollowRelayPauses is FollowPauses for a relay, under that relay's name.
func (p *Pauses) FollowRelayPauses(ctx context.Context, r *relay.Relay) (stop func()) {
	refresh := func(report *pauses.Report) { report.RenewalLimit = r.Health().RenewalLimit }
	return p.table().Follow(ctx, pauses.Report{Name: r.Health().Name, Refresh: refresh}, p.cfg.Logger, r.SetPaused)
}
