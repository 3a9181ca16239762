package pauses

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// reportTier separates reports from the measurements in outbox_samples. That table needs no
	// migration, and the roles of relays can already write to it.
	reportTier = 2
	// A process renews its report at this interval, and counts as stopped after reportTTL.
	renewEvery = time.Minute
	reportTTL  = 5 * renewEvery / 2
	// After an error, a report is written again sooner. Without the privilege, that would only
	// fill the server's log.
	retryAfterError     = 5 * time.Second
	retryAfterForbidden = 10 * time.Minute
	// withdrawTimeout bounds how long the removal of a report can delay a shutdown.
	withdrawTimeout = 2 * time.Second
	maxReports      = 5000
)

// Report is what a running relay or worker records about itself.
type Report struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// Release is buildinfo.Release. Processes of 0.10.0 do not report it.
	Release string `json:"release,omitempty"`
	Worker  bool   `json:"worker,omitempty"`
	// Serves lists the names whose pauses affect the process. nil: any name can.
	Serves []string `json:"serves,omitempty"`
	// Applied has the start of each pause that the process has applied, in microseconds since 1970.
	Applied map[string]int64 `json:"applied,omitempty"`
	// Failing reports that the process cannot read the pauses, and Forbidden that the cause is a
	// missing privilege or table.
	Failing   bool `json:"failing,omitempty"`
	Forbidden bool `json:"forbidden,omitempty"`
	// Settings is empty if the process does not report them.
	Settings []Settings `json:"settings,omitempty"`
	// Limits is empty for a relay, and for a worker that does not report them.
	Limits []store.TaskLimits `json:"limits,omitempty"`
	// States has the waits and the usage of each worker of the process.
	States []store.WorkerState `json:"usage,omitempty"`
	// Refused is set if the server has recently refused a connection because of a limit.
	Refused *Refusal `json:"refused,omitempty"`
	// RenewalLimit is that of relay.Health.
	RenewalLimit string `json:"renewal_limit,omitempty"`
	// Unresponsive reports that the process is an embedded child whose application does not answer its probe.
	Unresponsive bool `json:"unresponsive,omitempty"`
	// SchedulesUnread names the workers whose probe for schedules is answered by middleware.
	SchedulesUnread []string `json:"schedules_unread,omitempty"`

	Age time.Duration `json:"-"`
	// Refresh, if set, is called by Follow at each poll to update the fields that change.
	Refresh func(*Report) `json:"-"`
}

// Refusal has the number of connections with which a process continues.
type Refusal struct {
	Open int `json:"open"`
}

// Settings is the stored form of ops.DeliverySettings.
type Settings struct {
	Destination string `json:"destination,omitempty"`
	Type        string `json:"type,omitempty"`
	Target      string `json:"target,omitempty"`
	Timeout     string `json:"timeout,omitempty"`
	Match       string `json:"match,omitempty"`
	Order       string `json:"order,omitempty"`
	OnFailed    bool   `json:"on_failed,omitempty"`
}

// ReportOfWorker returns the report of a process whose only worker has no name, and follows the pauses of a destination.
func ReportOfWorker(destination string, worker store.WorkerReport) Report {
	r := Report{Worker: true, Serves: []string{destination}}
	for _, t := range worker.Types {
		r.Settings = append(r.Settings, Settings{Type: t.Limits.Type, Timeout: "Timeout: " + t.Timeout.String(), OnFailed: t.OnFailed})
		r.Limits = append(r.Limits, t.Limits)
	}
	if worker.State != nil {
		r.Refresh = func(next *Report) { next.States = []store.WorkerState{worker.State()} }
	}
	return r
}

// Confirms reports whether the process has applied this pause, and not only an earlier one.
func (r Report) Confirms(p Pause) bool { return r.Applied[p.Destination] == p.At.UnixMicro() }

// reportTime returns the database's time in microseconds, or errNoTable.
func (t Table) reportTime(ctx context.Context, conn sqldb.Conn) (now int64, err error) {
	if err = t.require(ctx, conn, "outbox_samples"); err == nil {
		err = conn.QueryRowContext(ctx, `select `+sqldb.For(t.Dialect).Now()).Scan(&now)
	}
	return now, err
}

