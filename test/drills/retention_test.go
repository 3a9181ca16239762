package drills

import (
	"fmt"
	"net/http"
	"os"
)

const (
	deletingRetention  = "published: 1s"
	archivingRetention = "published: 1s, archive: {dir: volume/archive}"
)

// expire configures retention, and waits until n events have expired. The relay keeps its
// configuration, so only commands clean up.
func expire(d *drill, retention string, n int) {
	d.t.Helper()
	d.retention = retention
	d.writeConfig()
	d.awaitOutput("cleanup run --dry-run -o json", fmt.Sprintf(`"deleted": %d\b`, n))
}

// wantOnlyUndeliveredRows checks the result of a cleanup after failFirstEvent.
func wantOnlyUndeliveredRows(d *drill) {
	d.t.Helper()
	d.wantRows("id <= 3", 3)
	d.wantRows("id > 3", 0)
}

func retentionUnset(d *drill) {
	failFirstEvent(d, http.StatusUnprocessableEntity)

	doctor := d.doctor().prints(fixOf("retention-unset") + " add `retention: ")
	expire(d, deletingRetention, 1)
	preview := doctor.choose(fixOf("retention-unset"))
	d.wantRows("true", 4)
	preview.follow()
	wantOnlyUndeliveredRows(d)
}

func cleanupPaused(d *drill) {
	failFirstEvent(d, http.StatusUnprocessableEntity)
	expire(d, deletingRetention, 1)
	d.run("outrider cleanup pause --reason investigation")
	d.start("outrider cleanup run").exits(exitFailed)
	d.wantRows("true", 4)

	resumed := d.doctor().prints("paused.*oncall.*investigation").choose(fixOf("cleanup-paused"))
	resumed.follow().follow().follow() // the history, a preview and the run
	wantOnlyUndeliveredRows(d)
}

func archiveFailing(d *drill) {
	failFirstEvent(d, http.StatusUnprocessableEntity)
	expire(d, archivingRetention, 1)
	d.check(os.RemoveAll(d.path("volume")))
	d.writeFile("volume", "") // unlike permissions, this also stops root
	d.start("outrider cleanup run").exits(exitFailed)
	d.wantRows("true", 4)

	d.status().prints("not a directory")
	history := d.doctor().prints("not a directory").choose(fixOf("(?:archive|cleanup)-failed")).prints("not a directory")
	d.check(os.Remove(d.path("volume")))
	history.follow().follow() // a preview and the run
	wantOnlyUndeliveredRows(d)
	d.run("outrider archive verify")
	d.run("outrider archive restore --all").prints(`"aggregate_id":"b"`)
}
