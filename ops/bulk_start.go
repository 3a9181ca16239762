package ops

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const previewAgain = "preview again (--dry-run) and use the new token"

// StartOperation queues a previewed operation for a Runner, or for approval. If the
// token was already used, it returns that operation unchanged. The error is ErrRefused
// if the token has expired or a selected event has changed, and ErrConflict if one of
// the destinations has an unfinished operation.
func (o *Operations) StartOperation(ctx context.Context, actor Actor, r StartRequest) (Operation, error) {
	if err := r.validate(actor); err != nil {
		return Operation{}, err
	}
	op, err := o.load(ctx, r.Token)
	switch {
	case err != nil:
		return Operation{}, err
	case r.Verb != "" && fold(r.Verb) != op.verb():
		return Operation{}, outrider.WithHint(errorf(ErrInvalid, "the token is for %s, not for %s", op.Verb, r.Verb), previewAgain)
	case !op.StartedAt.IsZero():
		return op.visible(ctx), nil
	}
	policy, err := o.adoptPolicy(ctx, actor)
	if err != nil {
		return Operation{}, err
	}
	stale := o.checkFresh(ctx, op) // irrelevant if a concurrent call starts the operation
	selection, err := o.recheckInbox(ctx, op)
	if err != nil {
		return Operation{}, err
	}
	admit := func(ctx context.Context, tx outrider.Execer, op *storedOperation) error {
		return o.admit(ctx, tx, actor, policy, op)
	}
	started, err := o.updateAndAdmit(ctx, op.ID, transition{actor: actor, step: "start"}, admit, func(op *storedOperation) error {
		if !op.StartedAt.IsZero() {
			return nil
		}
		op.InInbox, op.Inbox = selection.InInbox, selection.Inbox
		if r.catchUp { // the listener has excluded these events, so the inbox has them only for other consumers
			op.InInbox, op.Inbox = nil, ""
		}
		return cmp.Or(op.start(actor, r, policy), stale)
	})
	if err == nil {
		return started.visible(ctx), nil
	}
	if others, _ := o.conflicts(ctx, op); len(others) > 0 {
		err = outrider.WithHint(errorf(ErrConflict, "operation %s has not finished on the same destination", others[0]),
			"wait for it, or run: outrider ops cancel "+others[0])
	}
	return Operation{}, err
}

func (r StartRequest) validate(actor Actor) error {
	switch {
	case fold(r.Token) == "":
		return outrider.WithHint(errorf(ErrInvalid, "a token is required"), "a preview (--dry-run) returns one")
	case strings.TrimSpace(r.Reason) == "":
		return outrider.WithHint(errorf(ErrInvalid, "a reason is required"), "give one for the audit log (--reason)")
	}
	return cmp.Or(checkRequester(actor, r.Reason, r.Ticket), checkRate(r.Rate), checkFailureShare(r.MaxFailureShare))
}

func (op *storedOperation) start(actor Actor, r StartRequest, p OperationPolicy) error {
	if op.state() != OperationPreviewed || !op.TrimAt.After(op.Now) {
		return outrider.WithHint(errorf(ErrRefused, "the token has expired"), previewAgain)
	}
	op.StartedAt, op.TrimAt = op.Now, time.Time{}
	op.RequestedBy, op.Reason, op.Ticket = actor.Name, strings.TrimSpace(r.Reason), strings.TrimSpace(r.Ticket)
	op.Rate, op.MaxFailureShare = cmp.Or(r.Rate, op.Rate), cmp.Or(r.MaxFailureShare, p.MaxFailureShare)
	op.StallTimeout, op.History = p.StallTimeout, p.History
	if r.catchUp { // nobody would resume it
		op.StallTimeout = math.MaxInt64
	}
	if op.verb().delivers() {
		op.Canary = max(0, cmp.Or(r.Canary, p.Canary))
	}
	op.makeRunnable() // unless Operations.admit requires approval
	return nil
}

// conflicts returns the other operations that have reserved a destination of op.
func (o *Operations) conflicts(ctx context.Context, op *storedOperation) ([]string, error) {
	scopes, err := o.db.Operations.Scopes(ctx, o.cfg.Table)
	var ids []string
	for _, s := range scopes {
		if s.Operation != op.ID && slices.Contains(op.destinations(), s.Destination) {
			ids = append(ids, s.Operation)
		}
	}
	return slices.Compact(ids), wrap("list unfinished operations", err)
}

// checkFresh returns ErrRefused if a selected event has changed since the preview.
func (o *Operations) checkFresh(ctx context.Context, op *storedOperation) error {
	for _, destination := range op.destinations() {
		for items, err := range o.itemPages(ctx, opsdb.ItemFilter{Operation: op.ID, Destination: destination}) {
			if err == nil && op.verb().delivers() {
				err = o.checkNotReleased(ctx, items)
			}
			if err == nil && !op.FromArchive && !op.Queued { // queued rows start at any time, and are then skipped
				err = o.checkEligible(ctx, op.verb(), items)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *Operations) checkNotReleased(ctx context.Context, items []opsdb.Item) error {
	released, err := o.queries.releases(ctx, convertAll(items, func(i opsdb.Item) string { return i.EventID }))
	if err != nil {
		return err
	}
	for _, i := range items {
		if other := released.last(i); other.ReplayCount >= i.ReplayCount {
			return staleToken(i, "was sent again by operation "+other.Operation)
		}
	}
	return nil
}

func (o *Operations) checkEligible(ctx context.Context, verb Verb, items []opsdb.Item) error {
	entries, err := o.currentEntries(ctx, items)
	if err != nil {
		return err
	}
	for _, i := range items {
		if e, found := entries[i.Row]; !found {
			return staleToken(i, "was deleted")
		} else if isReplaced(i, e) {
			return staleToken(i, "was replaced")
		} else if !verb.accepts(e) {
			return staleToken(i, "became "+displayState(e))
		}
	}
	return nil
}

func staleToken(i opsdb.Item, change string) error {
	return outrider.WithHint(errorf(ErrRefused, "the token is stale: row %s %s after the preview", i.Row, change), previewAgain)
}
