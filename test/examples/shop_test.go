package examples

import "net/http"

// checkShop verifies that each order gets one receipt and one invoice, despite a crash and duplicates.
func (d *deployment) checkShop(taskPath, program string, args ...string) {
	const orders = 10
	d.migrate()
	d.migrate("--set", "inbox")
	app := d.startApplication(program, args...)
	d.requiresSignature(taskPath)
	d.requiresSignature("/events")
	for range orders {
		d.post(http.StatusNoContent, "/orders", `김 "O'\n"`)
	}
	killWriter := d.blockWrites("insert", "documents")
	d.outrider("run")
	killWriter(app)
	d.startApplication(program, args...)
	d.await(orders, "outbox_tasks where status = 'DONE'")

	d.exec("update outbox_tasks set status = 'PENDING'")
	d.await(orders, "outbox_tasks where status = 'DONE'")
	d.await(2*orders, "(select distinct kind, order_id from documents) d")
	d.expect(2*orders, "documents")
	d.expect(2*orders, `documents where customer = '김 "O''\n"'`)
}
