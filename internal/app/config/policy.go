package config

import (
	"time"

	"github.com/outrider-dev/outrider/route"
)

// RetryRule sets the retry policy for matching events.
type RetryRule struct {
	// Event filter, with the syntax of the destination's `match`.
	Match route.Match `yaml:"match" needed:"true"`

	// Policy for these events. Omitted keys use the built-in defaults, not the destination's
	// `retry`.
	Retry Retry `yaml:"retry"`
}

// Retry configures exponential backoff. Attempts are stored in the database, so the count is
// shared by all relays and survives restarts.
type Retry struct {
	// Number of immediate retries before backoff begins.
	Immediate int `yaml:"immediate" default:"3" special:"0: no immediate retries" min:"0" max:"100"`

	// First backoff delay. It doubles after each failure, with random jitter.
	Base time.Duration `yaml:"base" default:"1s" min:"1ms" max:"24h"`

	// Maximum backoff delay. Must be at least `base`.
	Cap time.Duration `yaml:"cap" default:"5m" min:"1ms" max:"240h"`

	// Number of failed attempts after which an event is marked FAILED. A permanent error fails it
	// immediately.
	MaxAttempts int `yaml:"max_attempts" default:"20" special:"unlimited: no limit" min:"1"`

	// Total time in failed attempts and backoff after which an event is marked FAILED. Time during
	// which the destination is down or no relay runs does not count.
	MaxAge time.Duration `yaml:"max_age" default:"unlimited" special:"unlimited: no limit" min:"1s"`
}

// Breaker configures a circuit breaker. While it is open, the relay sends only single messages
// as probes, and the outage uses no retry attempts.
type Breaker struct {
	// Number of consecutive messages with an unknown result, such as a timeout or lost connection,
	// that opens the breaker. A failure to connect opens it immediately (for Kafka, after
	// `delivery_timeout`).
	Unknowns int `yaml:"unknowns" default:"5" min:"1" max:"1000000"`

	// First delay between probes. It doubles after each failed probe.
	Base time.Duration `yaml:"base" default:"250ms" min:"1ms" max:"1h"`

	// Maximum delay between probes. Must be at least `base`.
	Cap time.Duration `yaml:"cap" default:"15s" min:"1ms" max:"24h"`
}

// BreakerRule adds a circuit breaker for matching events.
type BreakerRule struct {
	// Event filter, with the syntax of the destination's `match`.
	Match route.Match `yaml:"match" needed:"true"`

	// Settings of this breaker. Omitted keys use the built-in defaults, not the destination's
	// `breaker`.
	Breaker Breaker `yaml:"breaker"`
}
