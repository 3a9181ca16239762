package cli

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const copiedMapping = "table: {name: orders, payload: payload, status: {}}"

// copiedTable is an adopted table with 1,001 delivered rows and a further destination.
type copiedTable struct {
	*retentionDB
	copies string // the qualified name of the outbox for its copies
}

func onCopiedTables(t *testing.T, test func(*testing.T, copiedTable)) {
	t.Helper()
	onKinds(t, testkit.Form([]string{"postgres", "mysql"}, []string{"postgres", "mysql", "mariadb"}), func(t *testing.T, kind string) {
		create := map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB}[kind]
		r := &retentionDB{dialect: "postgres", owner: create(t), destinations: "{name: first, log: {}}, {name: further, log: {}, from: earliest}"}
		r.connect(t, r.owner)
		if kind != "postgres" {
			r.dialect = "mysql"
		}
		schema := linkedConfig(t, r.ownerConfig(t, copiedMapping)).Sources[0].CopySource().Copies.Schema
		if kind != "postgres" {
			t.Cleanup(func() { r.exec(t, "drop database if exists "+schema) })
		}
		r.exec(t, `create table orders (id bigint primary key, payload text, status varchar(20))`)
		r.exec(t, `insert into orders with recursive n (i) as (select 0 union all select i + 1 from n where i < 31)
			select 32 * a.i + b.i + 1, '{}', 'PUBLISHED' from n a, n b where 32 * a.i + b.i <= 1000`)
		test(t, copiedTable{r, schema + ".outbox_events"})
	})
}

func linkedConfig(t *testing.T, file string) *config.Config {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := alldrivers.Link(config.Parse(file, text, os.LookupEnv))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// migrateAtStart migrates as service.New and embedded mode do.
func (c copiedTable) migrateAtStart(t *testing.T, mapping string) error {
	t.Helper()
	cfg := linkedConfig(t, c.ownerConfig(t, mapping))
	drivers.SplitDestinations(t.Context(), cfg)
	return drivers.MigrateAll(t.Context(), cfg, drivers.StartupMigration{}, slog.New(slog.DiscardHandler))
}

func (c copiedTable) wantRefusal(t *testing.T, mapping string) {
	t.Helper()
	if err := c.migrateAtStart(t, mapping); !errors.Is(err, capture.ErrCopyTooLarge) || !strings.Contains(outrider.Hint(err), "outrider migrate up") {
		t.Fatalf("got %v with the hint %q, want a refusal", err, outrider.Hint(err))
	}
}

func (c copiedTable) wantStart(t *testing.T, mapping string, copies int) {
	t.Helper()
	if err := c.migrateAtStart(t, mapping); err != nil {
		t.Fatal(err)
	}
	c.wantCount(t, c.copies, copies)
}

func TestStartCopiesAtMostThousandRows(t *testing.T) {
	t.Parallel()
	onCopiedTables(t, func(t *testing.T, c copiedTable) {
		// An open write would make an attempt to lock the table fail with another error.
		writer, err := c.db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer writer.Rollback()
		if _, err := writer.ExecContext(t.Context(), `delete from orders where id = 1`); err != nil {
			t.Fatal(err)
		}
		c.wantRefusal(t, copiedMapping)
		c.wantCount(t, c.copies, 0)
		if err := writer.Commit(); err != nil {
			t.Fatal(err)
		}
		c.wantStart(t, copiedMapping, 1000)

		// After a change of the mapping, only the rows that it newly selects count.
		c.exec(t, `insert into orders select id + 2000, payload, 'PENDING' from orders`)
		c.exec(t, `insert into orders select id + 4000, payload, 'NEW' from orders where id < 2003`)
		c.exec(t, `insert into orders values (9000, '{}', 'PENDING')`)
		c.wantRefusal(t, strings.Replace(copiedMapping, "status: {}", "status: {pending: [PENDING, NEW]}", 1))
		c.wantStart(t, strings.Replace(copiedMapping, "status: {}", "status: {pending: [PENDING, RETRY]}", 1), 2001)
	})
}

func TestStartAfterRefusalAcceptsFromNow(t *testing.T) {
	t.Parallel()
	onCopiedTables(t, func(t *testing.T, c copiedTable) {
		c.wantRefusal(t, copiedMapping)
		c.destinations = strings.Replace(c.destinations, "earliest", "now", 1)
		c.wantStart(t, copiedMapping, 0)
		c.exec(t, `insert into orders values (2000, '{}', 'PENDING')`)
		c.wantCount(t, c.copies, 1)
	})
}

func TestSignalCancelsTheCopyOnTheServer(t *testing.T) {
	t.Parallel()
	onCopiedTables(t, func(t *testing.T, c copiedTable) {
		c.wantRefusal(t, copiedMapping) // it has created the outbox for the copies
		schema, _, _ := strings.Cut(c.copies, ".")
		stall := `create trigger ` + schema + `.stall before insert on ` + c.copies + ` for each row set @stalled = sleep(600)`
		resume := `drop trigger ` + schema + `.stall`
		stalled := `information_schema.processlist where db = '` + schema + `' and state = 'User sleep'`
		if c.dialect == "postgres" {
			stall = `create function stall() returns trigger language plpgsql as 'begin perform pg_sleep(600); return new; end';
				create trigger stall before insert on ` + c.copies + ` for each row execute function stall()`
			resume = `drop function stall cascade`
			stalled = `pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'`
		}
		c.exec(t, stall)
		file := c.ownerConfig(t, copiedMapping)
		for _, signal := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
			p := start(t, "migrate", "up", "-c", file)
			p.wait(t, `copying 1,?001 rows`)
			testkit.Until(t, "the copy has begun", func() bool { return c.count(t, stalled) == 1 })
			p.signal(t, signal)
			if code := p.end(t); code == exitOK || !strings.Contains(p.said(), "canceled on the server") {
				t.Errorf("exit %d:\n%s", code, p.said())
			}
			c.wantCount(t, stalled, 0)
		}
		c.exec(t, `insert into orders values (2000, '{}', 'PENDING')`)
		c.exec(t, resume)
		mustRun(t, "migrate", "up", "-c", file)
		c.wantCount(t, c.copies, 1002)
	})
}
