package ops

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

// delayingCodes are the findings of a store that explain undelivered rows.
var delayingCodes = []string{"position-invalid", "gap-limit", "rows-missed", "unmapped-status", "rows-isolated", "stuck-publishing", "times-in-future"}

func (c ServiceConfig) server() dbcheck.Server {
	return dbcheck.Server{DB: c.DB, Dialect: c.Dialect, Limits: serverLimits}
}

// guarded calls read, and ends it within five seconds if a table is locked or the server does not respond.
func guarded[T any](ctx context.Context, c ServiceConfig, read func(context.Context) (T, error)) (result T, err error) {
	err = c.server().Guard(ctx, c.Table, func(ctx context.Context) (err error) {
		result, err = read(ctx)
		return err
	})
	return result, err
}

// conditions returns SourceStatus.Conditions. A check that fails is reported among them.
func (q *Queries) conditions(ctx context.Context, s store.Status) (all []Finding) {
	var failures error
	for _, check := range []func(context.Context, store.Status) ([]Finding, error){
		q.checkLocks, q.checkSlowUpdates, q.checkWritable, q.checkRows, q.checkProcesses, q.checkRegistered, q.checkWorkers, q.checkRenamed, q.checkSettings,
		q.checkRecent, q.checkCleanup, q.checkDiscards, q.checkReports, q.checkTasks, q.checkSnoozes,
		q.checkOtherPublisher, q.checkCaptureSettings,
	} {
		found, err := check(ctx, s)
		all, failures = append(all, found...), errors.Join(failures, err)
	}
	if failures != nil {
		all = append(all, ErrorFinding("check-failed", wrap("the diagnosis is incomplete", failures)))
	}
	for i, f := range all {
		all[i] = f.completed()
		for _, text := range []*string{&all[i].Message, &all[i].Fix, &all[i].Summary, &all[i].Remedy} {
			*text = q.cfg.Redact(*text)
		}
	}
	return all
}

func isLate(d store.DestinationStatus) bool { return d.OldestPending > unexplainedAge }

func (q *Queries) checkLocks(ctx context.Context, s store.Status) ([]Finding, error) {
	err := q.cfg.server().CheckLocks(ctx, q.cfg.Table)
	if errors.As(err, new(*dbcheck.Obstacle)) {
		return []Finding{ErrorFinding(dbcheck.TableLocked, err)}, nil
	}
	if err != nil {
		return nil, err
	}
	found, checked := q.checkRowLocks(ctx, s)
	if len(found) == 0 {
		found, err = q.cfg.server().CheckIdleTransactions(ctx, q.cfg.Table, delayOf(s, q.cfg.mapped() && !checked))
	}
	if len(found) == 0 { // otherwise it would name the same session
		found = q.cfg.server().CheckUnseenWrites(ctx, q.cfg.Table, q.cfg.Doctor.Schemas)
	}
	return storeFindings(found), err
}

func (q *Queries) checkSlowUpdates(ctx context.Context, s store.Status) ([]Finding, error) {
	if !q.cfg.mapped() || !mayBeLate(s) {
		return nil, nil
	}
	found, err := q.cfg.server().CheckSlowUpdates(ctx, q.cfg.Table)
	return storeFindings(found), err
}

// delayOf returns the strongest sign of a lock in the state of the destinations. mayBeLocked
// reports that the application can have locked pending rows.
func delayOf(s store.Status, mayBeLocked bool) (delay dbcheck.Delay) {
	for _, d := range s.Destinations {
		unheld := slices.ContainsFunc(d.Leases, func(l store.LeaseStatus) bool { return !l.Held() })
		missed := slices.ContainsFunc(d.Schedules, func(r store.ScheduleStatus) bool {
			return !r.NextAt.IsZero() && time.Since(r.NextAt) > unexplainedAge
		})
		switch {
		case missed, isLate(d) && !s.Workers && (mayBeLocked || unheld):
			return dbcheck.Stalled
		case isLate(d):
			delay = dbcheck.Late
		}
	}
	return delay
}

// checkWritable is silent while relays renew their leases, because this connection can be to a replica.
func (q *Queries) checkWritable(ctx context.Context, s store.Status) ([]Finding, error) {
	late := slices.ContainsFunc(s.Destinations, isLate)
	renewing := slices.ContainsFunc(s.Relays, func(r store.RelayStatus) bool { return !r.Gone && (!late || r.Seen < unexplainedAge) })
	if renewing || s.Workers && !late {
		return nil, nil
	}
	found, err := q.cfg.server().CheckReadOnly(ctx)
	for i := range found {
		found[i].Fix += "; if only this connection is read-only, check that a relay or worker is running"
	}
	return storeFindings(found), err
}

var statementTimeout = regexp.MustCompile(`deadline exceeded|[Ll]ock wait timeout|(lock|statement) timeout`)

