package store

import (
	"context"
	"time"
)

// TroubleKind is a condition of a task that only its worker can observe.
type TroubleKind string

// The kinds of troubles. They are stored, so their values must not change.
const (
	// TroubleUnrecorded is an outcome that waits for a lock, or for the end of an error.
	TroubleUnrecorded TroubleKind = "unrecorded"
	// TroubleOverdue is a handler that continues after its timeout.
	TroubleOverdue TroubleKind = "overdue"
	// TroubleLastAttempt is a last attempt after a crash, for which other tasks wait.
	TroubleLastAttempt TroubleKind = "last_attempt"
	// TroubleBadGateway is a task that keeps getting status 502 from an endpoint that answers its probe.
	TroubleBadGateway TroubleKind = "bad_gateway"
)

// LateOutcome is the age from which a TroubleUnrecorded is shown to operators. A younger one only frees a slot.
const LateOutcome = 5 * time.Second

// TaskTrouble is a worker's report about a task.
type TaskTrouble struct {
	Kind TroubleKind
	// Age is the time since the condition began.
	Age time.Duration
	// Error is the database's latest error, if there is one. It can quote the row.
	Error string
	// SlotFreed reports that the task no longer counts toward TypeParams.Concurrency or the worker's own slots.
	SlotFreed bool
	// Row, Type and Worker are set by the store.
	Row, Type, Worker string
}

// TroubleLister is a Store whose workers report troubles.
type TroubleLister interface {
	// TaskTroubles returns up to MaxRows current reports, oldest first.
	TaskTroubles(ctx context.Context) ([]TaskTrouble, error)
}
