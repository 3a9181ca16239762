package rowstore

import (
	"context"
	"log/slog"
	"slices"

	"github.com/outrider-dev/outrider/internal/pauses"
)

// FollowPause tells apply every second whether an operator has paused the destination that was
// passed to Store.Tasks, until stop is called or ctx ends. It returns after the first successful
// read, or at once if the ops tables are absent or the role cannot read them. A task.Worker calls
// it when it runs.
func (q *Tasks) FollowPause(ctx context.Context, log *slog.Logger, apply func(paused bool)) (stop func()) {
	table := pauses.Table{DB: q.st.aside.pool, Dialect: q.kind, Name: q.Name}
	self := pauses.Report{Worker: true, Serves: []string{q.destination}}
	return table.Follow(ctx, self, log, func(names []string) { apply(slices.Contains(names, q.destination)) })
}
