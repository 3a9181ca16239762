package ops_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
)

// addNote stores a note of release 0.9.0, as written some days ago.
func (a *expiringArchive) addNote(writer string, days int, content string) {
	name := writer + "-" + time.Now().UTC().AddDate(0, 0, -days).Format("20060102T150405.000000Z")
	a.f.check(a.WriteNote(a.f.Context(), name, []byte(content)))
}

func (a *expiringArchive) notes() []string {
	names, err := a.ListNotes(a.f.Context())
	a.f.check(err)
	return names
}

func noteKeeping(hours int, archive string) string {
	return fmt.Sprintf(`{"database": "other", "keep_seconds": %d, "archives": [%q], "added_later": 1}`, hours*3600, archive)
}

// keeping returns a Cleaner with another period for the archives.
func (a *expiringArchive) keeping(keep time.Duration) *ops.Cleaner {
	return a.f.cleaner(a.f.store, ops.Config{Policy: ops.Policy{Archive: a, ArchiveKeep: keep}})
}

// wantHeld requires a run that fails for a reason, and returns the database that its hint names.
func (a *expiringArchive) wantHeld(c *ops.Cleaner, reason string) (database string) {
	a.f.Helper()
	r, err := c.RunOnce(a.f.Context(), ops.RunOptions{})
	if !errors.Is(err, ops.ErrArchivesProtected) || r.Outcome != ops.Failed || !strings.Contains(a.f.history(c)[0].Error, reason) {
		a.f.Fatalf("want a failure with %q, got %v: %+v", reason, err, r)
	}
	_, database, _ = strings.Cut(outrider.Hint(err), "--release ")
	return strings.Trim(database, "'")
}

func (a *expiringArchive) release(c *ops.Cleaner, database string) ops.Run {
	a.f.Helper()
	r, err := c.RunOnce(a.f.Context(), ops.RunOptions{Release: database, By: ops.Actor{Name: "kim"}})
	a.f.check(err)
	return r
}

func TestNotesOfTheEarlierReleaseCountUntilTheyLapse(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		oldest, kept := a.add("outbox_events", 100), a.add("outbox_events", 50)
		a.addNote("lapsed", 31, noteKeeping(0, oldest))
		a.addNote("unrelated", 1, noteKeeping(0, "another"))
		a.addNote("original", 29, noteKeeping(0, oldest))
		a.addNote("original", 28, noteKeeping(72, oldest))
		a.wantHeld(c, "for 3 days")
		a.wantStored(kept)

		// The databases remain related, although the archive that the note names is gone.
		a.wantHeld(c, "for 3 days")
		for _, damaged := range []string{"", "{}", `{"keep_seconds": "1"}`} {
			a.addNote("original", 0, damaged)
			a.wantHeld(c, "unreadable")
		}

		// A release ends a note, but not the next one of a database that is still running.
		a.addNote("original", 0, noteKeeping(0, oldest))
		a.release(c, a.wantHeld(c, "forever"))
		a.wantStored()
		a.add("outbox_events", 50)
		a.addNote("original", 0, noteKeeping(0, oldest))
		a.wantHeld(c, "forever")
	})
}

func TestLapsedNoteOfALongerPeriodPermitsNoExpiry(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		name := a.addUnprotected("outbox_events", 50)
		a.addNote("retired", 31, noteKeeping(72, name))
		a.addNote("unrelated", 1, noteKeeping(24, "another"))
		a.release(c, a.wantHeld(c, "earlier period is unknown"))
		a.wantStored()
	})
}

func TestOnlyAReleaseShortensThePeriod(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		a, c := newExpiringArchive(f)
		a.add("outbox_events", 50)
		f.run(a.keeping(72*time.Hour), nil)
		f.publish()
		a.wantHeld(c, "for 3 days")
		equal(f, "rows that the failed run has deleted", f.history(c)[0].Deleted, expired)
		f.run(a.keeping(0), nil)
		database := a.wantHeld(c, "forever")

		before := a.notes()
		preview, err := c.RunOnce(f.Context(), ops.RunOptions{DryRun: true, Release: database})
		f.check(err)
		equal(f, "notes after the preview", fmt.Sprint(a.notes()), fmt.Sprint(before))
		for _, r := range []ops.Run{preview, a.release(c, database)} {
			equal(f, "released records and removed archives", fmt.Sprint(strings.Count(r.Released, "notes/"), r.ArchivesRemoved), "2 1")
		}
		equal(f, "audit entries", f.count("outbox_audit where action = 'archive.release' and actor = 'kim' and details like '%done%'"), 1)
	})
}

func TestRestoredBackupDoesNotEndAPause(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		a, c := newExpiringArchive(f)
		a.add("outbox_events", 50)
		f.check(c.Pause(f.Context(), "legal", "hold"))
		f.exec("update outbox_cleanup_jobs set paused_at = 0") // as in a backup from before the pause
		a.wantHeld(c, "paused")
	})
}

