package pgstore_test

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// isPooledRequest reports whether a client's bytes begin a transaction that has extended-protocol statements.
// It ignores the check of the lease connection, whose failure a relay does not report.
func isPooledRequest(b []byte) bool {
	return b[0] == 'Q' && bytes.Contains(b, []byte("outrider.pooled")) && bytes.Contains(b, []byte("S\x00\x00\x00\x04")) &&
		!bytes.Contains(b, []byte("outbox_relays where lock = $3"))
}

func TestStoreThroughPooler(t *testing.T) {
	t.Parallel()
	runStoreTests(t, func(t testing.TB) string {
		testkit.Sample(t, 13, "TestStore", "/Lease/")
		// The application's connections use this DSN too.
		return testdb.Pooler(t, testdb.DatabaseName(t, reusedOutbox(t))) + "&default_query_exec_mode=exec"
	})
}

// pooledOutbox is an outbox with one store that connects directly, and one behind its own pooler.
type pooledOutbox struct {
	direct, pooled *pgstore.Store
	db             *sql.DB // connects directly
	pooler         *testdb.PgBouncer
}

// newPooledOutbox gives the pooler one server connection, so all clients share one session.
func newPooledOutbox(t *testing.T, cfg pgstore.Config) *pooledOutbox {
	t.Helper()
	o := &pooledOutbox{}
	cfg.DSN = reusedOutbox(t)
	o.direct, o.db = openMigrated(t, cfg)
	o.pooler = testdb.NewPgBouncer(t, cfg.DSN, "default_pool_size = 1")
	cfg.DSN = o.pooler.DSN
	var err error
	if o.pooled, err = pgstore.Open(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = o.pooled.Close() })
	return o
}

// wantCleanSession checks what another client of the pooler finds in the shared session.
func (o *pooledOutbox) wantCleanSession(t *testing.T) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), o.pooler.DSN+"&default_query_exec_mode=exec")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var state string
	err = conn.QueryRow(t.Context(), `select array_to_string(array(
		select name from pg_settings where source = 'session' and name not in ('application_name', 'client_encoding')
		union all select 'outrider.pooled' where current_setting('outrider.pooled', true) <> ''
		union all select statement from pg_prepared_statements
		union all select 'advisory lock' from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()
		union all select pg_listening_channels()), ', ')`).Scan(&state)
	if err != nil || state != "" {
		t.Errorf("state left in the pooler's session: %.300s (error %v)", state, err)
	}
}

