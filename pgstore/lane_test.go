package pgstore_test

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// insertKeyVariants covers each way in which a row gets its lane.
const insertKeyVariants = `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key)
	select 'a', aggregate, 'T', key from generate_series(1, 50) n,
		lateral (values ('order-' || n, null), ('x', '주문 ' || n), ('x', ''), ('', null)) v(aggregate, key)`

func TestLaneMigrationKeepsLanesWithoutRewrite(t *testing.T) {
	n := newNode(t, 2)
	execAll(t, n.db, insertKeyVariants)
	const (
		lanes = `select string_agg(e.lane::text, ' ' order by id) from (select * from outbox_events limit 1000) e`
		file  = `select pg_relation_filenode('outbox_events_p0')::text`
	)
	stored, fileBefore := n.text(t, lanes), n.text(t, file)
	n.up(t, migrate.Stream, 3)
	if computed := n.text(t, lanes); computed != stored {
		t.Errorf("lanes after the migration:\n%s\nwant:\n%s", computed, stored)
	}
	if n.text(t, file) != fileBefore {
		t.Error("the migration rewrote the table")
	}
}

func TestClaimsHaveTheLanesOfTheDatabase(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 1000})
	x.exec(insertKeyVariants)
	records := x.claim(store.Fresh).Records
	if len(records) != 200 {
		t.Fatalf("claimed %d events, want 200", len(records))
	}
	for _, r := range records {
		if want := (node{db: x.db}).text(t, `select e.lane::text from outbox_events e where id::text = $1`, r.Row); strconv.Itoa(r.Lane) != want {
			t.Errorf("row %s with key %q has lane %d, want %s", r.Row, r.Key, r.Lane, want)
		}
	}
}

func laneRollback(t *testing.T) string {
	t.Helper()
	script, err := os.ReadFile("../migrate/postgres/0003_computed_lane.down.sql")
	if err != nil {
		t.Fatal(err)
	}
	return string(script)
}

// A lock timeout on the view after the rewrite would discard the rewrite.
func TestLaneRollbackLocksTheViewBeforeTheRewrite(t *testing.T) {
	n := newNode(t, 3)
	beforeRewrite, _, _ := strings.Cut(laneRollback(t), "alter table outbox_events add column")
	defer halt(t, n.db, beforeRewrite)()
	if n.text(t, `select count(*) from pg_locks where relation = 'outbox_state'::regclass
		and database = (select oid from pg_database where datname = current_database()) and mode = 'AccessExclusiveLock'`) != "1" {
		t.Error("the view is not locked")
	}
}

// Reverting the migration rewrites the table, which hides all rows from a claim
// that took its snapshot earlier.
func TestClaimThatWaitsForTheLaneRollbackMissesNothing(t *testing.T) {
	x := newSole(t, store.ClaimParams{})
	x.add("first")
	x.want("before the rollback", "first") // prepares the statements
	x.add("second")
	tx := x.locked(`select from outbox_source`)
	if _, err := tx.ExecContext(x.ctx, laneRollback(t)); err != nil {
		t.Fatal(err)
	}
	claimed := begin(t, func() (*store.Claim, error) {
		return x.ses.Claim(x.ctx, store.ClaimParams{Lease: x.lease, MaxRecords: 2, MaxBytes: 1 << 20})
	})
	x.awaitLocks(1)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, r := range claimed().Records {
		keys = append(keys, r.Key)
	}
	if !slices.Equal(keys, []string{"second"}) {
		t.Errorf("claimed %v, want the second event", keys)
	}
}
