package store

import (
	"context"
	"time"
)

// Diagnosis is the result of SQLStore.Diagnose.
type Diagnosis struct {
	Findings []Finding
	// LargestRow is the row ID of the largest payload in a sample of DiagnosisSample
	// recent or pending rows, and LargestBytes is its size.
	LargestRow   string
	LargestBytes int64
}

// DiagnosisSample is the most rows that Diagnose measures.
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

// TimePartitioner is a Store whose table can be partitioned by creation time.
type TimePartitioner interface {
	// PartitionsEnd returns the time from which new rows need a partition that does
	// not exist. It is zero if the table is not partitioned by time.
	PartitionsEnd(ctx context.Context) (time.Time, error)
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
