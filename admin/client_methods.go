package admin

import (
	"context"

	"github.com/outrider-dev/outrider/admin/internal/api"
	"github.com/outrider-dev/outrider/ops"
)

// Events calls [ops.Queries.Events].
func (c *Client) Events(ctx context.Context, r ops.EventsRequest) (ops.EventPage, error) {
	return api.Events.Call(ctx, c.remote, r)
}

// Rows calls [ops.Queries.Rows].
func (c *Client) Rows(ctx context.Context, r ops.RowsRequest) (ops.EventPage, error) {
	return api.Rows.Call(ctx, c.remote, r)
}

// Event calls [ops.Queries.Event].
func (c *Client) Event(ctx context.Context, r ops.EventRequest) (ops.EventDetails, error) {
	return api.Event.Call(ctx, c.remote, r)
}

// Explain calls [ops.Queries.Explain].
func (c *Client) Explain(ctx context.Context, r ops.DiagnosisRequest) (ops.Explanations, error) {
	return api.Explain.Call(ctx, c.remote, r)
}

// Trace calls [ops.Queries.Trace].
func (c *Client) Trace(ctx context.Context, r ops.DiagnosisRequest) (ops.Traces, error) {
	return api.Trace.Call(ctx, c.remote, r)
}

// Failures calls [ops.Queries.Failures].
func (c *Client) Failures(ctx context.Context, r ops.FailuresRequest) (ops.FailureReport, error) {
	return api.Failures.Call(ctx, c.remote, r)
}

// Causes calls [ops.Queries.Causes].
func (c *Client) Causes(ctx context.Context, r ops.CausesRequest) (ops.CauseReport, error) {
	return api.Causes.Call(ctx, c.remote, r)
}

// RetryWaiting calls [ops.Service.RetryWaiting].
func (c *Client) RetryWaiting(ctx context.Context, _ ops.Actor, r ops.RetryWaitingRequest) (ops.RetryWaitingResult, error) {
	return api.RetryWaiting.Call(ctx, c.remote, r)
}

// Batch calls [ops.Queries.Batch].
func (c *Client) Batch(ctx context.Context, r ops.BatchRequest) (ops.Batch, error) {
	return api.Batch.Call(ctx, c.remote, r)
}

// SkipBatch calls [ops.Service.SkipBatch].
func (c *Client) SkipBatch(ctx context.Context, _ ops.Actor, r ops.SkipBatchRequest) (ops.SkipBatchResult, error) {
	return api.SkipBatch.Call(ctx, c.remote, r)
}

// SchemaVersions calls [ops.Queries.SchemaVersions].
func (c *Client) SchemaVersions(ctx context.Context, r ops.SchemaVersionsRequest) (ops.SchemaVersionList, error) {
	return api.SchemaVersions.Call(ctx, c.remote, r)
}

// BlockedKeys calls [ops.Queries.BlockedKeys].
func (c *Client) BlockedKeys(ctx context.Context, r ops.BlockedKeysRequest) (ops.BlockedKeyList, error) {
	return api.BlockedKeys.Call(ctx, c.remote, r)
}

// SLA calls [ops.Monitor.SLA].
func (c *Client) SLA(ctx context.Context) (ops.SLAReport, error) {
	return api.SLA.Call(ctx, c.remote, api.None{})
}

// Series calls [ops.Monitor.Series].
func (c *Client) Series(ctx context.Context, r ops.SeriesRequest) (ops.Series, error) {
	return api.Series.Call(ctx, c.remote, r)
}

// Breakers calls [ops.Monitor.Breakers].
func (c *Client) Breakers(ctx context.Context) (ops.BreakerReport, error) {
	return api.Breakers.Call(ctx, c.remote, api.None{})
}

// Diagnose calls [ops.Doctor.Diagnose].
func (c *Client) Diagnose(ctx context.Context, r ops.DoctorRequest) (ops.DoctorReport, error) {
	return api.Diagnose.Call(ctx, c.remote, r)
}

// TestPublish calls [ops.Doctor.TestPublish].
func (c *Client) TestPublish(ctx context.Context, _ ops.Actor, r ops.TestPublishRequest) (ops.TestPublishResult, error) {
	return api.TestPublish.Call(ctx, c.remote, r)
}

// PausedDestinations calls [ops.Pauses.PausedDestinations].
func (c *Client) PausedDestinations(ctx context.Context) ([]ops.DestinationPause, error) {
	return api.Pauses.Call(ctx, c.remote, api.None{})
}

// PauseDestination calls [ops.Pauses.PauseDestination].
func (c *Client) PauseDestination(ctx context.Context, _ ops.Actor, r ops.PauseRequest) (ops.PauseResult, error) {
	return api.PauseDestination.Call(ctx, c.remote, r)
}

// ResumeDestination calls [ops.Pauses.ResumeDestination].
func (c *Client) ResumeDestination(ctx context.Context, _ ops.Actor, r ops.PauseRequest) (ops.PauseResult, error) {
	return api.ResumeDestination.Call(ctx, c.remote, r)
}

// PauseSchedule calls [ops.Pauses.PauseSchedule].
func (c *Client) PauseSchedule(ctx context.Context, _ ops.Actor, r ops.ScheduleRequest) (ops.SchedulePauseResult, error) {
	return api.PauseSchedule.Call(ctx, c.remote, r)
}

// ResumeSchedule calls [ops.Pauses.ResumeSchedule].
func (c *Client) ResumeSchedule(ctx context.Context, _ ops.Actor, r ops.ScheduleRequest) (ops.SchedulePauseResult, error) {
	return api.ResumeSchedule.Call(ctx, c.remote, r)
}

