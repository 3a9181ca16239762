package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// keepingStore omits the deletion, as a plain export does.
type keepingStore struct{ store.SQLStore }

func (keepingStore) Drop(context.Context, store.Segment, store.TxFunc) error { return nil }

// timedArchive measures the time spent on verification.
type timedArchive struct {
	ops.Archive
	verifying time.Duration
}

func (a *timedArchive) Verify(ctx context.Context, name string) (int64, error) {
	defer func(start time.Time) { a.verifying += time.Since(start) }(time.Now())
	return a.Archive.Verify(ctx, name)
}

func (b *bench) archive(ctx context.Context) error {
	d, err := b.history(ctx, b.events)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "outrider-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)                       //nolint:errcheck // temporary
	if _, err := d.export(ctx, dir); err != nil { // warms the caches
		return err
	}
	memoryErr := resetPeakMemory()
	var rates pairs
	var shares []float64
	for range b.pairs {
		baseline, exportErr := d.export(ctx, dir)
		rate, share, err := d.archive(ctx, dir)
		if err := cmp.Or(exportErr, err); err != nil {
			return err
		}
		rates.add(rate, baseline)
		shares = append(shares, share)
	}
	b.compare("events/s, archive vs. export", rates, atLeast(0.5))
	b.note("time spent verifying (%)", 100*median(shares))
	peak, err := peakMegabytes(os.Getpid())
	if err := cmp.Or(memoryErr, err); err != nil {
		fmt.Fprintln(b.out, "peak memory is unknown:", err)
	} else {
		b.check("peak memory (MB)", peak, atMost(200))
	}
	return nil
}

// export pipes the server's own client to zstd, and returns the events per second.
func (d *database) export(ctx context.Context, dir string) (float64, error) {
	client, zstd := d.engine.export(ctx, d.dsn), exec.CommandContext(ctx, "zstd", "-qf", "-o", filepath.Join(dir, "export.zst"))
	pipe, err := zstd.StdinPipe()
	if err != nil {
		return 0, err
	}
	client.Stdout, client.Stderr, zstd.Stderr = pipe, os.Stderr, os.Stderr
	start := time.Now()
	if err := zstd.Start(); err != nil {
		return 0, err
	}
	err = errors.Join(client.Run(), pipe.Close(), zstd.Wait())
	return float64(d.events+backlog) / time.Since(start).Seconds(), err
}

// archive runs a cleanup without pacing or deletion.
func (d *database) archive(ctx context.Context, dir string) (rate, verifyingShare float64, err error) {
	files, err := archive.NewDir(dir, archive.Config{Source: "bench"})
	if err != nil {
		return 0, 0, err
	}
	timed := &timedArchive{Archive: files}
	cleaner, err := ops.NewCleaner(keepingStore{d.store}, ops.Config{
		DB: d.db, Dialect: d.engine.dialect, Job: "archive " + time.Now().String(), Logger: silent, // no earlier checkpoint applies
		Policy: ops.Policy{Published: retention, Archive: timed, Share: 1},
	})
	if err != nil {
		return 0, 0, err
	}
	start := time.Now()
	run, err := cleaner.RunOnce(ctx, ops.RunOptions{})
	seconds := time.Since(start).Seconds()
	return float64(run.Archived) / seconds, timed.verifying.Seconds() / seconds, cmp.Or(err, expect("archived events", run.Archived, d.published()))
}

// resetPeakMemory excludes earlier scenarios from peakMegabytes. Both require Linux.
func resetPeakMemory() error {
	debug.FreeOSMemory()
	return os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
}

func peakMegabytes(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	var kibibytes float64
	_, value, _ := strings.Cut(string(text), "VmHWM:")
	_, err = fmt.Sscan(value, &kibibytes)
	return kibibytes * 1024 / 1e6, err
}
