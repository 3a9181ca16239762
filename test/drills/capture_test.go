package drills

// The drills use a trigger, because slots need a private server. Package test/capture covers those.
const capturedMapping = `capture: trigger
  table: {name: shop_outbox, aggregate_type: aggregate_type, aggregate_id: aggregate_id, type: event_type, payload: payload}`

func (d *drill) switchToCapture() {
	d.kind = "captured"
	d.writeConfig()
}

func captureLost(d *drill) {
	d.switchToCapture()
	d.run("outrider migrate up")
	d.startDelivery()
	d.enqueue(placed, "a")
	var trigger string
	d.check(d.db.QueryRow("select object_name from outbox_capture").Scan(&trigger))
	if d.dialect == "postgres" {
		trigger += " on shop_outbox"
	}
	d.exec("drop trigger %s", trigger)
	d.enqueue(shipped, "a")

	d.doctor().prints("CRITICAL capture-lost\n.*missing or disabled", fixOf("capture-lost")+".*outrider capture resync")
	d.status().prints("missing or disabled").
		follow().prints("missing or disabled", "would copy 1 row").
		follow().prints("copied 1 row").
		follow().prints("shop_outbox: active")
	d.enqueue(shipped, "a")
	d.wantDelivered("1 2 3")
}

func captureMissing(d *drill) {
	d.switchToCapture()
	d.run("outrider migrate up --set stream")
	d.startDelivery()
	d.enqueue(placed, "a", "a")

	d.status().prints("capture is not installed").follow().choose(fixOf("capture-missing"))
	d.wantDelivered("1 2")
	d.status().prints("shop_outbox: active")
}
