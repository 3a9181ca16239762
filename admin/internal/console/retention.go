package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// unrecordedSuffix ends the view.outcome of a change that the protection of the archives has not followed.
const unrecordedSuffix = "-unrecorded"

var unrecordedWarnings = map[string]string{
	"pause-cleanup":  "The pause may not yet protect the archives from copies of this database. Run outrider doctor to check.",
	"resume-cleanup": "The record of the pause may still keep archives from expiring. Run outrider doctor for the next step.",
}

// retention has the cleanup of all tables of the source, and the details of the page's table.
type retention struct {
	ops.RetentionStatus
	Table    string
	Jobs     []ops.CleanupJob // Lifted is set after a resume
	History  ops.CleanupHistory
	Archives ops.ArchivePage
	// ArchiveProblem does not hide the rest of the page, because archives have their own storage.
	ArchiveProblem *web.Problem
}

// jobName is the table of a job. The table of an adopted table's copies is named by its source.
func jobName(job ops.CleanupJob) string {
	if strings.HasSuffix(job.Source, ".copies") {
		return job.Source
	}
	return job.Table
}

// Paused returns the names of the tables whose cleanup is paused.
func (r retention) Paused() (tables []string) {
	for _, job := range r.Jobs {
		if job.Paused {
			tables = append(tables, jobName(job))
		}
	}
	return tables
}

func loadRetention(ctx context.Context, v *view) (r retention, err error) {
	s := v.service
	r.Table = s.Config().Table
	if r.RetentionStatus, err = web.Cached(ctx, s, s.RetentionStatus, ops.RetentionRequest{}); err != nil {
		return r, err
	}
	if r.Jobs, err = loadCleanupJobs(ctx, v); withoutOpsTables(err) != nil {
		return r, err
	}
	if r.History, err = web.Cached(ctx, s, s.CleanupHistory, ops.CleanupHistoryRequest{Before: v.Param("runs")}); withoutOpsTables(err) != nil {
		return r, err
	}
	if r.Archives, err = web.Cached(ctx, s, s.Archives, ops.ArchivesRequest{Before: v.Param("cursor")}); err != nil {
		r.ArchiveProblem = v.Site.Problem(err)
	}
	return r, nil
}

// loadCleanupJobs does not use the cache, because an outdated list could omit a legal hold.
func loadCleanupJobs(ctx context.Context, v *view) ([]ops.CleanupJob, error) {
	jobs, err := v.service.CleanupJobs(ctx, ops.CleanupRequest{Table: v.Param("subject")})
	for i := 0; i < len(jobs) && err == nil; i++ {
		if !slices.Contains(strings.Split(v.Param("changed"), ","), jobName(jobs[i])) {
			continue
		}
		s := v.service
		if jobs[i].Source != s.Config().Source {
			s, err = v.Site.Service(ctx, jobs[i].Source, false)
		}
		if err == nil {
			jobs[i].Lifted, err = s.LiftedPauses(ctx, jobs[i].Table)
		}
	}
	return jobs, err
}

func describeCleanup(ctx context.Context, v *view, p *prompt) (err error) {
	p.Cleanup, err = loadCleanupJobs(ctx, v)
	return err
}

func changeCleanup(name string, m method[ops.CleanupRequest, ops.CleanupChange]) effect {
	return func(ctx context.Context, v *view) error {
		result, err := m(v.service, ctx, v.Caller.Actor(), ops.CleanupRequest{Table: v.Param("subject"), Reason: v.Param("reason")})
		for _, job := range result.Jobs {
			if job.Warning != "" {
				v.outcome = name + unrecordedSuffix
			}
			if len(job.Lifted) > 0 {
				v.changed = append(v.changed, jobName(job))
			}
		}
		return err
	}
}

// reportCleanupPause states what is paused now, so that the notice is also true on a later visit.
func reportCleanupPause(v *view, n *notice) {
	r, loaded := v.Data.(retention)
	if paused := r.Paused(); len(paused) > 0 {
		n.Lines[0] = "Cleanup is paused for " + strings.Join(paused, ", ") + "."
	} else if loaded {
		n.Tone, n.Lines[0] = "warn", "Cleanup is no longer paused."
	}
}

func reportCleanupResume(v *view, n *notice) {
	r, _ := v.Data.(retention)
	if v.Param("changed") == "" {
		n.Lines[0] = "There was no pause to lift."
	}
	for _, job := range r.Jobs {
		for _, p := range job.Lifted {
			n.Lines = append(n.Lines, fmt.Sprintf("Lifted the pause of %s by %s at %s UTC: %s",
				jobName(job), p.By, p.At.UTC().Format(time.DateTime), cmp.Or(p.Reason, "no reason was given")))
		}
	}
	if paused := r.Paused(); len(paused) > 0 {
		n.Lines = append(n.Lines, "It remains paused for "+strings.Join(paused, ", ")+".")
	}
}
