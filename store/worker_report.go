package store

import "time"

// WorkerReport is what a running worker tells operators about itself. Its process stores it in one row of
// outbox_samples, which other releases read too. A JSON field can therefore be added, but not changed.
type WorkerReport struct {
	// Types has an element for each type, in the order of their names. A worker that runs all types has one without a name.
	Types []ReportedType
	// State returns the part of the report that changes. It can be called from any goroutine.
	State func() WorkerState
}

// ReportedType describes how a worker runs the tasks of one type.
type ReportedType struct {
	Limits TaskLimits
	// Timeout limits each attempt.
	Timeout time.Duration
	// OnFailed reports that the type has a failure handler.
	OnFailed bool
}

// TaskLimits has the limits that apply to one type of a worker. It is the stored form of ops.TaskLimits,
// which describes the fields.
type TaskLimits struct {
	Type              string        `json:"type,omitempty"`
	Concurrency       int           `json:"concurrency"`
	GroupConcurrency  int           `json:"group_concurrency,omitempty"`
	Rate              float64       `json:"rate,omitempty"`
	WorkerConcurrency int           `json:"worker_concurrency"`
	WorkerRate        float64       `json:"worker_rate,omitempty"`
	InstanceRate      float64       `json:"instance_rate,omitempty"`
	Every             time.Duration `json:"every_ns,omitempty"`
	Prefetch          int           `json:"prefetch,omitempty"`

	SharedConcurrency       int     `json:"shared_concurrency,omitempty"`
	GroupRate               float64 `json:"group_rate,omitempty"`
	CostEstimate            float64 `json:"cost_estimate,omitempty"`
	WorkerSharedConcurrency int     `json:"worker_shared_concurrency,omitempty"`
	WorkerCostRate          float64 `json:"worker_cost_rate,omitempty"`

	Priority            int    `json:"priority,omitempty"`
	WrittenRate         string `json:"written_rate,omitempty"`
	WrittenGroupRate    string `json:"written_group_rate,omitempty"`
	WrittenWorkerRate   string `json:"written_worker_rate,omitempty"`
	WrittenInstanceRate string `json:"written_instance_rate,omitempty"`
	WrittenCostRate     string `json:"written_cost_rate,omitempty"`
}

// WorkerState says why a worker starts no further tasks, and what its recent attempts have used of its limits.
// Operators' estimates of the end of a backlog depend on that usage.
type WorkerState struct {
	// Worker is the name in the configuration. It is empty for a worker that a program has created with task.New.
	Worker string `json:"worker,omitempty"`
	// Waits names each type at most once. Workers of 0.10.0 record their waits in samples instead.
	Waits []ReportedWait `json:"waits,omitempty"`
	// Poll is the interval at which the worker checks for due tasks while it has no reason to wait.
	Poll time.Duration `json:"poll_ns,omitempty"`
	// Slot is the mean time for which an attempt occupies a slot, without the pause that follows it, and Cost is
	// its mean cost. Both have only the types that have had an attempt.
	Slot map[string]time.Duration `json:"slot_ns,omitempty"`
	Cost map[string]float64       `json:"cost,omitempty"`
	// Stalled reports that all slots are taken by tasks that have run for much longer than those means.
	Stalled bool `json:"stalled,omitempty"`
}

// ReportedWait is a reason that some types of a worker have in common. It does not imply that they have due tasks.
type ReportedWait struct {
	Reason WaitReason `json:"reason"`
	// Types is empty if the reason applies to all types of the worker.
	Types []string `json:"types,omitempty"`
	// OfType reports that the reason is a limit of each type, and not one that the worker's types share.
	OfType bool `json:"of_type,omitempty"`
	// Until is the end of a cost's debt that exceeds MinCostDebt. Otherwise it is zero.
	Until time.Time `json:"until,omitzero"`
}
