package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/store"
)

// checkReports returns what each process reports about itself: an application that hangs, slow renewals, refused connections and unread schedules.
func (q *Queries) checkReports(ctx context.Context, status store.Status) (findings []Finding, _ error) {
	processes, _ := q.service.processes(ctx, status.Relays) // without the ops tables there are no reports
	for _, p := range processes {
		if p.report == nil {
			continue
		}
		for _, worker := range p.report.SchedulesUnread {
			message := cause.SchedulesUnread(worker)
			if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Message == message }) {
				findings = append(findings, Finding{Code: "endpoint-schedules-unread", Destination: worker, Message: message, Fix: cause.SchedulesUnreadFix})
			}
		}
		if p.report.Unresponsive && !slices.ContainsFunc(findings, func(f Finding) bool { return f.Code == "application-unresponsive" && f.Relay == p.Name }) {
			findings = append(findings, Finding{Code: "application-unresponsive", Relay: p.Name,
				Message: fmt.Sprintf("the application of %s does not respond, so that instance takes no new work", p.Name)}.
				remedy(cause.UnresponsiveFix+"; work resumes when it responds; to check", "outrider status"))
		}
		if limit := p.report.RenewalLimit; limit != "" {
			key, _, _ := strings.Cut(limit, ":")
			findings = append(findings, Finding{Code: "renewals-slow", Relay: p.Name, Limit: limit,
				Message: fmt.Sprintf("the lease renewals of %s take too long for %s, so its delivery is slow or stopped", p.Name, limit)}.
				remedy("raise "+key+" as the relay's log advises, or run the relay closer to the database; to check the server", "outrider doctor"))
		}
		if p.report.Refused == nil || slices.ContainsFunc(findings, func(f Finding) bool { return f.Code == "connections-refused" && f.Relay == p.Name }) {
			continue
		}
		findings = append(findings, Finding{Code: "connections-refused", Relay: p.Name,
			Message: fmt.Sprintf("the database server refuses further connections of %s, which continues with a pool of %d", p.Name, p.report.Refused.Open)}.
			remedy("raise the connection limit of the server, the role or the pooler, or lower max_conns; to see the limit", "outrider doctor"))
	}
	return findings, nil
}
