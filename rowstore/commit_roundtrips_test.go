package rowstore_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// backlog is a store behind a proxy, whose events all have different keys.
type backlog struct {
	proxiedLease
	store store.Store
	rows  int
	trips []int // of each counted step
}

// newBacklog returns the DSN with which to open the store.
func newBacklog(t *testing.T, db *database, rows int) (b *backlog, dsn string) {
	t.Helper()
	address, err := url.Parse(db.dsn)
	noError(t, err)
	b = &backlog{proxiedLease: proxiedLease{t: t, db: db, proxy: faults.NewProxy(t, address.Host)}, rows: rows}
	address.Host = b.proxy.Addr()
	faults.Plaintext(address)
	return b, address.String()
}

// fill joins the store and inserts the events. values is a format for the number of a row.
func (b *backlog) fill(into, values string) {
	b.join(b.store)
	list := make([]string, b.rows)
	for i := range list {
		list[i] = fmt.Sprintf(values, i+1)
	}
	b.db.exec(b.t, `insert into `+into+` values `+strings.Join(list, `, `))
}

// adoptedBacklog gives each row another version.
func adoptedBacklog(t *testing.T, db *database, table rowstore.Table, rows int) *backlog {
	t.Helper()
	db.exec(t, `create table backlog (id bigint primary key, payload text, status varchar(20) not null default 'PENDING',
		tries smallint, why varchar(50), due bigint, version int)`)
	table.Name, table.AggregateType, table.Type, table.Payload = "backlog", "=order", "=Placed", "payload"
	table.Attempts, table.Error, table.NextAttempt = "tries", "why", "due"
	b, dsn := newBacklog(t, db, rows)
	b.store = (&database{dialect: db.dialect, dsn: dsn}).open(t, table)
	b.fill(`backlog (id, version, payload)`, `(%d, %[1]d, '1')`)
	return b
}

// ownBacklog uses one of Outrider's own tables.
func ownBacklog(t *testing.T, name string, rows int) *backlog {
	t.Helper()
	env, sets := testdb.EnvMySQL, []migrate.Set{migrate.Stream}
	switch name {
	case "PostgresStream":
		env = testdb.EnvPostgres
	case "MySQLStream":
		sets = append(sets, migrate.Positions)
	}
	db := connectTo(t, env, testdb.New(t, env))
	for _, set := range sets {
		_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: set})
		noError(t, err)
	}
	b, dsn := newBacklog(t, db, rows)
	var err error
	switch name {
	case "PostgresStream":
		b.store, err = pgstore.Open(t.Context(), pgstore.Config{DSN: dsn})
	case "MySQLRows":
		b.store, err = mystore.Open(t.Context(), mystore.Config{DSN: dsn})
	default:
		b.store, err = mystore.OpenStream(t.Context(), mystore.Config{DSN: dsn})
	}
	noError(t, err)
	t.Cleanup(func() { _ = b.store.Close() })
	b.fill(`outbox_events (aggregate_type, aggregate_id, event_type, payload)`, `('order', '%d', 'Placed', '{}')`)
	return b
}

func (b *backlog) count(step func()) {
	before := b.proxy.RoundTrips()
	step()
	b.trips = append(b.trips, b.proxy.RoundTrips()-before)
}

// start claims and starts all events.
func (b *backlog) start(kind store.Kind) (c *store.Claim) {
	b.t.Helper()
	testkit.Until(b.t, "all events are claimed", func() bool {
		var err error
		c, err = b.session.Claim(b.t.Context(), store.ClaimParams{Lease: b.lease, Kind: kind, MaxRecords: 2 * b.rows, MaxBytes: 1 << 26, MaxExceptions: 2 * b.rows})
		noError(b.t, err)
		if len(c.Records) < b.rows {
			b.session.Forget(c)
		}
		return len(c.Records) == b.rows
	})
	b.commit(nil, 0, c)
	return c
}

// settle gives the events the states in turn, each with its own error, attempts and delay.
func (b *backlog) settle(c *store.Claim, states ...store.State) {
	b.t.Helper()
	p := b.params(c, 0, nil)
	for i, r := range c.Records {
		p.Settle[0].Outcomes[i] = store.Outcome{State: states[i%len(states)], Attempts: i + 1, Due: time.Duration(i) * time.Microsecond, Class: "refused", Message: r.Row}
	}
	b.count(func() { noError(b.t, b.session.Commit(b.t.Context(), p)) })
}

func (b *backlog) settleEveryWay() {
	c := b.start(store.Fresh)
	b.settle(c, store.InHand)
	b.settle(c, store.Waiting)
	b.settle(b.start(store.Due), store.Published, store.Waiting, store.Failed, store.Pending, store.Scheduled, store.InHand)
}