// renew repeats a renewal once, because the first can fail on a broken connection.
func (p *person) renew() store.Renewal {
	p.t.Helper()
	r, err := p.Renew(p.t.Context(), []store.Lease{p.lease})
	if err != nil {
		r, err = p.Renew(p.t.Context(), []store.Lease{p.lease})
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return r
}

func TestSettingsApplyToEachPooledTransaction(t *testing.T) {
	t.Parallel()
	o := newPooledOutbox(t, pgstore.Config{})
	alter := `alter database ` + testdb.DatabaseName(t, dsnOf(o.direct))
	execAll(t, o.db, alter+` set synchronous_commit = off`, alter+` set default_transaction_isolation = serializable`)
	o.pooler.Kill()
	o.pooler.Start()
	for name, want := range map[string]string{"synchronous_commit": "local", "transaction_isolation": "read committed",
		"enable_seqscan": "off", "row_security": "off", "statement_timeout": "1min", "plan_cache_mode": "force_generic_plan"} {
		if got, err := pgstore.Setting(t.Context(), o.pooled, name); err != nil || got != want {
			t.Errorf("%s = %q, want %q (error %v)", name, got, want, err)
		}
	}
	insert(t, o.db, "k", "1")
	p := joined(t, o.pooled, 64)
	p.commit(nil, p.claim(store.ClaimParams{}, "1"))
	o.wantCleanSession(t)
}

func TestPooledRelayLivesUntilItsLeaseExpires(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), newPooledOutbox(t, pgstore.Config{})
	owner, other := joined(t, o.pooled, 64), joins(t, o.direct, "direct")
	wantAlive := func(want bool) {
		t.Helper()
		status, err := o.direct.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if lease, relay := status.Destinations[0].Leases[0], status.Relays[1]; lease.Held() != want || relay.Gone == want {
			t.Errorf("status has %+v and %+v, want alive = %t", lease, relay, want)
		}
	}
	if r, err := other.Renew(ctx, nil); err != nil || r.Relays != 2 || owner.renew().Relays != 2 {
		t.Errorf("the relays do not count each other: %+v, %v", r, err)
	}
	if leases := append(other.acquire(64), other.acquire(64)...); len(leases) > 0 {
		t.Fatalf("took over %v from a running relay", leases)
	}
	wantAlive(true)

	pgstore.Kill(other.Session)
	pgstore.Kill(owner.Session)
	execAll(t, o.db, `delete from outbox_relays where lock >= 0`)
	if _, err := o.direct.Rebase(ctx, false); err == nil || !strings.Contains(err.Error(), "is running") {
		t.Errorf("rebase before the expiry: %v", err)
	}
	if _, err := migrate.Truncate(ctx, o.db, migrate.Options{Dialect: outrider.Postgres}); !errors.Is(err, migrate.ErrRunning) {
		t.Errorf("truncate before the expiry: %v", err)
	}
	heir := joins(t, o.direct, "heir")
	execAll(t, o.db, `update outbox_leases set expires_at = now()`, `update outbox_relays set expires_at = now() where lock < 0`)
	wantAlive(false)
	if leases := heir.acquire(64); len(leases) != 1 {
		t.Errorf("acquired %v after the expiry", leases)
	}
}

func TestPooledRelayKeepsItsLease(t *testing.T) {
	t.Parallel()
	o := newPooledOutbox(t, pgstore.Config{})
	p := joined(t, o.pooled, 64)
	for name, disturb := range map[string]func(){
		"the pooler restarts":         func() { o.pooler.Kill(); o.pooler.Start() },
		"maintenance deletes its row": func() { execAll(t, o.db, `delete from outbox_relays`) },
	} {
		disturb()
		var relays int
		lost := p.renew().Lost
		if err := o.db.QueryRow(`select count(*) from outbox_relays join outbox_leases on owner_lock = lock`).Scan(&relays); err != nil || len(lost) > 0 || relays != 1 {
			t.Errorf("%s: lost %v, %d owners (error %v)", name, lost, relays, err)
		}
	}
}

// The pooler keeps the relay's connections open in all these cases.
func TestPooledRelayNoticesAnEarlierServerState(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *pooledOutbox, *person){
		"crash recovery":  func(t *testing.T, o *pooledOutbox, _ *person) { execAll(t, o.db, `truncate outbox_server`) },
		"restored memory": func(_ *testing.T, _ *pooledOutbox, p *person) { pgstore.RunAhead(p.Session, 1<<30) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newPooledOutbox(t, pgstore.Config{})
			p := joined(t, o.pooled, 64)
			change(t, o, p)
			if lost := p.renew().Lost; len(lost) != 1 {
				t.Errorf("lost %v, want the lease", lost)
			}
		})
	}
}

