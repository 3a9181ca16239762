package drills

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// capacityAdvice matches the advice that is wrong whenever another cause is known.
const capacityAdvice = `add (relays|workers)|start a (relay|worker)|no relay is running|no problems`

// TestDiagnosis requires that the commands name the same cause, with the facts that locate it.
func TestDiagnosis(t *testing.T) {
	t.Parallel()
	for _, s := range []scenario{
		{"TypeUnserved", "", typeUnserved, "sqlite-workers", workers},
		{"TableLocked", "", tableLocked, "postgres-native mysql-adopted", "postgres-adopted postgres-workers mysql-native mysql-stream"},
		{"Renamed", "", destinationRenamed, "sqlite-native", "postgres-native mysql-stream"},
		{"ReadOnly", "", databaseReadOnly, "postgres-native", "postgres-adopted"},
		{"RelaysDiffer", "", relaysDiffer, "postgres-native", "mysql-native mysql-stream postgres-adopted"},
		{"WrongTarget", "", wrongTarget, "postgres-adopted", "postgres-native mysql-native mysql-stream"},
		{"RowsLocked", "", rowsLocked, "postgres-adopted", ""},
		{"IdleWriter", "", idleWriter, "mysql-adopted", ""},
		{"TypeMisspelled", "", typeMisspelled, "sqlite-native", "postgres-native mysql-stream postgres-adopted"},
		{"TypeRenamed", "", typeRenamed, "sqlite-native", "postgres-adopted"},
		{"PublishedElsewhere", "", publishedElsewhere, "sqlite-adopted", adopted},
		{"ZoneWrong", "", zoneWrong, "sqlite-adopted", ""},
		{"StatementsFail", "", statementsFail, "sqlite-adopted", ""},
		{"DiscardUndone", "", discardUndone, "sqlite-native", events + tasks},
		{"HandlerSlow", "", handlerSlow, "sqlite-workers", workers},
		{"KeyBusy", "", keyBusy, "postgres-native", "postgres-adopted mysql-native mysql-stream mysql-adopted sqlite-native sqlite-adopted"},
		{"RateReached", "", rateReached, "sqlite-workers", workers},
		{"GroupFull", "", groupFull, "sqlite-workers", workers},
		{"SlotsTaken", "", slotsTaken, "", workers},
		{"HostLimitReached", "", hostLimitReached, "", "postgres-native sqlite-adopted"},
		{"ContentRejected", "", contentRejected, "sqlite-adopted", events},
	} {
		for _, table := range s.tables() {
			t.Run(s.name+"/"+table, func(t *testing.T) {
				t.Parallel()
				s.run(newDrill(t, table, nil))
			})
		}
	}
}

// wantCause requires that status, doctor and explain print a cause, and that doctor has the finding.
func (d *drill) wantCause(code, row string, patterns ...string) {
	d.t.Helper()
	d.awaitOutput("status", patterns[0])
	for _, p := range []*process{d.status(), d.doctor().prints(`^(CRITICAL|WARNING) ` + code), d.run("outrider explain " + row)} {
		for _, pattern := range patterns {
			p.prints("(?i)" + pattern).omits(capacityAdvice) // explain begins with a capital letter
		}
	}
}

// runPrinted runs the command that follows a label.
func (p *process) runPrinted(label string) *process {
	p.term.t.Helper()
	return p.term.startExactly(strings.Replace(p.find(label+` (outrider .*)$`), "TEXT", "repaired", 1)).exits(0)
}

func typeUnserved(d *drill) {
	d.worker = "types: [{name: OrderPlaced}], sla: {max_age: 1s}"
	d.retry = longBackoff
	d.receiver.respond(http.StatusInternalServerError, "3")
	d.enqueue(shipped, "a", "b")
	d.enqueue(placed, "c")
	d.startDelivery()
	d.awaitOutput("status", "(?s)returned 500.*BREACHED")

	d.wantCause("type-unserved", "1", "2 tasks have the type OrderShipped, which no known worker lists")
	d.status().prints("1 OrderPlaced task (is|has been) failing").omits("[23] .*tasks.* (are|have been) failing")
	d.run("outrider explain 1").omits("returned 500|waits to be claimed")
}

