package rowstore_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const refundsDDL = `create table refunds (id bigint primary key, k varchar(20), payload text, status varchar(20), attempts int,
	next_at bigint, claimed_at bigint, available_at bigint)`

func refunds(alsoPending ...string) rowstore.Table {
	return rowstore.Table{
		Name: "refunds", AggregateID: "k", Payload: "payload", Attempts: "attempts", NextAttempt: "next_at", ClaimedAt: "claimed_at",
		Status: &rowstore.Status{Publishing: "BUSY", Published: "SENT", Failed: "FAILED"}, AlsoPending: alsoPending,
	}
}

// takeAll claims every due task and returns the row ids in the order of the claims.
func takeAll(t *testing.T, q store.Tasks) string {
	t.Helper()
	var rows []string
	for x := take(t, q); x != nil; x = take(t, q) {
		rows = append(rows, x.Row)
	}
	return strings.Join(rows, " ")
}

func TestSeveralPendingValuesKeepOrder(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, k, payload, status, next_at, available_at) values
			(1, 'b', 'planned', 'RETRY', 99999999999999, null), (2, 'b', 'blocked', 'PENDING', null, null),
			(3, 'a', '3', 'RETRY', 1, null), (4, 'a', '4', 'PENDING', null, null), (9, 'a', '9', null, null, null), (10, 'a', '10', 'RETRY', null, null)`)
		table := refunds("RETRY", "NULL")
		table.AvailableAt = "available_at"
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, table), sk, func(c *relay.Config) { c.MaxRecords = 2 })
		db.until(t, "key a is sent", `select count(*) = 4 from refunds where status = 'SENT'`)
		db.exec(t, `insert into refunds (id, k, payload, status, available_at) values (11, 'c', 'delayed', 'RETRY', 1)`)
		db.until(t, "the delayed row is sent", `select status = 'SENT' from refunds where id = 11`)
		if got, want := payloads(sk), "3 4 9 10 delayed"; got != want {
			t.Errorf("sent %q, want %q", got, want)
		}
	})
}

func TestSeveralPendingValuesForTasks(t *testing.T) {
	for want, order := range map[string][]string{"3 4 2 1": nil, "4 3 2 1": {"id desc"}} {
		t.Run(want, func(t *testing.T) {
			onEach(t, refundsDDL, func(t *testing.T, db *database) {
				db.exec(t, `insert into refunds (id, status, next_at) values
				(1, 'PENDING', 2), (2, 'RETRY', 1), (3, 'RETRY', null), (4, 'PENDING', null), (5, 'RETRY', 99999999999999)`)
				table := refunds("RETRY")
				table.ClaimOrder = order
				if got := takeAll(t, db.tasks(t, table, 0)); got != want {
					t.Errorf("claimed %q, want %q", got, want)
				}
			})
		})
	}
}

// A claim reads neither the history nor the whole backlog.
func TestSeveralPendingValuesUseTheIndex(t *testing.T) {
	db := onNewPostgres(t)
	db.SetMaxOpenConns(1)
	db.exec(t, refundsDDL+` with (autovacuum_enabled = false); create index on refunds (status, id);
		insert into refunds (id, k, status) select i, i, case when i < 10000 then 'SENT' when i % 2 = 0 then 'RETRY' else 'PENDING' end from generate_series(1, 30000) i`)
	s := db.open(t, refunds("RETRY"))
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Minute, Grace: time.Second, Destinations: []store.Destination{{Name: "main"}}})
	if err != nil {
		t.Fatal(err)
	}
	leases, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	if err != nil {
		t.Fatal(err)
	}
	c, err := ses.Claim(t.Context(), store.ClaimParams{Lease: leases[0], Kind: store.Fresh, MaxRecords: 10, MaxBytes: 1 << 20})
	if err != nil || len(c.Records) != 10 {
		t.Fatalf("claim: %+v, %v", c, err)
	}
	if err := ses.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.Close()
	db.until(t, "the sessions have reported their reads", `select count(*) = 1 from pg_stat_activity where datname = current_database()`)
	read, err := strconv.Atoi(db.text(t, `select idx_tup_fetch + seq_tup_read from pg_stat_user_tables where relname = 'refunds'`))
	if err != nil || read > 1000 {
		t.Errorf("%d rows were read to claim 10: %v", read, err)
	}
}

func TestWrittenColumnCannotHoldEventData(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, refundsDDL)
	for want, change := range map[string]func(*rowstore.Table){
		"version: column id":           func(t *rowstore.Table) { t.Version = "id" },
		"version: column available_at": func(t *rowstore.Table) { t.Version, t.Order = "available_at", []string{"available_at"} },
		"attempts: column attempts":    func(t *rowstore.Table) { t.Key = "attempts" },
		"claimed_by: column k":         func(t *rowstore.Table) { t.ClaimedBy = "k" },
		"error: column payload":        func(t *rowstore.Table) { t.Error = "payload" },
		"status.column: column status": func(t *rowstore.Table) { t.Type, t.Delivered, t.EventID = "status", "delete", "id" },
	} {
		table := refunds()
		change(&table)
		if err := rowstore.Check(t.Context(), db.DB, db.dialect, table); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	table := refunds()
	table.AvailableAt, table.HeaderColumns = "next_at", []string{"attempts"}
	if err := rowstore.Check(t.Context(), db.DB, db.dialect, table); err != nil {
		t.Error(err)
	}
}
