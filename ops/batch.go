package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// BatchRequest selects a batch of tasks. Set one of its fields.
type BatchRequest struct {
	Name string `json:"name,omitempty"`
	// Then is the ID of the task that follows a batch which has not ended.
	Then string `json:"then,omitempty"`
}

// Batch is a batch of tasks, with what it waits for.
type Batch struct {
	store.Batch
	// Stuck reports that the batch does not end without an operator.
	Stuck bool `json:"stuck,omitempty"`
	// Text is a clause such as "it waits for 2 failed members". If the role cannot read the batch of
	// a task, Text says so, and Name is the only other field that is set.
	Text string `json:"text"`
	// Fix has the commands for a stuck batch, and Next is the command to run next. They lack the flags that select the table.
	Fix  string `json:"fix,omitempty"`
	Next string `json:"next,omitempty"`
}

// CanSkip reports whether the batch waits only for failed and canceled members; see Service.SkipBatch.
func (b Batch) CanSkip() bool {
	return b.State == outrider.BatchOpen && (b.WaitsFor == store.PhaseFailed || b.WaitsFor == store.PhaseCanceled)
}

// ProgressText returns a text such as "7 of 10 completed, 1 running, 2 failed", or "" without Progress.
func (b Batch) ProgressText() string {
	p := b.Progress
	if p == nil {
		return ""
	}
	text := fmt.Sprintf("%d of %d completed", p.Completed, p.Total)
	for _, count := range memberCounts(p) {
		text += ", " + count
	}
	return text
}

// memberCounts describes the members that have not completed.
func memberCounts(p *store.BatchProgress) (counts []string) {
	phases := []store.TaskPhase{store.PhaseRunning, store.PhasePending, store.PhaseFailed, store.PhaseCanceled}
	for i, n := range []int{p.Running, p.Pending, p.Failed, p.Canceled} {
		if n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", phases[i]))
		}
	}
	return counts
}

// Batch returns a batch with its progress, or ErrNotFound. For an adopted table or without the privilege, the error is ErrConflict.
func (q *Queries) Batch(ctx context.Context, r BatchRequest) (_ Batch, err error) {
	batches := q.cfg.optional.batchOperator
	switch {
	case (r.Name == "") == (r.Then == "") || !filter.Storable(r.Name):
		return Batch{}, errorf(ErrInvalid, "specify either the name of a batch, or the ID of the task that follows it")
	case batches == nil:
		return Batch{}, q.cfg.noBatches()
	case r.Then != "":
		if r.Name, err = batches.BatchBefore(ctx, strings.TrimSpace(r.Then)); err != nil || r.Name == "" {
			return Batch{}, cmp.Or(err, errorf(ErrNotFound, "no open batch is followed by task %.80q", r.Then))
		}
	}
	b, err := batches.FindBatch(ctx, r.Name)
	if err != nil {
		return Batch{}, batchError(r.Name, err)
	}
	return newBatch(b), nil
}

func (c ServiceConfig) noBatches() error {
	return errorf(ErrNotFound, "table %s has no batches; they need outbox_tasks", c.Table)
}

func batchError(name string, err error) error {
	if errors.Is(err, store.ErrUnknownBatch) {
		return outrider.WithHint(errorf(ErrNotFound, "batch %.255q not found", name), "its transaction may be open, or retention has deleted it; outrider status lists the open batches")
	}
	return unsupportedAsConflict(err)
}

// batchOf returns the batch of which a task is a member, or nil. The task is shown even if its batch cannot be read.
func (q *Queries) batchOf(ctx context.Context, d store.Detail) *Batch {
	if len(d.Entries) == 0 || d.Entries[0].Task == nil || d.Entries[0].Task.Batch == "" {
		return nil
	}
	name := d.Entries[0].Task.Batch
	b, err := q.Batch(ctx, BatchRequest{Name: name})
	if err != nil {
		b.Name, b.Text = name, strings.TrimSuffix(q.cfg.Redact("its progress is unknown: "+err.Error()+"; "+outrider.Hint(err)), "; ")
	}
	return &b
}

// batchBefore returns the batch in whose row a task still waits, or nil. It completes another error, so it ignores its own.
func (q *Queries) batchBefore(ctx context.Context, id string) *Batch {
	if b, err := q.Batch(ctx, BatchRequest{Then: id}); err == nil {
		return &b
	}
	return nil
}

// notEnqueued is the error for the task that follows b. subject begins its text.
func (b Batch) notEnqueued(kind error, subject string) error {
	return outrider.WithHint(errorf(kind, "%s is not enqueued yet; it follows batch %q, and %s", subject, b.Name, strings.Replace(b.Text, "it ", "that batch ", 1)),
		"to see the batch: "+batchCommand("explain", b.Name))
}

func newBatch(stored store.Batch) Batch {
	b := Batch{Batch: stored, Stuck: stored.Stuck()}
	b.CreatedAt = jsonTime(b.CreatedAt)
	members := exactOption("where", FilterTerm("batch", b.Name))
	b.Next = "outrider list" + members
	switch {
	case b.Ended:
		b.Text = "it has ended"
	case b.Problem != "":
		b.Text, b.Fix = "it cannot end: "+b.Problem, "correct this problem; workers then end the batch"
	case b.State == outrider.BatchCanceled:
		b.Text = "it is canceled, and ends when a worker has stopped or discarded its members"
	case b.WaitsFor == "":
		b.Text = "it waits only for a worker to end it"
	case b.Progress == nil || len(memberCounts(b.Progress)) == 0:
		b.Text = "it waits for " + string(b.WaitsFor) + " members"
	default:
		b.Text = "it waits for " + strings.Join(memberCounts(b.Progress), " and ") + " member"
		if b.Progress.Total-b.Progress.Completed > 1 {
			b.Text += "s"
		}
	}
	if b.StuckChild != "" {
		b.Text += fmt.Sprintf(", one of which follows the stuck batch %q", b.StuckChild)
		b.Next = batchCommand("explain", b.StuckChild)
	}
	if b.CanSkip() {
		action, verb := "redrive its failed members", VerbRedrive
		if b.WaitsFor == store.PhaseCanceled {
			action, verb = "restore its canceled members, except those that follow a canceled batch, and then redrive them", VerbRestore
		}
		b.Next = "outrider " + string(verb) + members + " --dry-run"
		b.Fix = action + ": " + b.Next + "; or let it continue without them: " + batchCommand("skip", b.Name)
	}
	return b
}
