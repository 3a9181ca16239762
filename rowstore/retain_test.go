package rowstore_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const (
	keptDDL = `create table kept (id bigint primary key, status varchar(20) default 'PUBLISHED', payload text, hold integer,
		created bigint default 1000000000000, sent bigint)`
	retentionWeek = 7 * 24 * time.Hour
)

var (
	afterWeek      = store.SegmentParams{Periods: store.Periods{Published: retentionWeek, Discarded: retentionWeek}}
	eraseAfterWeek = store.SegmentParams{Periods: afterWeek.Periods, Payloads: true}
)

func keptTable() rowstore.Table {
	return rowstore.Table{Name: "kept", Payload: "payload", CreatedAt: "created", PublishedAt: "sent", Unit: "ms", Except: []string{"hold"},
		Status: &rowstore.Status{Publishing: "OUT", Failed: "FAILED", Discarded: "DISCARDED"}, IgnoreStatus: []string{"CANCELLED"}}
}

// cleaner drives retention as the daemon does.
type cleaner struct {
	store.SQLStore
	t      *testing.T
	needed int64 // in the last pass
}

func (db *database) cleaner(t *testing.T, table rowstore.Table) *cleaner {
	t.Helper()
	if db.dialect != outrider.Postgres {
		return &cleaner{SQLStore: db.open(t, table).(store.SQLStore), t: t}
	}
	s, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn, Inspect: true, MaxConns: 2}, db.answered(t, table))
	noError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return &cleaner{SQLStore: s, t: t}
}

func (c *cleaner) pass(p store.SegmentParams, f func(store.Segment)) {
	c.t.Helper()
	for c.needed = 0; ; {
		page, err := c.Segments(c.t.Context(), p)
		noError(c.t, err)
		c.needed += page.Needed
		for _, s := range page.Segments {
			f(s)
		}
		if p.After = page.Next; p.After == "" {
			return
		}
	}
}

// only returns the single expired segment.
func (c *cleaner) only() store.Segment {
	c.t.Helper()
	var all []store.Segment
	c.pass(afterWeek, func(s store.Segment) { all = append(all, s) })
	if len(all) != 1 {
		c.t.Fatalf("segments are %v, want one", all)
	}
	return all[0]
}

// run reads and removes all expired events, and checks their number.
func (c *cleaner) run(p store.SegmentParams, want int) (events []store.Retained) {
	c.t.Helper()
	remove := c.Drop
	if p.Payloads {
		remove = c.ErasePayloads
	}
	c.pass(p, func(s store.Segment) {
		noError(c.t, c.ReadSegment(c.t.Context(), s, func(r store.Retained) error { events = append(events, r); return nil }))
		noError(c.t, remove(c.t.Context(), s, nil))
	})
	if len(events) != want {
		c.t.Fatalf("removed %d events, want %d", len(events), want)
	}
	return events
}

func (c *cleaner) expectChanged(s store.Segment) {
	c.t.Helper()
	if err := c.Drop(c.t.Context(), s, nil); !errors.Is(err, store.ErrSegmentChanged) {
		c.t.Fatalf("drop returned %v, want ErrSegmentChanged", err)
	}
}

func (c *cleaner) expectRefusal(p store.SegmentParams, naming string) {
	c.t.Helper()
	if _, err := c.Segments(c.t.Context(), p); err == nil || !strings.Contains(err.Error(), naming) || outrider.Hint(err) == "" {
		c.t.Fatalf("got %v, want an error with a hint that names %s", err, naming)
	}
}

// expectColumn compares the result of a query with a list separated by spaces.
func (db *database) expectColumn(t *testing.T, query, want string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	noError(t, err)
	var got []string
	for rows.Next() {
		got = append(got, "")
		noError(t, rows.Scan(&got[len(got)-1]))
	}
	noError(t, rows.Err())
	if strings.Join(got, " ") != want {
		t.Fatalf("%s: got %v, want %s", query, got, want)
	}
}

func (db *database) byDialect(postgres, mysql, sqlite string) string {
	return map[outrider.Dialect]string{outrider.Postgres: postgres, outrider.MySQL: mysql, outrider.SQLite: sqlite}[db.dialect]
}

