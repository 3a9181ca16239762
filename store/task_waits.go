package store

// WaitReason says why a worker starts no further task of a type. Whatever makes that decision returns the
// reason: the worker when it plans a claim, or Tasks.Take. Workers store these values in their reports.
type WaitReason string

// These reasons apply to all types of a worker.
const (
	// WaitPaused means that an operator has paused the worker.
	WaitPaused WaitReason = "paused"
	// WaitReload means that the worker which this one replaces is still claiming tasks.
	WaitReload WaitReason = "reload"
	// WaitIsolation means that a task which was involved in a crash is running alone, for a few seconds.
	WaitIsolation WaitReason = "isolation"
	// WaitOutage means that the application or its endpoint accepts no calls.
	WaitOutage WaitReason = "outage"
)

// These reasons are limits. Each has the name of its key in the configuration file.
const (
	WaitConcurrency       WaitReason = "concurrency"
	WaitEvery             WaitReason = "every"
	WaitInstanceRate      WaitReason = "instance_rate"
	WaitRate              WaitReason = "rate"
	WaitSharedConcurrency WaitReason = "shared_concurrency"
	WaitGroupRate         WaitReason = "group_rate"
	WaitCost              WaitReason = "cost.rate"
)

// These reasons apply to single types.
const (
	// WaitHeld means that a handler has held the type, or that the type's handlers report an outage.
	WaitHeld WaitReason = "held"
	// WaitPriority means that a type with a higher priority needs a limit that both share.
	WaitPriority WaitReason = "priority"
	// WaitContended means that the claim of another worker has locked a limit of the type.
	WaitContended WaitReason = "contended"
	// WaitClaimError means that the database has returned an error for the type's claim.
	WaitClaimError WaitReason = "claim_error"
)
