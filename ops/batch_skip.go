package ops

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// SkipBatchRequest selects the batch for Service.SkipBatch.
type SkipBatchRequest struct {
	Name string `json:"name"`
	// Reason is recorded in the audit log. It is optional.
	Reason string `json:"reason,omitempty"`
}

// SkipBatchResult is the result of Service.SkipBatch.
type SkipBatchResult struct {
	Name string `json:"name"`
	// Failed and Canceled count the members without which the batch has completed. Their states are unchanged.
	Failed   int `json:"failed"`
	Canceled int `json:"canceled"`
	// ThenID and ThenType describe the task that was enqueued, if the batch has one.
	ThenID   string `json:"then_id,omitempty"`
	ThenType string `json:"then_type,omitempty"`
	// Audited is false if the ops tables are absent.
	Audited bool `json:"audited"`
}

// SkipBatch completes a batch without its failed and canceled members, and enqueues the task that follows it.
// The change commits with an audit entry. The error is ErrConflict if a member is pending or running, or if the
// batch is not open, and ErrRefused if a discard of the failed members would require approval.
func (s *Service) SkipBatch(ctx context.Context, by Actor, r SkipBatchRequest) (SkipBatchResult, error) {
	switch err := checkRequester(by, r.Reason); {
	case err != nil:
		return SkipBatchResult{}, err
	case r.Name == "" || !filter.Storable(r.Name):
		return SkipBatchResult{}, errorf(ErrInvalid, "specify the name of a batch")
	case s.cfg.optional.batchOperator == nil:
		return SkipBatchResult{}, s.cfg.noBatches()
	}
	audited, err := s.AuditLog.enabled(ctx)
	if err != nil {
		return SkipBatchResult{}, err
	}
	policy := directChange{service: s}.configuredPolicy()
	if audited {
		if policy, err = s.OperationPolicy(ctx); err != nil {
			return SkipBatchResult{}, err
		}
	}
	var result SkipBatchResult
	admit := func(b store.Batch) error {
		result = SkipBatchResult{Name: b.Name, Failed: b.Progress.Failed, Canceled: b.Progress.Canceled, ThenID: b.ThenID, ThenType: b.ThenType, Audited: audited}
		return admitSkip(newBatch(b), policy)
	}
	err = s.cfg.optional.batchOperator.EndBatch(ctx, r.Name, admit, func(ctx context.Context, tx outrider.Execer) error {
		if !audited {
			return nil
		}
		return s.Append(ctx, tx, by, AuditRecord{Action: "batch.skip", Outcome: auditDone, Reason: r.Reason, Filter: FilterTerm("batch", r.Name),
			Count: int64(result.Failed + result.Canceled), Detail: fmt.Sprintf("%d failed, %d canceled", result.Failed, result.Canceled)})
	})
	if err != nil {
		return SkipBatchResult{}, batchError(r.Name, err)
	}
	return result, nil
}

func admitSkip(b Batch, policy OperationPolicy) error {
	switch {
	case b.State != outrider.BatchOpen:
		return errorf(ErrConflict, "batch %q was not changed, because %s", b.Name, b.Text)
	case b.Progress.Pending+b.Progress.Running > 0 || b.WaitsFor == store.PhasePending || b.WaitsFor == store.PhaseRunning:
		return outrider.WithHint(errorf(ErrConflict, "batch %q was not changed, because it has pending or running members (%s)", b.Name, b.ProgressText()),
			"wait for them, or cancel them; to see them: outrider list"+exactOption("where", FilterTerm("batch", b.Name)+" state:pending,waiting,scheduled,publishing"))
	case b.Progress.Failed > 0 && policy.NeedsApproval(VerbDiscard, int64(b.Progress.Failed)):
		return outrider.WithHint(errorf(ErrRefused, "skip is refused: the policy requires approval to discard the failed members of batch %q", b.Name),
			"discard them first, and then repeat the command: outrider discard"+exactOption("where", FilterTerm("batch", b.Name))+" --dry-run")
	}
	return nil
}
