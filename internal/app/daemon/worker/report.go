package worker

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/store"
)

// Limits returns the limits of all types of all workers, for the report of the process.
func (p *Pool) Limits() (all []store.TaskLimits) {
	for _, w := range p.workers {
		for _, t := range w.scheduler.Report().Types {
			all = append(all, w.withWrittenRates(t.Limits))
		}
	}
	return all
}

// States returns the current waits and usage of each worker, for the report of the process.
func (p *Pool) States() (all []store.WorkerState) {
	for _, w := range p.workers {
		state := w.scheduler.Report().State()
		state.Worker = w.Name
		all = append(all, state)
	}
	return all
}

// withWrittenRates adds the text that the configuration has for each rate, so that operators recognize the setting.
func (w *worker) withWrittenRates(l store.TaskLimits) store.TaskLimits {
	if i := slices.IndexFunc(w.Types, func(t config.TaskType) bool { return t.Name == l.Type }); i >= 0 {
		l.WrittenRate = w.Types[i].Rate.Written
		l.WrittenGroupRate = w.Types[i].GroupRate.Written
	}
	if l.WorkerRate > 0 {
		l.WrittenWorkerRate = w.Rate.Written
	}
	if l.InstanceRate > 0 {
		l.WrittenInstanceRate = w.InstanceRate.Written
	}
	if l.WorkerCostRate > 0 {
		l.WrittenCostRate = w.Cost.Rate.Written
	}
	return l
}