func TestDamagedRecordAffectsOnlyRelatedDatabases(t *testing.T) {
	t.Parallel()
	first, second := openDatabase(t, "sqlite"), openDatabase(t, "sqlite")
	a, c := newExpiringArchive(first)
	b := &expiringArchive{a.Archive, second, noHook}
	kept := a.add("outbox_events", 50)
	first.run(a.keeping(0), nil)
	for _, name := range a.notes() {
		if strings.Contains(name, "-9999") {
			first.check(a.WriteNote(t.Context(), name, nil))
		}
	}
	b.add("outbox_events", 50)
	second.run(b.keeping(archiveKeep), nil)
	a.wantHeld(c, "unreadable")
	a.wantStored(kept)
}

// The copy has removed the original's oldest archives with a release that did not record removals.
func TestCopyWithOnlyRecentRecordsIsRelated(t *testing.T) {
	t.Parallel()
	original, staging := openDatabase(t, "sqlite"), openDatabase(t, "sqlite")
	a, _ := newExpiringArchive(original)
	for i := range 200 {
		name := fmt.Sprintf("archive-%03d", i)
		original.exec(fmt.Sprintf("insert into outbox_archive_records values ('outbox_events', '%s', 1, 1)", name))
		if i >= 150 && i < 160 {
			staging.exec(fmt.Sprintf("insert into outbox_archive_records values ('outbox_events', '%s', 1, 1)", name))
		}
	}
	a.add("other", 0)
	original.run(original.cleaner(original.store, ops.Config{Policy: ops.Policy{Archive: a}}), nil)
	r := staging.run(staging.cleaner(staging.store, ops.Config{Policy: ops.Policy{Archive: a, ArchiveKeep: archiveKeep}}), ops.ErrArchivesProtected)
	equal(staging, "forgotten archives", r.ArchivesAbsent, 0)
	equal(staging, "reports the record", strings.HasPrefix(r.Error, "10 of") && strings.Contains(r.Error, "forever"), true)
}

func TestNoteStopsARunningExpiry(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		first, second := a.add("outbox_events", 26), a.add("outbox_events", 25)
		a.hook = at(first, 1, func() error {
			a.addNote("original", 0, noteKeeping(0, first))
			return nil
		})
		a.wantHeld(c, "forever")
		a.wantStored(second)
	})
}

func TestRecordsAreWrittenOnlyAfterAChange(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		a, c := newExpiringArchive(f)
		wantNotes := func(what string, want int) {
			f.Helper()
			equal(f, "notes "+what, len(a.notes()), want)
		}
		f.run(c, nil)
		wantNotes("without an archive", 0)
		f.publish()
		f.run(c, nil)
		f.run(c, nil)
		wantNotes("after two runs", 1)
		f.check(c.Pause(f.Context(), "legal", "hold"))
		f.run(c, ops.ErrPaused)
		wantNotes("after a pause", 2)
		f.check(c.Resume(f.Context()))
		f.check(c.Pause(f.Context(), "legal", "another hold"))
		f.run(c, ops.ErrPaused)
		wantNotes("during the next pause", 4)
		f.check(c.Resume(f.Context()))
		f.exec("update outbox_archive_records set archived_at = 1")
		f.run(c, nil)
		a.wantStored()
		wantNotes("after the pauses", 5)
	})
}

func TestBucketThatRefusesNotes(t *testing.T) {
	t.Parallel()
	f := open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	var refused atomic.Value
	refused.Store(http.MethodPut)
	server := httptest.NewServer(&faults.Bucket{Name: "archive", Policy: func(r *http.Request) string {
		if r.Method == refused.Load() && strings.Contains(r.URL.String(), "notes") {
			return "AccessDenied"
		}
		return ""
	}})
	defer server.Close()
	storage, err := s3bucket.New(s3bucket.Config{Endpoint: server.URL, Region: "local", Bucket: "archive", AccessKeyID: "id", SecretAccessKey: "secret"})
	f.check(err)
	bucket, err := archive.NewBucket(storage, archive.Config{Source: "shop"})
	f.check(err)
	c := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: bucket, ArchiveKeep: archiveKeep}})
	f.publish()
	r, err := c.RunOnce(t.Context(), ops.RunOptions{})
	if r.Deleted != expired || r.Archived != expired || r.Outcome != ops.Failed || !strings.Contains(fmt.Sprint(err), "update the records") {
		t.Fatalf("%+v, %v", r, err)
	}

	f.exec("update outbox_archive_records set archived_at = 1")
	refused.Store(http.MethodGet)
	if r, err = c.RunOnce(t.Context(), ops.RunOptions{}); r.ArchivesRemoved != 0 || !strings.Contains(fmt.Sprint(err), "find expired archives") {
		t.Fatalf("without access to the notes: %+v, %v", r, err)
	}
	refused.Store(http.MethodDelete)
	a := &expiringArchive{bucket, f, noHook}
	if r = a.release(c, a.wantHeld(c, "earlier period is unknown")); r.ArchivesRemoved == 0 {
		t.Fatalf("%+v", r)
	}
}