func tableLocked(d *drill) {
	d.enqueue(placed, "a")
	d.startDelivery()
	d.wantDelivered("1")
	session, err := d.db.Conn(d.t.Context())
	d.check(err)
	defer session.Close()
	identify, lock, unlock := "select pg_backend_pid()", "begin; lock table "+d.table, "rollback"
	if d.dialect == "mysql" {
		identify, lock, unlock = "select connection_id()", "lock tables "+d.table+" write", "unlock tables"
	}
	var id int
	d.check(session.QueryRowContext(d.t.Context(), identify).Scan(&id))
	_, err = session.ExecContext(d.t.Context(), lock)
	d.check(err)

	for _, command := range []string{"status", "doctor", "explain 1", "failures"} {
		d.start("outrider " + command).exits(exitFailed).prints(fmt.Sprintf(`table %s is locked by session %d `, d.table, id)).omits(capacityAdvice)
	}
	_, err = session.ExecContext(d.t.Context(), unlock)
	d.check(err)
	d.doctor().omits("table-locked")
}

func destinationRenamed(d *drill) {
	d.enqueue(placed, "a", "b")
	d.startDelivery()
	d.wantDelivered("1", "2")
	d.relay.stop()
	d.enqueue(shipped, "a", "b")
	d.name, d.from = "billing", "from: now, "
	d.startDelivery()
	d.awaitOutput("status", "may be the new name of orders")

	d.doctor().prints("destination-renamed")
	d.status().runPrinted("^next:").prints(`selected: +2,`).runPrinted("^next:").prints("2 of 2 succeeded")
	d.wantPayloads(d.receiver.accepted(), "1", "2", "3", "4")
}

func databaseReadOnly(d *drill) {
	d.startDelivery()
	d.awaitLanes()
	d.relay.stop()
	d.enqueue(placed, "a")
	var name string
	d.check(d.db.QueryRow("select current_database()").Scan(&name))
	d.exec("alter database %s set default_transaction_read_only = on", name)

	d.wantCause("read-only", "1", "[Tt]he database is read-only")
}

func relaysDiffer(d *drill) {
	outdated := newReceiver(d.t)
	outdated.respondToAll(http.StatusNotFound)
	d.retry, d.destination = longBackoff, outdated.destination(0)
	d.startDelivery()
	d.awaitLanes()
	d.enqueue(placed, "a")
	d.awaitState("waiting", 1)
	d.destination = d.receiver.destination(0)
	d.startDelivery()

	d.wantCause("relays-differ", "1", `the target is \S+ in \S+, but \S+ in \S+`, outdated.url, d.receiver.url)
	d.run("outrider failures").prints(outdated.url, "processes of orders differ")
}

func wrongTarget(d *drill) {
	staging := newReceiver(d.t)
	d.destination = staging.destination(0)
	d.startDelivery()
	outdated := d.relay
	d.enqueue(placed, "a", "b")
	d.awaitState("published", 2)
	d.destination = d.receiver.destination(0)
	d.startDelivery()
	d.awaitOutput("status", "processes of orders differ")

	status := d.status().prints(fmt.Sprint(`restart \S+/`, outdated.cmd.Process.Pid, " with this configuration"))
	outdated.stop()
	d.enqueue(placed, "c")
	d.awaitState("published", 3)
	d.run("outrider explain 1").prints(fmt.Sprint("yes, to the target of relay .*/", outdated.cmd.Process.Pid))
	status.runPrinted("^next:").runPrinted("^next:").prints("2 of 2 succeeded")
	d.wantPayloads(d.receiver.accepted(), "1", "2", "3")
}

func rowsLocked(d *drill) {
	d.enqueue(placed, "a")
	tx, err := d.db.BeginTx(d.t.Context(), nil)
	d.check(err)
	var id int
	d.check(tx.QueryRow("select pg_backend_pid() from shop_outbox for no key update").Scan(&id))
	d.startDelivery()

	d.wantCause("old-transaction", "1", fmt.Sprintf("[Ss]ession %d .* has locked .*rows of (table )?shop_outbox", id))
	waiter := make(chan error, 1)
	go func() {
		_, err := d.db.Exec("update shop_outbox set payload = payload")
		waiter <- err
	}()
	d.awaitOutput("status", fmt.Sprintf("a row of table shop_outbox is locked by session %d .*in a transaction since", id))
	d.check(tx.Rollback())
	d.check(<-waiter)
	d.awaitState("published", 1)
}

