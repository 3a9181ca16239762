package pauses

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// A follower reads the pauses every pollEvery, or every idlePollEvery if the polls of its source have
// slowed down. Both leave time to confirm a pause before the operator's command stops waiting.
const pollEvery, idlePollEvery = time.Second, 2 * time.Second

// follower applies the pauses of a table in one process.
type follower struct {
	table    Table
	log      *slog.Logger
	apply    func([]string)
	refresh  func(*Report)
	reporter *reporter

	report    Report // the last one that was published
	reported  bool
	statesDue time.Time // when a change of only Report.States can be published
	readable  bool      // the last read succeeded
	warned    bool
}

// Follow passes the paused names to apply every second, and reports the process as self, until
// stop is called or ctx ends. A read that fails changes nothing.
//
// A pause may exist, so Follow returns only after a read has succeeded or ctx has ended. The
// exception is a role without the privilege, which must keep working; its report shows that.
func (t Table) Follow(ctx context.Context, self Report, log *slog.Logger, apply func(names []string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	self.Name, self.Version, self.Release = cmp.Or(self.Name, processName()), buildinfo.Version(), buildinfo.Release
	f := &follower{table: t, log: log, apply: apply, refresh: self.Refresh, reporter: newReporter(t, log), report: self}
	f.report.Refresh = nil // reports with a function are never equal
	var running sync.WaitGroup
	running.Go(func() { f.reporter.run(ctx) })
	f.awaitFirstRead(ctx)
	running.Go(func() {
		for idle.From(ctx).Sleep(ctx, pollEvery, idlePollEvery) {
			f.warn(ctx, f.poll(ctx))
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		running.Wait()
		f.reporter.withdraw(ctx)
	})
}

// processName is also the default name of a relay.
func processName() string {
	host, err := os.Hostname()
	if err != nil {
		host = "relay"
	}
	return fmt.Sprintf("%s/%d", host, os.Getpid())
}

func (f *follower) awaitFirstRead(ctx context.Context) {
	var loggedAt time.Time
	for running := true; running; running = ctxtime.Sleep(ctx, pollEvery) {
		err := f.poll(ctx)
		if err == nil || forbidden(err) {
			f.warn(ctx, err)
			return
		}
		if ctx.Err() == nil && time.Since(loggedAt) > time.Minute {
			loggedAt = time.Now()
			f.log.Error("cannot read outbox_pauses; nothing is sent until it is known whether a pause exists", "error", err)
		}
	}
}

func (f *follower) warn(ctx context.Context, err error) {
	failing := err != nil && !errors.Is(err, errNoTable)
	if failing && !f.warned && ctx.Err() == nil {
		f.log.Warn("cannot read paused destinations; pause and resume have no effect until this is fixed", "error", err)
	}
	f.warned = failing
}

// poll reads the pauses and applies them. It reports a pause only after it has applied it.
func (f *follower) poll(ctx context.Context) error {
	pauses, err := f.table.list(ctx, f.readable)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	next := f.report
	f.readable, next.Forbidden, next.Failing = err == nil, forbidden(err), err != nil
	if err == nil || errors.Is(err, errNoTable) {
		next.Applied = map[string]int64{}
		for _, p := range pauses {
			if !next.Exempt(p) {
				next.Applied[p.Destination] = p.At.UnixMicro()
			}
		}
		f.apply(next.pausedNames())
	}
	next.Refused = f.refusal()
	if f.refresh != nil {
		f.refresh(&next)
	}
	f.publish(next)
	return err
}

// stateEvery is the shortest interval between two reports that differ only in the states of the workers.
const stateEvery = 5 * time.Second

// publish passes a report to the reporter if it has changed.
//
// The states of busy workers can differ at each poll, so such a change waits for stateEvery. Any other change is written
// at once, because an operator's command can be waiting for it. The next change of the states then does not wait
// either: it is usually the effect of that change, as when a worker has started or has been resumed.
func (f *follower) publish(next Report) {
	withOldStates := next
	withOldStates.States = f.report.States
	switch {
	case !f.reported || !reflect.DeepEqual(withOldStates, f.report):
		f.statesDue = time.Time{}
	case time.Now().Before(f.statesDue) || reflect.DeepEqual(next.States, f.report.States):
		return
	default:
		f.statesDue = time.Now().Add(stateEvery)
	}
	f.report = next
	f.reported = true
	f.reporter.change(next)
}

// refusalAge is how long a refused connection is reported. A process that still needs one tries again sooner.
const refusalAge = 2 * time.Minute

// refusal returns Report.Refused, and logs a new one.
func (f *follower) refusal() *Refusal {
	client := connpool.Of(f.table.DB)
	if client == nil {
		return nil
	}
	r := client.Refusal()
	if time.Since(r.At) > refusalAge {
		return nil
	}
	if f.report.Refused == nil {
		f.log.Warn("the database server refuses further connections; continuing with the open ones", "open", r.Open, "error", r.Message,
			"hint", "raise the connection limit of the server, the role or the pooler, or lower max_conns")
	}
	return &Refusal{r.Open}
}
