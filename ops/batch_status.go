package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxListedBatches bounds OpenBatches.First.
	maxListedBatches = 10
	// maxBatchFindings is the number of stuck batches that get a finding of their own.
	maxBatchFindings = 3
)

// OpenBatches summarizes up to 10,000 batches that have not ended.
type OpenBatches struct {
	Count store.Count `json:"count"`
	Stuck int         `json:"stuck"`
	// First has up to ten batches, without their progress. The stuck ones come first, and then the oldest.
	First []Batch `json:"first"`
}

// setBatches sets s.Batches, or adds the reason why it cannot to s.Conditions.
func (q *Queries) setBatches(ctx context.Context, s *SourceStatus) {
	if q.cfg.optional.batchOperator == nil {
		return
	}
	batches, more, err := q.cfg.optional.batchOperator.UnendedBatches(ctx)
	if err != nil {
		f := ErrorFinding("check-failed", wrap("stuck batches cannot be detected", err))
		f.Message = q.cfg.Redact(f.Message)
		s.Conditions = append(s.Conditions, f.completed())
	}
	if err != nil || len(batches) == 0 {
		return
	}
	slices.SortStableFunc(batches, func(a, b store.Batch) int { return a.CreatedAt.Compare(b.CreatedAt) })
	stuck := slices.DeleteFunc(slices.Clone(batches), func(b store.Batch) bool { return !b.Stuck() })
	batches = slices.Concat(stuck, slices.DeleteFunc(batches, store.Batch.Stuck))
	s.Batches = &OpenBatches{Count: store.Count{N: int64(len(batches)), Estimate: more}, Stuck: len(stuck),
		First: convertAll(batches[:min(len(batches), maxListedBatches)], newBatch)}
}

// reasons reports the oldest stuck batches. b can be nil.
func (b *OpenBatches) reasons() (reasons []Finding) {
	if b == nil {
		return nil
	}
	for _, x := range b.First[:min(b.Stuck, len(b.First), maxBatchFindings)] {
		message := fmt.Sprintf("batch %q is stuck, because %s", x.Name, x.Text)
		if others := b.Stuck - maxBatchFindings; others > 0 && len(reasons) == maxBatchFindings-1 {
			message += fmt.Sprintf(" (%d more are stuck)", others)
		}
		reasons = append(reasons, Finding{Code: "batch-stuck", Type: x.ThenType, Batch: x.Name, Message: message, Summary: message, Fix: x.Fix, Remedy: x.Fix, Next: x.Next})
	}
	return reasons
}
