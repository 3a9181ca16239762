package ops

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// ChangeOptions predicts which changes the table and the approval policy accept from one actor,
// so that a user interface offers no others. Each change is still checked when it is made.
// The zero value accepts all.
type ChangeOptions struct {
	tasks       bool
	unsupported []tableAction
	policy      OperationPolicy
	recent      int64 // the events of the actor's requests that count toward the threshold
}

type tableAction struct {
	action    store.Action
	scheduled bool
}

// ChangeOptions reads the options of an actor. It changes nothing.
func (s *Service) ChangeOptions(ctx context.Context, by Actor) (o ChangeOptions, err error) {
	o.tasks = s.cfg.Tasks
	if s.cfg.optional.checkDiscard(false) != nil {
		o.unsupported = append(o.unsupported, tableAction{action: store.Discard})
	}
	if checker := s.cfg.optional.rowStore; checker != nil {
		for _, a := range []tableAction{{store.Redrive, true}, {store.Restore, false}, {store.Replay, false}, {store.RequestCancel, false}} {
			if err := checker.CheckAction(ctx, a.action, a.scheduled); errors.Is(err, errors.ErrUnsupported) {
				o.unsupported = append(o.unsupported, a)
			} else if err != nil {
				return o, err
			}
		}
	}
	if o.policy, err = s.OperationPolicy(ctx); err != nil {
		return o, err
	}
	recent, err := s.unapprovedRequests(ctx, nil, by, o.policy)
	o.recent = recent.events()
	return o, err
}

// Supports reports whether the table can apply a verb to a row. The zero Event stands for the rows
// that the verb selects by default.
func (o ChangeOptions) Supports(v Verb, e Event) bool {
	refuses := func(action store.Action, scheduled bool) bool {
		return slices.Contains(o.unsupported, tableAction{action, scheduled})
	}
	switch {
	case refuses(v.action(), false), v == VerbReroute && o.tasks:
		return false
	case e.hasState(store.InHand):
		return v == VerbDiscard && o.tasks && !refuses(store.RequestCancel, false)
	case e.hasState(store.Scheduled):
		return e.Reason != store.ReasonMinAge && !refuses(v.action(), true)
	}
	return true
}

// NeedsApproval reports whether the policy refuses a direct change of one row: Retry for
// VerbRedrive, or Skip for VerbDiscard.
func (o ChangeOptions) NeedsApproval(v Verb) bool { return o.policy.NeedsApproval(v, o.recent+1) }

// CanRequest reports whether an operation, which can be approved, accepts a row in its state.
func (o ChangeOptions) CanRequest(v Verb, e Event) bool {
	return slices.ContainsFunc(slices.Concat(v.states(), v.unfailedStates(o.tasks)), e.hasState)
}

func (e Event) hasState(s store.State) bool { return strings.EqualFold(e.State, filter.StateName(s)) }
