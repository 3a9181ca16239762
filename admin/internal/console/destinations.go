package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// totals are the counts of all destinations.
type totals struct {
	Pending, Publishing, Waiting, Scheduled, Failed, BlockedKeys store.Count

	Counted bool // otherwise the zeros mean nothing
}

func sumDestinations(destinations []ops.DestinationStatus) (t totals) {
	t.Counted = len(destinations) > 0
	add := func(sum *store.Count, c store.Count) { *sum = sum.Add(c) }
	for _, d := range destinations {
		add(&t.Pending, d.Pending)
		add(&t.Publishing, d.Publishing)
		add(&t.Waiting, d.Waiting)
		add(&t.Scheduled, d.Scheduled)
		add(&t.Failed, d.Failed)
		add(&t.BlockedKeys, d.BlockedKeys)
	}
	return t
}

// countUnregistered counts the tasks of a table whose status has no backlog, because no worker has
// started. After an error, the page has no counts.
func (v *view) countUnregistered(ctx context.Context) {
	if v.Totals.Counted || !v.Tasks || !slices.Contains([]string{"/", "/tasks", "/destinations"}, v.Path) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(shortWait))
	defer cancel()
	t := totals{Counted: true}
	for state, n := range map[string]*store.Count{"pending": &t.Pending, "waiting": &t.Waiting, "scheduled": &t.Scheduled, "publishing": &t.Publishing, "failed": &t.Failed} {
		page, err := web.Cached(ctx, v.service, v.service.Events, ops.EventsRequest{Where: "state:" + state, Limit: store.MaxRows})
		if err != nil {
			return
		}
		*n = store.Count{N: int64(len(page.Events)), Estimate: page.Next != ""}
	}
	v.Totals = t
}

// destination joins the reports about one destination.
type destination struct {
	ops.DestinationStatus
	SLA     ops.SLAAge // the one that is most exceeded, or closest to it
	Breaker ops.BreakerState
	Pause   *ops.DestinationPause
	Recent  ops.SeriesPoint
	Current ops.CauseReport // of this destination
	// OnlyPause marks a paused name that no relay has registered, and no worker has.
	OnlyPause bool
}

func (d destination) pauseUnconfirmed() bool {
	return d.Pause != nil && !d.Pause.Confirmation.Confirmed
}

// State summarizes the destination in a badge.
func (d destination) State() string {
	switch {
	case d.pauseUnconfirmed():
		return "pause_unconfirmed"
	case d.Pause != nil:
		return "paused"
	case d.Breaker.Open > 0:
		return "unavailable"
	case d.SLA.Breached:
		return "late"
	case d.Current.Failing():
		return "failing"
	}
	return "on_time"
}

func slaUsed(a ops.SLAAge) float64 { return a.AgeSeconds / cmp.Or(a.MaxAgeSeconds, 1) }

// destinationsOf sorts by name, so that rows do not move during live updates.
func destinationsOf(o ops.Overview) ([]destination, error) {
	status, sla, breakers, pauses, causes := o.Status, o.SLA, o.Breakers, o.Pauses, o.Causes
	var all []destination
	for _, backlog := range status.Destinations {
		d := destination{DestinationStatus: backlog, Current: causesOf(causes, backlog.Name)}
		for _, age := range sla.Ages {
			if age.Destination == d.Name && (d.SLA.Destination == "" || slaUsed(age) > slaUsed(d.SLA)) {
				d.SLA = age
			}
		}
		if i := slices.IndexFunc(breakers.Destinations, func(b ops.BreakerState) bool { return b.Destination == d.Name }); i >= 0 {
			d.Breaker = breakers.Destinations[i]
		}
		d.Pause = pauseOfBacklog(d.Name, pauses)
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b destination) int { return cmp.Compare(a.Name, b.Name) })
	return all, cmp.Or(o.CausesErr, withoutOpsTables(o.ReportErr))
}

// pauseOfBacklog returns a pause only if nothing works on a backlog any longer. Several workers share
// the backlog of tasks, so all of them must be paused.
func pauseOfBacklog(name string, pauses []ops.DestinationPause) *ops.DestinationPause {
	return findPause(pauses, func(p ops.DestinationPause) bool {
		return len(p.Scope.Unpaused) == 0 && (p.Destination == name || p.Destination == ops.AllWorkers || len(p.Scope.Workers) > 0)
	})
}

// findPause prefers an unconfirmed pause, because something may still be running.
func findPause(pauses []ops.DestinationPause, matches func(ops.DestinationPause) bool) (found *ops.DestinationPause) {
	for i, p := range pauses {
		if matches(p) && (found == nil || !p.Confirmation.Confirmed) {
			found = &pauses[i]
		}
	}
	return found
}

// destinationsPage has a card for each backlog, and one for each worker unless the backlog's card stands for it.
type destinationsPage struct {
	Destinations []destination
	Workers      []workerCard
	// Shared reports that the backlog's card stands for all tasks, and not for one worker.
	Shared bool
	// AllPause is the pause of all workers, and QueuePause that of a queue that no worker is named after.
	AllPause, QueuePause *ops.DestinationPause
}

// workerCard is a named worker with the pauses that stop it.
type workerCard struct {
	ops.NamedWorker
	Own    *ops.DestinationPause
	Wider  *ops.DestinationPause // of all workers, or of the queue's name
	Partly bool                  // the pauses leave it running in some process
}

