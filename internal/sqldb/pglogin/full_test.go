package pglogin

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestWhichLoginErrorsCanBeALimit(t *testing.T) {
	t.Parallel()
	for e, want := range map[pgconn.PgError]bool{
		{Code: "53300", Routine: "InitProcess"}:          true,
		{Code: "XX000"}:                                  true,
		{Code: "08P01"}:                                  true,
		{Code: "28P01"}:                                  false,
		{Code: "28P01", Routine: "auth_failed"}:          false,
		{Code: "57P03", Routine: "ProcessStartupPacket"}: false,
	} {
		if e.Severity = "FATAL"; isFull(&e) != want {
			t.Errorf("code %s from routine %q: want %v", e.Code, e.Routine, want)
		}
	}
}

func TestProbeModeWithRoomForOneConnection(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the timeout of a queued login")
	for _, limit := range []string{"default_pool_size = 1", "max_client_conn = 1"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.NewPgBouncer(t, testdb.Postgres(t), "pool_mode = session", limit).DSN + "&connect_timeout=2"
			config, err := pgx.ParseConfig(dsn)
			must(t, err)
			var mode Mode
			testkit.Eventually(t, func() error { // the pooler can still count the connection that awaited its start
				mode, err = New(dsn, nil).ProbeMode(t.Context(), config)
				return err
			})
			if mode != ModeTransaction {
				t.Errorf("mode = %d", mode)
			}
		})
	}
}
