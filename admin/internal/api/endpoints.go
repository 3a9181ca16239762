package api

import (
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

type service = *web.Service

// Events and tasks.
var (
	Events       = get("listEvents", "/events", "List the events that match a filter", service.Events)
	Rows         = get("listRows", "/rows", "List events by exact values", service.Rows)
	Event        = get("getEvent", "/events/{id}", "Get an event by event ID or row ID", service.Event)
	Explain      = get("explainEvent", "/events/{id}/explanation", "Explain the state of an event", service.Explain)
	Trace        = get("traceEvent", "/events/{id}/trace", "Get the history of an event", service.Trace)
	Failures     = get("listFailures", "/failures", "Group FAILED events", cached(service.Failures))
	Causes       = get("listCauses", "/causes", "List the current errors of undelivered events", cached(service.Causes))
	BlockedKeys  = get("listBlockedKeys", "/blocked-keys", "List blocked keys", cached(service.BlockedKeys))
	Retry        = post(access.Operator, "retry", "/retry", "Retry FAILED, waiting or scheduled events now", service.Retry)
	RetryWaiting = post(access.Operator, "retryWaiting", "/retry-waiting", "Make waiting events due now", service.RetryWaiting)
	Skip         = post(access.Operator, "skip", "/skip", "Discard FAILED, waiting or scheduled events, or cancel a task", service.Skip)
)

// Notes on failure groups.
var (
	FailureNotes   = get("listFailureNotes", "/failures/notes", "List the notes on failure groups", withoutRequest(service.FailureNotes))
	SetFailureNote = post(access.Operator, "setFailureNote", "/failures/notes", "Set or remove the note on a failure group", service.SetFailureNote)
)

// Monitoring and destinations.
var (
	SLA               = get("getSLA", "/sla", "Compare the oldest events with their SLA", cached(withoutRequest(service.SLA)))
	SchemaVersions    = get("listSchemaVersions", "/schema-versions", "List schema versions in use and their failures", cached(service.SchemaVersions))
	Series            = get("getSeries", "/series", "Get age, throughput and latency over time", cached(service.Series))
	Diagnose          = get("diagnose", "/doctor", "Run the doctor's checks", cached(service.Diagnose))
	Breakers          = get("listBreakers", "/destinations/breakers", "List circuit breakers", cached(withoutRequest(service.Breakers)))
	Pauses            = get("listPauses", "/destinations/pauses", "List paused destinations", withoutRequest(service.PausedDestinations))
	PauseDestination  = post(access.Operator, "pauseDestination", "/destinations/{destination}/pause", "Pause delivery in all relays", service.PauseDestination)
	ResumeDestination = post(access.Operator, "resumeDestination", "/destinations/{destination}/resume", "Resume delivery", service.ResumeDestination)
	TestPublish       = post(access.Operator, "testPublish", "/destinations/{destination}/test", "Publish a test message", service.TestPublish)
)

// Batches of tasks. A name is not part of the path, because it can be any text, such as "..".
var (
	Batch     = get("getBatch", "/batch", "Get the progress of a batch of tasks", service.Batch).onTasks()
	SkipBatch = post(access.Operator, "skipBatch", "/batch/skip", "Complete a batch without its failed and canceled members", service.SkipBatch).onTasks()
)

// Schedules.
var (
	PauseSchedule  = post(access.Operator, "pauseSchedule", "/schedules/{schedule}/pause", "Pause a recurring task", service.PauseSchedule).onTasks()
	ResumeSchedule = post(access.Operator, "resumeSchedule", "/schedules/{schedule}/resume", "Resume a recurring task", service.ResumeSchedule).onTasks()
	StartSchedule  = post(access.Operator, "startSchedule", "/schedules/{schedule}/start", "Run a recurring task now", service.StartSchedule).onTasks()
)

// Bulk operations.
var (
	OperationPolicy  = get("getPolicy", "/policy", "Get the policy for operations", withoutRequest(service.OperationPolicy))
	ListOperations   = get("listOperations", "/operations", "List operations", service.ListOperations)
	GetOperation     = get("getOperation", "/operations/{id}", "Get an operation and its progress", service.GetOperation)
	OperationItems   = get("listOperationItems", "/operations/{id}/items", "List the events of an operation", service.OperationItems)
	OperationPayload = get("getOperationPayload", "/operations/{id}/payload", "Get the new payload of an edit", service.OperationPayload)
	Preview          = post(access.Operator, "preview", "/previews", "Select the events of an operation", service.Preview).withUpload()
	SearchProgress   = get("getSearchProgress", "/previews/progress", "Get the progress of the caller's search of archives", searchProgress)
	StartOperation   = post(access.Operator, "startOperation", "/operations", "Start a previewed operation", service.StartOperation)
	ApproveOperation = post(access.Approver, "approveOperation", "/operations/{id}/approve", "Approve an operation", service.ApproveOperation)
	PauseOperation   = post(access.Operator, "pauseOperation", "/operations/{id}/pause", "Pause an operation", service.PauseOperation)
	ResumeOperation  = post(access.Operator, "resumeOperation", "/operations/{id}/resume", "Resume an operation", service.ResumeOperation)
	CancelOperation  = post(access.Operator, "cancelOperation", "/operations/{id}/cancel", "Cancel an operation", service.CancelOperation)
)

// Retention and the audit log.
var (
	RetentionStatus = get("getRetention", "/retention", "Get the retention policy and partitions", service.RetentionStatus)
	CleanupHistory  = get("listCleanupRuns", "/retention/runs", "List cleanup runs", service.CleanupHistory)
	Archives        = get("listArchives", "/retention/archives", "List archives", service.Archives)
	PauseCleanup    = post(access.Admin, "pauseCleanup", "/retention/pause", "Pause cleanup", service.PauseCleanup)
	ResumeCleanup   = post(access.Admin, "resumeCleanup", "/retention/resume", "Resume cleanup", service.ResumeCleanup)
	ListAudit       = get("listAudit", "/audit", "List audit entries", service.ListAudit)
	VerifyAudit     = get("verifyAudit", "/audit/verification", "Verify the audit log's hash chain", service.VerifyAudit)
)

// Routes returns the API's part of the route table.
func Routes(site *web.Site) []web.Route {
	doc := newDocument()
	routes := []web.Route{{Pattern: "GET " + Root + "/openapi.json", Role: access.Viewer, Handler: doc.serve}}
	for _, e := range []endpoint{
		Info, Status, Reload,
		Events, Rows, Event, Explain, Trace, Failures, FailureNotes, SetFailureNote, BlockedKeys, SchemaVersions, Retry, Skip,
		Causes, RetryWaiting,
		Events.forTasks("listTasks", "/tasks", "List the tasks that match a filter"),
		Event.forTasks("getTask", "/tasks/{id}", "Get a task by task ID or row ID"),
		SLA, Series, Diagnose, Breakers, Pauses, PauseDestination, ResumeDestination, TestPublish,
		PauseSchedule, ResumeSchedule, StartSchedule, Batch, SkipBatch,
		OperationPolicy, ListOperations, GetOperation, OperationItems, OperationPayload,
		Preview, SearchProgress, StartOperation, ApproveOperation, PauseOperation, ResumeOperation, CancelOperation,
		RetentionStatus, CleanupHistory, Archives, PauseCleanup, ResumeCleanup, ListAudit, VerifyAudit,
	} {
		routes = append(routes, e.route(site, doc))
	}
	return routes
}
