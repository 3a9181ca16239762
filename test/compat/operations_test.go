package compat

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

var withOperations = strings.NewReplacer(
	"DATABASE", "DATABASE\n    operations: {lease_ttl: 2s, stall_timeout: 1h, canary: none, approval: {verbs: [discard]}}",
	"relay: {", "metrics: {sample_every: 1s}\nrelay: {",
).Replace(bothTables)

// failedKeys have one FAILED event in each source. The first is edited, and the others are redriven.
var failedKeys = []string{"a", "b", "c", "d", "e"}

// The release leaves a row in each of the ops tables, and operations in each unfinished state.
func TestUpgradeOperations(t *testing.T) {
	testkit.Timed(t, "the takeover of an operation after its lease expires")
	t.Parallel()
	short := []string{"Postgres/NotMigrated"} // this variant also checks the rollback
	onReleases(t, upgradesSince(secondRelease), func(t *testing.T, released *build) {
		onVariants(t, databases, []string{"NotMigrated", "Migrated"}, short, func(t *testing.T, database, migration string) {
			d := newDeployment(t, database)
			d.migrate(released, "ops")
			user := d.restrict()
			d.configure(withOperations)
			d.grant(released, user, "native", "--with", "tasks")
			d.grant(released, user, "adopted")
			failEvents(d, released)
			shown := consoleRecords(d, released)
			operations := interruptOperations(d, released)
			head := query[ops.AuditVerification](d, released, "native", "audit", "verify")
			before := operationRecords(d, released, operations)

			d.migrateAsAdvised(released)
			if migration == "Migrated" {
				d.migrate(current, "ops")
			}
			requireKept(t, before, operationRecords(d, current, operations), ".state = running", ".state = canary",
				".state = awaiting_approval", ".state = canceled", ".valid = true", ".hash = ")
			requireKept(t, shown, consoleRecords(d, current), "= vendor notified", "= maintenance", "verbs[0] = discard")
			finishOperations(d, current, operations)

			now := query[ops.AuditVerification](d, current, "native", "audit", "verify", "--head", head.Head)
			if !now.Valid || now.Entries <= head.Entries {
				t.Errorf("the audit log does not continue %+v: %+v", head, now)
			}
			if migration == "NotMigrated" && !released.before(thirdRelease) { // a rollback must accept the new entries
				d.operate(released, "native", "audit", "verify", "--head", now.Head)
			}
		})
	})
}

// failEvents leaves FAILED events and a task, samples, a saved policy, a note and a paused destination.
func failEvents(d *deployment, b *build) {
	states := map[string]string{}
	for _, key := range failedKeys {
		d.enqueue(b, key, key+"-failed")
		states[key+"-failed"] = "FAILED"
	}
	d.app(b, "task", "task-a-failed")
	d.app(b, "work", "1", "task-a-failed")
	stop := d.startRelay(b)
	d.awaitStates(b, states)
	d.awaitRow("select 1 from outbox_samples")
	d.check(stop(os.Interrupt))
	d.webhook.repaired.Store(true)

	group := query[struct{ Groups []struct{ Label string } }](d, b, "native", "failures").Groups[0]
	d.operate(b, "native", "note", group.Label, "--text", "vendor notified")
	d.operate(b, "adopted", "pause", "adopted", "--reason", "maintenance")
}

// interruptOperations returns an unfinished operation for each source. No relay runs, so none can finish.
func interruptOperations(d *deployment, b *build) map[string]string {
	preview := func(source string, args ...string) string {
		return query[ops.Preview](d, b, source, append(args, "--dry-run")...).Token
	}
	crash := func(source, token string, flags ...string) string {
		stop := d.start(b, append([]string{"redrive", "--token", token, "--reason", "repaired", "-c", d.config, "--source", source}, flags...)...)
		d.awaitRow("select 1 from outbox_operations where released > 0 and id = '" + token + "'")
		_ = stop(os.Kill) // The error only reports the signal.
		return token
	}
	operations := map[string]string{}
	for source, flags := range map[string][]string{"native": {"--rate", "1/s"}, "adopted": {"--canary", "1"}} {
		payload := filepath.Join(d.t.TempDir(), "payload")
		writeFile(d.t, payload, strconv.Quote(source+"-edited"))
		edit := crash(source, preview(source, "redrive", "--where", "key:a", "--payload-file", payload))
		d.operate(b, source, "ops", "cancel", edit, "--reason", "the event stays released")
		operations[source] = crash(source, preview(source, "redrive", "--all"), flags...)
	}
	operations["task"] = preview("task", "discard", "--all")
	out, err := execute(".", "env", "OUTRIDER_ACTOR=requester", b.program(d.t, "outrider"),
		"discard", "--token", operations["task"], "--reason", "obsolete", "--db", d.relayDSN, "--tasks")
	if err == nil || !strings.Contains(out, "ops approve") {
		d.t.Fatalf("the discard does not await approval: %v\n%s", err, out)
	}
	return operations
}

