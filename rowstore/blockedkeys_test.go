package rowstore_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// blockedRows is more than a new lease examines in one claim of leaseOwner.
const blockedRows = 5000

// keyColumn is a way to store ordering keys in column k. The values are SQL.
type keyColumn struct {
	kind, columnType, setting string
	blocked                   string
	similar                   []string // other keys
}

var similarTexts = []string{`'É'`, `'e'`, `'é '`, `'Ã©'`, `''`, `null`}

var keyColumns = map[string]keyColumn{
	"Postgres/collation":  {"Postgres", `text collate loose`, "k", `'é'`, similarTexts},
	"Postgres/expression": {"Postgres", `text`, rowstore.SQL("100 / k::int"), `'1'`, []string{`'100'`, `null`}},
	"Postgres/binary":     {"Postgres", `bytea`, "k", `'\xff'`, []string{`'ff'`, `null`}},
	"Postgres/aggregate":  {"Postgres", `bytea`, "k", `null`, []string{`'order'`, `''`}},
	"MySQL/collation":     {"MySQL", `varchar(9) collate utf8mb4_general_ci`, "k", `'é'`, similarTexts},
	"MySQL/latin1":        {"MySQL", `varchar(9) character set latin1`, "k", `'é'`, similarTexts},
	"MySQL/binary":        {"MySQL", `binary(16)`, "k", `x'ff'`, []string{`'ff'`, `null`}},
	"MariaDB/expression":  {"MariaDB", `varchar(9) character set latin1`, rowstore.SQL("concat('x', k)"), `'é'`, similarTexts},
	"MariaDB/integer":     {"MariaDB", `int`, "k", `1`, []string{`10`, `null`}},
	"SQLite/collation":    {"SQLite", `text collate nocase`, "k", `'a'`, []string{`'A'`, `'a '`, `''`, `null`}},
}

func (c keyColumn) create(t *testing.T) (*database, store.Store) {
	t.Helper()
	db := kinds[c.kind](t)
	if c.columnType == `text collate loose` {
		db = onNewPostgres(t)
		db.exec(t, `create collation loose (provider = icu, locale = 'und-u-ks-level1', deterministic = false)`)
	}
	db.exec(t, `create table keyed (id integer primary key, k `+c.columnType+`, aggregate_id varchar(9) default 'order', status varchar(9) default 'PENDING')`)
	return db, db.open(t, rowstore.Table{Name: "keyed", Key: c.setting, AggregateID: "aggregate_id", AlsoPending: []string{"RETRY"}, Status: &rowstore.Status{Failed: "FAILED"}})
}

// addKeyed inserts n rows of a key, with consecutive IDs.
func (db *database) addKeyed(t *testing.T, key string, first, n int) {
	t.Helper()
	db.exec(t, fmt.Sprintf(`insert into keyed (id, k) with recursive c (i) as (select 0 union all select i + 1 from c where i < 99)
		select %d + 100 * c.i + d.i, %s from c, c d where 100 * c.i + d.i < %d`, first, key, n))
}

// block makes row 1 FAILED, and adds a backlog from row 100 on.
func (c keyColumn) block(t *testing.T) (*database, store.Store, *leaseOwner) {
	t.Helper()
	db, s := c.create(t)
	o := newLeaseOwner(t, s)
	db.addKeyed(t, c.blocked, 1, 1)
	noError(t, o.Commit(t.Context(), o.settlement(o.start(), store.Outcome{State: store.Failed, Attempts: 1, Class: "refused"})))
	db.addKeyed(t, c.blocked, 100, blockedRows)
	return db, s, o
}

func TestOneClaimPassesTheBacklogOfABlockedKey(t *testing.T) {
	t.Parallel()
	for name, c := range keyColumns {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, _, o := c.block(t)
			for i, key := range c.similar {
				for _, id := range []int{10_000 + i, 10 + i} { // a new row and a late commit
					db.addKeyed(t, key, id, 1)
					o.expectDelivery(strconv.Itoa(id))
				}
			}
		})
	}
}

func TestOneClaimPassesTheBacklogOfAnotherLease(t *testing.T) {
	t.Parallel()
	db, s := keyColumns["SQLite/collation"].create(t)
	h := acquireHalf(t, s)
	db.addKeyed(t, h.key(false), 1, blockedRows)
	db.addKeyed(t, h.key(true), 10_000, 1)
	o := &leaseOwner{h.session, t, h.lease}
	o.expectDelivery("10000")

	leases, err := o.Acquire(t.Context(), store.AcquireParams{Destination: "d", Lanes: outrider.Lanes / 2})
	noError(t, err)
	o.lease = leases[0]
	expectFirstRows(t, o.claim(), "1", "2")
}

func TestLateCommitAmongClaimedRows(t *testing.T) {
	t.Parallel()
	db, s := keyColumns["Postgres/binary"].create(t)
	o := newLeaseOwner(t, s)
	db.addKeyed(t, `'a'`, 2, 48)
	db.addKeyed(t, `'b'`, 51, 60)
	expectFirstRows(t, o.start(), "2", "3")
	db.addKeyed(t, `'c'`, 1, 1)
	db.addKeyed(t, `'c'`, 50, 1)
	expectFirstRows(t, o.start(), "1", "50", "103", "104")
	if c := o.claim(); len(c.Records) > 0 {
		t.Errorf("row %s was claimed twice", c.Records[0].Row)
	}
}

func expectFirstRows(t *testing.T, c *store.Claim, want ...string) {
	t.Helper()
	var got []string
	for i := range min(len(want), len(c.Records)) {
		got = append(got, c.Records[i].Row)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the claim begins with rows %v, want %v", got, want)
	}
}

func TestUnblockedBacklogResumesInOrder(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Postgres/binary", "MySQL/collation"} {
		for action, unblock := range map[string]func(*testing.T, store.Store, *leaseOwner){"redrive": redriveFirstRow, "discard": discardFirstRow} {
			t.Run(name+"/"+action, func(t *testing.T) {
				t.Parallel()
				db, s, o := keyColumns[name].block(t)
				o.expectDelivery("")
				db.addKeyed(t, keyColumns[name].blocked, 50, 1) // a late commit
				o.expectDelivery("")
				unblock(t, s, o)
				expectFirstRows(t, o.claim(), "50", "100", "101")
			})
		}
	}
}

func discardFirstRow(t *testing.T, s store.Store, _ *leaseOwner) {
	t.Helper()
	_, err := s.(store.Operator).Skip(t.Context(), store.Target{ID: "1"})
	noError(t, err)
}

func redriveFirstRow(t *testing.T, s store.Store, o *leaseOwner) {
	t.Helper()
	expectRetried(t, s, "1", 1)
	if c := o.claim(); len(c.Records) > 0 || !c.Waits {
		t.Fatalf("before the retry, a claim has %d rows, and Waits is %t", len(c.Records), c.Waits)
	}
	c, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, Kind: store.Due, MaxRecords: 100, MaxBytes: 1 << 20})
	noError(t, err)
	expectFirstRows(t, c, "1")
	noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
	o.expectDelivery("")
	noError(t, o.Commit(t.Context(), o.settlement(c)))
}
