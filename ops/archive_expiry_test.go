package ops_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const archiveKeep = 24 * time.Hour

// expiringArchive calls its hook with "list", and with the name of each archive to remove.
type expiringArchive struct {
	*archive.Archive
	f    *fixture
	hook hook
}

func newExpiringArchive(f *fixture) (*expiringArchive, *ops.Cleaner) {
	dir, err := archive.NewDir(f.TempDir(), archive.Config{Source: "shop"})
	f.check(err)
	a := &expiringArchive{dir, f, noHook}
	return a, f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: a, ArchiveKeep: archiveKeep}})
}

func (a *expiringArchive) List(ctx context.Context) ([]string, error) {
	if err := a.hook("list"); err != nil {
		return nil, err
	}
	return a.Archive.List(ctx)
}

func (a *expiringArchive) Remove(ctx context.Context, name string) error {
	if err := a.hook(name); err != nil {
		return err
	}
	return a.Archive.Remove(ctx, name)
}

// add is addUnprotected with a lapsed note of release 0.9.0, which shows that archiveKeep has applied.
func (a *expiringArchive) add(table string, hours int) string {
	name := a.addUnprotected(table, hours)
	a.addNote("earlier", 31, noteKeeping(24, name))
	return name
}

// addUnprotected stores an archive, and records it for a table as written some hours ago.
func (a *expiringArchive) addUnprotected(table string, hours int) string {
	name, err := a.Write(a.f.Context(), func(yield func(store.Retained) error) error { return yield(store.Retained{}) })
	a.f.check(err)
	a.f.exec(fmt.Sprintf(`insert into outbox_archive_records (table_name, name, events, archived_at) values ('%s', '%s', 1, %d)`,
		table, name, time.Now().Add(-time.Duration(hours)*time.Hour).UnixMicro()))
	return name
}

func (a *expiringArchive) wantStored(want ...string) {
	a.f.Helper()
	names, err := a.Archive.List(a.f.Context())
	a.f.check(err)
	slices.Sort(want)
	equal(a.f, "stored archives", fmt.Sprint(names), fmt.Sprint(want))
}

func TestArchiveExpiryRemovesOnlyOldRecordedArchives(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		gone, old, recent, foreign := a.add("outbox_events", 26), a.add("outbox_events", 25), a.add("outbox_events", 23), a.add("other", 25)
		f.check(a.Remove(f.Context(), gone))
		dry, err := c.RunOnce(f.Context(), ops.RunOptions{DryRun: true})
		f.check(err)
		a.wantStored(old, recent, foreign)

		for _, r := range []ops.Run{dry, f.run(c, nil), f.history(c)[0]} {
			equal(f, "removed and absent", [2]int64{r.ArchivesRemoved, r.ArchivesAbsent}, [2]int64{1, 1})
			equal(f, "last archive", r.LastArchive, "")
		}
		a.wantStored(recent, foreign)
		equal(f, "records", f.count("outbox_archive_records where table_name not like '%:%'"), 2)
		for _, detail := range []string{old, gone + "%did not list", "kept for 1 day"} {
			equal(f, "audit entries with "+detail, f.count("outbox_audit where details like '%"+detail+"%'"), 1)
		}
	})
}

func TestArchiveExpiryContinuesAfterARefusal(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		locked := a.add("outbox_events", 26)
		a.add("outbox_events", 25)
		f.publish()
		a.hook = at(locked, 1, inject)
		f.run(c, errInjected)
		r := f.history(c)[0]
		if r.Outcome != ops.Failed || r.Deleted != expired || r.ArchivesRemoved != 1 || !strings.Contains(r.Error, "1 of 2 expired archives could not be removed") {
			f.Fatalf("unexpected run: %+v", r)
		}
		a.wantStored(locked, r.LastArchive)
		f.run(c, nil)
		a.wantStored(r.LastArchive)
	})
}

func TestArchiveExpiryStopsAtAPause(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		first, second := a.add("outbox_events", 26), a.add("outbox_events", 25)
		a.hook = at(first, 1, func() error { return c.Pause(f.Context(), "legal", "hold") })
		f.run(c, ops.ErrPaused)
		a.wantStored(second)
		equal(f, "removed", f.history(c)[0].ArchivesRemoved, 1)
		equal(f, "audit entries", f.count("outbox_audit where action = 'archive.expire'"), 1)
	})
}

func TestArchiveExpiryKeepsTheRecordsOfAnotherStorage(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		a.add("outbox_events", 25)
		recent := a.add("outbox_events", 23)
		a.hook = at("list", 1, inject)
		f.run(c, errInjected)

		elsewhere, moved := newExpiringArchive(f)
		elsewhere.add("outbox_events", 0)
		if _, err := moved.RunOnce(f.Context(), ops.RunOptions{}); err == nil || !strings.Contains(err.Error(), "another location") {
			f.Fatalf("got error %v", err)
		}
		equal(f, "records", f.count("outbox_archive_records where table_name not like '%:%'"), 3)
		f.run(c, nil)
		a.wantStored(recent)
	})
}

func TestArchiveExpiryRefusesInvalidPolicies(t *testing.T) {
	a := &expiringArchive{}
	for name, p := range map[string]ops.Policy{
		"short":      {Archive: a, ArchiveKeep: archiveKeep - 1},
		"negative":   {Archive: a, ArchiveKeep: -archiveKeep},
		"no archive": {ArchiveKeep: archiveKeep},
		"no remover": {Archive: struct{ ops.Archive }{a}, ArchiveKeep: archiveKeep},
	} {
		if err := p.Validate(); !errors.Is(err, ops.ErrPolicy) {
			t.Errorf("%s: got error %v", name, err)
		}
	}
}

func TestOnlyUnfinishedReplaysKeepArchivedPayloads(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, ctx := newBulk(f, "outbox_events"), f.Context()
		a, c := newExpiringArchive(f)
		b.service = b.newService(ops.ServiceConfig{Archive: a.Archive, Policy: &ops.OperationPolicy{ApprovalAbove: 1}})
		b.add(3, 1)
		f.untilExpired(time.Second)
		f.run(c, nil)
		const payloads = "outbox_operation_items where archived is not null"
		afterCleanup := func(what string, want int64) {
			f.Helper()
			f.run(c, nil)
			equal(f, "payloads of "+what, f.count(payloads), want)
		}
		replay := ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, All: true}

		b.preview(replay)
		afterCleanup("a preview", 3)
		f.exec(`update outbox_operations set trim_at = 1`)
		afterCleanup("an expired preview", 0)

		op := b.start(replay, ops.StartRequest{})
		afterCleanup("an unapproved replay", 3)
		b.must(b.service.ApproveOperation(ctx, bulkApprover, op))
		b.must(b.service.PauseOperation(ctx, bulkRequester, op))
		afterCleanup("a paused replay", 3)
		b.must(b.service.CancelOperation(ctx, bulkRequester, op))
		equal(f, "payloads of a canceled replay", f.count(payloads), 0)
		b.must(b.service.CancelOperation(ctx, bulkApprover, b.start(replay, ops.StartRequest{})))
		equal(f, "payloads of a rejected replay", f.count(payloads), 0)

		f.exec(`update outbox_operation_items set archived = 'payload'`)
		afterCleanup("replays that an earlier release canceled", 0)
		equal(f, "items", f.count("outbox_operation_items"), 6)
	})
}
