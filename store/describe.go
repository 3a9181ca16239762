package store

import (
	"context"
	"time"
)

// KeyBlocker is a store that distinguishes the FAILED event that blocks a key from
// one that does not, such as a restored event. It is optional.
type KeyBlocker interface {
	// BlocksKey reports whether later events of the entry's key wait for it.
	BlocksKey(ctx context.Context, e Entry) (bool, error)
}

// BlockerFinder is a KeyBlocker that finds the blocking event in one query. It is optional.
type BlockerFinder interface {
	// BlockingRow returns the ID of the row for which later events of a key wait, or "".
	BlockingRow(ctx context.Context, destination, key string) (string, error)
}

// RowFinder is a store that resolves many IDs in a few queries. It is optional.
type RowFinder interface {
	// FindRows returns the row IDs for at most MaxRows IDs, which it interprets like
	// Inspector.Show. The result is unordered, and can include duplicates and the
	// requested row IDs that do not exist.
	FindRows(ctx context.Context, ids []string) ([]string, error)
}

// DiscardDescriber is a store whose discards can change an application's table. It is optional.
type DiscardDescriber interface {
	// DiscardWrites describes the change for an operator. It is empty if there is none.
	DiscardWrites() string
	// CheckDiscard returns the reason why the store refuses every discard, or nil. See Target.AsPublished.
	CheckDiscard(asPublished bool) error
}

// TimePartitioner is a store whose table can be partitioned by creation time. It is optional.
type TimePartitioner interface {
	// PartitionsEnd returns the time from which new rows need a partition that does
	// not exist. It is zero if the table is not partitioned by time.
	PartitionsEnd(ctx context.Context) (time.Time, error)
}
