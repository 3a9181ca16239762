package pauses

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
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

	report   Report
	reported bool
	readable bool // the last read succeeded
	warned   bool
}

// Follow passes the paused names to apply every second, and reports the process as self, until
// stop is called or ctx ends. A read that fails changes nothing.
//
// A pause may exist, so Follow returns only after a read has succeeded or ctx has ended. The
// exception is a role without the privilege, which must keep working; its report shows that.
func (t Table) Follow(ctx context.Context, self Report, log *slog.Logger, apply func(names []string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	self.Name, self.Version, self.Release = cmp.Or(self.Name, processName()), buildinfo.Version(), buildinfo.Release
	self.Settings, _ = ctx.Value(settingsKey{}).([]Settings)
	self.Limits, _ = ctx.Value(limitsKey{}).([]Limits)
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
			next.Applied[p.Destination] = p.At.UnixMicro()
		}
		f.apply(slices.Sorted(maps.Keys(next.Applied)))
	}
	next.Refused = f.refusal()
	if usage, ok := ctx.Value(usageKey{}).(func() []Usage); ok {
		next.Usage = usage()
	}
	if f.refresh != nil {
		f.refresh(&next)
	}
	if !f.reported || !reflect.DeepEqual(next, f.report) {
		f.report, f.reported = next, true
		f.reporter.change(next)
	}
	return err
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
