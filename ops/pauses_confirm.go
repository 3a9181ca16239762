package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// Process is a running relay or task worker.
type Process struct {
	Name string `json:"name"`
	// Kind is "relay" or "worker".
	Kind string `json:"kind"`
	// Version is empty if the process has not recorded it.
	Version string `json:"version,omitempty"`
	// ReportedSeconds is the age of a worker's last report. A worker reports every minute.
	ReportedSeconds float64 `json:"reported_seconds,omitempty"`
}

// PauseConfirmation tells which running processes have applied a pause. A process that has
// applied it still finishes its deliveries in progress.
type PauseConfirmation struct {
	// Confirmed reports that every running relay has confirmed the pause. For tasks, it reports
	// that every known worker has, and that there is one.
	Confirmed   bool                 `json:"confirmed"`
	ConfirmedBy []Process            `json:"confirmed_by,omitempty"`
	Unconfirmed []UnconfirmedProcess `json:"unconfirmed,omitempty"`
	// Unknown describes what cannot be determined, if anything.
	Unknown string `json:"unknown,omitempty"`
}

// UnconfirmedProcess is a running process that may ignore a pause.
type UnconfirmedProcess struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"`
	Version string `json:"version,omitempty"`
	Reason  string `json:"reason"`
	Fix     string `json:"fix"`
}

// String describes the process and the reason in one sentence.
func (u UnconfirmedProcess) String() string {
	return fmt.Sprintf("%s %s has not confirmed the pause and may still be sending: %s", u.Kind, u.Name, u.Reason)
}

// Doubts describes each reason why delivery may continue.
func (c *PauseConfirmation) Doubts() (doubts []string) {
	for _, u := range c.Unconfirmed {
		doubts = append(doubts, u.String()+"; "+u.Fix)
	}
	if c.Unknown != "" {
		doubts = append(doubts, c.Unknown)
	}
	return doubts
}

const (
	// confirmWait is how long PauseDestination waits for confirmations. A process needs about a second.
	confirmWait = 5 * time.Second
	confirmPoll = 200 * time.Millisecond

	noWorkerConfirms = "no running worker has confirmed the pause; one whose role lacks privileges on outbox_samples is not listed and may still run tasks"
)

// process is a running process with its report, which is nil if it has none.
type process struct {
	Process
	report *pauses.Report
}

