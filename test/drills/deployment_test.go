package drills

import (
	"database/sql"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/task"
)

const adoptedMapping = `table: {name: shop_outbox, aggregate_type: aggregate_type, aggregate_id: aggregate_id, type: event_type,
    payload: payload, created_at: created_at, claimed_at: claimed_at, zone: UTC, status: {publishing: SENDING, failed: FAILED, discarded: DROPPED}}`

const adoptedColumns = `aggregate_type varchar(50), aggregate_id varchar(50), event_type varchar(50), payload text,
	status varchar(20) not null default 'PENDING'`

var adoptedDialectColumns = map[string]string{
	"postgres": "id bigserial primary key, created_at timestamptz default now(), claimed_at timestamptz",
	"mysql":    "id bigint auto_increment primary key, created_at datetime(6) default (utc_timestamp(6)), claimed_at datetime(6)",
	"sqlite":   "id integer primary key autoincrement, created_at text default (strftime('%Y-%m-%d %H:%M:%f')), claimed_at text",
}

// drill is a deployment with one table and one destination, which is a webhook by default.
type drill struct {
	*terminal
	dialect, kind, table string
	db                   *sql.DB
	receiver             *receiver
	relay                *process
	enqueued             int
	httpWorker           bool // it runs the tasks, instead of a Go worker

	// writeConfig applies changes to these settings.
	dsn, listen, metricsEvery, sampleEvery, destination, retry, retention string
	name, from, worker, grace, operationLease                             string
}

func newDrill(t *testing.T, table string, procedure []string) *drill {
	t.Helper()
	d := &drill{terminal: newTerminal(t, procedure), receiver: newReceiver(t), listen: "off", metricsEvery: "15s",
		sampleEvery: "1s", name: "orders", from: "from: earliest, ", retry: "immediate: 0, max_attempts: 1", operationLease: "1m"}
	d.grace = "10s" // also limits a renewal, whose timeout would become part of the diagnosis
	d.dialect, d.kind, _ = strings.Cut(table, "-")
	if d.httpWorker = d.kind == "workers"; d.httpWorker {
		d.kind = "tasks"
	}
	stream := d.kind == "stream" // MySQL's native table in the stream layout
	if stream {
		d.kind = "native"
	}
	d.destination = d.receiver.destination(0)
	d.createDatabase()
	d.writeConfig()
	d.createTables()
	if stream {
		d.run("outrider migrate up --set positions")
	}
	return d
}

func (d *drill) createDatabase() {
	switch d.dialect {
	case "postgres":
		d.dsn = testdb.Postgres(d.t)
	case "mysql":
		d.dsn = testdb.MySQL(d.t)
	default:
		d.dsn = "sqlite:" + d.path("shop.db")
		d.writeFile("shop.db", "")
	}
	c, err := alldrivers.Link(config.Adhoc(d.dsn, ""))
	d.check(err)
	d.db, _, err = drivers.OpenDB(c.Sources[0])
	d.check(err)
	d.db.SetMaxOpenConns(2)
	d.t.Cleanup(func() { d.db.Close() })
}

func (d *drill) createTables() {
	switch d.kind {
	case "native":
		d.table = "outbox_events"
	case "adopted":
		d.table = "shop_outbox"
		d.exec("create table shop_outbox (%s, %s)", adoptedDialectColumns[d.dialect], adoptedColumns)
		d.exec("create index shop_outbox_status on shop_outbox (status, id)")
	case "tasks":
		d.table, d.flags = "outbox_tasks", " --tasks"
	}
	d.run("outrider migrate up")
	d.run("outrider migrate up --set ops")
}

func (d *drill) writeConfig() {
	source := fmt.Sprintf("%s: {dsn: %q}", d.dialect, d.dsn)
	if d.dialect == "sqlite" {
		source = "sqlite: {path: shop.db}"
	}
	if d.kind == "adopted" {
		source += "\n  " + adoptedMapping
	} else if d.kind == "captured" {
		source += "\n  " + capturedMapping
	}
	if d.retention != "" {
		source += "\n  retention: {busy_percent: 100, max_latency: unlimited, max_replication_lag: unlimited, " + d.retention + "}"
	}
	delivery := fmt.Sprintf("destinations: [{name: %s, %sretry: {%s}, breaker: {cap: 500ms}, %s}]", d.name, d.from, d.retry, d.destination)
	if d.httpWorker {
		delay := "1s"
		if d.retry == longBackoff {
			delay = "1h"
		}
		delivery = fmt.Sprintf("workers: [{name: orders, url: %q, http: {allow: [127.0.0.1/32]}, retry_delay: %s, poll: 100ms, %s}]", d.receiver.url, delay, d.worker)
	}
	d.writeFile("outrider.yaml", patient.YAML(fmt.Sprintf(`
listen: %s
metrics: {database_every: %s, sample_every: %s}
%s
sources:
- name: shop
  operations: {lease_ttl: %s}
  %s
relay: {due_poll: 100ms, soft_timeout: 1s, grace: %s}
`, d.listen, d.metricsEvery, d.sampleEvery, delivery, d.operationLease, source, d.grace)))
}

