package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// logDestination returns a destination that writes to a new file, and a function that waits for exactly n lines there.
func logDestination(t *testing.T, name, keys string) (block string, await func(n int)) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name+".jsonl")
	return fmt.Sprintf("{name: %s, log: {file: %q}%s}", name, file, keys), func(n int) {
		t.Helper()
		testkit.Eventually(t, func() error {
			text, err := os.ReadFile(file)
			if got := strings.Count(string(text), "\n"); err == nil && got != n {
				err = fmt.Errorf("%s has received %d events, want %d", name, got, n)
			}
			return err
		})
	}
}

// relayWhile migrates and runs a configuration until during returns.
func relayWhile(t *testing.T, file string, during func()) {
	t.Helper()
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	during()
	p.signal(t, os.Interrupt)
	p.end(t)
}

// A new destination gets the events that were committed before its first start.
func TestDefaultFrom(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mysql-stream", "sqlite"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRetentionDB(t, kind)
			stored, awaitStored := logDestination(t, "stored", "")
			later, awaitLater := logDestination(t, "later", ", from: now")
			r.destinations = stored + ", " + later
			enqueue(t, r.owner, 50)
			relayWhile(t, r.ownerConfig(t, ""), func() {
				awaitStored(50)
				enqueue(t, r.owner, 10)
				awaitStored(60)
				awaitLater(10)
			})

			// A registered destination keeps its position.
			r.destinations = strings.Replace(r.destinations, ", from: now", "", 1)
			enqueue(t, r.owner, 1)
			relayWhile(t, r.ownerConfig(t, ""), func() {
				awaitStored(61)
				awaitLater(11)
			})
		})
	}
}

func newOrderTable(t *testing.T) *retentionDB {
	t.Helper()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t)}
	r.connect(t, r.owner)
	r.exec(t, `create table orders_outbox (id bigint primary key, payload text, status text);
		insert into orders_outbox values (1, '{}', 'PUBLISHED'), (2, '{}', 'PUBLISHED'), (3, '{}', 'PENDING')`)
	return r
}

func TestFurtherDestinationGetsTheDeliveredRows(t *testing.T) {
	t.Parallel()
	r := newOrderTable(t)
	first, awaitFirst := logDestination(t, "first", "")
	further, awaitFurther := logDestination(t, "further", ", from: earliest")
	const table = "table: {name: orders_outbox, payload: payload, status: {}}"
	r.destinations = first
	withoutFurther := r.ownerConfig(t, table) // as when the further destination is a listener
	r.destinations = first + ", " + further
	relayWhile(t, r.ownerConfig(t, table), func() {
		awaitFirst(1)
		awaitFurther(3)
		if _, said := tell(t, "migrate", "up", "-c", withoutFurther); strings.Contains(said, "capture remove") {
			t.Errorf("the advice would stop a running destination:\n%s", said)
		}
		wantFailure(t, exitFailed, "is delivering the copies", "capture", "remove", "--yes", "-c", withoutFurther)
	})
}

func TestDoctorAndMigrationRefuseAFurtherDestinationWithoutFrom(t *testing.T) {
	t.Parallel()
	r := newOrderTable(t)
	const table = "table: {name: orders_outbox, payload: payload, status: {}}"
	r.destinations = "{name: first, log: {}}"
	mustRun(t, "migrate", "up", "-c", r.ownerConfig(t, table))
	r.destinations += ", {name: further, log: {}}"
	file := r.ownerConfig(t, table)
	wantFailure(t, exitFailed, "further is new beside first", "migrate", "up", "-c", file)
	var out strings.Builder
	runCommand(t.Context(), t, []string{"doctor", "-c", file}, strings.NewReader(""), &out, &out)
	wantOutput(t, out.String(), "further is new beside first", "from: now")
}

func TestTableWithoutDeliveryStateNeedsFrom(t *testing.T) {
	t.Parallel()
	const table = "table: {name: orders_outbox, payload: payload"
	r := newOrderTable(t)
	r.destinations = "{name: out, log: {}}"
	for _, mapping := range []string{table + ", delivered: note}", table + "}"} {
		for _, command := range []string{"config validate", "run"} {
			if code, said := tell(t, append(strings.Fields(command), "-c", r.ownerConfig(t, mapping))...); code == 0 || !strings.Contains(said, "`from: earliest`") {
				t.Errorf("%s with %s exits with %d:\n%s", command, mapping, code, said)
			}
		}
	}
	var await func(int)
	r.destinations, await = logDestination(t, "out", ", from: earliest")
	relayWhile(t, r.ownerConfig(t, table+"}"), func() { await(3) })
}
