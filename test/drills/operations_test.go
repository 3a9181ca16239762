package drills

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func replayFromTable(d *drill) {
	d.startDelivery()
	for batch := 1; batch <= 3; batch++ { // waiting gives each batch its own creation time
		d.enqueue(placed, "a", "b")
		d.awaitState("published", 2*batch)
	}
	d.run("outrider list --where row:3 -o json").captures("SINCE", `"created_at": "(.+)"`)
	d.run("outrider list --where row:5 -o json").captures("UNTIL", `"created_at": "(.+)"`)

	d.stepsWithToken().prints("2 of 2 succeeded")
	wantReplayed(d, "3", "4")
}

func replayFromArchive(d *drill) {
	d.startDelivery()
	for i, key := range []string{"a", "a", "a", "b"} { // waiting gives each event its own creation time
		d.enqueue(placed, key)
		d.awaitState("published", i+1)
	}
	d.run("outrider list --where row:2 -o json").captures("SINCE", `"created_at": "(.+)"`)
	d.run("outrider list --where row:4 -o json").captures("UNTIL", `"created_at": "(.+)"`)
	expire(d, archivingRetention, 4)
	d.run("outrider cleanup run")
	d.wantRows("true", 0)

	d.step().prints(`\b1(\.\.| to |-)4\b`)
	d.stepsWithToken().prints("2 of 2 succeeded")
	wantReplayed(d, "2", "3")
}

// wantReplayed checks that only these events were sent again, with their original IDs.
func wantReplayed(d *drill, payloads ...string) {
	d.t.Helper()
	d.wantPayloads(d.receiver.sentBy(d.values["TOKEN"]), payloads...)
	d.wantPayloads(d.receiver.accepted(), append(numbers(d.enqueued), payloads...)...)
	ids := map[string]string{}
	for _, m := range d.receiver.attempts() {
		if first, seen := ids[m.payload]; seen && first != m.id {
			d.t.Errorf("event %s was replayed with the ID %s", first, m.id)
		}
		ids[m.payload] = m.id
	}
}

// previewFailures makes n events FAILED, and previews their redrive.
func previewFailures(d *drill, n int) {
	d.receiver.respond(http.StatusUnprocessableEntity, numbers(n)...)
	d.enqueue(placed, numbers(n)...)
	d.startDelivery()
	d.awaitState("failed", n)
	d.run("outrider redrive --where 'type:Order*' --dry-run").captures("TOKEN", `token: (\S+)`)
}

func wrongRedrive(d *drill) {
	const failed = 60
	previewFailures(d, failed)
	d.receiver.repair()
	mistake := d.start("outrider redrive --token TOKEN --rate 1/s --reason 'clear the alert'")
	testkit.Until(d.t, "an event is redriven", func() bool { return len(d.receiver.accepted()) > 0 })

	d.step().prints("redrive.start by oncall", "clear the alert", `type:Order\*`, "1 to 60").captures("OPERATION", `operation: +(\S+)`)
	d.step().prints("canceled")
	mistake.exits(exitPartial)
	var sent []string
	for _, item := range regexp.MustCompile(`(?m)^(\d+) .* (succeeded|released)\b`).FindAllStringSubmatch(d.step().output(), -1) {
		sent = append(sent, item[1])
	}
	d.wantDelivered(sent...)
	d.wantPayloads(d.receiver.sentBy(d.values["OPERATION"]), sent...)
	d.awaitState("failed", failed-len(sent))
}

func redrivePaused(d *drill) {
	previewFailures(d, 3)
	d.start("outrider redrive --token TOKEN --canary 1 --reason 'too early'").exits(exitPartial)

	operation := d.status().prints(`redrive \S+ is paused \(.*failed`).follow().prints("stopped because: .*failed")
	d.receiver.repair()
	d.startPrinted(operation.suggestion()).exits(exitPartial).prints("2 of 3 succeeded, 1 failed")
	d.wantDelivered("2", "3")
}

// The handler keeps rejecting, so a task that was released twice would run twice.
func redriveKilled(d *drill) {
	testkit.Timed(d.t, "a killed runner's lease expires")
	const failed = 40
	d.operationLease = "2s"
	previewFailures(d, failed)
	redrive := d.start("outrider redrive --token TOKEN --rate 8/s --max-failure-percent 100 --reason outage")
	testkit.Until(d.t, "a task is redriven", func() bool { return len(d.receiver.attempts()) > failed })
	redrive.kill()
	d.awaitOutput("ops show "+d.values["TOKEN"], "runner: +none") // the lease has expired

	operation := d.status().prints("no process is running it").follow().prints(`[1-9]\d* queued`)
	d.startPrinted(operation.suggestion()).exits(1).prints(fmt.Sprint(failed, " failed"))
	d.wantPayloads(d.receiver.sentBy(d.values["TOKEN"]), numbers(failed)...)
	d.status().omits("ops show")
	d.run("outrider ops list").prints(` redrive +failed`)
	d.run("outrider audit verify")
}

func TestTasksCannotBeRerouted(t *testing.T) {
	d := newDrill(t, "sqlite-tasks", nil)
	failFirstEvent(d, http.StatusUnprocessableEntity)
	d.start("outrider redrive --all --reroute elsewhere --dry-run").exits(exitUsage).prints("tasks have no target")
}
