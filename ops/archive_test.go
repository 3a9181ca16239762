package ops_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// fileArchive writes a line per event, and renames a file when it is verified.
type fileArchive struct {
	dir  string
	hook hook
}

func (a fileArchive) Write(_ context.Context, events func(func(store.Retained) error) error) (string, error) {
	if err := a.hook("create"); err != nil {
		return "", err
	}
	var lines []byte
	// The error is ignored on purpose: the Cleaner must not rely on getting it back.
	_ = events(func(r store.Retained) error {
		lines = fmt.Appendf(lines, "%s=%s\n", r.Record.AggregateID, r.Record.Payload)
		return a.hook("write")
	})
	name := filepath.Join(a.dir, rand.Text())
	return name, cmp.Or(os.WriteFile(name, lines, 0o600), a.hook("written"))
}

func (a fileArchive) Verify(_ context.Context, name string) (int64, error) {
	lines, err := os.ReadFile(name)
	if err := cmp.Or(err, a.hook("verify")); err != nil {
		return 0, err
	}
	n := int64(strings.Count(string(lines), "\n"))
	if a.hook("truncate") == nil {
		return n, os.Rename(name, name+".verified")
	}
	return n - 1, nil
}

func (f *fixture) archiving(dir string, h hook) *ops.Cleaner {
	return f.cleaner(hookedStore{f.store, h}, ops.Config{Policy: ops.Policy{Archive: fileArchive{dir, h}, ArchiveEvents: 2 * batch}})
}

// verified returns the payloads in the verified archives by aggregate ID.
func (f *fixture) verified(dir string) (payloads map[string]string, files int) {
	names, err := filepath.Glob(filepath.Join(dir, "*.verified"))
	f.check(err)
	payloads = map[string]string{}
	for _, name := range names {
		lines, err := os.ReadFile(name)
		f.check(err)
		for _, line := range strings.Fields(string(lines)) {
			id, payload, _ := strings.Cut(line, "=")
			payloads[id] = payload
		}
	}
	return payloads, len(names)
}

// requireNoLoss also requires the history to count exactly the deleted events.
func (f *fixture) requireNoLoss(dir, step string) {
	f.Helper()
	payloads, _ := f.verified(dir)
	for i := range f.added {
		if id := strconv.Itoa(i); payloads[id] != "{}" && f.count(`outbox_events where aggregate_id = '`+id+`'`) == 0 {
			f.Fatalf("%s: event %s is neither in the table nor in a verified archive", step, id)
		}
	}
	total := f.count("outbox_events")
	for _, r := range f.history(f.archiving(dir, noHook)) {
		total += r.Deleted
	}
	equal(f, step+": remaining and deleted events", total, int64(f.added))
}

func TestFailureAtEachStepLosesNothing(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		dir := f.TempDir()
		healthy := f.archiving(dir, noHook)
		for _, step := range []string{"create", "write", "written", "verify", "truncate"} {
			f.run(f.archiving(dir, at(step, 1, inject)), ops.ErrArchive)
			last := f.history(healthy)[0]
			equal(f, step+": events", f.count("outbox_events"), expired)
			equal(f, step+": outcome", last.Outcome, ops.ArchiveFailed)
			equal(f, step+": alert", last.Error != "" && f.status(healthy).ArchiveError == last.Error, true)
		}
		f.run(f.archiving(dir, at("list", 1, inject)), errInjected)
		for _, step := range []string{"read", "drop", "commit", "committed"} {
			f.run(f.archiving(dir, at(step, 2, inject)), errInjected)
			equal(f, step+": outcome", f.history(healthy)[0].Outcome, ops.Failed)
			f.requireNoLoss(dir, step)
		}
		f.run(healthy, nil)
		f.requireNoLoss(dir, "end")
		equal(f, "events", f.count("outbox_events"), 0)
		equal(f, "alert", f.status(healthy).ArchiveError, "")
		equal(f, "verification time is zero", f.status(healthy).LastVerifiedAt.IsZero(), false)
	})
}

func TestChangedSegmentIsKept(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		dir := f.TempDir()
		for _, step := range []string{"omit", "read", "drop"} {
			r := f.run(f.archiving(dir, at(step, 1, func() error { return store.ErrSegmentChanged })), nil)
			equal(f, step+": skipped", r.Skipped, batch)
			equal(f, step+": events", f.count("outbox_events"), batch)
			f.requireNoLoss(dir, step)
		}
		_, files := f.verified(dir)
		equal(f, "archives of two segments, and one repeated segment", files, expired/(2*batch)+1)
	})
}

func TestKillAtEachStepLosesNothing(t *testing.T) {
	const variable = "OPS_TEST_CHILD"
	if args := strings.Split(os.Getenv(variable), "\n"); len(args) == 4 {
		dialect, _ := strconv.Atoi(args[0])
		f := open(t, outrider.Dialect(dialect), args[1])
		self, err := os.FindProcess(os.Getpid())
		f.check(err)
		f.run(f.archiving(args[2], at(args[3], 1, func() error {
			f.check(self.Kill())
			select {}
		})), nil)
		return
	}
	eachDatabase(t, func(f *fixture) {
		f.publish()
		dir := f.TempDir()
		survivor := f.archiving(dir, noHook)
		for _, step := range []string{"list", "write", "written", "verify", "drop", "commit", "committed"} {
			child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
			child.Env = append(os.Environ(), fmt.Sprintf("%s=%d\n%s\n%s\n%s", variable, f.dialect, f.dsn, dir, step))
			if out, err := child.CombinedOutput(); err == nil || len(out) > 0 {
				f.Fatalf("%s: the process was not killed: %v\n%s", step, err, out)
			}
			f.requireNoLoss(dir, step)
			f.run(survivor, ops.ErrBusy)
			f.expireLease()
			equal(f, step+": outcome", f.history(survivor)[0].Outcome, ops.Interrupted)
		}
		f.background(survivor.Run)
		testkit.Until(f, "the run completes", func() bool { return f.history(survivor)[0].Outcome == ops.Completed })
		equal(f, "events", f.count("outbox_events"), 0)
		f.requireNoLoss(dir, "end")
	})
}

func TestExpiredPayloadsAreErasedAndNotArchived(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const period = 1001 * time.Millisecond
		f.publish()
		f.untilExpired(period)
		f.enqueue(1)
		dir := f.TempDir()
		skippingOneErasure := func(archive hook) *ops.Cleaner {
			return f.cleaner(hookedStore{f.store, at("erase", 1, func() error { return store.ErrSegmentChanged })},
				ops.Config{Policy: ops.Policy{Published: period, Payloads: time.Second, Archive: fileArchive{dir, archive}}})
		}
		equal(f, "erased", f.run(skippingOneErasure(at("create", 1, inject)), ops.ErrArchive).Erased, expired-batch)
		equal(f, "payloads", f.count(`outbox_events where length(payload) > 0`), batch+1)
		f.run(skippingOneErasure(noHook), nil)
		payloads, _ := f.verified(dir)
		equal(f, "archived", len(payloads), expired)
		for id, payload := range payloads {
			equal(f, "archived payload "+id, payload, "")
		}
	})
}