// Reports returns the current report of each process, newest first. A process that has crashed
// remains for up to reportTTL. Without the ops tables there are none.
func (t Table) Reports(ctx context.Context) (reports []Report, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	now, err := t.reportTime(ctx, t.DB)
	if errors.Is(err, errNoTable) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	rows, err := t.DB.QueryContext(ctx, t.bind(`select recorder, sampled_at, measurements from outbox_samples
		where table_name = ? and tier = ? and sampled_at > ? order by sampled_at desc limit ?`),
		t.Name, reportTier, now-reportTTL.Microseconds(), maxReports)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	seen := map[int64]bool{}
	for rows.Next() {
		var id, at int64
		var data []byte
		if err := rows.Scan(&id, &at, &data); err != nil {
			return nil, err
		}
		r := Report{Age: time.Duration(max(0, now-at)) * time.Microsecond}
		if err := json.Unmarshal(data, &r); err != nil {
			return nil, fmt.Errorf("outbox_samples: the report of process %d: %w", id, err)
		}
		if !seen[id] {
			seen[id], reports = true, append(reports, r)
		}
	}
	return reports, rows.Err()
}

// reporter keeps one process's report current.
type reporter struct {
	table   Table
	log     *slog.Logger
	id      int64
	changes chan Report // holds the latest change that was not written yet

	writtenAt int64 // 0: there is no report to withdraw
}

func newReporter(t Table, log *slog.Logger) *reporter {
	return &reporter{table: t, log: log, id: rand.Int64(), changes: make(chan Report, 1)}
}

// change replaces the report without blocking. Call it from one goroutine.
func (r *reporter) change(report Report) {
	select {
	case <-r.changes:
	default:
	}
	r.changes <- report
}

// run writes the report after each change, and renews it, until ctx ends.
func (r *reporter) run(ctx context.Context) {
	var report Report
	var renew <-chan time.Time
	for warned := false; ; {
		select {
		case <-ctx.Done():
			return
		case report = <-r.changes:
		case <-renew:
		}
		err := r.write(ctx, report)
		if err == nil || errors.Is(err, errNoTable) || ctx.Err() != nil {
			renew, warned = time.After(renewEvery), false
			continue
		}
		if !warned {
			log := r.log
			if forbidden(err) {
				log = log.With("hint", "the role needs SELECT, INSERT and DELETE on outbox_samples")
			}
			log.Warn("cannot confirm pauses; this process still follows them", "error", err)
		}
		if renew, warned = time.After(retryAfterError), true; forbidden(err) {
			renew = time.After(retryAfterForbidden)
		}
	}
}

func (r *reporter) write(ctx context.Context, report Report) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t := r.table
	data, err := json.Marshal(report)
	if err != nil {
		return err
	}
	conn, err := t.DB.Conn(ctx) // so that it waits for a busy pool only once
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // each statement reports its result
	now, err := t.reportTime(ctx, conn)
	if err != nil {
		return err
	}
	at := max(now, r.writtenAt+1) // the clock can be coarse
	_, err = conn.ExecContext(ctx, t.bind(`insert into outbox_samples (table_name, tier, sampled_at, recorder, measurements) values (?, ?, ?, ?, ?)`),
		t.Name, reportTier, at, r.id, string(data))
	if !forbidden(err) { // after another error, the row may exist
		r.writtenAt = at
	}
	if err != nil {
		return err
	}
	_, err = conn.ExecContext(ctx, t.bind(`delete from outbox_samples where table_name = ? and tier = ? and sampled_at < ? and (recorder = ? or sampled_at < ?)`),
		t.Name, reportTier, at, r.id, now-reportTTL.Microseconds())
	return err
}

// withdraw removes the report after run has returned.
func (r *reporter) withdraw(ctx context.Context) {
	if r.writtenAt == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(withdrawTimeout))
	defer cancel()
	t := r.table
	if _, err := t.DB.ExecContext(ctx, t.bind(`delete from outbox_samples where table_name = ? and tier = ? and recorder = ?`), t.Name, reportTier, r.id); err != nil {
		r.log.Debug("cannot remove the report of this process; it will expire", "error", err)
	}
}