// State summarizes the worker in a badge.
func (w workerCard) State() string {
	switch pause := cmp.Or(w.Own, w.Wider); {
	case pause != nil && w.Partly:
		return "partly_paused"
	case pause != nil && !pause.Confirmation.Confirmed:
		return "pause_unconfirmed"
	case pause != nil:
		return "paused"
	case w.Processes == 0:
		return "not_reporting"
	}
	return "active"
}

// workerCards returns a card for each known worker, and for each one that is known only by its pause.
func workerCards(workers []ops.NamedWorker, pauses []ops.DestinationPause) (cards []workerCard) {
	workers = slices.Clone(workers)
	for _, p := range pauses {
		if p.WorkerOnly && !slices.ContainsFunc(workers, func(w ops.NamedWorker) bool { return w.Name == p.Destination }) {
			workers = append(workers, ops.NamedWorker{Name: p.Destination})
		}
	}
	for _, w := range workers {
		card := workerCard{NamedWorker: w, Own: pauseNamed(pauses, w.Name)}
		card.Wider = findPause(pauses, func(p ops.DestinationPause) bool {
			return p.Destination != w.Name && slices.Contains(p.Scope.Workers, w.Name)
		})
		card.Partly = card.Wider != nil && slices.Contains(card.Wider.Scope.Unpaused, w.Name)
		cards = append(cards, card)
	}
	return cards
}

// pauseNamed returns nil if the name is not paused.
func pauseNamed(pauses []ops.DestinationPause, name string) *ops.DestinationPause {
	return findPause(pauses, func(p ops.DestinationPause) bool { return p.Destination == name })
}

func loadDestinations(ctx context.Context, v *view) (p destinationsPage, _ error) {
	o, err := v.diagnosis.Wait(ctx) // it is this page's content
	if err != nil {
		return p, err
	}
	p.Destinations, err = destinationsOf(o)
	for i := 0; i < len(p.Destinations) && err == nil; i++ {
		var series ops.Series
		series, err = readSeries(ctx, v, p.Destinations[i].Name, "5m")
		p.Destinations[i].Recent = series.Total
	}
	pauses, pausesErr := web.CachedFunc(ctx, v.service, "pauses", v.service.PausedDestinations)
	if v.Tasks {
		// A role that cannot read the reports still sees the configured workers.
		workers, _ := web.CachedFunc(ctx, v.service, "named workers", v.service.NamedWorkers)
		p.addWorkers(workers, pauses)
	}
	for i, pause := range pauses {
		onSharedCard := pause.Destination == ops.AllWorkers && p.Shared
		if !onSharedCard && !p.hasBacklog(pause.Destination) && !p.hasWorker(pause.Destination) {
			p.Destinations = append(p.Destinations, destination{DestinationStatus: ops.DestinationStatus{Name: pause.Destination}, Pause: &pauses[i], OnlyPause: true})
		}
	}
	return p, cmp.Or(err, withoutOpsTables(pausesErr))
}

// addWorkers completes the page of a task table. The backlog's card stands for a worker only if that is the
// only known one, and has the queue's name. If no worker is known, there can be any number of them.
func (p *destinationsPage) addWorkers(workers []ops.NamedWorker, pauses []ops.DestinationPause) {
	p.AllPause = pauseNamed(pauses, ops.AllWorkers)
	if len(workers) == 1 && p.hasBacklog(workers[0].Name) && p.AllPause == nil {
		return
	}
	p.Workers = workerCards(workers, pauses)
	p.Shared = len(p.Destinations) > 0
	if p.Shared && !p.hasWorker(p.Destinations[0].Name) {
		p.QueuePause = pauseNamed(pauses, p.Destinations[0].Name)
	}
}

func (p *destinationsPage) hasBacklog(name string) bool {
	return slices.ContainsFunc(p.Destinations, func(d destination) bool { return d.Name == name })
}

func (p *destinationsPage) hasWorker(name string) bool {
	return slices.ContainsFunc(p.Workers, func(w workerCard) bool { return w.Name == name })
}

// describePause names the workers that a pause stops, and those that continue.
func describePause(ctx context.Context, v *view, p *prompt) error {
	if !v.Tasks {
		return nil
	}
	name := v.Param("subject")
	scope, _ := v.service.ScopeOfPause(ctx, name) // a pause must be possible without the reports
	if name == ops.AllWorkers {
		p.Effect = "No worker starts another task until you resume all workers. Running tasks finish, and processes that do not confirm the pause are named."
	} else if len(scope.Workers) > 0 && !slices.Equal(scope.Workers, []string{name}) {
		p.Warnings = append(p.Warnings, "This is the name of the queue, so the pause covers these workers: "+strings.Join(scope.Workers, ", ")+".")
	}
	if len(scope.Unpaused) > 0 {
		p.Effect += " It does not stop " + strings.Join(scope.Unpaused, ", ") + "."
	}
	return nil
}

// reportResume names the pauses of tasks that are still in effect after a resume.
func reportResume(v *view, n *notice) {
	page, _ := v.Data.(destinationsPage)
	var paused []string
	if page.AllPause != nil {
		paused = append(paused, "all workers")
	}
	if page.QueuePause != nil {
		paused = append(paused, "the queue "+page.QueuePause.Destination)
	}
	for _, w := range page.Workers {
		if w.Own != nil {
			paused = append(paused, "worker "+w.Name)
		}
	}
	if len(paused) > 0 {
		n.Lines = []string{"That pause has ended."}
		n.warn("Still paused: " + strings.Join(paused, ", ") + ".")
	}
}
