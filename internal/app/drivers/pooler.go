package drivers

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
)

var errLogCapturePooled = outrider.WithHint(errors.New("log capture needs its own sessions, but the DSN points to a transaction pooler"),
	"use a direct connection to PostgreSQL, or capture: trigger; other sources also work through a pooler in transaction mode or session mode")

// checkLogCaptureSession refuses log capture if connections share server processes. Proxies that
// only announce their own process ID are accepted, because some of them support replication.
func checkLogCaptureSession(ctx context.Context, s config.Source) error {
	if s.Postgres == nil || s.Captured == nil || s.Capture != "log" {
		return nil
	}
	if s.Pool != nil { // it has tested this already, and another test needs two more connections
		if mode, err := pglogin.ModeOf(ctx, s.Pool); err != nil || mode != pglogin.ModeTransaction {
			return Explain(err)
		}
	}
	dsn, err := postgresOf(s).currentDSN(ctx)
	if err != nil {
		return err
	}
	err = pgstore.CheckPooler(ctx, dsn)
	if errors.Is(err, pgstore.ErrTransactionPooler) {
		return errLogCapturePooled
	}
	return err
}

// pooler reports the effect of a pooler on the source's relays.
func (s sourceChecks) pooler(ctx context.Context) ([]ops.Finding, error) {
	const code = "transaction-pooler"
	c := s.source.Postgres
	err := checkLogCaptureSession(ctx, s.source)
	if errors.Is(err, errLogCapturePooled) {
		return []ops.Finding{ops.ErrorFinding(code, err)}, nil
	}
	if err != nil {
		return nil, err
	}
	cause := "transaction_mode is set"
	if !c.TransactionMode {
		dsn, err := postgresOf(s.source).currentDSN(ctx)
		if err != nil {
			return nil, err
		}
		if pooled, err := pgstore.DetectPooler(connpool.With(ctx, s.source.Pool), dsn); err != nil || !pooled {
			return nil, err
		}
		cause = "the DSN points to a transaction pooler"
	}
	f := ops.Finding{Code: code, Severity: ops.SeverityInfo,
		Message: cause + ": a relay that crashes is detected only when its lease expires",
		Fix:     "for a faster takeover, lower relay.lease_ttl, or connect directly or in session mode, without transaction_mode"}
	if c.Doorbell && isPostgresStream(s.source) {
		f.Severity, f.Message = ops.SeverityWarning, f.Message+", and relays poll instead of using the doorbell"
		f.Fix = "remove doorbell, or connect directly or in session mode, without transaction_mode"
	}
	return []ops.Finding{f}, nil
}
