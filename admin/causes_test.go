package admin

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

func TestCurrentCauseInConsoleAndAPI(t *testing.T) {
	t.Parallel()
	const status = "the endpoint returned 404 Not Found"
	s := failedOutbox(t, true, order("old", "{}"))
	var repaired atomic.Bool
	to := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if repaired.Load() {
			return memsink.Deliver
		}
		return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, Err: errors.New(status)}
	}})
	r := must(relay.New(patient.Relay(relay.Config{Store: s.Config().Store, Logger: quiet, DuePoll: 20 * time.Millisecond, Destinations: []relay.Destination{
		{Name: "orders", Sink: to, Retry: relay.Retry{Immediate: -1, Base: time.Hour, Cap: time.Hour}}}})))
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(running.Wait)
	must(s.Config().DB.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
		values ('order', 'a', 'Placed', '{}'), ('order', 'b', 'Placed', '{}')`))
	o := operator{T: t, console: newHandler(Config{Sources: []Source{SourceOf(s)}, Access: roleTokens()})}
	awaitWaiting := func() {
		testkit.Until(o, "two events wait", func() bool {
			causes := must(s.Causes(t.Context(), ops.CausesRequest{})).Causes
			return len(causes) == 1 && causes[0].Waiting == 2
		})
	}
	awaitWaiting()

	o.see("/", "failing")
	o.see("/", status)
	o.see("/failures", "/confirm/retry-waiting?class=no_target&amp;subject=orders")
	o.see("/destinations", status)
	o.see("/doctor", "delivery-failing")
	o.see("/confirm/retry-waiting?class=no_target&subject=orders", "outrider retry --waiting --destination=orders --class=no_target")
	client := clientOf(listen(t, o.console), "operator")
	if causes := must(client.Causes(t.Context(), ops.CausesRequest{})).Causes; len(causes) != 1 || causes[0].Error != status {
		t.Errorf("the API reports %+v", causes)
	}
	if result := must(client.RetryWaiting(t.Context(), ops.Actor{}, ops.RetryWaitingRequest{})); result.Changed != 2 || !result.Audited {
		t.Errorf("the API changed %+v", result)
	}
	awaitWaiting()

	repaired.Store(true)
	o.submit("operator", "/actions/retry-waiting", "subject=orders&class=no_target", "retries are queued")
	testkit.Until(o, "the events are delivered", func() bool { return to.Len() == 2 })
	request{line: "GET /audit", token: "viewer"}.want(t, o.console, http.StatusOK, "state:waiting")
}
