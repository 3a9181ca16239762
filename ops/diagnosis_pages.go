package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/pauses"
	"github.com/outrider-dev/outrider/store"
)

// pageFinding reports the tasks of one process that an HTML page has completed.
func pageFinding(process string, pages pauses.Pages) Finding {
	tasks := rowsText(store.Count{N: pages.Tasks}, "", true, "was", "were")
	return Finding{Code: "response-html", Relay: process, Since: jsonTime(pages.First),
		Message: fmt.Sprintf("%s completed by an HTML page, such as a login page, since %s, and may not have run; %s got the last one at %s",
			tasks, pages.First.Format(time.RFC3339), process, pages.Last.Format(time.RFC3339))}.
		remedy("repair the route, set http.reject_pages, and replay the tasks that the log of "+process+" names; to replay",
			"outrider replay --ids-file FILE --dry-run")
}

// mayHaveGotPage reports whether a running worker has accepted an HTML page since a completed task was created.
func (q *Queries) mayHaveGotPage(ctx context.Context, e store.Entry) bool {
	if !q.cfg.Tasks || e.State != store.Published {
		return false
	}
	workers, _ := q.service.processes(ctx, nil) // without the ops tables there are no reports
	return slices.ContainsFunc(workers, func(p process) bool { return p.report.Pages.Last.After(e.CreatedAt) })
}
