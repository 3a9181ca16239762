package drivers

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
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
	err := pgstore.CheckPooler(ctx, s.Postgres.DSN.Current(ctx))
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
	if err == nil && c.SessionMode {
		err = pgstore.CheckPooler(ctx, c.DSN.Current(ctx))
	}
	if errors.Is(err, errLogCapturePooled) || errors.Is(err, pgstore.ErrTransactionPooler) {
		return []ops.Finding{ops.ErrorFinding(code, err)}, nil
	}
	if err != nil || c.SessionMode {
		return nil, err
	}
	if pooled, err := pgstore.DetectPooler(ctx, c.DSN.Current(ctx)); err != nil || !pooled {
		return nil, err
	}
	f := ops.Finding{Code: code, Severity: ops.SeverityInfo,
		Message: "the DSN points to a pooler: a relay that crashes behind it is detected only when its lease expires",
		Fix:     "for a faster takeover, lower relay.lease_ttl, connect directly, or use a pooler in session mode and set session_mode: true"}
	if c.Doorbell && isPostgresStream(s.source) {
		f.Severity, f.Message = ops.SeverityWarning, f.Message+", and relays poll instead of using the doorbell"
		f.Fix = "remove doorbell, connect directly, or use a pooler in session mode and set session_mode: true"
	}
	return []ops.Finding{f}, nil
}
