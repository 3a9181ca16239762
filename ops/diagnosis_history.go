package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// recentDiscard is how long the diagnosis mentions a discard.
const recentDiscard = time.Hour

// unlessOpsMissing ignores the absence of the ops tables, which are optional.
func unlessOpsMissing(err error) error {
	if errors.Is(err, ErrNoOpsTables) {
		return nil
	}
	return err
}

func (q *Queries) checkCleanup(ctx context.Context, _ store.Status) ([]Finding, error) {
	if policy := q.cfg.Retention; policy != nil && !policy.hasPeriod() {
		return nil, nil
	}
	history, err := q.service.CleanupHistory(ctx, CleanupHistoryRequest{Limit: 2})
	return slices.DeleteFunc(cleanupFindings(history, Policy{}.withDefaults()), func(f Finding) bool {
		return f.Code != "cleanup-failed" && f.Code != "archive-failed"
	}), unlessOpsMissing(err)
}

// checkDiscards mentions the last discard, because its events are in no backlog. A later restore ends that.
func (q *Queries) checkDiscards(ctx context.Context, _ store.Status) ([]Finding, error) {
	page, err := q.service.ListOperations(ctx, ListOperationsRequest{State: OperationDone, Limit: 5})
	i := slices.IndexFunc(page.Operations, func(op Operation) bool { return op.Verb == VerbDiscard || op.Verb == VerbRestore })
	if i < 0 {
		return nil, unlessOpsMissing(err)
	}
	op := page.Operations[i]
	if op.Verb != VerbDiscard || op.Progress.Succeeded == 0 || time.Since(op.FinishedAt) > recentDiscard {
		return nil, nil
	}
	types := convertAll(op.ByType, func(t Tally) string { return fmt.Sprint(t.Events, " with ", FilterTerm("type", t.Name)) })
	f := Finding{Code: "rows-discarded", Since: op.FinishedAt,
		Message: fmt.Sprintf("%s discarded by %s %s (%s); the selection had %s",
			rowsText(store.Count{N: op.Progress.Succeeded}, "", q.cfg.Tasks, "was", "were"), op.RequestedBy, words.Relative(op.FinishedAt), op.Reason, strings.Join(types, ", ")),
		Fix: "if that was a mistake, restore them: " + previewCommand("restore", "state:discarded "+op.RowRange()) + "; a type in the filter restores only that type"}
	if q.cfg.Doctor.DeletesDelivered {
		f.Fix = "if that was a mistake, enqueue them again, because their rows were deleted: outrider ops show " + op.ID
	}
	return []Finding{f}, nil
}

// RowRange returns a filter that includes the selected rows, and the rows between them.
func (s Selection) RowRange() string {
	where := "row:" + s.FromRow + ".." + s.ToRow
	if len(s.ByDestination) == 1 {
		where += " " + FilterTerm("destination", s.ByDestination[0].Name)
	}
	return where
}
