package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/retention"
	"github.com/outrider-dev/outrider/ops"
)

// A missing archive is reported until an operator acknowledges it.
func TestLostArchives(t *testing.T) {
	t.Parallel()
	for name, setting := range map[string]string{"dir": "ARCHIVE", "table": "archive: {table: true}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onRetentionDatabases(t, func(t *testing.T, r *retentionDB) { testMissingArchives(t, r, setting) })
		})
	}
}

func testMissingArchives(t *testing.T, r *retentionDB, setting string) {
	t.Helper()
	r.allowRetention(t)
	r.grant(t, "select, insert, delete", "outbox_archives", "outbox_archive_events")
	file := r.config(t, "published: 1s, "+setting)
	archive := func() string {
		r.publish(t, 3)
		return cleanupJSON(t, "run", "-c", file).Runs[0].LastArchive
	}
	var old string
	if r.dialect != "sqlite" { // the role has no privilege on the records yet
		old = archive()
		if code, said := tell(t, "archive", "verify", "-c", file); code != exitOK || !strings.Contains(said, "missing archives cannot be detected") {
			t.Fatalf("verify without the records: exit %d: %s", code, said)
		}
	}
	r.grant(t, "select, insert, delete", "outbox_archive_records")
	lost := archive()
	var report struct{ Archives []retention.ArchiveView }
	runInto(t, &report, "archive", "verify", "-c", file)
	for _, a := range report.Archives {
		if want := map[string]ops.ArchiveRecordState{old: ops.ArchiveNotRecorded, lost: ops.ArchiveRecorded}[a.Name]; a.Record != want || !a.Verified {
			t.Fatalf("want %s and verified: %+v", want, a)
		}
	}
	wantFailure(t, exitFailed, "is still stored", "archive", "forget", lost, "-c", file)

	if setting != "ARCHIVE" {
		r.exec(t, fmt.Sprintf("delete from outbox_archives where name = '%s'", lost))
	} else if err := os.Remove(filepath.Join(r.archiveDir, "shop", lost+".manifest.json")); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exitFailed, "archive "+lost+" is missing", "archive", "verify", "-c", file)
	if said := call(t, nil, "doctor", "-c", file); !strings.Contains(said, "archive-missing") || !strings.Contains(said, "archive forget NAME -c") {
		t.Fatalf("doctor does not report the archive:\n%s", said)
	}
	wantFailure(t, exitUsage, "exactly one", "archive", "forget", "-c", file)
	for _, step := range [][2]string{{"--older-than=1d", "forgot 0"}, {"--all", "forgot 1"}} {
		if said := mustRun(t, "archive", "forget", step[0], "--reason", "expired", "-c", file); !strings.Contains(said, step[1]) {
			t.Fatalf("forget %s: %s", step[0], said)
		}
	}
	r.wantCount(t, "outbox_audit where action = 'archive.forget'", 1)
	if said := mustRun(t, "archive", "list", "-c", file); strings.Contains(said, lost) {
		t.Fatalf("the archive is still listed:\n%s", said)
	}
}
