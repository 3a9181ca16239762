package drills

import "net/http"

// failFirstEvent makes event 1 FAILED. Events 2 and 3 have the same key, and event 4 has another.
func failFirstEvent(d *drill, status int) {
	d.receiver.respond(status, "1")
	d.enqueue(placed, "a", "a", "a", "b")
	d.startDelivery()
	d.awaitState("failed", 1)
	if d.kind != "tasks" {
		d.wantDelivered("4")
	}
}

// diagnoseFailed follows doctor to the causes of the FAILED events.
func diagnoseFailed(d *drill) *process {
	d.t.Helper()
	return d.doctor().choose(fixOf("failed-events") + ".*(?:for details|discard them):")
}

func poisonDiscarded(d *drill) {
	failFirstEvent(d, http.StatusUnprocessableEntity)

	diagnoseFailed(d).choose("^ +show").prints("rejected by the receiver").choose("^to (?:discard|cancel) it")
	d.wantDelivered("2 3", "4")
	d.awaitState("discarded", 1)
	d.run("outrider audit list").prints("skip by oncall", "malformed payload")
}

func poisonEdited(d *drill) {
	failFirstEvent(d, http.StatusUnprocessableEntity)

	failures := diagnoseFailed(d)
	failures.choose("^ +show").prints("rejected by the receiver")
	d.writeFile(correctedFile, "100")
	failures.choose("^ +correct").follow().prints("1 of 1 succeeded")
	d.wantDelivered("100 2 3", "4")
	d.wantRows("payload = '1'", 1)
}

func keyBlocked(d *drill) {
	failFirstEvent(d, http.StatusInternalServerError)

	status := d.status().prints("1 event for orders has failed: .*returned 500")
	d.receiver.repair()
	status.follow().prints("may have taken effect").follow().prints("1 of 1 succeeded")
	d.wantDelivered("1 2 3", "4")
}

// keyExplained starts from an event that a consumer is waiting for.
func keyExplained(d *drill) {
	failFirstEvent(d, http.StatusInternalServerError)

	d.step().captures("ROW", `^(\d+) .*held behind`)
	d.step().prints("rejected by the receiver").captures("BLOCKING_ROW", `waits for row (\d+)`)
	d.receiver.repair()
	d.step()
	d.wantDelivered("1 2 3", "4")
}

func permissionMissing(d *drill) {
	failFirstEvent(d, http.StatusForbidden)

	status := d.status().prints("auth", "repair the credentials")
	d.receiver.repair()
	status.follow().follow().prints("1 of 1 succeeded")
	d.wantDelivered("1 2 3", "4")
}

// failOneType makes events 1 and 2 FAILED, with 3 behind 1. Event 4 is an unrelated
// failure, which a procedure must not change.
func failOneType(d *drill) {
	d.receiver.respond(http.StatusUnprocessableEntity, "1", "2", "4")
	d.enqueue(shipped, "a", "b")
	d.enqueue(placed, "a", "c")
	d.startDelivery()
	d.awaitState("failed", 3)
}

// diagnoseOneType returns the failures by type. The first group is that of failOneType.
func diagnoseOneType(d *drill) *process {
	d.t.Helper()
	return d.status().follow().prints(`^1 +2 .* new .* ` + shipped) // the trend needs the times of the failures
}

func schemaRedriven(d *drill) {
	failOneType(d)

	failures := diagnoseOneType(d)
	d.receiver.repair()
	failures.choose("^ +redrive").follow().prints("2 of 2 succeeded")
	d.wantDelivered("1 3", "2")
	d.awaitState("failed", 1)
}

func schemaDiscarded(d *drill) {
	failOneType(d)

	diagnoseOneType(d).choose("^ +discard").follow().prints("2 of 2 succeeded")
	d.wantDelivered("3")
	d.awaitState("discarded", 2)
	d.awaitState("failed", 1)
}
