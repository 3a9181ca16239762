package dbserver

import (
	"context"
	"time"
)

// Arguments of Trust.
const (
	// TrustWhileWatching limits the time in which an idle process does not notice a switchover.
	TrustWhileWatching = time.Second
	// TrustWhileIdle is for a search for work that is checked again if it finds some.
	TrustWhileIdle = 30 * time.Second
)

type trustKey struct{}

// Trust returns a context whose reads omit a check that has passed within d: that of a MySQL server's
// identity, and that of row security. No write may depend on the result of such a read.
func Trust(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, trustKey{}, d)
}

// Trusts reports whether a read can rely on a check that last passed at the given time.
func Trusts(ctx context.Context, passed time.Time) bool {
	d, ok := ctx.Value(trustKey{}).(time.Duration)
	return ok && time.Since(passed) < d
}
