package ops

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Severity ranks findings.
type Severity string

// The severities, in ascending order.
const (
	SeverityOK       Severity = "ok"       // only as DoctorReport.Status
	SeverityInfo     Severity = "info"     // advice that does not affect the status
	SeverityWarning  Severity = "warning"  // needs attention
	SeverityCritical Severity = "critical" // events are not written or delivered, or can be lost
)

// Finding is a condition that needs an operator. See docs/reference/doctor.md.
type Finding struct {
	Code        string   `json:"code"`
	Severity    Severity `json:"severity"`
	Destination string   `json:"destination,omitempty"`
	Message     string   `json:"message"`
	Fix         string   `json:"fix"`
	// Summary and Remedy are optional short forms of Message and Fix; see Brief.
	Summary string `json:"summary,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
	// Errors has errors of task handlers that Message lacks, one per line.
	Errors string `json:"errors,omitempty"`
	// Next is the command to run next, if there is one. It only reads or previews, unless it ends
	// a pause or starts a relay.
	Next string `json:"next,omitempty"`
	// Because is the code of the finding from which this one follows, if any.
	Because string `json:"because,omitempty"`

	// The facts that locate the condition are set where they are known. Limit has a key and its
	// value. Relay names the processes, if only some are affected. Until is when a wait ends.
	Type   string    `json:"type,omitempty"`
	Key    string    `json:"key,omitempty"`
	Group  string    `json:"group,omitempty"`
	Batch  string    `json:"batch,omitempty"`
	Target string    `json:"target,omitempty"`
	Relay  string    `json:"relay,omitempty"`
	Limit  string    `json:"limit,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	Until  time.Time `json:"until,omitzero"`

	// WaitReason is set if the finding describes a reason that a task worker has reported.
	WaitReason store.WaitReason `json:"wait_reason,omitempty"`
}

// DoctorRequest modifies Doctor.Diagnose.
type DoctorRequest struct {
	// Ignore lists the codes of findings to leave out.
	Ignore []string `json:"ignore,omitempty"`
}

// DoctorReport is the result of Doctor.Diagnose.
type DoctorReport struct {
	Source string `json:"source"`
	Table  string `json:"table"`
	// Database is the product and its version, or empty if it is unreachable.
	Database string `json:"database,omitempty"`
	// Status is the highest severity of the findings: ok, warning or critical.
	Status Severity `json:"status"`
	// Findings has the most severe first.
	Findings []Finding `json:"findings"`
	// Checked names the checks that were completed.
	Checked []string `json:"checked"`
}

// TestPublishRequest describes a test message. Consumers of the target receive it.
type TestPublishRequest struct {
	Destination string `json:"destination"`
	// Type and AggregateType select the route and fill in its template. They default
	// to "outrider.test" and "outrider".
	Type          string `json:"type,omitempty"`
	AggregateType string `json:"aggregate_type,omitempty"`
}

// TestPublishResult is a destination's response to a test message.
type TestPublishResult struct {
	Destination     string  `json:"destination"`
	EventID         string  `json:"event_id"`
	Target          string  `json:"target,omitempty"`
	Delivered       bool    `json:"delivered"`
	Receipt         string  `json:"receipt,omitempty"`
	DurationSeconds float64 `json:"duration_seconds"`
	ErrorClass      string  `json:"error_class,omitempty"`
	Error           string  `json:"error,omitempty"`
	Fix             string  `json:"fix,omitempty"`
}
