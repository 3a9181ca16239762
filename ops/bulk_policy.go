package ops

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"math"
	"slices"
	"time"
)

// Limits of bulk operations.
const (
	MaxOperationEvents = 1_000_000
	MaxOperationIDs    = 100_000
	MaxEditedPayload   = 1 << 20 // bytes

	minRate, maxRate = 0.001, 1_000_000
)

// OperationPolicy has the rules and defaults for the bulk operations of one table.
// The zero value is valid, and requires no approval.
type OperationPolicy struct {
	// ApprovalAbove requires approval for more than this many events, together with
	// those of the actor's other requests in the ApprovalWindow. 0: no limit.
	ApprovalAbove int64 `json:"approval_above,omitempty"`
	// ApprovalVerbs require approval at any size. VerbRedrive includes edit and reroute.
	ApprovalVerbs []Verb `json:"approval_verbs,omitempty"`
	// Rate is in events per second for each destination. 0: 100.
	Rate float64 `json:"rate,omitempty"`
	// Canary is the number of events whose outcome is checked before any other is
	// released. 0: 100. Negative: no canary.
	Canary int `json:"canary,omitempty"`
	// MaxFailureShare pauses an operation when a larger share of the canary, or of
	// the last 100 outcomes, failed. 0: 0.1. 1: never pause for failures.
	MaxFailureShare float64 `json:"max_failure_share,omitempty"`
	// MaxReplays is how often operations can release one event to one destination.
	// 0: 10. Negative: no limit.
	MaxReplays int `json:"max_replays,omitempty"`
	// StallTimeout pauses an operation when no released event of a destination
	// finishes for this long. 0: 1 min.
	StallTimeout time.Duration `json:"stall_timeout_ns,omitempty"`
	// TokenTTL is how long a preview can be started. 0: 1 h.
	TokenTTL time.Duration `json:"token_ttl_ns,omitempty"`
	// History is how long the items and edited payload of a finished operation are
	// kept. 0: 30 days.
	History time.Duration `json:"history_ns,omitempty"`
}

// Validate returns ErrInvalid if a setting is out of range.
func (p OperationPolicy) Validate() error {
	for _, v := range p.ApprovalVerbs {
		if _, err := ParseVerb(string(v)); err != nil {
			return err
		}
	}
	switch {
	case p.ApprovalAbove < 0:
		return errorf(ErrInvalid, "the approval threshold is %d; it must not be negative", p.ApprovalAbove)
	case min(p.StallTimeout, p.TokenTTL, p.History) < 0:
		return errorf(ErrInvalid, "the stall timeout, token lifetime and history period must not be negative")
	}
	return cmp.Or(checkRate(p.Rate), checkFailureShare(p.MaxFailureShare))
}

// NeedsApproval reports whether a second person must approve an operation.
func (p OperationPolicy) NeedsApproval(verb Verb, events int64) bool {
	return p.ApprovalAbove > 0 && events > p.ApprovalAbove || slices.ContainsFunc(p.ApprovalVerbs, func(v Verb) bool {
		v = fold(v)
		return v == verb || v == VerbRedrive && verb.action() == v.action()
	})
}

func (p OperationPolicy) withDefaults() OperationPolicy {
	p.ApprovalVerbs = slices.Compact(slices.Sorted(slices.Values(convertAll(p.ApprovalVerbs, fold))))
	p.Rate = cmp.Or(p.Rate, 100)
	p.Canary = cmp.Or(p.Canary, 100)
	p.MaxFailureShare = cmp.Or(p.MaxFailureShare, 0.1)
	p.MaxReplays = cmp.Or(p.MaxReplays, 10)
	p.StallTimeout = cmp.Or(p.StallTimeout, time.Minute)
	p.TokenTTL = cmp.Or(p.TokenTTL, time.Hour)
	p.History = cmp.Or(p.History, 30*24*time.Hour)
	return p
}

func checkRate(rate float64) error {
	if math.IsNaN(rate) || rate != 0 && (rate < minRate || rate > maxRate) {
		return errorf(ErrInvalid, "the rate is %v; expected %v to %d events per second", rate, minRate, maxRate)
	}
	return nil
}

func checkFailureShare(share float64) error {
	if math.IsNaN(share) || share < 0 || share > 1 {
		return errorf(ErrInvalid, "the maximum failure share is %v; expected 0 to 1, such as 0.1 for 10%%", share)
	}
	return nil
}

// OperationPolicy returns the policy in effect, with its defaults: ServiceConfig.Policy
// if it is set, and otherwise the stored one. Stored approval rules always apply, so
// a missing or outdated configuration cannot bypass them. Only Runner.Run relaxes them.
func (o *Operations) OperationPolicy(ctx context.Context) (OperationPolicy, error) {
	if err := o.audit.Ready(ctx); err != nil {
		return OperationPolicy{}, err
	}
	var stored OperationPolicy
	text, err := o.db.Operations.Policy(ctx, o.cfg.Table)
	if err == nil {
		err = json.Unmarshal([]byte(text), &stored)
	}
	if err != nil || o.cfg.Policy == nil {
		return stored.withDefaults(), wrap("read the stored policy", err)
	}
	p := *o.cfg.Policy
	p.ApprovalVerbs = slices.Concat(p.ApprovalVerbs, stored.ApprovalVerbs)
	if n := stored.ApprovalAbove; n > 0 {
		p.ApprovalAbove = min(n, cmp.Or(p.ApprovalAbove, n))
	}
	return p.withDefaults(), nil
}

// adoptPolicy returns the policy in effect, and stores it if one is configured.
func (o *Operations) adoptPolicy(ctx context.Context, actor Actor) (OperationPolicy, error) {
	p, err := o.OperationPolicy(ctx)
	if err != nil || o.cfg.Policy == nil {
		return p, err
	}
	return p, o.storePolicy(ctx, actor, p)
}

// storePolicy replaces the stored policy if it differs, and audits the change.
func (o *Operations) storePolicy(ctx context.Context, actor Actor, p OperationPolicy) error {
	text, err := json.Marshal(p.withDefaults())
	if err != nil {
		return err
	}
	if stored, err := o.db.Operations.Policy(ctx, o.cfg.Table); err != nil || stored == string(text) {
		return wrap("read the stored policy", err)
	}
	return wrap("store the policy", o.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := o.db.Operations.SetPolicy(ctx, tx, o.cfg.Table, string(text)); err != nil {
			return err
		}
		return o.audit.Append(ctx, tx, actor, AuditRecord{Action: "policy.set", Outcome: "done", Reason: "configuration", Detail: string(text)})
	}))
}
