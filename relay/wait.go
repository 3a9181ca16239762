package relay

import "time"

// WaitKind is what undelivered events wait for.
type WaitKind string

// The values of WaitKind.
const (
	WaitKey      WaitKind = "key"      // the earlier events of a few keys
	WaitSetting  WaitKind = "setting"  // a rate, or another setting
	WaitReceiver WaitKind = "receiver" // responses, while no limit is reached
	WaitRelay    WaitKind = "relay"    // the relay itself, or its database
	WaitHost     WaitKind = "host"     // the backlog of one of several hosts, which has reached a limit that they share
)

// Wait describes what has limited a relay during the last seconds. It does not
// imply that work is late. Its JSON form is stored in samples.
type Wait struct {
	Kind WaitKind `json:"kind"`
	// Setting is the configuration key of the limit, if there is one, and Value its value.
	Setting string `json:"setting,omitempty"`
	Value   string `json:"value,omitempty"`

	// Host is the host of a WaitHost. Latency is then 0 if the events wait for that host's rate.
	Host string `json:"host,omitempty"`

	// Keys has up to five of the KeyCount keys with the most claimed events, the busiest first.
	// It omits keys that are longer than 1,000 bytes.
	Keys     []string `json:"keys,omitempty"`
	KeyCount int      `json:"key_count,omitempty"`
	// Latency is the receiver's time per event. If Unanswered is set, it is how long requests
	// have been open without any delivery.
	Latency    time.Duration `json:"latency_ns,omitempty"`
	Unanswered bool          `json:"unanswered,omitempty"`
	// PerSecond is the rate of deliveries.
	PerSecond float64 `json:"per_second,omitempty"`
	// Replays reports that a bulk operation has released most of the claimed events.
	Replays bool `json:"replays,omitempty"`
}

// Limits describes the limits that a destination's sink applies, so that Health can name them.
// A zero value is unknown, or no limit.
type Limits struct {
	// Concurrency is the number of messages in flight. ConcurrencySetting is its configuration
	// key, and ConcurrencyValue that key's value, which can count requests instead.
	Concurrency        int
	ConcurrencySetting string
	ConcurrencyValue   int
	// PerSecond is max_per_second. It also sets the size of the first claims.
	PerSecond int
	// Linger is how long the sink waits for more messages before it sends a batch.
	Linger time.Duration
}