// startDelivery starts a relay or, for tasks, a worker.
func (d *drill) startDelivery() {
	d.writeConfig()
	if d.kind != "tasks" || d.httpWorker {
		d.relay = d.startExactly("outrider run")
		return
	}
	table, err := d.openTasks()
	d.check(err)
	d.t.Cleanup(func() { table.Close() })
	queue, err := table.Tasks(d.t.Context(), "tasks", time.Minute)
	d.check(err)
	handler := task.Type{Do: d.receiver.handleTask}
	worker, err := task.New(task.Config{Tasks: queue, Poll: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
		Types: map[string]task.Type{placed: handler, shipped: handler}})
	d.check(err)
	var running sync.WaitGroup
	running.Go(func() { worker.Run(d.t.Context()) })
	d.t.Cleanup(running.Wait)
}

func (d *drill) openTasks() (*rowstore.Store, error) {
	switch ctx := d.t.Context(); d.dialect {
	case "postgres":
		return pgstore.OpenTable(ctx, pgstore.Config{DSN: d.dsn}, rowstore.OutboxTasks)
	case "mysql":
		table, err := mystore.OpenTable(ctx, mystore.Config{DSN: d.dsn}, rowstore.OutboxTasks)
		if err != nil {
			return nil, err
		}
		return table.Store, nil
	default:
		return sqlitestore.OpenTable(ctx, sqlitestore.Config{Path: d.path("shop.db")}, rowstore.OutboxTasks)
	}
}

func (d *drill) exec(format string, args ...any) {
	d.t.Helper()
	_, err := d.db.Exec(fmt.Sprintf(format, args...))
	d.check(err)
}

func (d *drill) wantRows(condition string, want int) {
	d.t.Helper()
	var got int
	d.check(d.db.QueryRow("select count(*) from " + d.table + " where " + condition).Scan(&got))
	if got != want {
		d.t.Fatalf("%d rows where %s, want %d", got, condition, want)
	}
}

// Event types.
const (
	placed  = "OrderPlaced"
	shipped = "OrderShipped"
)

// enqueue adds an event or task for each key. Payloads count from 1, like row IDs.
func (d *drill) enqueue(eventType string, keys ...string) {
	d.t.Helper()
	_, err := d.db.Exec(d.insertStatement(eventType, keys...))
	d.check(err)
}

func (d *drill) insertStatement(eventType string, keys ...string) string {
	columns, row := "aggregate_type, aggregate_id, event_type, payload", "('order', '%s', '%s', '%d')"
	if d.kind == "tasks" {
		columns, row = "task_type, payload", "('%[2]s', '%[3]d')"
	}
	var rows []string
	for _, key := range keys {
		d.enqueued++
		rows = append(rows, fmt.Sprintf(row, key, eventType, d.enqueued))
	}
	return fmt.Sprintf("insert into %s (%s) values %s", d.table, columns, strings.Join(rows, ", "))
}

// query runs a read-only command in this process, which is cheap enough for polling.
func (d *drill) query(command string) (output string, ok bool) {
	var out strings.Builder
	args := append(strings.Fields(command+d.flags), "-c", d.path("outrider.yaml"))
	code := cli.Run(d.t.Context(), args, strings.NewReader(""), &out, &out)
	return out.String(), code == 0
}

func (d *drill) awaitOutput(command, pattern string) {
	d.t.Helper()
	d.awaitMatches(command, pattern, func(n int) bool { return n > 0 })
}

// awaitLanes waits until the last relay that was started holds all lanes. It runs no command while the relay starts.
func (d *drill) awaitLanes() {
	d.t.Helper()
	testkit.Until(d.t, "the relay to start", func() bool { return strings.Contains(d.relay.output(), "relaying") })
	d.awaitOutput("status", "64 of 64")
}

// awaitState is awaitListed for a longer wait. It polls on open connections first, which is much cheaper than a command.
func (d *drill) awaitState(state string, want int) {
	d.t.Helper()
	if d.kind != "tasks" {
		c, err := alldrivers.Link(config.Load(d.path("outrider.yaml")))
		d.check(err)
		service, err := drivers.OpenService(d.t.Context(), c, c.Sources[0], slog.New(slog.DiscardHandler))
		d.check(err)
		defer service.Close()
		testkit.Eventually(d.t, func() error {
			page, err := service.Events(d.t.Context(), ops.EventsRequest{Where: "state:" + state, Limit: 1000})
			if err == nil && len(page.Events) != want {
				return fmt.Errorf("want %d %s events, got %+v", want, state, page.Events)
			}
			return err
		})
	}
	d.awaitListed(state, want)
}

func (d *drill) awaitListed(state string, want int) {
	d.t.Helper()
	d.awaitMatches("list -o json --limit 1000 --state "+state, `"row":`, func(n int) bool { return n == want })
}

func (d *drill) awaitMatches(command, pattern string, accept func(matches int) bool) {
	d.t.Helper()
	expression := regexp.MustCompile(pattern)
	testkit.Eventually(d.t, func() error {
		if output, ok := d.query(command); !ok || !accept(len(expression.FindAllString(output, -1))) {
			return fmt.Errorf("%s lacks the expected matches of %s:\n%s", command, pattern, output)
		}
		return nil
	})
}
