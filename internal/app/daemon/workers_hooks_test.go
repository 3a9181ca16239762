package daemon

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestSnoozeIsNotCountedAsARetry(t *testing.T) {
	t.Parallel()
	var counted []relay.EventOutcome
	s := &source{conf: config.Source{Table: &rowstore.OutboxTasks}}
	s.engine.Hooks.Event = func(_ string, _ *outrider.Record, o relay.EventOutcome) { counted = append(counted, o) }
	if err := s.connectWorkers(&config.Config{}, nil, noMetrics{}); err != nil {
		t.Fatal(err)
	}
	for _, o := range []store.Outcome{{State: store.Waiting, Deferred: true, Snoozed: true}, {State: store.Waiting, Class: "other"}} {
		s.workers.config.Ended("tasks", &store.Task{Record: &outrider.Record{}}, o, 0)
	}
	if len(counted) != 1 || counted[0] != (relay.EventOutcome{Outcome: relay.Retried, Class: "other"}) {
		t.Errorf("counted %+v", counted)
	}
}
