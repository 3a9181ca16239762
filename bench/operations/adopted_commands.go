package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

var everydayCommands = []string{"status", "failures", "redrive --all --dry-run"}

// compareTimes prints a failure, such as a timeout, as a result, so that the other commands are still measured.
func (b *bench) compareTimes(name string, t target, value, baseline func() error) {
	var p pairs
	for range b.pairs {
		var times [2]float64
		for i, run := range []func() error{value, baseline} {
			start := time.Now()
			if err := run(); err != nil {
				fmt.Fprintf(b.out, "%-42s FAILED: %v\n", name, err)
				return
			}
			times[i] = millisecondsSince(start)
		}
		p.add(times[0], times[1])
	}
	b.compare(name, p, t)
}

// scans compares commands on a table without the advised index with one sequential scan.
func (b *bench) scans(ctx context.Context, a *adopted) error {
	if err := execAll(ctx, a.db, "drop index if exists advised"); err != nil {
		return err
	}
	scan := func() error {
		return execAll(ctx, a.db, "set max_parallel_workers_per_gather = 0; select count(*) from "+a.table+" where status = 'FAILED'")
	}
	for _, args := range everydayCommands {
		b.compareTimes(args+" (ms) vs. a scan", atMost(3), func() error { return a.command(ctx, args) }, scan)
	}
	return ctx.Err()
}

// commands compares commands on a table with a history with those on a table without one.
func (b *bench) commands(ctx context.Context, a *adopted) error {
	empty, err := b.adopt(ctx, a.system, 0)
	if err != nil {
		return err
	}
	setup := a.insert(b.backlog, "PENDING", threePerKey, time.Minute, 0)
	if a.system == systemC {
		setup = advisedIndex
	}
	if err := errors.Join(a.change(ctx, setup), empty.change(ctx, setup)); err != nil {
		return err
	}
	for _, args := range everydayCommands {
		b.compareTimes(args+" (ms) vs. empty", atMost(1.5), func() error { return a.command(ctx, args) }, func() error { return empty.command(ctx, args) })
	}
	return ctx.Err()
}

// hourlyCleanup counts what a relay reads from its start until its second scheduled cleanup has ended.
// The first one is a full pass.
func (b *bench) hourlyCleanup(ctx context.Context, a *adopted) error {
	const period = 14 * 24 * time.Hour
	a.config = strings.Replace(a.config, "retention:", "retention:\n      busy_percent: 100", 1)
	clean := func() error {
		return alongside(ctx, a.relay, func(ctx context.Context) error {
			return a.until(ctx, "select count(*) > 0 from outbox_cleanup_jobs where idle_at > 0 and owner = ''")
		})
	}
	const makeDue = "update outbox_cleanup_jobs set idle_at = 0"
	if err := a.change(ctx, advisedIndex, makeDue); err != nil {
		return err
	}
	expired := max(1, b.finished/int(historyAge.Hours()))
	if err := errors.Join(clean(), a.change(ctx, a.insert(expired, a.finished, threePerKey, period+time.Hour, period), makeDue)); err != nil {
		return err
	}
	read, err := a.rowsRead(ctx, clean)
	if err != nil {
		return err
	}
	var deleted int
	if err := a.db.QueryRowContext(ctx, "select deleted from outbox_cleanup_runs order by epoch desc limit 1").Scan(&deleted); err != nil {
		return err
	}
	b.compareOnce("rows read vs. deleted", read, float64(deleted), atMost(15))
	return expect("deleted rows", min(deleted, expired), expired) // more expire in a database that was kept
}
