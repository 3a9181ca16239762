package pglogin

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// directAndPooled runs test on a new database, with and without a transaction pooler.
func directAndPooled(t *testing.T, test func(*testing.T, *Login, *pgx.ConnConfig)) {
	t.Helper()
	for _, name := range []string{"direct", "pooled"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.Postgres(t)
			if name == "pooled" {
				dsn = testdb.Pooler(t, testdb.DatabaseName(t, dsn))
			}
			config, err := pgx.ParseConfig(dsn)
			must(t, err)
			SetDefaults(config)
			test(t, New(dsn, nil), config)
		})
	}
}

func TestClientsOfOneConnectionSeeOnlyTheirSettings(t *testing.T) {
	t.Parallel()
	directAndPooled(t, func(t *testing.T, login *Login, config *pgx.ConnConfig) {
		pool := login.NewPool(config, ModeProbe, connpool.Size{Limit: 1, Resident: 1})
		planner := NewClient(pool, connpool.Delivery, Usage{Settings: Settings{
			Session: "\n\tset enable_seqscan = off;select set_config('search_path', 'own', false)",
			Local:   []string{`set local enable_seqscan = off`, `set local search_path = own`},
		}})
		defer planner.Close()
		plain := pool.Client(connpool.Background, PlainUsage("").Session()).OpenDB()
		defer plain.Close()
		const query = `select concat_ws(' ', current_setting('enable_seqscan'), current_setting('search_path'), current_setting('idle_in_transaction_session_timeout'))`
		for range 3 {
			var first, second string
			must(t, planner.QueryRow(t.Context(), query).Scan(&first))
			must(t, plain.QueryRowContext(t.Context(), query).Scan(&second))
			if first != `off own 0` || second != `on "$user", public 1min` {
				t.Fatalf("the clients have the settings %q and %q", first, second)
			}
		}
	})
}

func TestInquiryFindsASlowStatement(t *testing.T) {
	t.Parallel()
	directAndPooled(t, func(t *testing.T, login *Login, config *pgx.ConnConfig) {
		conn, err := login.Connect(t.Context(), config)
		must(t, err)
		defer conn.Close(context.WithoutCancel(t.Context()))
		isRunning := func() bool {
			running, err := login.isRunning(t.Context(), config, config.User, "outrider")
			must(t, err)
			return running
		}
		_, err = conn.Exec(t.Context(), `begin; select pg_advisory_xact_lock(1)`)
		must(t, err)
		if isRunning() {
			t.Error("an idle transaction counts as a running statement")
		}
		waiter, err := login.Connect(t.Context(), config)
		must(t, err)
		defer waiter.Close(context.WithoutCancel(t.Context()))
		result := make(chan error)
		go func() {
			_, err := waiter.Exec(t.Context(), `select pg_advisory_xact_lock(1)`)
			result <- err
		}()
		testkit.Until(t, "the statement that waits for a lock is found", isRunning)
		_, err = conn.Exec(t.Context(), `commit`)
		must(t, err)
		must(t, <-result)
	})
}
