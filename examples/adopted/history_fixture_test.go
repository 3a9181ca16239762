package adopted_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// system is an example's table, with the columns and values of a row. These can use the row's
// number i, its status s and its time t.
type system struct{ folder, kind, table, finished, columns, values string }

const orderColumns = "id, event_id, aggregate_type, aggregate_id, event_type, payload, status, created_at, published_at"

var (
	shopEvents = system{"events", "postgres", "outbox_events", "PUBLISHED", "id, aggregate_type, aggregate_id, event_key, event_type, payload, status, created_at, published_at",
		"md5(i::text)::uuid, 'order', i / 3, i / 3, 'OrderCreated', '{}', s, t, case when s = 'PUBLISHED' then t end"}
	postgresOrders = system{"orders", "postgres", "order_outbox", "PUBLISHED", orderColumns,
		"i, md5(i::text)::uuid, 'order', i / 3, 'OrderPlaced', '{}', s, t, case when s = 'PUBLISHED' then t end"}
	mysqlOrders = system{"orders", "mysql", "order_outbox", "PUBLISHED", orderColumns,
		"i, uuid(), 'order', i div 3, 'OrderPlaced', '{}', s, t, case when s = 'PUBLISHED' then t end"}
	websiteTasks = system{"websites", "mysql", "website_category_classification_outbox", "COMPLETED", "id, website_id, status, attempt_count, attempted_at, created_at, version",
		"unhex(md5(i)), unhex(md5(i)), s, s <> 'PENDING', case when s <> 'PENDING' then t end, t, 0"}
)

// history is an example whose server counts the rows that Outrider reads.
type history struct {
	*example
	system
	user string // of Outrider, on MySQL
}

func newHistory(t *testing.T, s system) *history {
	t.Helper()
	h := &history{example: &example{t: t, mysql: s.kind == "mysql"}, system: s}
	create, open := testdb.Postgres, func(dsn string) (*sql.DB, error) { return sql.Open("pgx", dsn) }
	if h.mysql {
		create, open = testdb.MySQL, mystore.OpenDB
	}
	address, err := url.Parse(create(t))
	h.check(err)
	h.DB, err = open(address.String())
	h.check(err)
	t.Cleanup(func() { _ = h.Close() })
	h.SetMaxIdleConns(0) // PostgreSQL publishes the counts of a session when it ends
	testdb.Script(t, h.DB, s.folder+"/"+s.kind+".sql")
	if h.mysql {
		h.user = "history_" + outrider.NewID()[24:]
		h.exec("create user " + h.user)
		t.Cleanup(func() { _, _ = h.ExecContext(context.Background(), "drop user "+h.user) })
		h.exec("grant all on " + address.Path[1:] + ".* to " + h.user)
		address.User = url.User(h.user)
	}
	h.configure(s.folder, "postgres:", s.kind+":", "{env: OUTRIDER_DB}", strconv.Quote(address.String()), "${KAFKA_BROKER:-127.0.0.1:9092}", testdb.Kafka(t),
		"${ARCHIVE_DIR:-/var/lib/outrider/archive}", t.TempDir(), "{env: WEBHOOK_SECRET}", "whsec_"+strings.Repeat("A", 32),
		"${TASK_URL:-http://127.0.0.1:8080/outrider/tasks}", fmt.Sprint("http://127.0.0.1:", testdb.AssignedPort(t)))
	h.command("migrate", "up")
	return h
}

func (h *history) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// advisedIndex returns the statement of the production guide.
func advisedIndex(t *testing.T) string {
	t.Helper()
	return strings.TrimRight(doctest.SQL(t, "docs/guides/production.md", "status-index"), ";\n")
}

// add inserts the rows with the numbers from first to last. status and age, in seconds, are SQL.
func (h *history) add(first, last int, status, age string) {
	h.t.Helper()
	if h.mysql {
		h.exec(fmt.Sprintf(`insert into %s (%s) with recursive n (i) as (select 0 union all select i + 1 from n where i < 499)
			select %s from (select i, %s as s, now(6) - interval (%s) second as t from (select %d + 500 * a.i + b.i as i from n a, n b) numbers where i <= %d) x order by i`,
			h.table, h.columns, h.values, status, age, first, last))
		h.exec("analyze table " + h.table)
		return
	}
	h.exec(fmt.Sprintf(`insert into %s (%s) overriding system value
		select %s from (select i, %s as s, now() - interval '1 s' * (%s) as t from generate_series(%d, %d) i) x`, h.table, h.columns, h.values, status, age, first, last))
	h.exec("analyze " + h.table)
}

