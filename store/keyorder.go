package store

import "context"

// KeyOrderReader is a Store that examines the keys of many events together, at a cost that does not
// grow with the finished events of other keys. It is optional. Its callers pass at most 10,000
// ordered events, of which only Destination, Row, Key and CreatedAt need to be set.
type KeyOrderReader interface {
	// CountBlocked counts the other pending events that wait behind the given ones. An estimate is a lower bound.
	CountBlocked(ctx context.Context, events []Entry) (Count, error)

	// WithPublishedSuccessors returns the given events and the published events that follow them on
	// their keys, each once, in the order of delivery. It can include other published events.
	// complete is false if it has omitted some, because finding them would be expensive.
	WithPublishedSuccessors(ctx context.Context, events []Entry) (ordered []Entry, complete bool, err error)
}
