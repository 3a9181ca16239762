package slowapi

import (
	"net/http"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const (
	restarts = 3
	// answerAfterSignal is longer than an exit that does not wait for the handlers, and shorter than their shutdown wait.
	answerAfterSignal = 3 * time.Second
)

// RunRestarts replaces instances that have paid calls in flight, while a backlog waits at the provider's quota.
// It requires one paid call and one attempt for each task.
//
// start starts another instance, which then receives app.Add. Its result sends SIGTERM, and waits for the exit.
// No instance may be running before the call, and app.Status is not used.
func RunRestarts(t *testing.T, api *Provider, app Application, start func() (terminate func())) {
	t.Helper()
	s := &scenario{Application: app, t: t, api: api}
	api.setIncident(incident{status: http.StatusTooManyRequests, code: "quota_exceeded", retryAfter: inSeconds, quota: app.Slots})
	terminate := start()
	for range restarts {
		s.addBacklog()
		open := api.closeGate()
		t.Cleanup(open)
		s.addBacklog()
		testkit.Until(t, "a call of the old instance", func() bool { return api.snapshot().delayed > 0 })
		terminateNext := start()
		time.AfterFunc(answerAfterSignal, open)
		terminate()
		open()
		terminate = terminateNext
	}
	api.setIncident(incident{})
	s.awaitAllBut(0)
	terminate()
	s.checkLedger()
}
