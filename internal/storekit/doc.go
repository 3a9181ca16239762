// Package storekit holds the logic that the SQL stores share: recovery from an ambiguous
// commit, the lease registry, commit validation, crash-recovery batches, outcome mapping,
// journal rows and the polling interval.
//
// It contains no SQL and imports no driver. Claim queries, positions, the catch-up of blocked
// keys and liveness belong to each store. memstore does not use this package, so that it
// remains an independent reference.
package storekit
