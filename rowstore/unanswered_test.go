package rowstore_test

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// refusal requires that a relay ends without sending anything, and returns the first group of a pattern in its error.
func (db *database) refusal(t *testing.T, table rowstore.Table, pattern string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	receiver := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		cancel()
		return sink.Result{}
	}})
	r, err := relay.New(patient.Relay(relay.Config{Store: db.openAsGiven(t, table), Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{{Name: "main", Sink: receiver}}}))
	noError(t, err)
	err = r.Run(ctx)
	found := regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(err))
	if ctx.Err() != nil || found == nil {
		t.Fatalf("the relay sent events: %v; it ended with %v, want %s", ctx.Err() != nil, err, pattern)
	}
	return found[len(found)-1]
}

// deliver runs a relay until some rows are PUBLISHED, and returns the payloads in the order of their arrival.
func (db *database) deliver(t *testing.T, table rowstore.Table, rows int) (payloads []string) {
	t.Helper()
	receiver := memsink.New(memsink.Config{})
	stop := relays(t, db.openAsGiven(t, table), receiver)
	db.until(t, "the rows are sent", fmt.Sprintf(`select count(*) >= %d from %s where status = 'PUBLISHED'`, rows, table.Name))
	stop()
	for _, m := range receiver.Messages() {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

func expectAscending(t *testing.T, payloads []string, n int) {
	t.Helper()
	if len(payloads) != n || !slices.IsSorted(payloads) {
		t.Errorf("received %v, want %d in ascending order", payloads, n)
	}
}

const keyedColumns = `, ref varchar(10) default 'k', payload varchar(10), status varchar(20) default 'PENDING')`

func keyedTable(order ...string) rowstore.Table {
	return rowstore.Table{Name: "keyed", AggregateID: "ref", Payload: "payload", Order: order, Status: &rowstore.Status{}}
}

func TestTextIDsAreSentInByteOrder(t *testing.T) {
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, `create table keyed (id `+db.byDialect(`text collate "en-x-icu"`, `varchar(27)`, `text collate nocase`)+` primary key, batch int default 1`+keyedColumns)
		for i, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" {
			db.exec(t, fmt.Sprintf(`insert into keyed (id, payload) values ('%c%02d', '%02[2]d')`, c, i))
		}
		several := keyedTable("id")
		several.AlsoPending = []string{"RETRY"}
		for _, table := range []rowstore.Table{keyedTable("id"), keyedTable("batch", "id"), several} {
			db.exec(t, `update keyed set status = 'PENDING'`)
			expectAscending(t, db.deliver(t, table, 52), 52)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestKeyedTableRequiresOrder(t *testing.T) {
	onEach(t, `create table keyed (id varchar(36) primary key, created bigint default 1`+keyedColumns, func(t *testing.T, db *database) {
		db.exec(t, `insert into keyed (id, payload) values ('a', '1')`)
		table := keyedTable()
		db.refusal(t, table, `order: is required.*order: \[id\]`)
		table.CreatedAt, table.Order = "created", []string{"created"}
		db.refusal(t, table, `order: \[created, id\]`)
		table.Order, table.Unordered = nil, true
		expectAscending(t, db.deliver(t, table, 1), 1)
	})
}

func TestTransactionTimeIsNoOrder(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	db.exec(t, `create table keyed (id uuid primary key default gen_random_uuid(), created_at timestamp default (now() at time zone 'UTC')`+keyedColumns)
	db.exec(t, `insert into keyed (payload) values ('00')`)
	db.exec(t, db.refusal(t, keyedTable("created_at"), `run: (.*); or accept the ties with order: \[created_at, id\]`))
	db.exec(t, `do $$ begin for i in 10..39 loop insert into keyed (payload) values (i); end loop; end $$`)
	expectAscending(t, db.deliver(t, keyedTable("created_at"), 31), 31)
}

func TestDecidingTimesRequireZoneAndUnit(t *testing.T) {
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, `create table keyed (id integer primary key, seconds bigint, wall `+db.byDialect("timestamp", "datetime", "text")+keyedColumns)
		for i, due := range []time.Time{time.Now().Add(-time.Hour), time.Now().Add(2 * time.Hour)} {
			db.exec(t, fmt.Sprintf(`insert into keyed (id, payload, seconds, wall) values (%d, '%[1]d', %d, '%s')`,
				i, due.Unix(), due.In(time.FixedZone("", -8*3600)).Format(time.DateTime)))
		}
		for column, key := range map[string]string{"wall": "zone", "seconds": "unit"} {
			db.exec(t, `update keyed set status = 'PENDING'`)
			table := keyedTable()
			table.AvailableAt = column
			db.refusal(t, table, key+`: is required.*add to the mapping: `+key)
			table.Zone, table.Unit = "-08:00", "s"
			if got := db.deliver(t, table, 1); !slices.Equal(got, []string{"0"}) {
				t.Errorf("with %s, received %v, want only the due row", key, got)
			}
		}

		db.exec(t, `update keyed set status = 'PENDING'`)
		table := keyedTable()
		table.CreatedAt = "seconds" // it decides nothing until there is a minimum age, or retention
		expectAscending(t, db.deliver(t, table, 2), 2)
		if _, err := db.openAsGiven(t, table).(store.SQLStore).Segments(t.Context(), afterWeek); !strings.Contains(fmt.Sprint(err), "unit: is required") {
			t.Errorf("retention returned %v", err)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestLibraryTableRequiresWhere(t *testing.T) {
	const ddl = `create table event_publication (id integer primary key, listener_id varchar(200), event_type text, serialized_event text,
		publication_date bigint, completion_date bigint, status varchar(20) default 'PENDING')`
	onEach(t, ddl, func(t *testing.T, db *database) {
		db.exec(t, `insert into event_publication (id, listener_id, serialized_event) values (1, 'Mails.on', 'own'), (2, 'x.DelegatingEventExternalizer.externalize()', 'broker')`)
		table := rowstore.Table{Name: "event_publication", Payload: "serialized_event", Status: &rowstore.Status{}}
		var err error
		table.Where, err = strconv.Unquote(db.refusal(t, table, `add to the mapping: where: (".*")`))
		noError(t, err)
		if got := db.deliver(t, table, 1); !slices.Equal(got, []string{"broker"}) {
			t.Errorf("received %v", got)
		}
		db.expectColumn(t, `select status from event_publication order by id`, "PENDING PUBLISHED")
	}, "Postgres", "MySQL", "SQLite")
}

func TestTableMustBeDurable(t *testing.T) {
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		db.exec(t, `create table keyed (id integer primary key`+keyedColumns)
		db.exec(t, `alter table keyed `+db.byDialect("set unlogged", "engine = MyISAM", ""))
		db.exec(t, `insert into keyed (id, payload) values (1, '1')`)
		db.exec(t, db.refusal(t, keyedTable(), `run: (alter table .*)`))
		expectAscending(t, db.deliver(t, keyedTable(), 1), 1)
	}, "Postgres", "MySQL")
}

// sharedTable fills the table kept with three expired rows, of which the mapping selects the first.
func (db *database) sharedTable(t *testing.T) rowstore.Table {
	t.Helper()
	db.migrateOps(t)
	db.exec(t, `insert into kept (id, payload) values (1, 'shop'), (2, 'billing'), (3, null)`)
	table := keptTable()
	table.Where = "id < 2"
	return table
}

func TestRetentionFailsForRowsOutsideWhere(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		c := db.newCleaner(t, db.sharedTable(t), nil)
		for _, dry := range []bool{true, false} {
			run, err := c.RunOnce(t.Context(), ops.RunOptions{DryRun: dry})
			if text := fmt.Sprint(err); !strings.Contains(text, "kept 2 outside where") || !strings.Contains(text, "outside_where: keep") || run.Deleted != 1 {
				t.Errorf("the run deleted %d rows and ended with %v", run.Deleted, err)
			}
		}
		db.expectColumn(t, `select id from kept order by id`, "2 3")
	}, "Postgres", "MySQL", "SQLite")
}

