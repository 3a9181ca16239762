package config

import (
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/ops"
)

// Operations sets the approval policy and the defaults of `redrive`, `discard`, `restore` and
// `replay`, for the source's events and tasks. It is saved in the database, so that it also applies
// to commands that use `--db`. To remove a saved policy, run a relay with `operations: {}`.
type Operations struct {
	// When a second person must approve an operation.
	Approval *Approval `yaml:"approval" means:"never"`

	// Default number of events per second for each destination.
	Rate int `yaml:"rate" default:"100" min:"1" max:"1000000"`

	// Default number of events whose outcome is checked before any others are released.
	Canary int `yaml:"canary" default:"100" special:"none: no canary" min:"1"`

	// An operation pauses when a larger percentage of its canary, or of its last 100 events, fails.
	MaxFailurePercent int `yaml:"max_failure_percent" default:"10" min:"1" max:"100"`

	// How often operations can send one event to one destination.
	MaxReplays int `yaml:"max_replays" default:"10" special:"unlimited: no limit" min:"1"`

	// An operation pauses when none of its released events finishes for this long.
	StallTimeout time.Duration `yaml:"stall_timeout" default:"1m" min:"1s"`

	// How long the token of a preview is valid.
	TokenTTL time.Duration `yaml:"token_ttl" default:"1h" min:"1s"`

	// How long to keep the per-event results of a finished operation. The audit log is permanent.
	History time.Duration `yaml:"history" default:"30d" min:"1s"`

	// Time after which another process can take over an operation from a process that crashed.
	LeaseTTL time.Duration `yaml:"lease_ttl" default:"10s" min:"1s" max:"10m"`
}

// Approval requires a second person for operations that meet either condition. `retry` and
// `skip` are refused where `redrive` and `discard` would require approval.
type Approval struct {
	// Approval is required once one user requests more than this number of events within an hour.
	Above int `yaml:"above" means:"no threshold" min:"1"`

	// List of the operations that always require approval: `redrive`, `discard`, `restore`,
	// `replay`, `edit` or `reroute`. `redrive` includes the last two.
	Verbs []string `yaml:"verbs" means:"none"`
}

// Policy returns the configured policy, or nil if o is nil.
func (o *Operations) Policy() *ops.OperationPolicy {
	if o == nil {
		return nil
	}
	p := &ops.OperationPolicy{
		Rate: float64(o.Rate), Canary: o.Canary, MaxFailureShare: float64(o.MaxFailurePercent) / 100,
		MaxReplays: o.MaxReplays, StallTimeout: o.StallTimeout, TokenTTL: o.TokenTTL, History: o.History,
	}
	if o.Approval != nil {
		p.ApprovalAbove = int64(o.Approval.Above)
		for _, verb := range o.Approval.Verbs {
			p.ApprovalVerbs = append(p.ApprovalVerbs, ops.Verb(verb))
		}
	}
	return p
}

// Runner returns the settings of an ops.Runner. o can be nil.
func (o *Operations) Runner() ops.RunnerConfig {
	if o == nil {
		return ops.RunnerConfig{}
	}
	return ops.RunnerConfig{LeaseTTL: o.LeaseTTL}
}

func (k *checker) operations(path string, o *Operations) {
	if o == nil || o.Approval == nil || !k.sound(path) {
		return
	}
	if o.Approval.Above == 0 && len(o.Approval.Verbs) == 0 {
		k.bad(path+".approval", "has no condition; set above or verbs")
	}
	for i, verb := range o.Approval.Verbs {
		if _, err := ops.ParseVerb(verb); err != nil {
			k.bad(fmt.Sprintf("%s.approval.verbs[%d]", path, i), "%v", err)
		}
	}
}
