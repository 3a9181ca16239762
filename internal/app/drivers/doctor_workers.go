package drivers

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// workerChecks returns a doctor check for each worker. They send probes, but no task. st can be nil.
func workerChecks(workers []config.Worker, st store.SQLStore) (checks []ops.Check) {
	for _, w := range workers {
		if w.Handlers != nil { // it has no endpoint
			continue
		}
		checks = append(checks, ops.Check{Name: "worker " + w.Name, Run: func(ctx context.Context) ([]ops.Finding, error) {
			pending, err := pendingTypes(ctx, st, w)
			findings := checkApplication(ctx, w, pending)
			for i := range findings {
				findings[i].Destination = w.Name
			}
			return findings, err
		}})
	}
	return checks
}

// pendingTypes returns the types of a worker that occur in the first page of unfinished tasks.
func pendingTypes(ctx context.Context, st store.SQLStore, w config.Worker) (types []string, _ error) {
	if st == nil { // the store cannot be opened
		return nil, nil
	}
	page, err := st.Scan(ctx, store.ScanParams{States: []store.State{store.Pending, store.Waiting, store.Scheduled, store.InHand}, Limit: store.MaxRows})
	for _, e := range page.Events {
		if len(w.Types) == 0 || slices.ContainsFunc(w.Types, func(t config.TaskType) bool { return t.Name == e.Entry.Type }) {
			types = append(types, e.Entry.Type)
		}
	}
	slices.Sort(types)
	return slices.Compact(types), err
}

func checkApplication(ctx context.Context, w config.Worker, pending []string) []ops.Finding {
	if w.Parent != nil {
		return checkHandlers(ctx, w, w.Parent, pending)
	}
	client, err := OpenTaskSink(w, nil)
	if err == nil {
		defer client.Close(ctx) //nolint:errcheck // it only closes idle connections
		err = CheckSink(ctx, client)
	}
	if err != nil {
		return []ops.Finding{ops.ErrorFinding("destination-unavailable", err)}
	}
	return append(checkEndpointSchedules(ctx, w, client), checkHandlers(ctx, w, client, pending)...)
}

// checkHandlers compares the application's handlers with the pending types and with the worker's settings.
func checkHandlers(ctx context.Context, w config.Worker, client taskcall.Transport, pending []string) (findings []ops.Finding) {
	var handled []string
	var err error
	_, oneURL := w.URL.Constant()
	if oneURL {
		if handled, err = client.HandledTypes(ctx, &outrider.Record{}); err != nil {
			return append(findings, probeFinding(w, err))
		}
		findings = append(findings, unusedFailureHandlers(w, handled, handled)...)
	}
	for _, name := range pending {
		if !oneURL {
			if handled, err = client.HandledTypes(ctx, &outrider.Record{Event: outrider.Event{Type: name}}); err != nil {
				return append(findings, probeFinding(w, fmt.Errorf("type %q: %w", name, err)))
			}
			findings = append(findings, unusedFailureHandlers(w, handled, []string{name})...)
		}
		if !slices.Contains(handled, name) {
			findings = append(findings, ops.Finding{Code: "type-unserved", Type: name,
				Message: fmt.Sprintf("tasks of the type %q are pending, and the application has no handler for it", name),
				Fix:     "deploy the handler; until then, the tasks wait and use no attempts"})
		}
	}
	return findings
}

// unusedFailureHandlers reports those of some types that the worker runs without on_failed, although the endpoint has a failure handler.
func unusedFailureHandlers(w config.Worker, handled, types []string) (findings []ops.Finding) {
	for _, name := range types {
		if w.IgnoresFailureHandler(name, handled) {
			findings = append(findings, ops.Finding{Code: "failure-handler-missing", Type: name,
				Message: fmt.Sprintf("the application has a failure handler for the type %q, which never runs, because the worker lacks on_failed", name),
				Fix:     fmt.Sprintf("list the type among the worker's types as {name: %q, on_failed: true}", name)})
		}
	}
	return findings
}

func probeFinding(w config.Worker, err error) ops.Finding {
	switch {
	case w.Parent != nil:
		return ops.Finding{Code: "probe-unanswered", Message: "the handlers were not checked: " + err.Error(), Fix: cause.UnresponsiveFix}
	case errors.Is(err, httpsink.ErrProbeRejected):
		return ops.Finding{Code: "destination-unavailable", Message: err.Error(),
			Fix: "give the worker's http.secrets and the application the same secret, and check both clocks"}
	case taskfail.ResponseOf(err).MayRefuseHost():
		return ops.Finding{Code: "endpoint-not-found", Message: err.Error(),
			Fix: "check the worker's url, and make the application accept its host, as in Django's ALLOWED_HOSTS"}
	case errors.Is(err, httpsink.ErrProbeNotFound):
		return ops.Finding{Code: "endpoint-not-found", Message: err.Error(),
			Fix: "correct the worker's url, including any context path; if it is correct, route OPTIONS requests to the endpoint"}
	}
	return ops.Finding{Code: "probe-unanswered", Message: "the path, the secret and the handlers were not checked: " + err.Error(),
		Fix: "use a current client, and route OPTIONS requests to its endpoint"}
}