func (b *backlog) wantRows(want int, where string) {
	b.t.Helper()
	if got := b.db.text(b.t, `select count(*) from backlog where `+where); got != fmt.Sprint(want) {
		b.t.Errorf("%s rows have %s, want %d", got, where, want)
	}
}

// compareRoundTrips runs the same steps with few and with many rows.
func compareRoundTrips(t *testing.T, name string, run func(t *testing.T, rows int) *backlog) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		const forChunks = 30 // several statements, each in chunks, and their preparation
		few, many := run(t, 10).trips, run(t, 2000).trips
		t.Logf("round trips with 10 rows: %v, with 2,000: %v", few, many)
		for i := range few {
			if many[i] > few[i]+forChunks {
				t.Errorf("the round trips of step %d grow with the rows", i+1)
			}
		}
	})
}

func TestCommitRoundTripsOfOwnTables(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"PostgresStream", "MySQLRows", "MySQLStream"} {
		compareRoundTrips(t, name, func(t *testing.T, rows int) *backlog {
			b := ownBacklog(t, name, rows)
			b.settleEveryWay()
			return b
		})
	}
}

func TestCommitRoundTripsOfAdoptedTables(t *testing.T) {
	t.Parallel()
	tables := map[string]rowstore.Table{
		"marked":    {Status: &rowstore.Status{Publishing: "PUBLISHING", Failed: "FAILED"}, Version: "version"},
		"versioned": {Status: &rowstore.Status{Failed: "FAILED"}, Version: "version"},
		"delete":    {Delivered: "delete"},
		"note":      {Delivered: "note"},
	}
	for kind, short := range map[string]string{"Postgres": "marked", "MySQL": "versioned"} {
		for _, name := range testkit.Form([]string{short}, []string{"marked", "versioned", "delete", "note"}) {
			compareRoundTrips(t, kind+"/"+name+"/outcomes", func(t *testing.T, rows int) *backlog {
				b := adoptedBacklog(t, kinds[kind](t), tables[name], rows)
				b.settleEveryWay()
				b.wantRows(0, `why is null or why <> concat('refused: ', id) or tries <> id`)
				return b
			})
			compareRoundTrips(t, kind+"/"+name+"/changed", func(t *testing.T, rows int) *backlog {
				b := adoptedBacklog(t, kinds[kind](t), tables[name], rows)
				for range state.MaxRevisions {
					var c *store.Claim
					b.count(func() { c = b.start(store.Fresh) })
					b.db.exec(t, `update backlog set payload = concat(payload, '1')`)
					b.settle(c, store.Published)
				}
				b.wantRows(rows, `why like 'row_changed%'`)
				return b
			})
		}
	}
}

func TestRoundTripsOfMaintenance(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"rescheduled": `update backlog set due = due + 60000 * id`,
		"unclaimed":   `update outbox_row_exceptions set state = 'FAILED', class = '` + state.ClassClaimRejected + `'`,
		"unfinished":  `update outbox_row_exceptions set state = 'FAILED', class = '` + state.ClassCompletionRejected + `'`,
	} {
		compareRoundTrips(t, name, func(t *testing.T, rows int) *backlog {
			b := adoptedBacklog(t, onPostgres(t), rowstore.Table{Delivered: "note"}, rows)
			b.settle(b.start(store.Fresh), store.Waiting)
			b.db.exec(t, change)
			b.count(func() { noError(t, b.store.(store.Maintainer).Maintain(t.Context())) })
			return b
		})
	}
}

// MySQL's stream reads the successors of each key separately.
func TestDueClaimEndsBeforeItsDeadline(t *testing.T) {
	t.Parallel()
	testkit.FullOnly(t, "storetest checks Due claims without a deadline")
	testkit.Timed(t, "the deadline of a claim")
	const keys = 400
	b := ownBacklog(t, "MySQLStream", keys)
	const columns = `aggregate_type, aggregate_id, event_type, payload`
	b.db.exec(t, `insert into outbox_events (`+columns+`) select `+columns+` from outbox_events`)
	b.rows += keys
	p := b.params(b.start(store.Fresh), store.Pending, nil)
	for i := range keys {
		p.Settle[0].Outcomes[i].State = store.Waiting
	}
	noError(t, b.session.Commit(t.Context(), p))

	b.proxy.SetDelay(20 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	c, err := b.session.Claim(ctx, store.ClaimParams{Lease: b.lease, Kind: store.Due, MaxRecords: b.rows, MaxBytes: 1 << 26})
	noError(t, err)
	if len(c.Records) == 0 || !c.More {
		t.Errorf("claimed %d records, and More is %v", len(c.Records), c.More)
	}
}