func TestPartitionIsSplitThroughPooler(t *testing.T) {
	t.Parallel()
	o := newPooledOutbox(t, pgstore.Config{PartitionSize: 1000})
	execAll(t, o.db, `create sequence counted`, some(3), `select setval('outbox_events_id_seq', 600)`)
	release := halt(t, o.db, `select pg_advisory_xact_lock(hashtextextended('outrider partitions of ' || 'outbox_events'::regclass::oid, 0))`)
	if err := o.pooled.Maintain(t.Context()); err != nil || len(partitions(t, o.db)) != 1 {
		t.Errorf("while another relay splits: partitions %q, error %v", partitions(t, o.db), err)
	}
	release()
	var relays sync.WaitGroup
	for range 3 { // their transactions alternate on the single server connection
		relays.Go(func() {
			if err := o.pooled.Maintain(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	relays.Wait()
	if got := partitions(t, o.db); len(got) != 2 || !strings.HasSuffix(got[0], "('1600')") {
		t.Errorf("partitions are %q", got)
	}
	o.wantCleanSession(t)
}

func TestDoorbellPollsThroughPooler(t *testing.T) {
	t.Parallel()
	logged, log := io.Pipe()
	o := newPooledOutbox(t, pgstore.Config{Doorbell: true, BusyPoll: 100 * time.Microsecond, Logger: slog.New(slog.NewTextHandler(log, nil))})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = logged.Close() })
	var signals atomic.Int64
	var watching sync.WaitGroup
	watching.Go(func() { _ = o.pooled.Watch(ctx, func() { signals.Add(1) }) })
	if line, err := bufio.NewReader(logged).ReadString('\n'); err != nil || !strings.Contains(line, "session mode") {
		t.Errorf("logged %q (error %v)", line, err)
	}
	before := signals.Load()
	insert(t, o.db, "k", "1")
	testkit.Until(t, "a signal", func() bool { return signals.Load() != before || ctx.Err() != nil })
	if ctx.Err() != nil {
		t.Error("the event was not signaled")
	}
	cancel()
	watching.Wait()
	o.wantCleanSession(t)
}

func TestPoolModeIsDetected(t *testing.T) {
	t.Parallel()
	o := newPooledOutbox(t, pgstore.Config{})
	direct := dsnOf(o.direct)
	session := testdb.NewPgBouncer(t, direct, "pool_mode = session", "default_pool_size = 10").DSN
	for name, c := range map[string]struct {
		cfg         pgstore.Config
		keepSession bool
	}{
		"direct":                      {pgstore.Config{DSN: direct}, true},
		"session mode":                {pgstore.Config{DSN: session}, true},
		"transaction mode":            {pgstore.Config{DSN: o.pooler.DSN}, false},
		"direct with the setting":     {pgstore.Config{DSN: direct, TransactionMode: true}, false},
		"session mode with a setting": {pgstore.Config{DSN: session, TransactionMode: true}, false},
	} {
		s, err := pgstore.Open(t.Context(), c.cfg)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		p, err := s.Join(t.Context(), store.JoinParams{Relay: name, TTL: time.Minute, Grace: time.Second})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var locked bool
		err = o.db.QueryRow(`select lock >= 0 from outbox_relays where relay = $1`, name).Scan(&locked)
		if live := s.Capabilities().LiveTakeOver; err != nil || locked != c.keepSession || live != c.keepSession {
			t.Errorf("%s: holds a lock = %t, LiveTakeOver = %t, want %t (error %v)", name, locked, live, c.keepSession, err)
		}
		if err := errors.Join(p.Leave(t.Context()), s.Close()); err != nil {
			t.Error(err)
		}
	}
	o.wantCleanSession(t)
}

// Other clients make the pooler's choice of a server connection unpredictable.
func TestBusyTransactionPoolerIsDetected(t *testing.T) {
	t.Parallel()
	dsn := testdb.NewPgBouncer(t, testdb.Postgres(t), "default_pool_size = 2").DSN
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for range 3 {
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			t.Fatal(err)
		}
		clients.Go(func() {
			defer conn.Close(t.Context())
			for ctx.Err() == nil && conn.PgConn().Exec(t.Context(), `select pg_sleep(random() / 200)`).Close() == nil {
			}
		})
	}
	for range 100 {
		if pooled, err := pgstore.DetectPooler(ctx, dsn); err != nil || !pooled {
			t.Fatalf("DetectPooler = %t, %v", pooled, err)
		}
	}
}
