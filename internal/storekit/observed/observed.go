// Package observed declares what the row store reports about a table that another publisher
// serves, for package verify.
package observed

import (
	"time"

	"github.com/outrider-dev/outrider"
)

// State is the state of a row according to a mapping.
type State string

// The states of a Row.
const (
	Due          State = "due"          // a relay would send the row now
	Later        State = "later"        // pending, but not yet due
	Claimed      State = "claimed"      // has the publishing status
	Delivered    State = "delivered"    // marked as published
	Failed       State = "failed"       // has the failed status
	Excluded     State = "excluded"     // discarded, ignored, expired, or rejected by a Filter
	Unrecognized State = "unrecognized" // has a status that the mapping does not name
)

// Filter is a column of the key except, or one of the conditions that AND joins in the key where.
type Filter struct {
	// Key is except or where, and Text is the column or the condition.
	Key, Text string
	// Columns are the columns that the filter reads.
	Columns []string
}

// Content is the event that a relay reads from a row.
type Content struct {
	// Record has no ID if the ID would be derived from a numeric row ID.
	Record outrider.Record
	// SortKey compares as bytes in the order in which a relay sends the rows of a key.
	SortKey string
	// Large reports that the payload exceeds 1 MiB and was not read.
	Large bool
	// Err is the reason why the row cannot be read and would be marked FAILED.
	Err error
}

// Row is a row at one moment.
type Row struct {
	Content
	State State
	// At is the database's time of the query.
	At time.Time
	// Values has the first 2,048 characters of each column that is not NULL.
	Values map[string]string
	// Times has the columns that are timestamps or are mapped as times, unless they are NULL.
	Times map[string]time.Time
	// Rejected lists the filters that the row does not meet, whatever its status.
	Rejected []Filter
}
