package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

// Each table of a consoleSystem has this many rows that are delivered, FAILED, and waiting for a retry.
const deliveredRows, failedRows, waitingRows = 2, 7, 4

// consoleTable is a table of a consoleSystem.
type consoleTable struct {
	name   string
	tasks  bool
	insert string // %d is the row's number
	// failed and unfinished are from clauses. The second also has the rows that wait for a retry, or are being sent.
	failed, unfinished string
}

// consoleSystem is a running relay with its console, and rows in each state.
type consoleSystem struct {
	*retentionDB
	tables        []consoleTable
	file, console string
	receiver      *scriptedReceiver
}

// scriptedReceiver answers by the order in which it first sees the rows of a path, until it is repaired.
type scriptedReceiver struct {
	mu       sync.Mutex
	order    map[string]map[string]int // by path and ID
	accepted int
	repaired bool
}

func (s *scriptedReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // the response does not depend on it
	s.mu.Lock()
	defer s.mu.Unlock()
	id, order := r.Header.Get("webhook-id"), s.order[r.URL.Path]
	if id == "probe" {
		http.Error(w, "no probes", http.StatusInternalServerError)
		return
	}
	if _, seen := order[id]; !seen {
		order[id] = len(order)
	}
	switch n := order[id]; {
	case s.repaired || n < deliveredRows:
		s.accepted++
	case n < deliveredRows+failedRows:
		http.Error(w, "invalid order", http.StatusUnprocessableEntity)
	default:
		http.Error(w, "try later", http.StatusInternalServerError)
	}
}

// acceptedCount returns the number of successful requests.
func (s *scriptedReceiver) acceptedCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accepted
}

func (s *scriptedReceiver) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repaired = true
}

func adoptedTable(name, insert string) consoleTable {
	return consoleTable{name: name, insert: "insert into " + name + " " + insert,
		failed: name + " where status = 'FAILED'", unfinished: name + " where status not in ('PUBLISHED', 'COMPLETED', 'DISCARDED')"}
}

// exampleSource creates the tables of a directory in examples/adopted, and returns the source in its configuration.
func (s *consoleSystem) exampleSource(t *testing.T, example string) string {
	t.Helper()
	dir := filepath.Join("..", "..", "..", "examples", "adopted", example)
	testdb.Script(t, s.db, filepath.Join(dir, s.dialect+".sql"))
	text, err := os.ReadFile(filepath.Join(dir, "outrider.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, source, _ := strings.Cut(string(text), "sources:\n")
	source, _, _ = strings.Cut(source, "\ndestinations:")
	source, _, _ = strings.Cut(source, "\nworkers:")
	return strings.NewReplacer("{env: OUTRIDER_DB}", fmt.Sprintf("%q", s.owner), "    postgres:", "    "+s.dialect+":",
		"${ARCHIVE_DIR:-/var/lib/outrider/archive}", t.TempDir()).Replace(source)
}

// defineTables returns the source of an example, or of Outrider's own tables.
func (s *consoleSystem) defineTables(t *testing.T, example string) string {
	t.Helper()
	switch example {
	case "websites":
		s.tables = []consoleTable{adoptedTable("website_category_classification_outbox", "values (uuid_to_bin(uuid()), uuid_to_bin(uuid()), 'PENDING', 0, null, null, now(6), %d)")}
		s.tables[0].tasks = true
	case "orders":
		s.tables = []consoleTable{adoptedTable("order_outbox", `(event_id, aggregate_type, aggregate_id, event_type, payload, status)
			values ('00000000-0000-4000-8000-%012d', 'order', '%[1]d', 'OrderPlaced', '{}', 'PENDING')`)}
	case "events":
		s.tables = []consoleTable{adoptedTable("outbox_events", "(aggregate_type, aggregate_id, event_type, event_key, payload) values ('order', '%d', 'OrderPlaced', '%[1]d', '{}')")}
	default:
		s.tables = []consoleTable{{
			name: "outbox_events", insert: "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '%d', 'OrderPlaced', '{}')",
			failed: "outbox_exceptions where state = 'FAILED'", unfinished: "outbox_exceptions where state in ('FAILED', 'WAITING', 'PUBLISHING')",
		}, {
			name: "outbox_tasks", tasks: true, insert: "insert into outbox_tasks (task_type, payload) values ('SendMail', '%d')",
			failed: "outbox_tasks where status = 'FAILED'", unfinished: "outbox_tasks where status not in ('DONE', 'DISCARDED')",
		}}
		return fmt.Sprintf("  - {name: shop, %s: {dsn: %q}, retention: {published: 7d, tasks: {done: 7d}}}", s.dialect, s.owner)
	}
	return s.exampleSource(t, example)
}

// newConsoleSystem uses the tables of a directory in examples/adopted, or else Outrider's own.
func newConsoleSystem(t *testing.T, example, dialect string) *consoleSystem {
	t.Helper()
	create := map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL}[dialect]
	s := &consoleSystem{retentionDB: &retentionDB{dialect: dialect, owner: create(t)},
		receiver: &scriptedReceiver{order: map[string]map[string]int{"/events": {}, "/tasks": {}}}}
	s.connect(t, s.owner)
	endpoint := httptest.NewServer(s.receiver)
	t.Cleanup(endpoint.Close)
	text := "listen: off\nadmin: {listen: '127.0.0.1:0'}\nsources:\n" + s.defineTables(t, example) + "\n"
	for _, table := range s.tables {
		if !table.tasks {
			text += fmt.Sprintf("destinations: [{name: hook, to: '%s/events', http: {allow: [127.0.0.1/32]}, from: earliest, retry: {immediate: 0, base: 1h, cap: 1h}}]\n", endpoint.URL)
			continue
		}
		worker := fmt.Sprintf("url: '%s/tasks', http: {allow: [127.0.0.1/32]}, retry_delay: 1h, poll: 100ms", endpoint.URL)
		if example == "own" {
			text += fmt.Sprintf("workers: [{name: mail, types: [SendMail], %s}, {name: reports, types: [Report], %[1]s}]\n", worker)
		} else {
			text += "workers: [{name: classify, " + worker + "}]\n"
		}
	}
	s.file = writeConfig(t, text)
	mustRun(t, "migrate", "up", "-c", s.file)
	for _, table := range s.tables {
		for n := range deliveredRows + failedRows + waitingRows {
			s.exec(t, fmt.Sprintf(table.insert, n))
		}
	}
	if example == "own" {
		s.exec(t, "insert into outbox_task_schedules (name, task_type, cron, zone) values ('nightly', 'Report', '0 3 29 2 *', 'UTC')")
	}
	s.console = startServer(t, "run", "-c", s.file)
	for _, table := range s.tables {
		testkit.Until(t, "the first attempts in "+table.name, func() bool {
			return len(s.rows(t, table, "state:waiting")) == waitingRows && len(s.rows(t, table, "state:published")) == deliveredRows &&
				len(s.rows(t, table, "state:failed")) == failedRows
		})
		s.wantCount(t, table.failed, failedRows)
		s.wantCount(t, table.unfinished, failedRows+waitingRows)
	}
	s.receiver.repair()
	return s
}

// rows returns the rows of a table that match a filter.
func (s *consoleSystem) rows(t *testing.T, table consoleTable, where string) []ops.Event {
	t.Helper()
	status, text := get(t, fmt.Sprintf("%s/api/v1/events?tasks=%t&where=%s", s.console, table.tasks, where))
	var page ops.EventPage
	if err := json.Unmarshal([]byte(text), &page); err != nil || status != http.StatusOK {
		t.Fatal(status, err, text)
	}
	return page.Events
}