// addRecords gives the published rows as many delivery records as a relay writes at a low rate: one for each.
// For a UUID, the hash differs from the relay's, so only the size of the table is realistic.
func (h *history) addRecords() {
	h.t.Helper()
	position, row, analyze := "id", "''", "analyze "
	if h.system == shopEvents {
		position, row = "hashtextextended(id::text, 0)", "id::text"
	}
	if h.mysql {
		analyze += "table "
	}
	h.exec("truncate table outbox_row_deliveries")
	h.exec(fmt.Sprintf(`insert into outbox_row_deliveries (source, first_id, nonce, last_id, row_id, destination, marks, created_from, created_to, relay, settled_at)
		select '%[1]s', %[2]s, 1, %[2]s, %[3]s, '', 'c', 0, 9e15, 'test', 1 from %[1]s where status = 'PUBLISHED' order by 2`, h.table, position, row))
	h.exec(analyze + "outbox_row_deliveries")
}

func (h *history) number(query string) (n int) {
	h.t.Helper()
	h.check(h.QueryRowContext(h.t.Context(), query).Scan(&n))
	return n
}

// rowsRead returns the number of rows and index entries that the server reads for some work.
func (h *history) rowsRead(work func()) int {
	h.t.Helper()
	total := func() int {
		if h.mysql {
			return h.number(`select coalesce(sum(sum_rows_examined), 0) from performance_schema.events_statements_summary_by_user_by_event_name where user = '` + h.user + `'`)
		}
		testkit.Until(h.t, "all sessions have ended", func() bool {
			return h.number(`select count(*) from pg_stat_activity where datname = current_database() and backend_type = 'client backend'`) == 1
		})
		return h.number(`select (select sum(seq_tup_read) from pg_stat_user_tables) + (select sum(idx_tup_read) from pg_stat_user_indexes)`)
	}
	before := total()
	work()
	return total() - before
}

// output runs a command, and requires its output to have a text. Findings can give it any exit code.
func (h *history) output(want string, args ...string) string {
	h.t.Helper()
	var stdout, stderr strings.Builder
	cli.Run(h.t.Context(), append(args, "-c", h.config), strings.NewReader(""), &stdout, &stderr)
	all := stdout.String() + stderr.String()
	if !strings.Contains(all, want) {
		h.t.Errorf("%v does not print %q:\n%s", args, want, all)
	}
	return all
}

// page starts a console, and returns one of its pages.
func (h *history) page(path string) (body string) {
	h.t.Helper()
	address := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(h.t))
	ctx, stop := context.WithCancel(h.t.Context())
	ended := make(chan int)
	go func() {
		ended <- cli.Run(ctx, []string{"console", "-c", h.config, "--listen", address}, strings.NewReader(""), io.Discard, io.Discard)
	}()
	defer func() {
		stop()
		<-ended
	}()
	testkit.Eventually(h.t, func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		h.check(err)
		response, err := private.Transport{Actor: "test"}.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		body = string(text)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s: %s", path, response.Status, body)
		}
		return err
	})
	return body
}

// rowStore has the methods that a relay process calls periodically.
type rowStore interface {
	store.SQLStore
	store.RowStore
	store.Maintainer
}

func (h *history) withStore(use func(rowStore)) {
	h.t.Helper()
	c, err := alldrivers.Link(config.Load(h.config))
	h.check(err)
	s, err := drivers.OpenStore(h.t.Context(), c.Sources[0], slog.New(slog.DiscardHandler))
	h.check(err)
	defer func() { h.check(s.Close()) }()
	rows, ok := s.(rowStore)
	if !ok {
		h.t.Fatalf("%T is no row store", s)
	}
	use(rows)
}
