package relay

import "time"

// Health is a snapshot of a running relay, for status pages and probes.
type Health struct {
	Name    string `json:"name"`
	Running bool   `json:"running"` // Run has joined the store and not left it
	Relays  int    `json:"relays"`  // alive, this one included

	// Renewed is how long ago leases were last renewed; sending stops when it
	// comes near Config.Grace (Starved).
	Renewed time.Duration `json:"renewed_ns"`
	Starved bool          `json:"starved"`
	// RenewalLimit is set while renewals take so long that sending pauses between them, or stops.
	// It has the setting to raise and its value, such as "relay.grace: 1s".
	RenewalLimit string `json:"renewal_limit,omitempty"`

	// StoreError is why the database cannot be asked at the moment, StoreHint
	// what to do about it, and StoreFailing for how long that has been so;
	// MaintainError is what its maintenance complains of. Empty: nothing.
	StoreError    string        `json:"store_error,omitempty"`
	StoreHint     string        `json:"store_hint,omitempty"`
	StoreFailing  time.Duration `json:"store_failing_ns,omitempty"`
	MaintainError string        `json:"maintain_error,omitempty"`
	MaintainHint  string        `json:"maintain_hint,omitempty"`
	// Stuck: something without which nothing is sent, as to claim events of a
	// destination, has been impossible for 0.6 of Config.Grace.
	Stuck bool `json:"stuck"`

	Destinations []DestinationHealth `json:"destinations"`
}

// DestinationHealth is how one destination stands in this relay.
type DestinationHealth struct {
	Name     string        `json:"name"`
	Leases   int           `json:"leases"`
	Lanes    int           `json:"lanes"`
	InFlight int           `json:"in_flight"`         // claimed events
	Circuit  string        `json:"circuit"`           // closed, open, ramping
	Down     time.Duration `json:"down_ns,omitempty"` // how long the breaker has been open
	Error    string        `json:"error,omitempty"`   // the latest that opened it
	// Delivered since the start, and how long ago the last one was;
	// negative: never.
	Delivered   uint64        `json:"delivered"`
	LastSuccess time.Duration `json:"last_success_ns"`
	// Breakers are those of Destination.Breakers that are open.
	Breakers []BreakerHealth `json:"breakers,omitempty"`
	// Paused is set by Relay.SetPaused.
	Paused bool `json:"paused,omitempty"`
	// Failures are the errors of the events that will be sent again, the most common first.
	Failures []FailureHealth `json:"failures,omitempty"`
	// Waits has what limits the deliveries of each busy lease, if that is known.
	Waits []Wait `json:"waits,omitempty"`
}

// FailureHealth is an error with which some undelivered events failed last.
type FailureHealth struct {
	// ID is equal for errors that differ only in numbers or in an HTTP response body.
	ID    string `json:"id"`
	Class string `json:"class"`
	// Error has no HTTP response body. Other errors can quote an event.
	Error string `json:"error"`
	Hint  string `json:"hint,omitempty"`
	// Events counts up to 20,000 events. InMemory counts those that the relay retries
	// without recording the error in the store, and Rows has the row IDs of a few of them.
	Events   int      `json:"events"`
	InMemory int      `json:"in_memory"`
	Rows     []string `json:"rows,omitempty"`
	// Unsent counts the InMemory events that the sink did not send, because others had this error.
	Unsent int `json:"unsent,omitempty"`
	// Age is the time since the first of these failures, and Last since the latest.
	Age  time.Duration `json:"age_ns"`
	Last time.Duration `json:"last_ns"`
}

// BreakerHealth is a breaker of some events that is open.
type BreakerHealth struct {
	Name  string        `json:"name"`
	Down  time.Duration `json:"down_ns"`
	Error string        `json:"error,omitempty"` // the latest
}

// Ready reports whether the relay is at work: joined, able to renew, and able
// to ask for events and to write down what became of them.
func (h Health) Ready() bool { return h.Running && !h.Starved && !h.Stuck }
