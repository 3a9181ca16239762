package rowstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/rowstore"
)

// However a table is spelled it is one, and its events are sent once.
func TestTwoNamesOfOneTable(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, `create table Events (id integer primary key, ref varchar(9), status varchar(20) not null default 'PENDING')`)
	sk := memsink.New(memsink.Config{})
	for _, name := range []string{"Events", "events", "main.EVENTS", `"events"`} {
		relays(t, db.open(t, rowstore.Table{Name: name, AggregateID: "ref", Status: &rowstore.Status{}}), sk)
	}
	for i := range 200 {
		db.exec(t, fmt.Sprintf(`insert into Events (ref) values ('k%d')`, i%40))
	}
	db.until(t, "all are published", `select count(*) = 200 from Events where status = 'PUBLISHED'`)
	if n := sk.Len(); n != 200 {
		t.Errorf("200 events were sent %d times", n)
	}
}

// A name may have a dot of its own.
func TestTableWithADotInItsName(t *testing.T) {
	for name, open := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL, "SQLite": onSQLite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := open(t)
			table := `"cap.published"`
			if db.dialect == outrider.MySQL {
				table = "`cap.published`"
			}
			db.exec(t, `create table `+table+` (id integer primary key, ref varchar(9), status varchar(20) not null default 'PENDING')`)
			db.exec(t, `insert into `+table+` (id, ref) values (1, 'a')`)
			if _, err := db.openTable(rowstore.Table{Name: "cap.published", AggregateID: "ref", Status: &rowstore.Status{}}); err == nil || !strings.Contains(outrider.Hint(err), table) {
				t.Errorf("without quotes: %v, %s", err, outrider.Hint(err))
			}
			relays(t, db.open(t, rowstore.Table{Name: table, AggregateID: "ref", Status: &rowstore.Status{}}), memsink.New(memsink.Config{}))
			db.until(t, "it is published", `select count(*) = 1 from `+table+` where status = 'PUBLISHED'`)
		})
	}
}

// A mapping that does not fit its table is refused, and says by name what is wrong.
func TestMappingsThatDoNotFit(t *testing.T) {
	db := onMySQL(t)
	db.exec(t, `create table jobs (id int primary key, state enum('NEW','OUT','SENT') not null, short varchar(4) not null, done boolean, n int, payload text, at datetime, made int generated always as (n + 1))`)
	status := func(s rowstore.Status) rowstore.Table { return rowstore.Table{Status: &s} }
	for want, table := range map[string]rowstore.Table{
		`payload: column "body" does not exist`:                                {Payload: "body"},
		`order: column "seq" does not exist`:                                   {Order: []string{"seq"}},
		`except: column "x" does not exist`:                                    {Except: []string{"x"}},
		`header_columns: column "tenant" does not exist`:                       {HeaderColumns: []string{"t=tenant"}},
		`attempts: column payload has type text; expected an integer`:          {Attempts: "payload"},
		`created_at: column short has type varchar(4)`:                         {CreatedAt: "short"},
		`error: column n has type int; expected text`:                          {Error: "n"},
		`version: column made is generated`:                                    {Version: "made"},
		`id: column n has no unique constraint`:                                {ID: "n"},
		`status.column: column "status" does not exist`:                        status(rowstore.Status{}),
		`status.pending: "PENDING" is not a valid value for column state`:      status(rowstore.Status{Column: "state"}),
		`status.failed: "LOST" is not a valid value for column state`:          status(rowstore.Status{Column: "state", Pending: "NEW", Published: "SENT", Failed: "LOST"}),
		`status.published: "PUBLISHED" does not fit column short`:              status(rowstore.Status{Column: "short", Pending: "NEW"}),
		`status.pending: "no" is not a valid value for column n of type int`:   status(rowstore.Status{Column: "n", Pending: "no", Published: "1"}),
		`status.pending: column short cannot be NULL`:                          status(rowstore.Status{Column: "short", Pending: "NULL", Published: "1"}),
		`status.publishing: "NEW" is already used for pending`:                 status(rowstore.Status{Column: "state", Pending: "NEW", Publishing: "NEW", Published: "SENT"}),
		`claimed_by and claimed_at require status.publishing`:                  {ClaimedBy: "payload"},
		`unordered: cannot be combined with key`:                               {Unordered: true, Key: "short"},
		`attempts_count: claims requires status.publishing`:                    {Attempts: "n", AttemptsCount: "claims"},
		`delivered: no column is mapped`:                                       {Delivered: "mark"},
		`delivered: note requires a table without a status`:                    {Delivered: "note", Status: &rowstore.Status{Column: "state", Pending: "NEW", Published: "SENT"}},
		`claim_order: a term is empty`:                                         {ClaimOrder: []string{""}},
		`max_retries: cannot be combined with max_attempts`:                    {MaxAttempts: "n", MaxRetries: "n"},
		`max_retries: column payload has type text; expected an integer`:       {MaxRetries: "payload"},
		`column n would be overwritten, but it is also mapped as max_attempts`: {Attempts: "n", MaxAttempts: "n"},
		`claim_order: column "priority" does not exist`:                        {ClaimOrder: []string{"priority desc"}},
	} {
		table.Name = "jobs"
		if _, err := db.openTable(table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("it opens with %v\nwant %s", err, want)
		}
	}
}
