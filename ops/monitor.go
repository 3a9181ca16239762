package ops

import (
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// Monitor reports whether events are late, and what all relays have recorded
// through a Recorder. It is part of a Service.
type Monitor struct {
	cfg   ServiceConfig
	db    *opsdb.DB
	audit *AuditLog
	slas  slaIndex
}

// DefaultMaxAge is the SLA of a destination that has no other.
const DefaultMaxAge = 5 * time.Minute

// SLA is the longest time that an event should wait for delivery. Exceeding it is
// reported, and does not affect delivery.
type SLA struct {
	// Destination is the name of a destination. Required. A task table has one queue, to which any name refers.
	Destination string
	// Type is an event type, or empty for all types without an SLA of their own.
	Type string
	// MaxAge must be positive.
	MaxAge time.Duration
}

// SLAReport compares the age of undelivered events with their SLAs.
type SLAReport struct {
	// Breached reports that at least one SLA is exceeded.
	Breached bool `json:"breached"`
	// Ages has one entry without a type for each destination, followed by one for
	// each of its event types with an SLA.
	Ages []SLAAge `json:"ages"`
}

// SLAAge is the age of the oldest undelivered event that an SLA covers. FAILED
// events and events that are scheduled for later are not covered.
type SLAAge struct {
	Destination string `json:"destination"`
	// Type is empty for all types without an SLA of their own.
	Type          string  `json:"type,omitempty"`
	MaxAgeSeconds float64 `json:"max_age_seconds"`
	// AgeSeconds is 0 if no event is waiting.
	AgeSeconds float64 `json:"age_seconds"`
	Breached   bool    `json:"breached"`
	// Default reports that no SLA is configured, so that DefaultMaxAge applies.
	Default bool `json:"default,omitempty"`
	// Estimate reports that the backlog was too large to search for this type.
	// AgeSeconds is then the age of the last event that was examined.
	Estimate bool `json:"estimate,omitempty"`
}

// SeriesRequest selects a time series that ends now.
type SeriesRequest struct {
	// Destination is empty for all destinations together.
	Destination string `json:"destination,omitempty"`
	// WindowSeconds is between 60 and 86,400. Default: 3,600.
	WindowSeconds float64 `json:"window_seconds,omitempty"`
	// Points is the most points to return, between 10 and 1,000. Default: 120.
	Points int `json:"points,omitempty"`
}

// Series is the recorded activity of all relays, in steps of equal length.
type Series struct {
	Destination string  `json:"destination,omitempty"`
	StepSeconds float64 `json:"step_seconds"`
	// Points has every step of the window, oldest first.
	Points []SeriesPoint `json:"points"`
	// Total treats the whole window as one step.
	Total SeriesPoint `json:"total"`
}

// SeriesPoint is one step of a Series. A nil value was not measured, for example
// because no relay was running. Draw it as a gap.
type SeriesPoint struct {
	// Time is the start of the step, by the database's clock.
	Time time.Time `json:"time"`
	// InRate is the events per second that became due: finished events plus the
	// growth of the backlog. It is nil while the backlog is too large to count.
	InRate *float64 `json:"in_rate"`
	// OutRate is the events published per second.
	OutRate *float64 `json:"out_rate"`
	// Published, Failed and Retried count events that were delivered, events that
	// became FAILED, and unsuccessful attempts that led to a retry. Events that were
	// filtered out are in none of them.
	Published *float64 `json:"published"`
	Failed    *float64 `json:"failed"`
	Retried   *float64 `json:"retried"`
	// The percentiles of the time from creation to acknowledgment are accurate to
	// 10%. They are nil if nothing was published.
	P50Seconds *float64 `json:"p50_seconds"`
	P95Seconds *float64 `json:"p95_seconds"`
	P99Seconds *float64 `json:"p99_seconds"`
	// OldestSeconds is the highest age of the oldest undelivered event.
	OldestSeconds *float64 `json:"oldest_seconds"`
	// Pending is the largest backlog, which can be capped.
	Pending *float64 `json:"pending"`
	// SLASeconds is the destination's SLA, or the lowest of several destinations.
	SLASeconds *float64 `json:"sla_seconds"`
}

// BreakerReport has the circuit breakers of the relays that are recording samples.
type BreakerReport struct {
	// Destinations omits those that no running relay has reported.
	Destinations []BreakerState `json:"destinations"`
}

// BreakerState summarizes the circuit breakers that relays have for a destination.
type BreakerState struct {
	Destination string `json:"destination"`
	// State is the worst state in any relay: "open", "ramping" or "closed".
	State string `json:"state"`
	// Relays counts the reporting relays, and Open those whose breaker is open.
	Relays int `json:"relays"`
	Open   int `json:"open"`
	// DownSeconds is the longest time that a breaker has been open.
	DownSeconds float64 `json:"down_seconds,omitempty"`
	// Error is the error that opened that breaker.
	Error string `json:"error,omitempty"`
}
