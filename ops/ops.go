// Package ops operates an outbox. A Cleaner applies a retention Policy to events,
// tasks or an inbox: it erases payloads, archives and deletes in small batches. A
// Service inspects a table and starts bulk operations, which a Runner performs.
//
// Any number of processes can run a Cleaner for the same job. They coordinate
// through the tables of the migration set migrate.Ops, which must be in the
// database that is cleaned. The package imports no database driver.
package ops

import "errors"

// Errors of a Cleaner, for errors.Is. Most carry a hint (outrider.Hint).
var (
	ErrPolicy    = errors.New("invalid retention policy")
	ErrNotJoined = errors.New("a destination is not registered yet")
	ErrBusy      = errors.New("cleanup is already running")
	ErrPaused    = errors.New("cleanup is paused")
	ErrBlackout  = errors.New("cleanup is in a blackout window")
	ErrLeaseLost = errors.New("another process has taken over the cleanup")
	ErrArchive   = errors.New("archiving failed")
	// ErrArchivesProtected fails a run whose expired archives are kept by the record of a pause or a longer period.
	ErrArchivesProtected = errors.New("expired archives are still protected")
)
