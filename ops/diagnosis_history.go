package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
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

// gotPage reports whether the last batch that delivered an event has the receipt of an HTML page.
func (q *Queries) gotPage(ctx context.Context, e store.Entry) (got bool) {
	if q.cfg.optional.historian == nil || e.Delivery != store.DeliveryConfirmed {
		return false
	}
	batches, _ := q.cfg.optional.historian.History(ctx, e.Row) // trace reports the error
	for _, b := range batches {
		if b.Destination == e.Destination && b.Published > 0 {
			got = slices.ContainsFunc(b.Receipts, func(r string) bool { return strings.HasSuffix(r, cause.HTMLPage) })
		}
	}
	return got
}

// checkResponses reports each HTTP destination whose latest delivery got an HTML page.
func (q *Queries) checkResponses(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	settings, isHTTP := q.settings(ctx, s), func(p processSettings) bool { return strings.HasPrefix(p.Target, "http") }
	for _, d := range s.Destinations {
		if q.cfg.optional.historian == nil || !slices.ContainsFunc(settings.of(d.Name, ""), isHTTP) {
			continue
		}
		page, _ := q.scan(ctx, store.ScanParams{Destination: d.Name, Descending: true, Limit: matchSample}) // it can fail before a rebase
		sent := slices.DeleteFunc(page.Events, func(e store.Scanned) bool { return e.Delivery != store.DeliveryConfirmed })
		if len(sent) > 0 && q.gotPage(ctx, sent[0].Entry) {
			n := 1 + sort.Search(len(sent)-1, func(i int) bool { return !q.gotPage(ctx, sent[i+1].Entry) })
			count := store.Count{N: int64(n), Estimate: n == len(sent) && page.Next != ""}
			findings = append(findings, Finding{Code: "response-html", Destination: d.Name,
				Message: rowsText(count, d.Name, false, "counts", "count") + " as delivered, but the response was an HTML page, such as a login page"}.
				remedy("repair the route, set http.answer_type, and replay them; if pages are expected, set it to text/html; to replay",
					previewCommand("replay"+commandOption("destination", d.Name), "state:published row:"+sent[n-1].Row+"..")))
		}
	}
	return findings, nil
}

// RowRange returns a filter that includes the selected rows, and the rows between them.
func (s Selection) RowRange() string {
	where := "row:" + s.FromRow + ".." + s.ToRow
	if len(s.ByDestination) == 1 {
		where += " " + FilterTerm("destination", s.ByDestination[0].Name)
	}
	return where
}
