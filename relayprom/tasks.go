package relayprom

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider/store"
)

// Tasks counts what workers of package task do. Register it, and give Ended to task.Config.
//
//	outrider_tasks_total{task_type,outcome}      tries that ended: done, retried (or put off), snoozed, failed, canceled
//	outrider_task_duration_seconds{task_type}    how long they took
//	outrider_task_cost_total{task_type}          the cost that their handlers reported
type Tasks struct {
	ended *prometheus.CounterVec
	took  *prometheus.HistogramVec
	cost  *prometheus.CounterVec
}

// NewTasks makes Tasks. source is the value of their label of that name.
func NewTasks(source string) *Tasks {
	labels := prometheus.Labels{"source": source}
	return &Tasks{
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "outrider_tasks_total", Help: "Completed task attempts, by outcome.", ConstLabels: labels},
			[]string{"task_type", "outcome"}),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "outrider_task_duration_seconds", Help: "Duration of task attempts.",
			ConstLabels: labels, Buckets: prometheus.ExponentialBuckets(.01, 3, 11)}, []string{"task_type"}),
		cost: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "outrider_task_cost_total", Help: "Cost that task handlers reported, without estimates.", ConstLabels: labels},
			[]string{"task_type"}),
	}
}

// Ended is for task.Config.
func (t *Tasks) Ended(x *store.Task, o store.Outcome, took time.Duration) {
	outcome := "retried"
	switch o.State {
	case store.Published:
		outcome = "done"
	case store.Failed:
		outcome = "failed"
	case store.Discarded:
		outcome = "canceled"
	case store.Waiting:
		if o.Snoozed {
			outcome = "snoozed"
		}
	}
	t.ended.WithLabelValues(x.Type, outcome).Inc()
	t.took.WithLabelValues(x.Type).Observe(took.Seconds())
	if o.Cost > 0 {
		t.cost.WithLabelValues(x.Type).Add(o.Cost)
	}
}

// Describe implements prometheus.Collector.
func (t *Tasks) Describe(ch chan<- *prometheus.Desc) {
	t.ended.Describe(ch)
	t.took.Describe(ch)
	t.cost.Describe(ch)
}

// Collect implements prometheus.Collector.
func (t *Tasks) Collect(ch chan<- prometheus.Metric) {
	t.ended.Collect(ch)
	t.took.Collect(ch)
	t.cost.Collect(ch)
}