// operationRecords lists what commands read from the ops tables.
func operationRecords(d *deployment, b *build, operations map[string]string) (facts []string) {
	for source, id := range operations {
		facts = append(facts, storedValues(d, b, source, "ops list", "ops show "+id+" --items all")...)
	}
	facts = append(facts, storedValues(d, b, "native", "audit list", "audit verify")...)
	// An operation names its runner only until the lease expires.
	return slices.DeleteFunc(facts, func(fact string) bool { return strings.Contains(fact, ".runner = ") })
}

// consoleRecords lists what only the admin API reads. A console also continues operations.
func consoleRecords(d *deployment, b *build) (facts []string) {
	config := filepath.Join(d.t.TempDir(), "console.yaml")
	writeFile(d.t, config, readFile(d.t, d.config)+fmt.Sprintf("\nadmin: {listen: %q, tokens: [{name: test, role: admin, hash: \"sha256:%x\"}]}\n",
		d.newAddress(), sha256.Sum256([]byte(apiToken))))
	stop := d.start(b, "console", "-c", config, "--listen", d.listen)
	for _, route := range []string{"failures/notes?source=native", "destinations/pauses?source=adopted", "policy?source=native"} {
		facts = append(facts, jsonValues(d, route, get(d, "/api/v1/"+route))...)
	}
	if series := jsonValues(d, "", get(d, "/api/v1/series?source=native&window_seconds=3600")); !slices.ContainsFunc(series, hasRate) {
		d.t.Errorf("%s reads no samples: %q", b.name, series)
	}
	d.check(stop(os.Interrupt))
	return facts
}

const apiToken = "token-of-the-compatibility-tests-0123456789"

// get waits until the admin API answers a request, and returns the body.
func get(d *deployment, route string) string {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://"+d.listen+route, nil)
	d.check(err)
	request.Header.Set("Authorization", "Bearer "+apiToken)
	var body []byte
	testkit.Eventually(d.t, func() error {
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s: %s", route, response.Status, body)
		}
		return err
	})
	return string(body)
}

func hasRate(fact string) bool {
	return strings.Contains(fact, ".out_rate = ") && !strings.HasSuffix(fact, "<nil>")
}

// finishOperations starts a daemon, which must take over both redrives and obey the pause.
func finishOperations(d *deployment, b *build, operations map[string]string) {
	stop := d.startRelay(b)
	for _, source := range []string{"native", "adopted"} {
		if source == "adopted" {
			d.operate(b, source, "resume", source)
		}
		want := []string{strconv.Quote(source + "-edited")}
		for _, key := range failedKeys[1:] {
			want = append(want, source+"-"+key+"-failed")
		}
		d.awaitRow("select 1 from outbox_operations where finished_at > 0 and id = '" + operations[source] + "'")
		if op := query[ops.Operation](d, b, source, "ops", "show", operations[source]); op.State != ops.OperationDone || op.Progress.Succeeded != int64(len(failedKeys)-1) {
			d.t.Fatalf("the redrive of %s did not succeed: %s, %+v", source, op.State, op.Progress)
		}
		awaitDelivered(d, want...)
	}
	d.operate(b, "task", "ops", "approve", operations["task"])
	if task := d.list(b)["task-a-failed"]; task.State != "DISCARDED" {
		d.t.Errorf("after the approval: %+v", task)
	}
	d.check(stop(os.Interrupt))
}
