package drivers

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// scheduleChecks returns the check of the table if a worker declares recurring tasks. st can be nil.
func (s sourceChecks) scheduleChecks(st store.SQLStore) []ops.Check {
	table, ok := st.(interface{ CheckSchedules(context.Context) error })
	if !ok || !slices.ContainsFunc(s.config.WorkersOf(s.source.Name), config.Worker.DeclaresSchedules) {
		return nil
	}
	return []ops.Check{{Name: "IDs of recurring tasks", Run: s.sharedOccurrenceIDs}, {Name: "recurring tasks", Run: func(ctx context.Context) ([]ops.Finding, error) {
		switch err := table.CheckSchedules(ctx); {
		case outrider.Hint(err) == "":
			return nil, err
		case sqldb.IsTableDenied(err) && !s.mayRunWorkers(ctx), !s.usesSchedules(ctx):
			return nil, nil
		default:
			return []ops.Finding{ops.ErrorFinding("schedules-unavailable", err)}, nil
		}
	}}}
}

// usesSchedules reports whether the file or an endpoint declares a recurring task. Asking for them is the
// default, so that alone does not show that the source needs their table.
func (s sourceChecks) usesSchedules(ctx context.Context) bool {
	return slices.ContainsFunc(s.config.WorkersOf(s.source.Name), func(w config.Worker) bool {
		return w.StatesSchedules() || w.EndpointSchedules && endpointHasSchedule(ctx, w)
	})
}

// endpointHasSchedule leaves errors to the checks of the endpoint.
func endpointHasSchedule(ctx context.Context, w config.Worker) bool {
	client, err := OpenTaskSink(w, nil)
	if err != nil {
		return false
	}
	defer client.Close(ctx) //nolint:errcheck // it only closes idle connections
	schedules, _ := worker.Endpoint{Worker: w, DeclaredSchedules: client.Schedules}.AskSchedules(ctx)
	return slices.ContainsFunc(schedules, func(s store.Schedule) bool { return !recurrence.Rule{Cron: s.Cron, Every: s.Every}.Off() })
}

// sharedOccurrenceIDs reports the other sources with schedules that have this outbox's number, as clones do.
func (s sourceChecks) sharedOccurrenceIDs(ctx context.Context) ([]ops.Finding, error) {
	others := slices.DeleteFunc(s.config.WithTaskTables(s.config.Sources...), func(other config.Source) bool {
		return !canShareIDs(s.source, other) || !slices.ContainsFunc(s.config.WorkersOf(other.Name), config.Worker.DeclaresSchedules)
	})
	if len(others) == 0 || !s.usesSchedules(ctx) {
		return nil, nil
	}
	seed, err := readIDSeed(ctx, s.source)
	names := sharingIDs(s.source, seed, others, readSeeds(ctx, others, readIDSeed))
	if len(names) == 0 {
		return nil, err
	}
	return []ops.Finding{{Code: "ids-shared",
		Message: fmt.Sprintf("sources %s and %s give the same task ID to occurrences of the same schedule and time, so a handler of several of them would drop these as duplicates",
			s.source.Name, strings.Join(names, ", ")),
		Fix: fmt.Sprintf("in all but one of these databases, store another random number: update outbox_task_sources set number = %d where source = 'outbox_tasks'", rand.Int64N(1<<59))}}, nil
}

// mayRunWorkers is false for a role that is clearly a viewer's or an operator's.
func (s sourceChecks) mayRunWorkers(ctx context.Context) bool {
	return s.role(ctx) != grants.Viewer && (!s.deniesInsert(ctx, "outbox_samples") || s.deniesInsert(ctx, "outbox_pauses"))
}

// checkEndpointSchedules leaves an endpoint that does not answer to the other checks of the probe.
func checkEndpointSchedules(ctx context.Context, w config.Worker, client *httpsink.TaskSink) (findings []ops.Finding) {
	const fix = "correct the declaration of the handler"
	if !w.EndpointSchedules {
		return nil
	}
	endpoint := worker.Endpoint{Worker: w, DeclaredSchedules: client.Schedules}
	schedules, err := endpoint.AskSchedules(ctx)
	if errors.Is(err, httpsink.ErrInvalidSchedules) {
		return []ops.Finding{{Code: "endpoint-schedule-invalid", Message: err.Error(), Fix: fix}}
	}
	if endpoint.IsIntercepted(err) {
		return []ops.Finding{{Code: "endpoint-schedules-unread", Message: cause.SchedulesUnread(w.Name), Fix: cause.SchedulesUnreadFix}}
	}
	for _, s := range schedules {
		if slices.ContainsFunc(w.Schedules, func(own config.Schedule) bool { return own.Declaration().Name == s.Name }) {
			continue
		}
		rule := recurrence.Rule{Cron: s.Cron, Zone: s.Zone, Every: s.Every}
		if a := rule.Ambiguity(); a != nil {
			findings = append(findings, ops.Finding{Code: config.CodeAmbiguousSchedule, Type: s.Type,
				Message: fmt.Sprintf("the endpoint's schedule for the type %q: %s", s.Type, a.Message), Fix: a.Fix})
		}
		if _, err := rule.Parse(); err != nil {
			findings = append(findings, ops.Finding{Code: "endpoint-schedule-invalid", Type: s.Type,
				Message: fmt.Sprintf("the endpoint's schedule for the type %q is invalid: %v", s.Type, err), Fix: fix})
		}
	}
	return findings
}