func idleWriter(d *drill) {
	d.enqueue(placed, "a")
	tx, err := d.db.BeginTx(d.t.Context(), nil)
	d.check(err)
	var id int
	d.check(tx.QueryRow("select connection_id() from shop_outbox for update").Scan(&id))
	d.startDelivery()

	d.wantCause("old-transaction", "1", fmt.Sprintf("[Ss]ession %d .* has locked (pending )?rows", id))
	d.check(tx.Rollback())
	d.awaitState("published", 1)
}

func typeMisspelled(d *drill) {
	d.destination += `, match: "type:OrderPlaced,OrderShippd"`
	d.enqueue(shipped, "a", "b")
	d.startDelivery()
	d.awaitOutput("status", "filtered out 2 of the recent OrderShipped events, but no recent event has the type OrderShippd")
	d.run("outrider explain 1").prints("The match is now type:OrderPlaced,OrderShippd")

	status := d.status()
	d.destination = strings.Replace(d.destination, "Shippd", "Shipped", 1)
	d.relay.stop()
	d.startDelivery()
	status.runPrinted("^next:").runPrinted("next:")
	d.wantDelivered("1", "2")
	d.status().omits("filtered out")
}

func typeRenamed(d *drill) {
	d.destination += `, match: "type:OrderPlaced,OrderShipped"`
	d.enqueue("StockReserved", "a", "b", "c") // filtered on purpose
	d.enqueue(shipped, "a")
	d.startDelivery()
	d.wantDelivered("4")
	d.status().omits("filtered out")

	d.enqueue(shipped+"Event", "a", "b", "c")
	d.awaitOutput("status", "filtered out 3 of the recent OrderShippedEvent events, but they may be the renamed OrderShipped")
}

func publishedElsewhere(d *drill) {
	const finished = "insert into shop_outbox (aggregate_type, aggregate_id, event_type, payload, status) values ('order', 'z', 'OrderPlaced', '9', 'PUBLISHED')"
	d.enqueue(placed, "a")
	d.exec(finished) // before the switch
	d.startDelivery()
	d.awaitState("published", 2)
	d.status().prints("nothing is late")

	d.exec(finished)
	d.status().prints("1 event for orders was marked as published without a relay's record").runPrinted("^next:").prints(`selected: +1,`)
}

func zoneWrong(d *drill) {
	d.enqueue(placed, "a")
	d.exec("update shop_outbox set created_at = datetime('now', '+9 hours')")
	d.retry = longBackoff
	d.receiver.respond(http.StatusInternalServerError, "1")
	d.startDelivery()
	d.awaitOutput("status", "returned 500")
	d.wantCause("times-in-future", "1", "column created_at has times up to 9h0m0s in the future")
}

func statementsFail(d *drill) {
	d.startDelivery()
	d.awaitLanes()
	d.exec("create trigger broken before update on shop_outbox begin insert into missing values (1); end")
	d.enqueue(placed, "a")

	d.wantCause("database-failing", "1", "its statements fail: .*no such table")
	d.exec("drop trigger broken")
	d.awaitState("published", 1)
	d.status().omits("statements fail")
}

func discardUndone(d *drill) {
	previewFailures(d, 2)
	d.run("outrider discard --all --dry-run").runPrinted("^next:")
	d.receiver.repair()

	d.run("outrider explain 1").prints("^next: outrider restore")
	d.status().prints("2 (events|tasks) were discarded by oncall").runPrinted("restore them:").runPrinted("^next:").runPrinted("^next:")
	d.wantDelivered("1", "2")
	d.status().omits("discarded")
}

func handlerSlow(d *drill) {
	d.worker = "timeout: 200ms, max_attempts: 1"
	d.receiver.respond(noResponse, "1")
	d.enqueue(placed, "a")
	d.startDelivery()
	d.awaitState("failed", 1)

	d.wantCause("failed-events", "1", "timeout: 200ms", "may have done the work|skip what the (receiver|handler) has done", d.receiver.url)
	d.run("outrider failures").prints("timeout: 200ms", "outrider discard").omits("probably temporary|next: outrider redrive")
}

func contentRejected(d *drill) {
	failFirstEvent(d, http.StatusRequestEntityTooLarge)

	d.wantCause("failed-events", "1", "returned 413", "raise the (destination|application)'s (size )?limit")
	d.run("outrider show 1").prints("^next: outrider redrive .* --payload-file FILE").omits("outrider retry")
	d.status().prints("^next: outrider show 1")
	d.run("outrider failures").runPrinted("^ +discard +").runPrinted("^next:").prints("1 of 1 succeeded")
	d.wantDelivered("2 3", "4")
}