func TestDiscardDoesNotWritePublishedUnasked(t *testing.T) {
	onEach(t, `create table keyed (id integer primary key`+keyedColumns, func(t *testing.T, db *database) {
		db.exec(t, `insert into keyed (id, status) values (1, 'FAILED')`)
		table := keyedTable()
		table.Status.Failed = "FAILED"
		s := db.openAsGiven(t, table)
		newLeaseOwner(t, s)
		if _, err := s.(store.Operator).Skip(t.Context(), store.Target{ID: "1"}); !strings.Contains(outrider.Hint(err), "status.discarded") {
			t.Fatalf("skip returned %v", err)
		}
		db.expectColumn(t, `select status from keyed`, "FAILED")
	})
}

func TestProductionGuideHasThePrintedStatement(t *testing.T) {
	t.Parallel()
	db := onNewPostgres(t)
	testdb.Script(t, db.DB, "../examples/adopted/events/postgres.sql")
	db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload) values ('order', '1', 'Placed', '1', '{}')`)
	table := eventsIn("UTC")
	table.Order = []string{"created_at"}
	printed := db.refusal(t, table, `run: (.*); or`)
	if shown := doctest.SQL(t, "docs/guides/production.md", "clock-default"); !strings.HasPrefix(shown, printed) {
		t.Fatalf("the guide has %s, and the error has %s", shown, printed)
	}
	db.exec(t, printed)
	expectAscending(t, db.deliver(t, table, 1), 1)
}

func TestCollationWarningHasAWorkingIndex(t *testing.T) {
	t.Parallel()
	db := onNewPostgres(t)
	db.exec(t, `create table keyed (id varchar(27) collate "en-x-icu" primary key`+keyedColumns)
	db.exec(t, `insert into keyed (id) select md5(i::text)::varchar(27) from generate_series(1, 6000) i; analyze keyed`)
	advice := func() string {
		d, err := db.openAsGiven(t, keyedTable("id")).(*rowstore.Store).Diagnose(t.Context())
		noError(t, err)
		return regexp.MustCompile(`create index concurrently .*"C"\)\)`).FindString(fmt.Sprint(d))
	}
	db.exec(t, advice())
	plan := db.text(t, `explain (format json) select id from keyed where status = 'PENDING' order by id::text collate "C" limit 10`)
	if again := advice(); again != "" || !strings.Contains(plan, "keyed_bytes_idx") {
		t.Errorf("after the fix, the advice is %q and the plan is %s", again, plan)
	}
}