func TestRetentionKeepsUnfinishedAndRecentRows(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into kept (id, status) values (1, 'PENDING')`)
		o := newLeaseOwner(t, db.open(t, keptTable()))
		noError(t, o.Commit(t.Context(), o.settlement(o.start(), store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid"})))
		db.exec(t, `update kept set status = 'PUBLISHED'`) // it is still FAILED in the delivery state
		db.exec(t, `insert into kept (id, status) values (2, 'PENDING'), (3, 'OUT'), (4, 'FAILED'), (5, 'RETRY'), (6, 'CANCELLED'), (7, null),
			(20, 'PUBLISHED'), (21, 'DISCARDED')`)
		db.exec(t, `insert into kept (id, hold) values (8, 1)`)
		// Recently sent, a placeholder, seconds instead of milliseconds, and no time.
		db.exec(t, fmt.Sprintf(`insert into kept (id, created, sent) values (9, 1000000000000, %[1]d), (10, %[1]d, 0), (11, %[2]d, %[2]d), (12, null, null)`,
			time.Now().UnixMilli(), time.Now().Unix()))
		db.exec(t, `update kept set payload = 'x'`)
		c := db.cleaner(t, keptTable())
		c.run(eraseAfterWeek, 2)
		if c.run(afterWeek, 2); c.needed != 8 {
			t.Errorf("%d rows are needed, want 8", c.needed)
		}
		db.expectColumn(t, `select id from kept where payload = 'x' order by id`, "1 2 3 4 5 6 7 8 9 10 11 12")

		db.cleaner(t, rowstore.Table{Name: "kept", CreatedAt: "created", Delivered: "delete"}).run(afterWeek, 0)
		db.cleaner(t, rowstore.Table{Name: "kept", Status: &rowstore.Status{}}).expectRefusal(afterWeek, "published_at")
		db.exec(t, `update kept set sent = created where id = 2`)
		db.cleaner(t, rowstore.Table{Name: "kept", CreatedAt: "created", PublishedAt: "sent"}).run(afterWeek, 1)
		leftovers := keptTable()
		leftovers.Delivered = "delete"
		db.exec(t, `insert into kept (id) values (22)`)
		db.cleaner(t, leftovers).run(afterWeek, 1)
	})
}

func TestRetentionRechecksAndDoesNotWaitForWriters(t *testing.T) {
	onEach(t, strings.Replace(keptDDL, "primary key", "unique", 1), func(t *testing.T, db *database) {
		db.exec(t, `insert into kept (id) values (1), (3), (5), (7), (9)`)
		c := db.cleaner(t, keptTable())
		for _, change := range []string{`status = 'PENDING' where id = 1`, `created = created + 1 where id = 3`} {
			s := c.only()
			db.exec(t, `update kept set `+change)
			c.expectChanged(s)
		}
		if db.dialect == outrider.SQLite {
			return
		}
		open := func(statement string) func() error {
			tx, err := db.BeginTx(t.Context(), nil)
			noError(t, err)
			_, err = tx.Exec(statement)
			noError(t, err)
			return tx.Rollback
		}
		rollback := open(`update kept set status = 'PENDING' where id = 3`)
		c.expectChanged(c.only())
		noError(t, rollback())
		rollback = open(`insert into kept (id) values (4)`)
		noError(t, c.Drop(t.Context(), c.only(), func(context.Context, outrider.Execer) error {
			db.exec(t, `insert into kept (id) values (2), (6), (10)`) // would wait for a gap lock
			return nil
		}))
		noError(t, rollback())
		db.expectColumn(t, `select id from kept order by id`, "1 2 6 10")
	}, "Postgres", "MySQL", "SQLite")
}

func TestRetentionPagesThroughEveryIDType(t *testing.T) {
	onEach(t, `create table digits (d integer)`, func(t *testing.T, db *database) {
		db.exec(t, `insert into digits values (0), (1), (2), (3), (4), (5), (6), (7), (8), (9), (10)`)
		for i, id := range [][2]string{
			{db.byDialect(`int`, `bigint unsigned`, `bigint`), db.byDialect(`n - 12000`, `18446744073709500000 + n`, `n`)},
			{`varchar(40)`, `concat('é''?', n)`},
			{db.byDialect(`uuid`, `char(36)`, `uuid`), db.byDialect(`md5(n::text)::uuid`, `uuid()`, `printf('%08X-0000-4000-8000-00000000000A', n)`)},
			{db.byDialect(`bytea`, `binary(16)`, `blob`), db.byDialect(`decode(md5(n::text), 'hex')`, `unhex(md5(n))`, `randomblob(16)`)},
		} {
			name := fmt.Sprint("ids", i)
			db.exec(t, `create table `+name+` (id `+id[0]+` primary key, sent bigint)`)
			db.exec(t, `insert into `+name+` select `+id[1]+`, case when n % 11 = 0 then 1000000000000 end
				from (select a.d + 11 * b.d + 121 * c.d + 1331 * e.d as n from digits a, digits b, digits c, digits e where e.d < 8) numbers`)
			db.cleaner(t, rowstore.Table{Name: name, PublishedAt: "sent"}).run(afterWeek, 968)
			db.expectColumn(t, `select concat(count(*), ' ', count(sent)) from `+name, "9680 0")
		}
	})
}

func TestRetentionOfNotedRows(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		table := rowstore.Table{Name: "kept", Payload: "payload", CreatedAt: "created"}
		db.exec(t, `insert into kept (id, payload) values (1, 'x'), (2, 'x'), (3, 'x')`)
		o, c := newLeaseOwner(t, db.open(t, table)), db.cleaner(t, table)
		noError(t, o.Commit(t.Context(), o.settlement(o.start())))
		c.run(afterWeek, 0)
		db.exec(t, `update outbox_row_done set done_at = case row_id when '1' then made_at when '2' then 0 else done_at end`)
		c.run(eraseAfterWeek, 1)
		if got := c.run(afterWeek, 1); got[0].States["main"] != store.Published {
			t.Errorf("states are %v", got[0].States)
		}
		db.expectColumn(t, `select payload from kept where id = 2`, "x") // excluded, so never sent
		db.expectColumn(t, `select row_id from outbox_row_done where done_at > 0`, "3")
		db.exec(t, `insert into kept (id) values (1)`) // the same ID and creation time
		c.run(afterWeek, 0)
		o.expectDelivery("1")
	})
}

func TestRetentionOfTasks(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		for _, status := range []string{"PENDING", "RUNNING", "FAILED", "DONE", "DISCARDED"} {
			db.exec(t, `insert into outbox_tasks (task_type, payload, result, status, done_at) values ('t', '{}', 'ok', '`+status+`', `+db.byDialect(`'2001-01-01'`, `1`, `1`)+`)`)
		}
		c := db.cleaner(t, rowstore.OutboxTasks)
		c.run(eraseAfterWeek, 2)
		if got := c.run(afterWeek, 2)[0]; *got.Columns["result"] != "ok" || got.Record.Payload != nil {
			t.Errorf("read %+v", got)
		}
		db.expectColumn(t, `select status from outbox_tasks order by id`, "PENDING RUNNING FAILED")
		recent := strings.Repeat(`, ('t')`, 10_100)[1:]
		db.exec(t, `insert into outbox_tasks (task_type) values `+recent)
		db.exec(t, `delete from outbox_tasks where done_at is not null`)
		if page, err := c.Segments(t.Context(), afterWeek); err != nil || page.Next != "" {
			t.Errorf("the pass continues past recent tasks: %+v, %v", page, err)
		}
		_, err := c.SQLStore.ReplicationLag(t.Context())
		noError(t, err)
	})
}

func TestRetentionReadsEveryColumn(t *testing.T) {
	ddl := strings.Replace(keptDDL, "payload text,", "", 1)
	onEach(t, ddl, func(t *testing.T, db *database) {
		db.exec(t, `alter table kept add payload `+db.byDialect(`text`, `longtext`, `text`))
		c := db.cleaner(t, keptTable())
		for _, column := range []string{`raw ` + db.byDialect(`bytea`, `varbinary(9)`, `blob`), `price decimal(9, 2)`, `note text`, `due date`} {
			db.exec(t, `alter table kept add `+column)
		}
		large := strings.Repeat("x", 100_000)
		db.exec(t, `insert into kept (id, payload, raw, price, note, due) values (1, '`+large+`', `+db.byDialect(`'\x0041'`, `x'0041'`, `x'0041'`)+`, 1.25, 'é', '2020-02-29')`)
		db.exec(t, `insert into kept (id, note) values (2, '')`)
		for i, e := range c.run(afterWeek, 2) {
			columns := map[string]string{}
			for name, v := range e.Columns {
				if columns[name] = "NULL"; v != nil {
					columns[name] = *v
				}
			}
			want := []string{
				`100000 map[created:1000000000000 due:2020-02-29 hold:NULL id:1 note:é price:1.25 raw:\x0041 sent:NULL status:PUBLISHED]`,
				`0 map[created:1000000000000 due:NULL hold:NULL id:2 note: price:NULL raw:NULL sent:NULL status:PUBLISHED]`,
			}[i]
			if got := fmt.Sprint(len(e.Record.Payload), columns); got != want {
				t.Errorf("read %s, want %s", got, want)
			}
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestRetentionErasesNotNullPayloads(t *testing.T) {
	onEach(t, `create table kept (id bigint primary key, sent bigint, words text not null, doc json not null, amount decimal(9, 2) not null,
		checked varchar(9) not null check (checked <> ''))`, func(t *testing.T, db *database) {
		db.exec(t, `insert into kept values (1, 1000000000000, 'secret', '["secret"]', 1.5, 'secret')`)
		of := func(payload string) *cleaner {
			return db.cleaner(t, rowstore.Table{Name: "kept", PublishedAt: "sent", Payload: payload})
		}
		for _, column := range []string{"words", "doc"} {
			c := of(column)
			c.run(eraseAfterWeek, 1)
			c.run(eraseAfterWeek, 0)
		}
		db.expectColumn(t, `select concat(words, doc) from kept`, "{}")
		for _, column := range []string{"", "id", "amount"} {
			of(column).expectRefusal(eraseAfterWeek, "payload:")
		}
		c := of("checked")
		c.pass(eraseAfterWeek, func(s store.Segment) {
			c.expectChanged(s) // a segment listed for erasure cannot be deleted
			if err := c.ErasePayloads(t.Context(), s, nil); err == nil || !strings.Contains(err.Error(), "payload:") {
				t.Errorf("erasure against a constraint returned %v", err)
			}
		})
	})
}

func TestRetentionRespectsForeignKeys(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into kept (id) values (1), (2), (3)`)
		db.exec(t, `create table receipts (id bigint, foreign key (id) references kept `+db.byDialect(``, `(id)`, ``)+`)`)
		db.exec(t, `insert into receipts values (2)`)
		c := db.cleaner(t, keptTable())
		c.run(afterWeek, 2)
		db.expectColumn(t, `select id from kept`, "2")
		for _, action := range []string{"cascade", "set null"} {
			db.exec(t, `create table invoices (event bigint, foreign key (event) references kept (id) on delete `+action+`)`)
			c.expectRefusal(afterWeek, "invoices")
			db.exec(t, `drop table invoices`)
		}
	})
}

