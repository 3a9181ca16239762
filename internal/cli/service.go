package cli

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// service is the operator interface of one table. Commands call it in the same way
// for a database connection and for --server.
type service interface {
	cleanupService
	doctorService

	Overview(context.Context) (ops.Overview, error)
	Status(context.Context, ops.StatusRequest) (ops.SourceStatus, error)
	Rows(context.Context, ops.RowsRequest) (ops.EventPage, error)
	Events(context.Context, ops.EventsRequest) (ops.EventPage, error)
	Lookup(ctx context.Context, id string) ([]ops.EventDetail, error)
	Explain(context.Context, ops.DiagnosisRequest) (ops.Explanations, error)
	Trace(context.Context, ops.DiagnosisRequest) (ops.Traces, error)
	Failures(context.Context, ops.FailuresRequest) (ops.FailureReport, error)
	Causes(context.Context, ops.CausesRequest) (ops.CauseReport, error)
	SchemaVersions(context.Context, ops.SchemaVersionsRequest) (ops.SchemaVersionList, error)
	Archives(context.Context, ops.ArchivesRequest) (ops.ArchivePage, error)

	Retry(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
	Skip(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
	RetryWaiting(context.Context, ops.Actor, ops.RetryWaitingRequest) (ops.RetryWaitingResult, error)
	PauseDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
	ResumeDestination(context.Context, ops.Actor, ops.PauseRequest) (ops.PauseResult, error)
	PauseSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error)
	ResumeSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.SchedulePauseResult, error)
	StartSchedule(context.Context, ops.Actor, ops.ScheduleRequest) (ops.ScheduleStartResult, error)
	SetFailureNote(context.Context, ops.Actor, ops.NoteRequest) (ops.FailureNote, error)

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
	_ service = (*ops.Service)(nil)
	_ service = (*admin.Client)(nil)
)

// withService calls f with the service of the selected table.
func withService(a *app, s *selection, need capability, f func(service) error) error {
	if s.Copies {
		use := f
		f = func(copies service) error {
			s.copies = &copyService{copies, a, s}
			return use(*s.copies)
		}
	}
	if s.remote(a) {
		return withServer(a, s, f)
	}
	return withLocalService(a, s, need, func(local *ops.Service) error { return f(local) })
}

// withLocalService is withService for a command that requires a database connection.
func withLocalService(a *app, s *selection, need capability, f func(*ops.Service) error) error {
	src, err := s.one(a)
	if err != nil {
		return err
	}
	return withSourceService(a, src, need, f)
}

// withSourceService connects to the table of src and calls f with its service.
func withSourceService(a *app, src config.Source, need capability, f func(*ops.Service) error) error {
	log := a.logger(config.Log{Level: "warn"})
	st, err := a.open(a.ctx, src, log)
	if err != nil {
		return err
	}
	newService := drivers.NewService
	if slices.Equal(need.privileges, drivers.ToInspect) { // too few for a replay
		newService = drivers.NewInspectionService
	}
	local, err := newService(a.config, src, st, log)
	if err != nil {
		return err
	}
	defer local.Close()
	if _, ok := st.(store.Inspector); !ok {
		return need.unsupported
	}
	return drivers.ExplainPrivileges(a.ctx, src, need.privileges, f(local.Service))
}

// withAuditedStore calls f with the selected store, as a T, and with its service for the audit log.
func withAuditedStore[T any](a *app, s *selection, need capability, f func(T, *ops.Service) error) error {
	return exitFor(withLocalService(a, s, need, func(local *ops.Service) error {
		t, ok := local.Config().Store.(T)
		if !ok {
			return need.unsupported
		}
		return f(t, local)
	}))
}

// readBacklog returns the status without processes and capture, which only the status commands print.
func readBacklog(ctx context.Context, s service) (ops.SourceStatus, error) {
	return s.Status(ctx, ops.StatusRequest{Brief: true})
}
