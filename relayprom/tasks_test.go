package relayprom_test

import (
	"maps"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/relayprom"
	"github.com/outrider-dev/outrider/store"
)

func TestTasks(t *testing.T) {
	m := relayprom.NewTasks("shop")
	r := prometheus.NewRegistry()
	if err := r.Register(m); err != nil {
		t.Fatal(err)
	}
	x := &store.Task{Record: &outrider.Record{Event: outrider.Event{Type: "classify"}}}
	for _, s := range []store.State{store.Published, store.Waiting, store.Waiting, store.Failed} {
		m.Ended(x, store.Outcome{State: s, Cost: 0.25}, time.Second)
	}
	m.Ended(x, store.Outcome{State: store.Waiting, Deferred: true, Snoozed: true}, 0)
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, x := range f.GetMetric() {
			name := f.GetName()
			for _, l := range x.GetLabel() {
				name += " " + l.GetValue()
			}
			got[name] = x.GetCounter().GetValue() + x.GetHistogram().GetSampleSum()
		}
	}
	if want := map[string]float64{
		"outrider_tasks_total done shop classify": 1, "outrider_tasks_total retried shop classify": 2, "outrider_tasks_total failed shop classify": 1,
		"outrider_task_duration_seconds shop classify": 4, "outrider_tasks_total snoozed shop classify": 1, "outrider_task_cost_total shop classify": 1,
	}; !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