func TestRetentionRefusesHiddenForeignKeys(t *testing.T) {
	for name, open := range map[string]func(testing.TB) *database{"MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, user := open(t), "u"+rand.Text()
			db.exec(t, keptDDL)
			db.exec(t, `insert into kept (id) values (1)`)
			db.exec(t, `create table invoices (event bigint, foreign key (event) references kept (id))`)
			db.exec(t, `create user `+user+` identified by 'secret'`)
			t.Cleanup(func() { db.exec(t, `drop user `+user) })
			db.exec(t, `grant lock tables on * to `+user)
			for _, table := range []string{"kept", "outbox_migrations", "outbox_row_sources", "outbox_row_exceptions",
				"outbox_row_leases", "outbox_row_relays", "outbox_row_claims", "outbox_row_done", "outbox_row_rates"} {
				db.exec(t, `grant select, update, delete on `+table+` to `+user)
			}
			u, err := url.Parse(db.dsn)
			noError(t, err)
			u.User = url.UserPassword(user, "secret")
			db.dsn = u.String()
			db.cleaner(t, keptTable()).expectRefusal(afterWeek, "foreign keys")
			db.exec(t, `grant select, references on * to `+user)
			db.cleaner(t, keptTable()).run(afterWeek, 1)
		})
	}
}

