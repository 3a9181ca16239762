package ops_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
)

// addNote stores a note of another database, as written some days ago.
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

func TestOnlyTheNewestValidNoteOfARelatedDatabaseCounts(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		oldest, kept := a.add("outbox_events", 100), a.add("outbox_events", 50)
		a.addNote("lapsed", 31, noteKeeping(0, oldest))
		a.addNote("unrelated", 1, noteKeeping(0, "another"))
		a.addNote("original", 29, noteKeeping(0, oldest))
		a.addNote("original", 28, noteKeeping(72, oldest))
		f.run(c, nil)
		a.wantStored(kept)

		// The databases remain related, although the archive that the note names is gone.
		if r := f.run(c, nil); !strings.Contains(r.ArchivesKept, "for 3 days") || f.history(c)[0].ArchivesKept != r.ArchivesKept {
			f.Errorf("unexpected run: %+v", r)
		}
		equal(f, "notes, with one of its own and without the lapsed one", len(a.notes()), 4)
		for _, damaged := range []string{"", "{}", `{"keep_seconds": "1"}`} {
			a.addNote("original", 0, damaged)
			equal(f, "reports an unreadable note", strings.Contains(f.run(c, nil).ArchivesKept, "unreadable"), true)
			a.wantStored(kept)
		}
	})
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
	r := staging.run(staging.cleaner(staging.store, ops.Config{Policy: ops.Policy{Archive: a, ArchiveKeep: archiveKeep}}), nil)
	equal(staging, "forgotten archives", r.ArchivesAbsent, 0)
	equal(staging, "reports the note", strings.HasPrefix(r.ArchivesKept, "10 of"), true)
}

func TestNoteStopsARunningExpiry(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		a, c := newExpiringArchive(f)
		first, second := a.add("outbox_events", 26), a.add("outbox_events", 25)
		a.hook = at(first, 1, func() error {
			a.addNote("original", 0, noteKeeping(0, first))
			return nil
		})
		f.run(c, nil)
		a.wantStored(second)
	})
}

func TestNoteIsWrittenDailyAndAfterAChange(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		dir := f.TempDir()
		stored, err := archive.NewDir(dir, archive.Config{Source: "shop"})
		f.check(err)
		a := &expiringArchive{stored, f, noHook}
		c := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: a, ArchiveKeep: archiveKeep}})
		wantNotes := func(what string, want int) {
			f.Helper()
			equal(f, "notes "+what, len(a.notes()), want)
		}
		f.run(c, nil)
		wantNotes("without an archive", 0)
		a.add("outbox_events", 0)
		f.run(c, nil)
		f.run(c, nil)
		wantNotes("after two runs", 1)
		f.check(c.Pause(f.Context(), "legal", "hold"))
		f.run(c, ops.ErrPaused)
		wantNotes("after a pause", 2)

		for _, name := range a.notes() {
			writer, _, _ := strings.Cut(name, "-")
			yesterday := time.Now().UTC().Add(-25 * time.Hour).Format("-20060102T150405.000000Z")
			f.check(os.Rename(filepath.Join(dir, "shop/notes", name+".json"), filepath.Join(dir, "shop/notes", writer+yesterday+".json")))
		}
		f.run(c, ops.ErrPaused)
		wantNotes("a day later", 3)
		f.check(c.Resume(f.Context()))
		wantNotes("after the pause", 4)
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
	bucket, err := archive.NewS3(archive.S3Config{Endpoint: server.URL, Region: "local", Bucket: "archive", AccessKeyID: "id", SecretAccessKey: "secret"},
		archive.Config{Source: "shop"})
	f.check(err)
	c := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: bucket, ArchiveKeep: archiveKeep}})
	f.publish()
	r, err := c.RunOnce(t.Context(), ops.RunOptions{})
	if r.Deleted != expired || r.Archived != expired || r.Outcome != ops.Failed || !strings.Contains(fmt.Sprint(err), "write the note") {
		t.Fatalf("%+v, %v", r, err)
	}

	f.exec("update outbox_archive_records set archived_at = 1")
	refused.Store(http.MethodGet)
	if r, err = c.RunOnce(t.Context(), ops.RunOptions{}); r.ArchivesRemoved != 0 || !strings.Contains(fmt.Sprint(err), "find expired archives") {
		t.Fatalf("without access to the notes: %+v, %v", r, err)
	}
	refused.Store(http.MethodDelete)
	if r = f.run(c, nil); r.ArchivesRemoved == 0 {
		t.Fatalf("%+v", r)
	}
}
