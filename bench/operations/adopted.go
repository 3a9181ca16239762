package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// system is one of the applications in examples/adopted.
type system struct {
	folder, table   string
	finished        string // the status of its history
	columns, values string // of an INSERT; see adopted.insert
}

var (
	systemA = system{"websites", "website_category_classification_outbox", "COMPLETED",
		"id, website_id, status, attempt_count, attempted_at, created_at, version", "random_bytes(16), uuid_to_bin(uuid(), 1), {status}, 1, {time}, {time}, 1"}
	systemB = system{"orders", "order_outbox", "PUBLISHED", "event_id, " + eventColumns, "{uuid}, " + eventValues}
	systemC = system{"events", "outbox_events", "PUBLISHED", "event_key, " + eventColumns, "{key}, " + eventValues}
)

const (
	eventColumns = "aggregate_type, aggregate_id, event_type, payload, status, created_at, published_at"
	eventValues  = "'order', {key}, 'OrderPlaced', {payload}, {status}, {time}, case when {status} = 'PUBLISHED' then {time} end"

	advisedIndex = "create index if not exists advised on outbox_events (status, created_at, id)"
	threePerKey  = "floor(i / 3)"
	failedRows   = 50
	// historyAge is below system C's retention period.
	historyAge = 13 * 24 * time.Hour
)

// adopted is a system's database, which the outrider binary serves with the example's configuration.
type adopted struct {
	*database
	system
	program, config, dir string
	peak                 float64 // the most megabytes that a relay has used, or 0 if that is unknown
}

// onSystem returns a scenario that measures a system's table on some servers.
func onSystem(s system, measure func(*bench, context.Context, *adopted) error, servers ...string) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) error {
		if !slices.Contains(servers, b.engine.name) {
			fmt.Fprintln(b.out, "not measured on this server")
			return nil
		}
		a, err := b.adopt(ctx, s, b.finished)
		if err != nil {
			return err
		}
		return measure(b, ctx, a)
	}
}

// adopt returns a system's table with some finished rows, failedRows, and no pending row.
func (b *bench) adopt(ctx context.Context, s system, finished int) (*adopted, error) {
	config, configErr := os.ReadFile(filepath.Join(b.examples, s.folder, "outrider.yaml"))
	schema, schemaErr := os.ReadFile(filepath.Join(b.examples, s.folder, b.engine.name+".sql"))
	if err := errors.Join(configErr, schemaErr); err != nil {
		return nil, err
	}
	a := &adopted{system: s, program: b.program, dir: b.dir}
	a.config = "listen: 'off'\n" + withoutKeys(strings.Replace(string(config), "postgres:", b.engine.name+":", 1), "listen", "admin", "      blackouts")
	d, err := b.openWith(ctx, s.folder, finished, (*database).connectPool, func(d *database, ctx context.Context) error {
		a.database = d
		statements := strings.Split(strings.TrimSpace(string(schema)), ";\n")
		statements = append(statements, a.load(finished), a.insert(failedRows, "FAILED", "-i", time.Hour, 0))
		if err := execAll(ctx, d.db, statements...); err != nil {
			return err
		}
		return a.command(ctx, "migrate up")
	})
	if err != nil {
		return nil, err
	}
	a.database = d
	return a, a.change(ctx, "delete from "+s.table+" where status = 'PENDING'", "delete from outbox_row_exceptions")
}

// withoutKeys removes blocks from YAML. Each key is given with its indentation.
func withoutKeys(config string, keys ...string) string {
	for _, key := range keys {
		indent := strings.Repeat(" ", strings.Count(key, " "))
		config = regexp.MustCompile(`(?m)^`+key+`:.*\n(`+indent+` .*\n)*`).ReplaceAllString(config, "")
	}
	return config
}

