// Package timeseries defines the samples that relays store, and combines the
// samples of several relays into steps of equal length.
package timeseries

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/relay"
)

// Sample is what one relay measured during an interval. Its JSON form is stored.
type Sample struct {
	Recorder int64         `json:"-"`
	End      time.Time     `json:"-"`
	Span     time.Duration `json:"span"`
	// TTL is the time after End by which a running relay writes its next sample.
	// It is 0 in the last sample of a relay.
	TTL          time.Duration          `json:"ttl,omitempty"`
	Destinations map[string]Measurement `json:"destinations"`
	// TracksDeliveries is false in a stored sample whose relay did not set Measurement.LastDelivery.
	TracksDeliveries bool `json:"tracks_deliveries,omitempty"`
	// Relay is the relay's name, or empty.
	Relay string `json:"relay,omitempty"`
	// Database is the current error of the relay's own statements. Summaries omit it.
	Database Failure `json:"database,omitzero"`
}

// Measurement is the part of a Sample that concerns one destination.
type Measurement struct {
	Published int64     `json:"published,omitempty"`
	Failed    int64     `json:"failed,omitempty"`
	Retried   int64     `json:"retried,omitempty"`
	Latency   Histogram `json:"latency,omitempty"`
	// LastDelivery can precede the interval. It is zero if the process has delivered nothing since its start.
	LastDelivery time.Time `json:"last_delivery,omitzero"`

	// Backlog is nil if the database did not report it.
	Backlog *Backlog `json:"backlog,omitempty"`
	// Growth is the change of the backlog, or nil if it is unknown.
	Growth *int64 `json:"growth,omitempty"`
	// FailedRows is the number of FAILED events at the end of the interval, or nil if the database did not report it.
	FailedRows *int64 `json:"failed_rows,omitempty"`

	Breaker Breaker `json:"breaker,omitzero"`
	// Failures and Waits are omitted from summaries, which are kept longer.
	Failures []Failure `json:"failures,omitempty"`
	Waits    []Wait    `json:"waits,omitempty"`
	// SLAs has the configured maximum age by event type, and under "" for all others.
	SLAs map[string]time.Duration `json:"slas,omitempty"`
}

// Wait is what has limited a relay. A task worker of 0.10.0 records its limits here too, with the further fields.
// Later workers have their waits in the report of their process.
type Wait struct {
	relay.Wait
	// Worker and Type describe the tasks that wait. An empty Type stands for all types.
	Worker string `json:"worker,omitempty"`
	Type   string `json:"type,omitempty"`
	// OfType reports that Setting belongs to the type instead of the worker.
	OfType bool `json:"of_type,omitempty"`
	// Until is the end of a cost's debt.
	Until time.Time `json:"until,omitzero"`
}

// Backlog describes the undelivered events. All relays observe the same backlog.
type Backlog struct {
	Events int64         `json:"events,omitempty"`
	Oldest time.Duration `json:"oldest,omitempty"`
}

// Breaker is a relay's circuit breaker. The zero value is a closed one.
type Breaker struct {
	State string        `json:"state,omitempty"`
	Down  time.Duration `json:"down,omitempty"`
	Error string        `json:"error,omitempty"`
}

// Failure is a relay.FailureHealth. It has an Error only if some events are InMemory.
type Failure struct {
	ID       string        `json:"id"`
	Class    string        `json:"class,omitempty"`
	Error    string        `json:"error,omitempty"`
	Hint     string        `json:"hint,omitempty"`
	InMemory int           `json:"in_memory,omitempty"`
	Unsent   int           `json:"unsent,omitempty"`
	Rows     []string      `json:"rows,omitempty"`
	Age      time.Duration `json:"age"`
	Last     time.Duration `json:"last,omitempty"`
}

// Start returns the start of the interval.
func (s Sample) Start() time.Time { return s.End.Add(-s.Span) }

// Idle reports whether there was nothing to deliver and nothing wrong.
func (s Sample) Idle() bool {
	for _, m := range s.Destinations {
		if m.Published+m.Failed+m.Retried > 0 || m.Breaker.State != "" || m.Backlog == nil || m.Backlog.Events > 0 {
			return false
		}
	}
	return true
}

// Append extends s by the relay's next sample. It keeps the peak of the backlog, and no error text.
func (s *Sample) Append(next Sample) {
	if s.Destinations == nil {
		s.Destinations = map[string]Measurement{}
	}
	s.Recorder, s.End, s.TTL, s.Relay = next.Recorder, next.End, next.TTL, next.Relay
	s.Span += next.Span
	s.TracksDeliveries = next.TracksDeliveries
	for name, n := range next.Destinations {
		m, known := s.Destinations[name]
		m.addCounts(n)
		m.Latency.Add(n.Latency)
		m.LastDelivery = n.LastDelivery
		m.Backlog, m.FailedRows = peak(m.Backlog, n.Backlog), n.FailedRows
		m.Breaker, m.SLAs = Breaker{State: n.Breaker.State, Down: n.Breaker.Down}, n.SLAs
		if !known || n.Growth == nil {
			m.Growth = n.Growth
		} else if m.Growth != nil {
			m.Growth = new(*m.Growth + *n.Growth)
		}
		s.Destinations[name] = m
	}
}

func (m *Measurement) addCounts(other Measurement) {
	m.Published += other.Published
	m.Failed += other.Failed
	m.Retried += other.Retried
}

func peak(a, b *Backlog) *Backlog {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return &Backlog{Events: max(a.Events, b.Events), Oldest: max(a.Oldest, b.Oldest)}
}

// Live returns the latest sample of each relay that is still running at now, the newest first.
func Live(samples []Sample, now time.Time) []Sample {
	latest := map[int64]Sample{}
	for _, s := range samples {
		if s.End.After(latest[s.Recorder].End) {
			latest[s.Recorder] = s
		}
	}
	var live []Sample
	for _, s := range latest {
		if s.TTL > 0 && now.Before(s.End.Add(s.TTL)) {
			live = append(live, s)
		}
	}
	slices.SortFunc(live, func(a, b Sample) int { return b.End.Compare(a.End) })
	return live
}
