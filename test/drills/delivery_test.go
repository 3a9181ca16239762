package drills

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func relayDown(d *drill) {
	d.grace = "1s" // the drill waits for a takeover
	d.enqueue(placed, "a")
	d.startDelivery()
	d.wantDelivered("1")
	d.relay.kill()
	d.enqueue(shipped, "a", "a", "b")
	d.awaitOutput("status", "no relay is running")

	status := d.status().prints("no relay is running", `^orders +\S+ +3 `)
	d.startExactly(status.suggestion())
	d.wantDelivered("1 2 3", "4")
	d.status().prints("64 of 64").omits("no relay is running")
}

func destinationPaused(d *drill) {
	d.startDelivery()
	d.awaitLanes()
	d.relay.stop()
	d.run("outrider pause orders --reason upgrade")
	d.enqueue(placed, "a", "a")
	d.startDelivery()
	d.awaitLanes()

	status := d.status().prints(`paused by oncall .* \(upgrade\)`)
	d.wantPayloads(d.receiver.accepted())
	status.follow()
	d.wantDelivered("1 2")
}

func relayBehind(d *drill) {
	const backlog = 300 // more than the first relay can send before the test times out
	d.destination = d.receiver.destination(1) + ", sla: {max_age: 1s}"
	d.enqueue(placed, numbers(backlog)...)
	d.startDelivery()
	d.awaitOutput("status", "(?s)max_per_second: 1 .*64 of 64.*BREACHED")

	d.status().prints("1s BREACHED", "wait on max_per_second: 1 per relay").omits("failing")
	d.doctor().prints(fixOf("limit-reached") + `.*raise max_per_second or add relays`)
	d.destination = d.receiver.destination(0) + ", sla: {max_age: 1s}"
	limited := d.relay
	d.startDelivery()
	limited.stop()
	d.awaitOutput("status", `(?m)^orders +- +0 +0 +0 `)
	d.wantPayloads(slices.Compact(sorted(d.receiver.accepted())), numbers(backlog)...) // the shutdown can interrupt a request
}

// duplicates has the receiver get one copy because of a crash, and another from a replay.
func duplicates(d *drill) {
	d.grace = "1s" // the drill waits for a takeover
	d.receiver.respond(noResponse, "1")
	d.enqueue(placed, "a")
	d.startDelivery()
	testkit.Until(d.t, "the event is in flight", func() bool { return len(d.receiver.accepted()) == 1 })
	d.relay.kill()
	d.receiver.repair()
	d.startDelivery()
	d.awaitState("published", 1)
	d.run("outrider replay --where key:a --dry-run").captures("TOKEN", `token: (\S+)`)
	d.run("outrider replay --token TOKEN --reason backfill")
	id := d.receiver.attempts()[0].id
	d.wantPayloads(d.receiver.payloads(func(m message) bool { return m.id == id }), "1", "1", "1")

	d.values["KEY"], d.values["EVENT_ID"] = "a", id
	d.step().prints(`^1 .*PUBLISHED`).omits(`^2 `)
	d.step().prints("operation +replay .* by oncall.*backfill")
}

func stuckPublishing(d *drill) {
	d.enqueue(placed, "a", "b")
	d.exec("update shop_outbox set status = 'SENDING' where id = 1")
	d.startDelivery()
	d.wantDelivered("2")

	d.run("outrider explain 1").prints("needs a retry", "^next: outrider retry 1").omits("unnecessary|still queued")
	d.doctor().prints("stuck-publishing").omits("start a relay")
	status := d.status().prints("claim")
	status.follow().captures("ROW", `^(\d+) .*PUBLISHING`)
	d.run(status.find(`release it with: (outrider .*)$`))
	d.wantDelivered("1", "2")
}