// insert returns a statement that adds n rows with evenly spread ages. key is SQL, in which i is the row's number.
func (a *adopted) insert(n int, status, key string, oldest, newest time.Duration) string {
	age := fmt.Sprintf("(%d - i * %d)", oldest.Microseconds(), (oldest-newest).Microseconds()/int64(max(n, 1)))
	query, uuid, at := "select "+a.values+" from generate_series(1, {n}::bigint) i", "gen_random_uuid()", "now() - interval '1 microsecond' * "+age
	if a.engine.dialect == outrider.MySQL {
		query = "with recursive c (i) as (select 1 union all select i + 1 from c where i < {n}) " +
			"select /*+ set_var(cte_max_recursion_depth = 1000000000) */ " + a.values + " from c where i <= {n}"
		uuid, at = "uuid()", "now(6) - interval "+age+" microsecond"
	}
	return "insert into " + a.table + " (" + a.columns + ") " + strings.NewReplacer("{n}", strconv.Itoa(n), "{status}", "'"+status+"'",
		"{key}", key, "{uuid}", uuid, "{time}", at, "{payload}", "'"+string(payload)+"'").Replace(query)
}

// load returns SQL that inserts the history. PostgreSQL builds an index of random values much faster afterward.
func (a *adopted) load(n int) string {
	insert := a.insert(n, a.finished, threePerKey, historyAge, 0)
	if a.engine.dialect != outrider.Postgres {
		return insert
	}
	name, definition := "order_outbox_event_id_key", "unique (event_id)"
	if a.system == systemC {
		name, definition = "outbox_events_pkey", "primary key (id)"
	}
	return fmt.Sprintf("alter table %[1]s drop constraint %[2]s; %[3]s; alter table %[1]s add %[4]s", a.table, name, insert, definition)
}

// change runs statements, and updates the table's statistics.
func (a *adopted) change(ctx context.Context, statements ...string) error {
	analyze := "vacuum analyze "
	if a.engine.dialect == outrider.MySQL {
		analyze = "analyze table "
	}
	return execAll(ctx, a.db, append(statements, analyze+a.table)...)
}

// command runs the binary until it exits or ctx ends.
func (a *adopted) command(ctx context.Context, args string) error {
	file := filepath.Join(a.dir, "outrider.yaml")
	if err := os.WriteFile(file, []byte(a.config), 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, a.program, append(strings.Fields(args), "-c", file)...)
	cmd.Env = []string{"OUTRIDER_DB=" + a.dsn.String(), "KAFKA_BROKER=" + os.Getenv(testdb.EnvKafka), "ARCHIVE_DIR=" + a.dir,
		"WEBHOOK_SECRET=whsec_" + strings.Repeat("A", 32), "OUTRIDER_ACTOR=bench"}
	cmd.Cancel = func() error {
		peak, _ := peakMegabytes(cmd.Process.Pid)
		a.peak = max(a.peak, peak)
		return cmd.Process.Signal(os.Interrupt)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("outrider %s: %w: %s", args, err, out)
	}
	return nil
}

func (a *adopted) relay(ctx context.Context) error { return a.command(ctx, "run") }

// until waits for a query to return true.
func (a *adopted) until(ctx context.Context, query string) error {
	return waitFor(ctx, func() (holds bool, err error) {
		err = a.db.QueryRowContext(ctx, query).Scan(&holds)
		return holds, err
	})
}

// rowsRead returns how many rows and index entries of the table PostgreSQL reads during work.
func (a *adopted) rowsRead(ctx context.Context, work func() error) (float64, error) {
	a.db.SetMaxIdleConns(0) // a session reports its reads when it ends
	defer a.db.SetMaxIdleConns(writers)
	count := func(n *float64) error {
		return errors.Join(a.until(ctx, "select count(*) = 1 from pg_stat_activity where datname = current_database() and backend_type = 'client backend'"),
			a.db.QueryRowContext(ctx, `select seq_tup_read + (select sum(idx_tup_read) from pg_stat_user_indexes i where i.relid = t.relid)
				from pg_stat_user_tables t where relname = $1`, a.table).Scan(n))
	}
	var before, after float64
	err := errors.Join(count(&before), work(), count(&after))
	return after - before, err
}
