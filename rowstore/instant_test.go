package rowstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// timeLiterals spells one instant in several ways. Spellings without an offset are in +09:00.
func timeLiterals(at time.Time, columnType string) []string {
	in := func(hours int, layout string) string {
		return `'` + at.In(time.FixedZone("XST", hours*3600)).Format(layout) + `'`
	}
	out := []string{
		in(9, time.DateTime), in(9, "2006-01-02T15:04"), in(0, time.RFC3339Nano), in(14, time.RFC3339), in(-12, "2006-01-02 15:04:05.000 -07:00"),
		in(-3, "2006-01-02 15:04:05.999999999 -0700 MST"), fmt.Sprint(at.UnixMilli()),
	}
	if columnType == "integer" {
		return out
	}
	return append(out, fmt.Sprint(at.Unix()), `julianday(`+in(0, time.DateTime)+`)`)
}

// withTimes runs f on a table whose rows have the status and, in the column, a time an hour
// ahead or an hour ago. past is the number of the latter.
func withTimes(t *testing.T, status, column string, f func(t *testing.T, db *database, table rowstore.Table, past int)) {
	t.Helper()
	for _, typ := range []string{"text", "datetime", "integer"} {
		t.Run(column+"/"+typ, func(t *testing.T) {
			db := onSQLite(t)
			db.exec(t, fmt.Sprintf(`create table refunds (id integer primary key, k text, payload text, status text, attempts int,
				next_at %[1]s, claimed_at %[1]s, available_at %[1]s, sent_at %[1]s)`, typ))
			var literals []string
			for i, payload := range []string{"future", "past"} {
				literals = timeLiterals(time.Now().Add(time.Duration(1-2*i)*time.Hour), typ)
				for _, at := range literals {
					db.exec(t, `insert into refunds (payload, status, `+column+`) values (?, ?, `+at+`)`, payload, status)
				}
			}
			table := refunds()
			table.Zone, table.AvailableAt, table.PublishedAt = "+09:00", "available_at", "sent_at"
			f(t, db, table, len(literals))
			if got := db.text(t, `select coalesce(group_concat(payload || ' ' || id), '') from refunds where (payload = 'past') = (status = '`+status+`' and attempts is null)`); got != "" {
				t.Errorf("wrongly handled: %s", got)
			}
		})
	}
}

func TestSQLiteTimesOfEvents(t *testing.T) {
	for _, column := range []string{"available_at", "next_at"} {
		withTimes(t, "PENDING", column, func(t *testing.T, db *database, table rowstore.Table, past int) {
			stop := relays(t, db.open(t, table), memsink.New(memsink.Config{}))
			defer stop()
			db.until(t, "the due rows are sent", fmt.Sprint(`select sum(payload = 'future') > 0 or count(*) = `, past, ` from refunds where status = 'SENT'`))
		})
	}
	withTimes(t, "BUSY", "claimed_at", func(t *testing.T, db *database, table rowstore.Table, _ int) {
		if err := db.open(t, table).(store.Maintainer).Maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSQLiteTimesOfTasks(t *testing.T) {
	for status, column := range map[string]string{"PENDING": "next_at", "BUSY": "claimed_at"} {
		for _, order := range [][]string{nil, {column + " desc"}} {
			t.Run(fmt.Sprint(status, len(order)), func(t *testing.T) {
				withTimes(t, status, column, func(t *testing.T, db *database, table rowstore.Table, _ int) {
					table.ClaimOrder = order
					takeAll(t, db.tasks(t, table, 0))
				})
			})
		}
	}
	withTimes(t, "SENT", "sent_at", func(t *testing.T, db *database, table rowstore.Table, past int) {
		if n, err := db.tasks(t, table, 0).Clean(t.Context(), time.Minute); n != past || err != nil {
			t.Errorf("deleted %d rows, want %d: %v", n, past, err)
		}
	})
}

func TestSQLiteTimesOrderAKey(t *testing.T) {
	for _, typ := range []string{"text", "datetime"} {
		t.Run(typ, func(t *testing.T) {
			db := onSQLite(t)
			db.exec(t, refundsDDL+`; alter table refunds add occurred `+typ)
			times := []string{`'2026-01-04'`, `'2026-01-04T09:00:00Z'`, `'2026-01-04T09:00:00.0001Z'`, `'2026-01-04 18:00:00.0002'`}
			for i := range 18 {
				literals := timeLiterals(time.Date(2026, 1, 5, 10, i, 0, 0, time.UTC), typ)
				times = append(times, literals[i%len(literals)])
			}
			var want []string
			for i, at := range times {
				want = append(want, fmt.Sprint(100-i))
				db.exec(t, `insert into refunds (id, k, payload, status, occurred) values (?1, 'a', ?1, 'PENDING', `+at+`)`, 100-i)
			}
			table := refunds()
			table.Zone, table.Order = "+09:00", []string{"occurred"}
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, table), sk, func(c *relay.Config) { c.KeyShare = 3 })
			db.until(t, "all are sent", `select count(*) = 0 from refunds where status <> 'SENT'`)
			if got := payloads(sk); got != strings.Join(want, " ") {
				t.Errorf("sent %s", got)
			}
		})
	}
}

func TestIntegerTimesDoNotOverflow(t *testing.T) {
	onEach(t, strings.Replace(refundsDDL, `claimed_at bigint`, `claimed_at int, created_at int`, 1), func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, status, created_at, next_at) values (1, 'PENDING', 1700000000, 9223372036854775807), (2, 'PENDING', 1700000000, 1.5)`)
		table := refunds()
		table.Unit, table.CreatedAt = "s", "created_at"
		page, err := db.open(t, table).(store.Inspector).List(t.Context(), store.ListParams{})
		if e := page.Entries; err != nil || len(e) != 2 || e[0].State != store.Scheduled || e[1].State != store.Pending || e[1].CreatedAt.Unix() != 1700000000 {
			t.Errorf("%+v, %v", e, err)
		}
	})
}

func TestSQLiteRecommendsAnIndexForSortedBacklog(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, refundsDDL+`; alter table refunds add created_at text; with recursive n (i) as (select 1 union all select i + 1 from n limit 5001)
		insert into refunds (id, status, created_at) select i, 'PENDING', datetime(1700000000 - i, 'unixepoch') from n`)
	table := refunds()
	table.Order = []string{"created_at"}
	q := db.tasks(t, table, 0)
	warnings, err := q.Warnings(t.Context())
	_, index, found := strings.Cut(strings.Join(warnings, ""), "create index")
	if err != nil || !found {
		t.Fatal(warnings, err)
	}
	db.exec(t, `create index`+index)
	if warnings, err := q.Warnings(t.Context()); len(warnings) > 0 || err != nil {
		t.Error(warnings, err)
	}
	if x := take(t, q); x.Row != "5001" {
		t.Errorf("claimed row %s", x.Row)
	}
}
