package store

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
)

// BatchOperator is a SQLStore that shows batches of tasks to operators. Package rowstore implements it.
type BatchOperator interface {
	// FindBatch returns a batch with its progress, or ErrUnknownBatch. If the table is adopted or
	// the role lacks a privilege, the error is errors.ErrUnsupported, with a hint.
	FindBatch(ctx context.Context, name string) (Batch, error)
	// BatchBefore returns the name of the batch in whose row a task still waits. It returns "" if
	// there is none, and if the batches cannot be read for lack of a privilege.
	BatchBefore(ctx context.Context, taskID string) (string, error)
	// UnendedBatches returns up to 10,000 batches that have not ended, without their progress. more
	// reports that there are others. A missing privilege is an error only if a task is in a batch.
	UnendedBatches(ctx context.Context) (batches []Batch, more bool, err error)
	// EndBatch locks a batch and passes it to admit. Unless that returns an error, the same
	// transaction ends the batch and calls record. The other errors are those of FindBatch.
	EndBatch(ctx context.Context, name string, admit func(Batch) error, record func(context.Context, outrider.Execer) error) error
}

// ErrUnknownBatch reports that no batch has a name.
var ErrUnknownBatch = errors.New("the batch does not exist")

// Batch describes a batch of tasks.
type Batch struct {
	Name  string              `json:"name"`
	State outrider.BatchState `json:"state"`
	// Ended reports that the task which follows the batch, if any, is in outbox_tasks.
	Ended bool `json:"ended,omitempty"`
	// WaitsFor is the first of running, pending, failed and canceled that a member is in. It is empty if
	// all members have completed, and if the batch has ended.
	WaitsFor TaskPhase `json:"waits_for,omitempty"`
	// Problem is the reason why workers cannot end the batch.
	Problem   string    `json:"problem,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	// ThenID and ThenType describe the task that follows the batch. Parent is the batch of which that task is a member.
	ThenID   string `json:"then_id,omitempty"`
	ThenType string `json:"then_type,omitempty"`
	Parent   string `json:"parent,omitempty"`
	// StuckChild is a stuck batch whose following task is a member of this one. It is omitted from lists.
	StuckChild string `json:"stuck_child,omitempty"`
	// Progress is omitted from lists.
	Progress *BatchProgress `json:"progress,omitempty"`
}

// Stuck reports that the batch does not end without an operator.
func (b Batch) Stuck() bool {
	return !b.Ended && b.Problem != "" || b.State == outrider.BatchOpen && (b.WaitsFor == PhaseFailed || b.WaitsFor == PhaseCanceled)
}

// BatchProgress has the counts of outrider.BatchStatus.
type BatchProgress struct {
	Total     int `json:"total"`
	Pending   int `json:"pending"`
	Running   int `json:"running"`
	Completed int `json:"completed"`
	Failed    int `json:"failed"`
	Canceled  int `json:"canceled"`
}
