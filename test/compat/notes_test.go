package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A copy of the database that has been upgraded honors the note that the release left for the original.
func TestUpgradeArchiveNotes(t *testing.T) {
	t.Parallel()
	onReleases(t, upgradesSince(ninthRelease), func(t *testing.T, released *build) {
		d, dir := newDeployment(t, "SQLite"), t.TempDir()
		d.migrate(released, "ops")
		d.configure(archiving(""))
		stop := d.startRelay(released)
		d.app(released, "event", "Key", "archived")
		awaitDelivered(d, "archived")
		d.configure(archiving(fmt.Sprintf("dir: %q", dir)))
		cleanUp(d, released)
		d.check(stop(os.Interrupt))
		names := storedArchives(d, released)

		d.exec("update outbox_archive_records set archived_at = archived_at - 2 * 86400000000")
		clone := filepath.Join(t.TempDir(), "staging.db")
		d.exec("vacuum into '" + clone + "'")
		d.config = d.configFile(archiving(fmt.Sprintf("dir: %q, keep: 1d", dir)), "sqlite:"+clone)
		if output := d.operate(current, "native", "cleanup", "run"); !strings.Contains(output, "keeps them forever") {
			t.Errorf("the copy's cleanup does not name the note:\n%s", output)
		}
		if kept := storedArchives(d, current); len(names) == 0 || len(missing(names, kept)) > 0 {
			t.Errorf("of the archives %q, the copy has left %q", names, kept)
		}
	})
}