func TestRetentionPreventsIDReuseOnSQLite(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, strings.Replace(keptDDL, "id bigint", "id integer", 1)+`; insert into kept (id) values (1), (2)`)
	db.cleaner(t, keptTable()).run(afterWeek, 1)
	db.expectColumn(t, `insert into kept default values returning id`, "3")
}

func TestRetentionArchivesAndKeepsLargeObjects(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, keptDDL+`; insert into kept (id, payload) values (1, lo_from_bytea(0, 'content'))`)
	table := keptTable()
	db.cleaner(t, table).run(afterWeek, 0) // the number is ambiguous
	table.LargeObjects = "read"
	c := db.cleaner(t, table)
	c.expectRefusal(eraseAfterWeek, "payload:")
	if got := c.run(afterWeek, 1)[0].Record.Payload; string(got) != "content" {
		t.Errorf("read %q", got)
	}
	db.expectColumn(t, `select count(*) from pg_largeobject_metadata`, "1")
}

func TestRetentionReportsSuppressedDeletion(t *testing.T) {
	db, _ := withRelayRole(t)
	db.exec(t, keptDDL+`; insert into kept (id) values (1); create rule keep as on delete to kept do instead nothing`)
	c := db.cleaner(t, keptTable())
	s := c.only()
	if err := c.Drop(t.Context(), s, nil); err == nil || errors.Is(err, store.ErrSegmentChanged) {
		t.Errorf("with a rule: %v", err)
	}
	db.exec(t, `alter table kept enable row level security; create policy r on kept for select using (true); create policy w on kept for update using (true)`)
	if err := c.Drop(t.Context(), s, nil); !errors.Is(err, rowstore.ErrRowSecurity) {
		t.Errorf("without a policy for DELETE: %v", err)
	}
}

func TestRetentionRefusesTableWithoutTransactions(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		if db.dialect != outrider.MySQL {
			t.Skip("only MySQL has storage engines")
		}
		db.exec(t, `alter table kept engine = MyISAM`)
		_, err := db.cleaner(t, keptTable()).Segments(t.Context(), afterWeek)
		if !strings.Contains(outrider.Hint(err), "InnoDB") {
			t.Errorf("got %v, want an error that recommends InnoDB", err)
		}
	}, "MySQL")
}