// checkProcesses reports a relay or worker whose own statements fail while rows are waiting.
func (q *Queries) checkProcesses(ctx context.Context, s store.Status) ([]Finding, error) {
	if !slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return undeliveredEvents(d) > 0 }) {
		return nil, nil
	}
	for _, sample := range q.readProcessReports(ctx).samples { // Causes reports why they cannot be read
		if failure := sample.Database; failure.Error != "" {
			action := "correct this error, which a trigger, policy or changed column can cause"
			if statementTimeout.MatchString(failure.Error) {
				action = "updates of the table are slow, or wait for a row lock: " + dbcheck.SlowUpdatesFix
			}
			subject := strings.TrimSpace("process "+sample.Relay) + " makes no progress, because its statements fail: "
			return []Finding{Finding{Code: "database-failing", Relay: sample.Relay, Since: jsonTime(sample.End.Add(-failure.Age)),
				Message: subject + failure.Error, Summary: subject + briefError(failure.Error)}.
				remedy(action+"; to check the schema and privileges, before a restart repeats rows that were in flight", "outrider doctor")}, nil
		}
	}
	return nil, nil
}

// checkRows gives codes to the store's warnings.
func (q *Queries) checkRows(ctx context.Context, s store.Status) ([]Finding, error) {
	d := store.Diagnosis{Findings: s.Findings}
	if len(s.Warnings) > 0 && len(s.Findings) == 0 {
		d, _ = q.cfg.store.Diagnose(ctx) // without a code, a warning is still reported as such
	}
	return slices.DeleteFunc(q.cfg.tableFindings(ctx, d), func(f Finding) bool { return !slices.Contains(delayingCodes, f.Code) }), nil
}

// unstarted reports whether no relay or worker has ever served a mapped table. A worker creates
// the table's lease, and a relay acquires it.
func (c ServiceConfig) unstarted(s store.Status) bool {
	return c.mapped() && !slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool {
		return slices.ContainsFunc(d.Leases, func(l store.LeaseStatus) bool { return l.Epoch > 0 || s.Workers || c.Tasks })
	})
}

// checkRegistered reports work whose destination nothing has registered.
func (q *Queries) checkRegistered(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	if q.cfg.Tasks && q.cfg.unstarted(s) {
		page, err := q.scan(ctx, store.ScanParams{States: []store.State{store.Pending}, Limit: 1})
		if len(page.Events) > 0 {
			findings = append(findings, Finding{Code: "worker-absent", Message: "tasks are waiting, and no worker has polled for tasks yet"}.
				remedy("start a worker, or reload the process that should have one; to see the tasks", "outrider list --state pending"))
		}
		return findings, err
	}
	running := slices.ContainsFunc(s.Relays, func(r store.RelayStatus) bool { return !r.Gone })
	for _, d := range q.cfg.Doctor.Destinations {
		if running && !slices.ContainsFunc(s.Destinations, func(known store.DestinationStatus) bool { return known.Name == d.Name }) {
			findings = append(findings, Finding{Code: "destination-unserved", Destination: d.Name,
				Message: "destination " + d.Name + " is configured, but no relay has registered it", Fix: "restart or reload the relays with this configuration"})
		}
	}
	return findings, nil
}

// checkRenamed reports events that wait for a destination that nothing serves, and that are older than another one.
func (q *Queries) checkRenamed(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	for _, old := range s.Destinations {
		for _, d := range s.Destinations {
			if old.Name == d.Name || undeliveredEvents(old) == 0 || d.Excluded.N == 0 ||
				slices.ContainsFunc(old.Leases, store.LeaseStatus.Held) || !slices.ContainsFunc(d.Leases, store.LeaseStatus.Held) {
				continue
			}
			row, err := q.firstMissedRow(ctx, old.Name, d.Name)
			if err != nil {
				return findings, err
			}
			if row != "" {
				findings = append(findings, Finding{Code: "destination-renamed", Destination: d.Name,
					Message: fmt.Sprintf("destination %[2]s may be the new name of %[1]s, whose waiting events it has not sent; they predate it, and no relay serves %[1]s", old.Name, d.Name)}.
					remedy("if so, send them, which repeats any of them that "+old.Name+" has delivered", replayExcluded(d.Name, " row:"+row+"..")))
			}
		}
	}
	return findings, nil
}

// firstMissedRow returns the first undelivered row of old, if it predates successor.
func (q *Queries) firstMissedRow(ctx context.Context, old, successor string) (string, error) {
	page, err := q.scan(ctx, store.ScanParams{Destination: old, States: []store.State{store.Pending, store.InHand, store.Waiting}, Limit: 1})
	if err != nil || len(page.Events) == 0 {
		return "", err
	}
	row := page.Events[0].Row
	entries, err := q.entriesOf(ctx, []string{row})
	if entries[entryKey{row, successor}].Reason != store.ReasonBeforeStart {
		return "", err
	}
	return row, err
}