// StartSchedule calls [ops.Pauses.StartSchedule].
func (c *Client) StartSchedule(ctx context.Context, _ ops.Actor, r ops.ScheduleRequest) (ops.ScheduleStartResult, error) {
	return api.StartSchedule.Call(ctx, c.remote, r)
}

// OperationPolicy calls [ops.Operations.OperationPolicy].
func (c *Client) OperationPolicy(ctx context.Context) (ops.OperationPolicy, error) {
	return api.OperationPolicy.Call(ctx, c.remote, api.None{})
}

// ListOperations calls [ops.Operations.ListOperations].
func (c *Client) ListOperations(ctx context.Context, r ops.ListOperationsRequest) (ops.OperationPage, error) {
	return api.ListOperations.Call(ctx, c.remote, r)
}

// GetOperation calls [ops.Operations.GetOperation].
func (c *Client) GetOperation(ctx context.Context, r ops.OperationRequest) (ops.Operation, error) {
	return api.GetOperation.Call(ctx, c.remote, r)
}

// OperationItems calls [ops.Operations.OperationItems].
func (c *Client) OperationItems(ctx context.Context, r ops.ItemsRequest) (ops.ItemPage, error) {
	return api.OperationItems.Call(ctx, c.remote, r)
}

// OperationPayload calls [ops.Operations.OperationPayload].
func (c *Client) OperationPayload(ctx context.Context, r ops.OperationRequest) (ops.EditedPayload, error) {
	return api.OperationPayload.Call(ctx, c.remote, r)
}

// SearchProgress calls [ops.Operations.SearchProgress].
func (c *Client) SearchProgress(ctx context.Context, _ ops.Actor) (ops.SearchProgress, error) {
	return api.SearchProgress.Call(ctx, c.remote, api.None{})
}

// Preview calls [ops.Operations.Preview].
func (c *Client) Preview(ctx context.Context, _ ops.Actor, r ops.PreviewRequest) (ops.Preview, error) {
	return api.Preview.Call(ctx, c.remote, r)
}

// StartOperation calls [ops.Operations.StartOperation].
func (c *Client) StartOperation(ctx context.Context, _ ops.Actor, r ops.StartRequest) (ops.Operation, error) {
	return api.StartOperation.Call(ctx, c.remote, r)
}

// ApproveOperation calls [ops.Operations.ApproveOperation].
func (c *Client) ApproveOperation(ctx context.Context, _ ops.Actor, r ops.OperationRequest) (ops.Operation, error) {
	return api.ApproveOperation.Call(ctx, c.remote, r)
}

// PauseOperation calls [ops.Operations.PauseOperation].
func (c *Client) PauseOperation(ctx context.Context, _ ops.Actor, r ops.OperationRequest) (ops.Operation, error) {
	return api.PauseOperation.Call(ctx, c.remote, r)
}

// ResumeOperation calls [ops.Operations.ResumeOperation].
func (c *Client) ResumeOperation(ctx context.Context, _ ops.Actor, r ops.OperationRequest) (ops.Operation, error) {
	return api.ResumeOperation.Call(ctx, c.remote, r)
}

// CancelOperation calls [ops.Operations.CancelOperation].
func (c *Client) CancelOperation(ctx context.Context, _ ops.Actor, r ops.OperationRequest) (ops.Operation, error) {
	return api.CancelOperation.Call(ctx, c.remote, r)
}

// RetentionStatus calls [ops.Retention.RetentionStatus].
func (c *Client) RetentionStatus(ctx context.Context, r ops.RetentionRequest) (ops.RetentionStatus, error) {
	return api.RetentionStatus.Call(ctx, c.remote, r)
}

// CleanupHistory calls [ops.Retention.CleanupHistory].
func (c *Client) CleanupHistory(ctx context.Context, r ops.CleanupHistoryRequest) (ops.CleanupHistory, error) {
	return api.CleanupHistory.Call(ctx, c.remote, r)
}

// Archives calls [ops.Retention.Archives].
func (c *Client) Archives(ctx context.Context, r ops.ArchivesRequest) (ops.ArchivePage, error) {
	return api.Archives.Call(ctx, c.remote, r)
}

// PauseCleanup calls [ops.Retention.PauseCleanup].
func (c *Client) PauseCleanup(ctx context.Context, _ ops.Actor, r ops.CleanupRequest) (ops.CleanupChange, error) {
	return api.PauseCleanup.Call(ctx, c.remote, r)
}

// ResumeCleanup calls [ops.Retention.ResumeCleanup].
func (c *Client) ResumeCleanup(ctx context.Context, _ ops.Actor, r ops.CleanupRequest) (ops.CleanupChange, error) {
	return api.ResumeCleanup.Call(ctx, c.remote, r)
}

// ListAudit calls [ops.AuditLog.ListAudit].
func (c *Client) ListAudit(ctx context.Context, r ops.AuditRequest) (ops.AuditPage, error) {
	return api.ListAudit.Call(ctx, c.remote, r)
}

// VerifyAudit calls [ops.AuditLog.VerifyAudit].
func (c *Client) VerifyAudit(ctx context.Context, r ops.VerifyAuditRequest) (ops.AuditVerification, error) {
	return api.VerifyAudit.Call(ctx, c.remote, r)
}

// FailureNotes calls [ops.AuditLog.FailureNotes].
func (c *Client) FailureNotes(ctx context.Context) ([]ops.FailureNote, error) {
	return api.FailureNotes.Call(ctx, c.remote, api.None{})
}

// SetFailureNote calls [ops.AuditLog.SetFailureNote].
func (c *Client) SetFailureNote(ctx context.Context, _ ops.Actor, r ops.NoteRequest) (ops.FailureNote, error) {
	return api.SetFailureNote.Call(ctx, c.remote, r)
}
