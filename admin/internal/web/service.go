package web

import (
	"bytes"
	"context"
	"net/http"

	"github.com/outrider-dev/outrider/ops"
)

// Service is an ops.Service as the caller in the context may use it. The router puts the
// caller's ops.Mask in the context, so handlers need not mask anything. Service refuses the
// actions that require the payload permission, and changes that cannot be audited.
type Service struct {
	*ops.Service
	site *Site
}

func (s *Service) mask(ctx context.Context) ops.Mask { return s.site.MaskFor(CallerOf(ctx)) }

func (s *Service) requirePayloads(ctx context.Context) error {
	if s.mask(ctx).All {
		return NewProblem(http.StatusForbidden, "this action requires permission to view payloads", "ask an administrator to set payloads: true for you")
	}
	return nil
}

// Preview checks the filter, an edit and a reroute. Without the payload permission, samples have no field names.
func (s *Service) Preview(ctx context.Context, by ops.Actor, r ops.PreviewRequest) (ops.Preview, error) {
	mask := s.mask(ctx)
	err := mask.CheckFilter(r.Where)
	if err == nil && (r.Verb == ops.VerbEdit || r.Payload != nil) {
		err = s.checkEdit(ctx, r.Payload)
	}
	if err == nil && r.Target != "" { // the caller may be able to read the new target
		err = s.requirePayloads(ctx)
	}
	if err != nil {
		return ops.Preview{}, err
	}
	preview, err := s.Service.Preview(ctx, by, r)
	if mask.All {
		for i := range preview.Samples {
			preview.Samples[i].Payload = ""
		}
	}
	return preview, err
}

// checkEdit keeps an edited copy of a masked payload from replacing the real values.
func (s *Service) checkEdit(ctx context.Context, payload []byte) error {
	if len(s.site.Mask.Fields) > 0 && bytes.Contains(payload, []byte("[masked]")) {
		return NewProblem(http.StatusBadRequest, "the new payload contains [masked], which would be delivered as it is", "replace each [masked] with the real value")
	}
	return s.requirePayloads(ctx)
}

// OperationPayload requires the payload permission.
func (s *Service) OperationPayload(ctx context.Context, r ops.OperationRequest) (ops.EditedPayload, error) {
	if err := s.requirePayloads(ctx); err != nil {
		return ops.EditedPayload{}, err
	}
	return s.Service.OperationPayload(ctx, r)
}

// ApproveOperation requires the payload permission for an edit.
func (s *Service) ApproveOperation(ctx context.Context, by ops.Actor, r ops.OperationRequest) (ops.Operation, error) {
	op, err := s.GetOperation(ctx, r)
	if err == nil && op.Verb == ops.VerbEdit {
		err = s.requirePayloads(ctx)
	}
	if err != nil {
		return ops.Operation{}, err
	}
	return s.Service.ApproveOperation(ctx, by, r)
}

// Retry requires the ops tables.
func (s *Service) Retry(ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	if err := s.Ready(ctx); err != nil {
		return ops.ChangeResult{}, err
	}
	return s.Service.Retry(ctx, by, r)
}

// Skip requires the ops tables.
func (s *Service) Skip(ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	if err := s.Ready(ctx); err != nil {
		return ops.ChangeResult{}, err
	}
	return s.Service.Skip(ctx, by, r)
}

// TestPublish requires the ops tables, and removes secrets from the destination's error.
func (s *Service) TestPublish(ctx context.Context, by ops.Actor, r ops.TestPublishRequest) (ops.TestPublishResult, error) {
	if err := s.Ready(ctx); err != nil {
		return ops.TestPublishResult{}, err
	}
	result, err := s.Service.TestPublish(ctx, by, r)
	result.Error = s.site.Redact(result.Error)
	return result, err
}
