package drills

import (
	"net/http"
	"strings"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// Retry policies.
const (
	longBackoff = "immediate: 0, base: 1h, cap: 1h" // only an operator can end the wait
	// shortBackoff is for outages, during which events can start to wait after the diagnosis.
	shortBackoff = "immediate: 0, base: 1s, cap: 2s, max_attempts: 1000"
)

// failAll makes event 1 FAILED, and then has the receiver answer events 2 to 31 with a status.
// Samples keep their default interval.
func failAll(d *drill, status int, retry string) {
	d.retry, d.sampleEvery = retry, "15s"
	d.receiver.respond(http.StatusUnprocessableEntity, "1")
	d.enqueue(placed, "old")
	d.startDelivery()
	d.awaitState("failed", 1)
	d.receiver.respondToAll(status)
	d.enqueue(placed, numbers(30)...)
}

func wantAllButTheOldFailure(d *drill) {
	d.t.Helper()
	d.wantDelivered(numbers(31)[1:]...)
	d.awaitState("failed", 1)
	d.status().omits("failing")
}

func constant500(d *drill) {
	failAll(d, http.StatusInternalServerError, longBackoff)
	d.awaitState("waiting", 30)

	d.resolveBlindly("refused: the endpoint returned 500", d.receiver.repair)
	wantAllButTheOldFailure(d)
	d.run("outrider audit list").prints("retry.waiting by oncall")
}

func constant401(d *drill) {
	failAll(d, http.StatusUnauthorized, shortBackoff)

	d.resolveBlindly(`(\w+: )?the endpoint returned 401`, d.receiver.repair)
	wantAllButTheOldFailure(d)
}

func constant503(d *drill) {
	failAll(d, http.StatusServiceUnavailable, shortBackoff)
	testkit.Until(d.t, "the log names the response", func() bool { return strings.Contains(d.relay.output(), "returned 503") })
	d.awaitOutput("explain 31", "failing.*returned 503")
	d.awaitOutput("top --once", "failing.*returned 503")

	d.resolveBlindly(`(\w+: )?the endpoint returned 503`, d.receiver.repair)
	wantAllButTheOldFailure(d)
}

func connectionRefused(d *drill) {
	listen := d.receiver.moveToClosedPort(d.t)
	d.destination, d.sampleEvery = d.receiver.destination(0), "15s"
	d.enqueue(placed, numbers(30)...)
	d.startDelivery()

	d.resolveBlindly("unreachable: .*connection refused", listen)
	d.wantDelivered(numbers(30)...)
}

// keyWaiting has one event wait for a retry, with two more of its key behind it.
func keyWaiting(d *drill) {
	d.retry = longBackoff
	d.receiver.respond(http.StatusInternalServerError, "1")
	d.enqueue(placed, "a", "a", "a", "b")
	d.startDelivery()
	d.wantDelivered("4")
	d.awaitState("waiting", 1)
	d.start("outrider retry --all --class refused").exits(exitFailed).prints("hint: .*outrider retry --waiting --class refused")

	d.resolveBlindly("refused: the endpoint returned 500", d.receiver.repair)
	d.wantDelivered("1 2 3", "4")
}
