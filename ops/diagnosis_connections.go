package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// checkRefusals reports each process that works with fewer connections than it has asked for.
func (q *Queries) checkRefusals(ctx context.Context, status store.Status) (findings []Finding, _ error) {
	processes, _ := q.service.processes(ctx, status.Relays) // without the ops tables there are no reports
	for _, p := range processes {
		if p.report == nil || p.report.Refused == nil || slices.ContainsFunc(findings, func(f Finding) bool { return f.Relay == p.Name }) {
			continue
		}
		findings = append(findings, Finding{Code: "connections-refused", Relay: p.Name,
			Message: fmt.Sprintf("the database server refuses further connections of %s, which continues with a pool of %d", p.Name, p.report.Refused.Open)}.
			remedy("raise the connection limit of the server, the role or the pooler, or lower max_conns; to see the limit", "outrider doctor"))
	}
	return findings, nil
}
