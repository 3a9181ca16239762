package console

import (
	"context"
	"net/http"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// actions returns the changes that need no preview.
func actions() []action {
	type service = *web.Service
	return []action{{
		Name: "retry", Title: "Retry now", Role: access.Operator, Reason: true, command: "retry", back: "/event",
		Effect: "It is sent at once, with the same ID. If it succeeds, its key is unblocked.",
		done:   "The retry is queued.", run: changeEvent(ops.VerbRedrive, service.Retry), describe: describeRetry, report: reportRetry,
		task: wording{"Run now", "The task becomes due now, and any hold of its type or group ends. Limits and pauses still apply.", "The task is due. It starts when a worker and its limits allow."},
	}, {
		Name: "retry-waiting", Title: "Retry waiting now", Role: access.Operator, Reason: true, command: retryWaitingCommand, back: "/failures",
		Effect: "All that wait for their next attempt with this error class are due at once. Repair the cause first.",
		done:   "The retries are queued.", run: call(service.RetryWaiting, retryWaitingRequest),
	}, {
		Name: "skip", Title: "Skip", Role: access.Operator, Reason: true, Danger: true, command: "skip", back: "/event",
		Effect: "It is discarded, and the rest of its key is delivered without it. You can restore it later.",
		done:   "Skipped. This row is not sent, and does not block its key.", run: changeEvent(ops.VerbDiscard, service.Skip), describe: describeSkip,
		task: wording{"Cancel task", "The task does not run again. If it is running, its handler is asked to stop, and can still succeed.", "The task was canceled."},
	}, {
		Name: "skip-batch", Title: "Continue without them", Role: access.Operator, Reason: true, Danger: true, command: "skip", flag: "--batch", back: "/batch",
		Effect: "The batch completes without its failed and canceled members, and the task that follows it is enqueued. This cannot be undone.",
		done:   "The batch has completed.", run: call(service.SkipBatch, skipBatchRequest), describe: describeSkipBatch,
	}, {
		Name: "note", Title: "Save note", Role: access.Operator, Note: true, command: "note", back: "/failures",
		Effect: "All users see the note on this group, also if the failure recurs. An empty note removes it.",
		done:   "The note was saved.", run: call(service.SetFailureNote, noteRequest),
	}, {
		Name: "pause", Title: "Pause delivery", Role: access.Operator, Reason: true, Danger: true, command: "pause", back: "/destinations",
		Effect: "Relays stop sending to this destination, and any that do not confirm this are named. Its events wait in the database until you resume it.",
		done:   "The pause is recorded.", run: call(service.PauseDestination, pauseRequest), describe: describePause,
		task: wording{"Pause tasks", "No more of its tasks start until you resume it. Running tasks finish, and processes that do not confirm the pause are named.", "The pause is recorded."},
	}, {
		Name: "resume", Title: "Resume delivery", Role: access.Operator, Reason: true, command: "resume", back: "/destinations",
		Effect: "All relays continue to send to this destination, starting with its backlog.",
		done:   "Delivery has resumed.", run: call(service.ResumeDestination, pauseRequest), report: reportResume,
		task: wording{"Resume tasks", "Workers start these tasks again.", "The tasks have resumed."},
	}, {
		Name: "pause-schedule", Title: "Pause schedule", Role: access.Operator, Reason: true, Danger: true, command: "pause", flag: "--schedule", back: "/",
		Effect: "Its occurrences are dropped until you resume it, and workers that do not obey this are named. A task that is already enqueued still runs.",
		done:   "The pause is recorded.", run: call(service.PauseSchedule, scheduleRequest),
	}, {
		Name: "resume-schedule", Title: "Resume schedule", Role: access.Operator, Reason: true, command: "resume", flag: "--schedule", back: "/",
		Effect: "It continues with its next occurrence. Those that were dropped do not run.",
		done:   "The schedule has resumed.", run: call(service.ResumeSchedule, scheduleRequest),
	}, {
		Name: "start-schedule", Title: "Run now", Role: access.Operator, Reason: true, command: "retry", flag: "--schedule", back: "/",
		Effect: "One task is enqueued now, also if the schedule is paused or off. Occurrences are skipped until it has finished.",
		done:   "The task is enqueued.", run: call(service.StartSchedule, scheduleRequest),
	}, {
		Name: "test", Title: "Publish a test message", Role: access.Operator, command: "doctor --test-publish", back: "/destinations",
		Effect: "One real message of type outrider.test is sent. The destination's consumers receive it.",
		done:   "The destination acknowledged the test message.", run: testPublish,
	}, {
		Name: "pause-operation", Title: "Pause operation", Role: access.Operator, Reason: true, command: "ops pause",
		Effect: "No more rows are released until you resume it.", run: changeOperation(service.PauseOperation),
	}, {
		Name: "resume-operation", Title: "Resume operation", Role: access.Operator, Reason: true, Rate: true, command: "ops resume",
		Effect: "It continues from its checkpoint.", run: changeOperation(service.ResumeOperation),
	}, {
		Name: "cancel", Title: "Cancel operation", Role: access.Operator, Reason: true, Danger: true, command: "ops cancel",
		Effect: "The remaining rows stay unchanged. Changes that were already made are not undone.", run: changeOperation(service.CancelOperation),
	}, {
		Name: "approve", Title: "Approve operation", Role: access.Approver, Reason: true, command: "ops approve",
		Effect: "It starts at once, and changes only the previewed rows.", run: changeOperation(service.ApproveOperation),
	}, {
		Name: "pause-cleanup", Title: "Pause cleanup", Role: access.Admin, Reason: true, Danger: true,
		reach: wholeSource, command: "cleanup pause", flag: "--table", back: "/retention",
		Effect: "Nothing is deleted or archived in these tables, so they grow until you resume cleanup.",
		done:   "Cleanup is paused.", run: changeCleanup("pause-cleanup", service.PauseCleanup), describe: describeCleanup, report: reportCleanupPause,
	}, {
		Name: "resume-cleanup", Title: "Resume cleanup", Role: access.Admin, Reason: true, Danger: true,
		reach: wholeSource, command: "cleanup resume", flag: "--table", back: "/retention",
		Effect: "This lifts every pause below, and the next run deletes the rows that have expired. Check that none is a legal hold.",
		done:   "Cleanup has resumed.", run: changeCleanup("resume-cleanup", service.ResumeCleanup), describe: describeCleanup, report: reportCleanupResume,
	}, {
		Name: "reload", Title: "Reload configuration", Role: access.Admin, reach: wholeProcess, command: "reload", back: "/relays",
		Effect: "The relay that serves this console reads its file again. If the file is invalid, the current configuration stays in use.",
		done:   "The configuration was reloaded.", run: func(ctx context.Context, v *view) error { return v.Site.Reload(ctx) },
	}}
}

// method is a method of the service that makes a change.
type method[Request, Result any] = func(*web.Service, context.Context, ops.Actor, Request) (Result, error)

func call[Request, Result any](m method[Request, Result], request func(*view) Request) effect {
	return func(ctx context.Context, v *view) error {
		_, err := m(v.service, ctx, v.Caller.Actor(), request(v))
		return err
	}
}

func pauseRequest(v *view) ops.PauseRequest {
	return ops.PauseRequest{Destination: v.Param("subject"), Reason: v.Param("reason")}
}

func scheduleRequest(v *view) ops.ScheduleRequest {
	return ops.ScheduleRequest{Schedule: v.Param("subject"), Reason: v.Param("reason")}
}

func changeOperation(m method[ops.OperationRequest, ops.Operation]) effect {
	return func(ctx context.Context, v *view) error {
		perSecond, err := v.number("rate")
		if err == nil {
			_, err = m(v.service, ctx, v.Caller.Actor(), ops.OperationRequest{ID: v.Param("subject"), Reason: v.Param("reason"), Rate: perSecond})
		}
		return err
	}
}

func testPublish(ctx context.Context, v *view) error {
	result, err := v.service.TestPublish(ctx, v.Caller.Actor(), ops.TestPublishRequest{Destination: v.Param("subject")})
	if err == nil && !result.Delivered {
		return web.NewProblem(http.StatusFailedDependency, "the test message was not delivered: "+result.Error, result.Fix)
	}
	return err
}
