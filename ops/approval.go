package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
)

// ApprovalWindow is the period in which one actor's requests for a table count together
// toward OperationPolicy.ApprovalAbove. Requests that awaited approval do not count.
const ApprovalWindow = time.Hour

// unapproved are an actor's requests in the ApprovalWindow that needed no approval.
type unapproved []AuditEntry

func (u unapproved) events() (n int64) {
	for _, e := range u {
		n += e.Count
	}
	return n
}

// unapprovedRequests reads the audit log, if the policy has a threshold. With a
// transaction, it first locks the log, so that concurrent requests are counted in turn.
func (l *AuditLog) unapprovedRequests(ctx context.Context, tx outrider.Execer, by Actor, p OperationPolicy) (u unapproved, _ error) {
	if p.ApprovalAbove == 0 {
		return nil, nil
	}
	if tx != nil {
		if err := l.db.Audit.Lock(ctx, tx); err != nil {
			return nil, wrap("lock the audit log", err)
		}
	}
	rows, err := l.db.Audit.RecentRequests(ctx, tx, l.cfg.Table, ApprovalWindow)
	for _, row := range rows {
		if e := auditEntry(ctx, row); fold(row.Actor) == fold(by.Name) && e.Outcome != string(OperationAwaitingApproval) {
			u = append(u, e)
		}
	}
	return u, wrap("count recent requests", err)
}

// CheckApproval sets p.NeedsApproval and p.RecentEvents for a start by actor.
// StartOperation decides again, because other requests can precede it.
func (o *Operations) CheckApproval(ctx context.Context, actor Actor, p *Preview) error {
	policy, err := o.OperationPolicy(ctx)
	if err != nil {
		return err
	}
	recent, err := o.audit.unapprovedRequests(ctx, nil, actor, policy)
	p.RecentEvents = recent.events()
	p.NeedsApproval = policy.NeedsApproval(p.Verb, p.Events+p.RecentEvents)
	return err
}

// admit makes a starting operation await approval if the actor's recent requests and
// the operation together exceed the threshold.
func (o *Operations) admit(ctx context.Context, tx outrider.Execer, actor Actor, p OperationPolicy, op *storedOperation) error {
	recent, err := o.audit.unapprovedRequests(ctx, tx, actor, p)
	if p.NeedsApproval(op.verb(), op.Events+recent.events()) {
		op.State = string(OperationAwaitingApproval)
	}
	return err
}

// admit refuses a retry or skip if the actor's recent requests and these events together
// exceed the threshold. It also counts the rest of a selection, so that a selection is
// refused at its first batch.
func (c directChange) admit(ctx context.Context, tx outrider.Execer, p OperationPolicy, events int) error {
	recent, err := c.service.unapprovedRequests(ctx, tx, c.by, p)
	var earlierBatches int64
	for _, e := range recent {
		if e.Action == c.action && e.Total == int64(c.Total) {
			earlierBatches += e.Count
		}
	}
	requested := max(int64(events), int64(c.Total)-earlierBatches)
	if err != nil || !p.NeedsApproval(c.verb, recent.events()+requested) {
		return err
	}
	return outrider.WithHint(errorf(ErrRefused, "%s is refused: the policy requires approval above %d %ss, and %s requests %d after %d in the last hour",
		c.action, p.ApprovalAbove, c.service.noun(), c.by.Name, requested, recent.events()),
		fmt.Sprintf("request it as an operation: outrider %s --where FILTER --dry-run", c.verb))
}