// processes joins the running relays with the reports. Several processes can have one name, for
// example during a reload, so each report stands for one of them.
func (p *Pauses) processes(ctx context.Context, relays []store.RelayStatus) (all []process, _ error) {
	reports, err := p.table().Reports(ctx)
	if err != nil {
		err = fmt.Errorf("read the reports of relays and workers: %w", err)
	}
	for _, relay := range relays {
		if relay.Gone {
			continue
		}
		next := process{Process: Process{Name: relay.Name, Kind: "relay"}}
		if i := slices.IndexFunc(reports, func(r pauses.Report) bool { return !r.Worker && r.Name == relay.Name }); i >= 0 {
			next.Version, next.report = reports[i].Version, new(reports[i])
			reports = slices.Delete(reports, i, i+1)
		}
		all = append(all, next)
	}
	for _, r := range reports {
		next := process{Process{Name: r.Name, Kind: "worker", Version: r.Version, ReportedSeconds: r.Age.Seconds()}, &r}
		if !r.Worker {
			next.Kind = "relay"
		}
		if r.Worker || r.Unresponsive { // A suspended relay has left the store, but still reports.
			all = append(all, next)
		}
	}
	slices.SortStableFunc(all, func(a, b process) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// ProcessesOf lists the running relays of a status, and the workers that have reported in the last
// few minutes. With an error, it still returns the relays.
func (p *Pauses) ProcessesOf(ctx context.Context, status store.Status) ([]Process, error) {
	all, err := p.processes(ctx, status.Relays)
	return convertAll(all, func(p process) Process { return p.Process }), err
}

// describePauses adds the confirmation and the scope to each pause.
func (p *Pauses) describePauses(ctx context.Context, list []pauses.Pause) []DestinationPause {
	described := make([]DestinationPause, len(list))
	if len(list) == 0 {
		return described
	}
	var all []process
	status, err := p.cfg.store.InspectLeases(ctx)
	if err == nil {
		all, err = p.processes(ctx, status.Relays)
	}
	workers := p.workerInstances(status, all)
	for i, pause := range list {
		d := DestinationPause{Destination: pause.Destination, By: pause.By, Reason: pause.Reason, At: pause.At, WorkerOnly: pause.WorkerOnly}
		if err != nil {
			d.Confirmation = p.unknownConfirmation(err)
		} else {
			d.Confirmation = confirm(pause, all, p.cfg.Tasks || status.Workers)
			d.Scope = scopeOfPause(pause, workers, list)
		}
		described[i] = d
	}
	return described
}

func (p *Pauses) unknownConfirmation(err error) *PauseConfirmation {
	return &PauseConfirmation{Unknown: "it is unknown which relays and workers follow the pause: " + p.cfg.Redact(err.Error())}
}

// confirm sorts the processes that a pause concerns by whether they have applied it.
func confirm(pause pauses.Pause, all []process, tasks bool) *PauseConfirmation {
	c := &PauseConfirmation{}
	for _, p := range all {
		tasks = tasks || p.Kind == "worker"
		switch r := p.report; {
		case r != nil && pause.Destination == AllWorkers && !r.KnowsScopes():
			c.Unconfirmed = append(c.Unconfirmed, UnconfirmedProcess{Name: p.Name, Kind: p.Kind, Version: p.Version,
				Reason: "its release ignores the pause of all workers", Fix: "upgrade it, or pause each of its workers by name"})
		case r != nil && pause.Destination != AllWorkers && r.Serves != nil && !slices.Contains(r.Serves, pause.Destination):
		case r != nil && r.Exempt(pause):
		case r != nil && r.Confirms(pause):
			c.ConfirmedBy = append(c.ConfirmedBy, p.Process)
		default:
			c.Unconfirmed = append(c.Unconfirmed, p.unconfirmed())
		}
	}
	c.Confirmed = len(c.Unconfirmed) == 0
	if tasks && len(c.ConfirmedBy) == 0 {
		c.Confirmed, c.Unknown = false, noWorkerConfirms
	}
	return c
}

func (p process) unconfirmed() UnconfirmedProcess {
	u := UnconfirmedProcess{Name: p.Name, Kind: p.Kind, Version: p.Version}
	switch r := p.report; {
	case r == nil:
		u.Reason = "it records no report, so it is embedded without FollowRelayPauses, or lacks privileges on outbox_samples"
		u.Fix = "stop it, or call FollowRelayPauses in its program and grant the privileges that outrider migrate grants prints"
	case r.Forbidden:
		u.Reason, u.Fix = "its role cannot read outbox_pauses", "grant SELECT on outbox_pauses to that role, or stop the process"
	case r.Failing:
		u.Reason, u.Fix = "its query of outbox_pauses fails", "correct the error in its log, or stop it"
	default:
		u.Reason = fmt.Sprintf("its last report, %v ago, does not include the pause", r.Age.Round(time.Second))
		u.Fix = "if this persists, check its log and its connection to the database; a worker that has crashed is listed for up to three minutes"
	}
	return u
}

// awaitConfirmation waits briefly for the running processes to confirm the pause of a destination.
func (p *Pauses) awaitConfirmation(ctx context.Context, destination string) DestinationPause {
	for deadline := time.Now().Add(ctxtime.Limit(confirmWait)); ; {
		list, err := p.PausedDestinations(ctx)
		if err != nil {
			return DestinationPause{Confirmation: p.unknownConfirmation(err)}
		}
		i := slices.IndexFunc(list, func(d DestinationPause) bool { return d.Destination == destination })
		if i < 0 {
			return DestinationPause{Confirmation: &PauseConfirmation{Unknown: "another request has already ended the pause"}}
		}
		if c := list[i].Confirmation; len(c.Unconfirmed) == 0 || time.Now().After(deadline) || sleep(ctx, confirmPoll) != nil {
			return list[i]
		}
	}
}
