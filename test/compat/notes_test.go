package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newExpiredArchives returns a deployment whose archives the release wrote two days ago. keep is a further key of the archive.
func newExpiredArchives(t *testing.T, released *build, dir, keep string) (d *deployment, names []string) {
	t.Helper()
	d = newDeployment(t, "SQLite")
	d.migrate(released, "ops")
	d.configure(archiving(""))
	stop := d.startRelay(released)
	d.app(released, "event", "Key", "archived")
	awaitDelivered(d, "archived")
	d.configure(archiving(fmt.Sprintf("dir: %q%s", dir, keep)))
	cleanUp(d, released)
	d.check(stop(os.Interrupt))
	names = storedArchives(d, released)
	d.exec("update outbox_archive_records set archived_at = archived_at - 2 * 86400000000")
	return d, names
}

// cloneConfig returns the configuration file of a copy of the database, which keeps archives for a day.
func (d *deployment) cloneConfig(dir string) string {
	clone := filepath.Join(d.t.TempDir(), "staging.db")
	d.exec("vacuum into '" + clone + "'")
	return d.configFile(archiving(fmt.Sprintf("dir: %q, keep: 1d", dir)), "sqlite:"+clone)
}

// A copy of the database that has been upgraded honors the note that the release left for the original.
func TestUpgradeArchiveNotes(t *testing.T) {
	t.Parallel()
	onReleases(t, upgradesSince(ninthRelease), func(t *testing.T, released *build) {
		dir := t.TempDir()
		d, names := newExpiredArchives(t, released, dir, "")
		d.config = d.cloneConfig(dir)
		d.operate(current, "native", "migrate", "up")
		_, err := execute(".", current.program(t, "outrider"), "cleanup", "run", "-c", d.config, "--source", "native")
		if !strings.Contains(fmt.Sprint(err), "keeps them forever") {
			t.Errorf("the copy's cleanup does not fail because of the note: %v", err)
		}
		if kept := storedArchives(d, current); len(names) == 0 || len(missing(names, kept)) > 0 {
			t.Errorf("of the archives %q, the copy has left %q", names, kept)
		}
	})
}

// The original is upgraded during a pause. Its copy still runs the release, and follows the original's records.
func TestUpgradeArchiveNotesBesideAnOldCopy(t *testing.T) {
	t.Parallel()
	onReleases(t, upgradesSince(ninthRelease), func(t *testing.T, released *build) {
		dir := t.TempDir()
		d, _ := newExpiredArchives(t, released, dir, ", keep: 1d")
		clone := d.cloneConfig(dir)
		wantOnClone := func(text string) {
			t.Helper()
			output, err := execute(".", released.program(t, "outrider"), "cleanup", "run", "--dry-run", "-c", clone, "--source", "native")
			if err != nil && text == "paused" && !released.before(tenthRelease) { // it fails while it keeps expired archives
				output, err = err.Error(), nil
			}
			if err != nil || !strings.Contains(output, text) {
				t.Errorf("want %q in the copy's preview: %v\n%s", text, err, output)
			}
		}
		d.operate(released, "native", "cleanup", "pause")
		d.operate(current, "native", "migrate", "up")
		d.operate(current, "native", "cleanup", "resume")
		wantOnClone("would remove")
		d.operate(current, "native", "cleanup", "pause")
		wantOnClone("paused")
		d.operate(current, "native", "cleanup", "resume")
		wantOnClone("would remove")
		if output := d.operate(current, "native", "cleanup", "run"); !strings.Contains(output, "removed") {
			t.Errorf("the archives have not expired with an unchanged period:\n%s", output)
		}
	})
}
