package drills

import (
	"slices"
	"time"
)

// keyBusy is a backfill on one key, whose relay crashes.
func keyBusy(d *drill) {
	d.receiver.latency.Store(int64(200 * time.Millisecond))
	d.destination += ", sla: {max_age: 1s}"
	d.enqueue(placed, slices.Repeat([]string{"a"}, 300)...)
	d.startDelivery()

	d.awaitOutput("status", `wait in order on key "a"`)
	d.wantCause("key-busy", "300", `\d+ events for orders wait in order on key "a"; the receiver takes \d+`, "more relays do not help")
	d.status().runPrinted("^next:")
	d.awaitOutput("explain 2", `delivered\? +yes`)
	d.relay.kill()
	arrived := d.receiver.accepted()
	d.run("outrider explain " + arrived[len(arrived)-1]).omits(`delivered\? +no`)
	d.run("outrider explain 300").prints(`delivered\? +no`)
}

func hostLimitReached(d *drill) {
	d.receiver.latency.Store(int64(200 * time.Millisecond))
	d.destination = `to: "` + d.receiver.url + `", http: {allow: [127.0.0.1/32], max_per_host: 2}, sla: {max_age: 1s}`
	d.enqueue(placed, numbers(300)...)
	d.startDelivery()

	d.awaitOutput("status", "events for orders wait on max_per_host: 2 per relay")
	d.doctor().prints("limit-reached", "raise max_per_host or add relays")
}

func rateReached(d *drill) {
	d.worker = "concurrency: 8, types: [{name: OrderPlaced, rate: 20/m}], sla: {max_age: 1s}"
	d.enqueue(placed, numbers(150)...)
	d.startDelivery()

	d.wantCause("limit-reached", "150", "tasks of type OrderPlaced wait on rate: 20/m across all workers", "raise rate of type OrderPlaced")
	d.run("outrider explain 150").omits("waits for a worker")
}

func groupFull(d *drill) {
	d.worker = "concurrency: 8, timeout: 1h, types: [{name: OrderPlaced, group_concurrency: 1}], sla: {max_age: 1s}"
	d.enqueue(placed, numbers(20)...)
	d.exec("update outbox_tasks set group_key = 'acme'")
	d.receiver.respond(noResponse, "1")
	d.startDelivery()
	d.awaitListed("running", 1)
	if d.dialect == "sqlite" { // the other databases wait until the task is old enough to be named
		d.exec("update outbox_tasks set started_at = started_at - 60000000 where id = 1")
	}

	d.wantCause("limit-reached", "20", `tasks of type OrderPlaced wait on group_concurrency: 1 in group "acme"; task 1 has held a slot for`, "if task 1 hangs, cancel it")
	d.run("outrider explain 20").omits("waits for a worker")
	d.status().prints("19 tasks of type").runPrinted("^next:").prints(`selected: +1\b`)
}

func slotsTaken(d *drill) {
	d.worker = "concurrency: 2, types: [{name: OrderPlaced, priority: 1}, {name: OrderShipped}], sla: {max_age: 1s}"
	d.receiver.latency.Store(int64(500 * time.Millisecond))
	d.enqueue(shipped, "a")
	d.enqueue(placed, numbers(300)...)
	d.startDelivery()

	d.awaitOutput("status", "1 task of type OrderShipped waits on concurrency: 2 per process, behind higher priorities of type OrderPlaced")
	d.run("outrider explain 1").prints("limit the concurrency of type OrderPlaced").omits("waits for a worker")
}
