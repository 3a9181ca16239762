package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
)

const (
	// Cleanup is late after this many intervals outside blackout windows, and at least an hour.
	lateCleanupIntervals = 3
	// longestCleanupInterval is assumed if the policy is unknown.
	longestCleanupInterval = 7 * 24 * time.Hour
	// A peak hour has at least peakRate events per second, and peakFactor times the median.
	peakRate   = 10
	peakFactor = 3
	// Kept rows are a warning if a run needs at least this many.
	manyNeededRows = 1000
)

func (d *Doctor) checkRetention(ctx context.Context) ([]Finding, error) {
	policy := d.cfg.Retention
	if policy != nil && !policy.hasPeriod() {
		return d.retentionUnset("no retention period is set"), nil
	}
	history, err := d.service.CleanupHistory(ctx, CleanupHistoryRequest{Limit: 100})
	if err != nil && !errors.Is(err, ErrNoOpsTables) {
		return nil, err
	}
	findings := cleanupFindings(history, cmp.Or(policy, &Policy{Interval: longestCleanupInterval}).withDefaults())
	findings = append(findings, keptRowsFindings(history.Runs)...)
	if policy == nil {
		if len(history.Runs) == 0 {
			findings = append(findings, d.retentionUnset("cleanup has never run")...)
		}
		return findings, nil
	}
	if policy.Published == 0 {
		findings = append(findings, d.retentionUnset("no retention period is set for completed rows")...)
	}
	findings = append(findings, d.checkArchives(ctx)...)
	day, err := d.service.Series(ctx, SeriesRequest{WindowSeconds: (24 * time.Hour).Seconds(), Points: 24})
	if errors.Is(err, ErrNoOpsTables) {
		err = nil
	}
	return append(findings, cleanupLoadFindings(policy.withDefaults(), day)...), err
}

func (d *Doctor) retentionUnset(cause string) []Finding {
	if d.cfg.Doctor.DeletesDelivered {
		return nil
	}
	block := "{published: 7d, discarded: 30d}"
	if d.cfg.Tasks {
		block = "{tasks: {done: 7d, discarded: 30d}}"
	}
	return []Finding{{Code: "retention-unset", Message: cause + ", so the table grows without limit",
		Fix: "add `retention: " + block + "` to the source. It permanently deletes older rows unless you add an archive, " +
			"so preview it before you restart the relay: outrider cleanup run --dry-run; see docs/guides/cleanup.md"}}
}

func cleanupFindings(h CleanupHistory, p Policy) []Finding {
	const review = "correct the cause; cleanup is retried automatically; to see the runs: outrider cleanup history"
	job := h.Job
	ended := slices.IndexFunc(h.Runs, func(r CleanupRun) bool { return r.Outcome != Running })
	switch {
	case job.Paused:
		return []Finding{{Code: "cleanup-paused", Fix: "outrider cleanup resume", Message: fmt.Sprintf("cleanup was paused by %s %s: %s",
			job.PausedBy, words.Relative(job.PausedAt), cmp.Or(job.PauseReason, "no reason was given"))}}
	case job.ArchiveError != "":
		return []Finding{{Code: "archive-failed", Message: "nothing is deleted because archiving failed: " + job.ArchiveError, Fix: review}}
	case ended < 0:
		return nil
	case h.Runs[ended].Outcome == Failed:
		return []Finding{{Code: "cleanup-failed", Message: "the last cleanup failed: " + h.Runs[ended].Error, Fix: review}}
	}
	since := job.LastCompletedAt
	if since.IsZero() {
		since = h.Runs[len(h.Runs)-1].StartedAt
	}
	if !cleanupIsLate(p, since, time.Now()) {
		return nil
	}
	return []Finding{{Code: "cleanup-late", Message: "no cleanup has completed for " + words.Age(time.Since(since)),
		Fix: "run a relay with the retention block, raise busy_percent, or shorten the blackouts. To see the runs: outrider cleanup history"}}
}

// keptRowsFindings reports the expired rows that the last completed run has kept.
func keptRowsFindings(runs []CleanupRun) []Finding {
	i := slices.IndexFunc(runs, func(r CleanupRun) bool { return r.Outcome == Completed })
	if i < 0 || runs[i].Kept == "" {
		return nil
	}
	f := Finding{Code: "cleanup-keeps-rows", Message: "the last cleanup kept expired rows: " + runs[i].Kept,
		Fix: "if these rows should be deleted, remove the cause, such as the rows that reference them; see docs/runbook/table-too-big.md"}
	if runs[i].Needed >= manyNeededRows {
		f.Severity = SeverityWarning
	}
	return []Finding{f}
}

// cleanupIsLate counts only the time outside blackout windows, for up to a week.
func cleanupIsLate(p Policy, since, now time.Time) bool {
	const step = 5 * time.Minute
	allowed := max(lateCleanupIntervals*p.Interval, time.Hour)
	if now.Sub(since) > allowed+longestCleanupInterval {
		return true
	}
	for t := since; t.Before(now); t = t.Add(step) {
		if checkBlackouts(p.Blackouts, t) == nil {
			allowed -= step
		}
	}
	return allowed < 0
}

// cleanupLoadFindings reports a policy that lets cleanup compete with peak traffic.
func cleanupLoadFindings(p Policy, day Series) (findings []Finding) {
	if len(p.Blackouts) == 0 && (p.Share > 0.5 || p.MaxLatency < 0) {
		findings = append(findings, Finding{Code: "cleanup-unpaced",
			Message: "cleanup can run at any hour, and uses more than half of the time or ignores database latency",
			Fix:     "add retention.blackouts for peak hours, or use the defaults of busy_percent and max_latency"})
	}
	hours := slices.DeleteFunc(slices.Clone(day.Points), func(p SeriesPoint) bool { return p.OutRate == nil })
	if len(hours) < 12 {
		return findings
	}
	slices.SortFunc(hours, func(a, b SeriesPoint) int { return cmp.Compare(*b.OutRate, *a.OutRate) })
	peak, median := *hours[0].OutRate, *hours[len(hours)/2].OutRate
	middle := hours[0].Time.Add(time.Duration(day.StepSeconds/2) * time.Second)
	if peak >= max(peakRate, peakFactor*median) && checkBlackouts(p.Blackouts, middle) == nil {
		findings = append(findings, Finding{Code: "cleanup-at-peak", Fix: "add the peak hours to retention.blackouts; see docs/guides/cleanup.md",
			Message: fmt.Sprintf("cleanup can run during the busiest hour, around %s UTC, with %.0f events per second (median: %.0f)", middle.UTC().Format("15:04"), peak, median)})
	}
	return findings
}
