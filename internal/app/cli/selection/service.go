package selection

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

// Service is the operator interface of one table. Commands call it in the same way
// for a database connection and for --server.
type Service interface {
	CleanupService
	DoctorService

	Overview(context.Context) (ops.Overview, error)
	Status(context.Context, ops.StatusRequest) (ops.SourceStatus, error)
	Rows(context.Context, ops.RowsRequest) (ops.EventPage, error)
	Events(context.Context, ops.EventsRequest) (ops.EventPage, error)
	Lookup(ctx context.Context, id string) ([]ops.EventDetail, error)
	Explain(context.Context, ops.DiagnosisRequest) (ops.Explanations, error)
	Batch(context.Context, ops.BatchRequest) (ops.Batch, error)
	Trace(context.Context, ops.DiagnosisRequest) (ops.Traces, error)
	Failures(context.Context, ops.FailuresRequest) (ops.FailureReport, error)
	Causes(context.Context, ops.CausesRequest) (ops.CauseReport, error)
	SchemaVersions(context.Context, ops.SchemaVersionsRequest) (ops.SchemaVersionList, error)
	Archives(context.Context, ops.ArchivesRequest) (ops.ArchivePage, error)

	Retry(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
	Skip(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
	SkipBatch(context.Context, ops.Actor, ops.SkipBatchRequest) (ops.SkipBatchResult, error)
	RetryWaiting(context.Context, ops.Actor, ops.RetryWaitingRequest) (ops.RetryWaitingResult, error)
	PauseDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
	ResumeDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
	PauseSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error)
	ResumeSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error)
	StartSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.ScheduleStartResult, error)
	SetFailureNote(context.Context, ops.Actor, ops.NoteRequest) (ops.FailureNote, error)

	SearchProgress(context.Context, ops.Actor) (ops.SearchProgress, error)
	Preview(context.Context, ops.Actor, ops.PreviewRequest) (ops.Preview, error)
	StartOperation(context.Context, ops.Actor, ops.StartRequest) (ops.Operation, error)
	GetOperation(context.Context, ops.OperationRequest) (ops.Operation, error)
	ListOperations(context.Context, ops.ListOperationsRequest) (ops.OperationPage, error)
	OperationItems(context.Context, ops.ItemsRequest) (ops.ItemPage, error)
	OperationPayload(context.Context, ops.OperationRequest) (ops.EditedPayload, error)
	ApproveOperation(context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)
	PauseOperation(context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)
	ResumeOperation(context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)
	CancelOperation(context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error)

	ListAudit(context.Context, ops.AuditRequest) (ops.AuditPage, error)
	VerifyAudit(context.Context, ops.VerifyAuditRequest) (ops.AuditVerification, error)
}

var (
	_ Service = (*ops.Service)(nil)
	_ Service = (*admin.Client)(nil)
)

// ReadBacklog returns the status without processes and capture, which only the status commands print.
func ReadBacklog(ctx context.Context, s Service) (ops.SourceStatus, error) {
	return s.Status(ctx, ops.StatusRequest{Brief: true})
}

// OpenTimeout bounds what an operator waits for a database that is away.
var OpenTimeout = ctxtime.TotalLimit(30 * time.Second)

// CleanupService is the part of Service that the cleanup commands use.
type CleanupService interface {
	RetentionStatus(context.Context, ops.RetentionRequest) (ops.RetentionStatus, error)
	CleanupHistory(context.Context, ops.CleanupHistoryRequest) (ops.CleanupHistory, error)
	PauseCleanup(context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupChange, error)
	ResumeCleanup(context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupChange, error)
}

// DoctorService is the part of Service that doctor uses.
type DoctorService interface {
	Diagnose(context.Context, ops.DoctorRequest) (ops.DoctorReport, error)
	TestPublish(context.Context, ops.Actor, ops.TestPublishRequest) (ops.TestPublishResult, error)
}

// ChangeMethod is service.Retry or service.Skip.
type ChangeMethod func(Service, context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
