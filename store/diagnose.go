package store

import (
	"context"
	"time"
)

// Diagnoser is a Store that can check its own tables for package ops.
type Diagnoser interface {
	// Diagnose changes nothing and reads a bounded number of rows. If a check fails,
	// it returns the results of the others together with the error.
	Diagnose(ctx context.Context) (Diagnosis, error)
}

// Diagnosis is the result of Diagnoser.Diagnose.
type Diagnosis struct {
	Findings []Finding
	// LargestRow is the row ID of the largest payload in a sample of DiagnosisSample
	// recent or pending rows, and LargestBytes is its size.
	LargestRow   string
	LargestBytes int64
}

// DiagnosisSample is the most rows that a Diagnoser measures.
const DiagnosisSample = 1000

// Finding is a condition that needs an operator.
type Finding struct {
	// Code identifies the condition and determines its severity. See docs/reference/doctor.md.
	Code string
	// Message describes the condition. The findings must cover Status.Warnings, except for
	// conditions of the server, which package ops checks itself.
	Message string
	Fix     string
	// Cause is the database's error, if there is one. Unlike Message, it can quote a row.
	Cause string
}

// InterferenceChecker is a Store whose rows other programs can lock or claim. Its methods change
// nothing, and examine a bounded number of rows.
type InterferenceChecker interface {
	// CheckRowLocks reports a session that keeps some of the first pending rows locked, or rows whose claims are overdue.
	CheckRowLocks(ctx context.Context) ([]Finding, error)
	// LastForeignClaim returns the latest claim that another program has made since Outrider
	// began to serve the table, or the zero value.
	LastForeignClaim(ctx context.Context) (ForeignClaim, error)
}

// ForeignClaim is a claim that no relay or worker of Outrider has made.
type ForeignClaim struct {
	// Name is the value of the claimed_by column in Row.
	Name, Row string
	Age       time.Duration
}

// PartitionLister is a Store whose table can be partitioned by range.
type PartitionLister interface {
	// ListPartitions returns the partitions in order, or none if the table has none.
	ListPartitions(ctx context.Context) ([]Partition, error)
}

// Partition is one range of a table.
type Partition struct {
	Name string `json:"name"`
	// From is inclusive and To is exclusive. They are row IDs or RFC 3339 times, and
	// empty where the range is unbounded.
	From string `json:"from"`
	To   string `json:"to"`
	// Rows and Bytes are the database's estimates, or 0 if it has none.
	Rows  int64 `json:"rows"`
	Bytes int64 `json:"bytes"`
}
