package mystream

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/store"
)

// healthTimeout limits each call of Health.
const healthTimeout = 10 * time.Second

// Health reports the conditions of an outbox that its delivery state does not show: the order of
// its events, the server, the role's privileges and the table's partitions. It only reads.
type Health struct{ db *sqldb.DB }

// Health returns the Health of o.
func (o *Outbox) Health() Health { return Health{o.backend.db} }

// AddStatus adds the state of the order to s. While gaps are open, s.OldestTransaction is the age of
// the server's oldest transaction that has written rows, if the role has the PROCESS privilege.
func (h Health) AddStatus(ctx context.Context, s *store.Status) error {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	order, err := myorder.Inspect(h.db.With(ctx))
	if err != nil {
		return h.db.Explain(err)
	}
	s.OpenGaps, s.NeedsRebase, s.Warnings = order.Gaps, order.NeedsRebase, append(s.Warnings, order.Warnings...)
	if s.AtGapLimit = order.AtGapLimit; order.Gaps == 0 {
		return nil
	}
	var seconds int64 // trx_started is in the server's time zone, whatever the session's is
	err = h.db.Row(ctx, []any{&seconds}, `select coalesce(timestampdiff(second, min(trx_started), convert_tz(utc_timestamp(), '+00:00', 'SYSTEM')), 0)
		from information_schema.innodb_trx where trx_rows_modified > 0`)
	if s.OldestTransaction = time.Duration(max(seconds, 0)) * time.Second; sqldb.IsDenied(err) || myorder.IsUnconvertible(err) {
		return nil
	}
	return h.db.Explain(err)
}

// NeedsRebase reports whether the row IDs went backward.
func (h Health) NeedsRebase(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	order, err := myorder.Inspect(h.db.With(ctx))
	return order.NeedsRebase, h.db.Explain(err)
}

// Diagnose returns the findings of the checks that succeeded, and the errors of the others.
func (h Health) Diagnose(ctx context.Context) (findings []store.Finding, failures error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	for _, check := range []func(context.Context) ([]store.Finding, error){
		h.checkOrder, h.checkTopology, h.checkProcess, h.checkWrites, h.checkEngine, h.checkKeyIndex, h.checkPartitions,
	} {
		found, err := check(ctx)
		findings, failures = append(findings, found...), errors.Join(failures, h.db.Explain(err))
	}
	return findings, failures
}

func (h Health) checkOrder(ctx context.Context) (findings []store.Finding, err error) {
	order, err := myorder.Inspect(h.db.With(ctx))
	if order.NeedsRebase {
		problem, fix := splitWarning(order.Warnings[0])
		findings = append(findings, store.Finding{Code: "position-invalid", Message: problem, Fix: fix})
	}
	if problem, fix := splitWarning(order.GapWarning); problem != "" {
		findings = append(findings, store.Finding{Code: "gaps-open", Message: problem, Fix: fix})
		if order.AtGapLimit {
			findings = append(findings, store.Finding{Code: "gap-limit", Message: "the outbox has reached its limit of open gaps in the row IDs, so delivery to all destinations waits", Fix: fix})
		}
	}
	if problem, fix := splitWarning(order.StrayWarning); problem != "" {
		findings = append(findings, store.Finding{Code: "rows-missed", Message: problem, Fix: fix})
	}
	return findings, err
}

// splitWarning divides a warning of the form "problem; fix" or "problem: fix".
func splitWarning(warning string) (problem, fix string) {
	problem, fix, found := strings.Cut(warning, "; ")
	if !found {
		problem, fix, _ = strings.Cut(warning, ": ")
	}
	return problem, fix
}

func (h Health) checkTopology(ctx context.Context) ([]store.Finding, error) {
	err := myorder.CheckServer(h.db.With(ctx))
	if outrider.Hint(err) != "" { // only a refusal has a hint
		return []store.Finding{dbcheck.FromError("topology-unsupported", err)}, nil
	}
	return nil, err
}

func (h Health) checkProcess(ctx context.Context) ([]store.Finding, error) {
	err := myorder.CheckProcess(h.db.With(ctx))
	if errors.Is(err, myorder.ErrNoProcess) {
		return []store.Finding{dbcheck.FromError("privileges-missing", err)}, nil
	}
	return nil, err
}

// checkWrites reports the privileges that a relay with this role would lack.
func (h Health) checkWrites(ctx context.Context) ([]store.Finding, error) {
	all, insertDelete := []string{"insert", "update", "delete"}, []string{"insert", "delete"}
	return dbcheck.CheckWrites([]dbcheck.Writes{
		{Table: "outbox_stream", Column: "high", Privileges: []string{"insert", "update"}},
		{Table: "outbox_stream_gaps", Column: "first_id", Privileges: all},
		{Table: "outbox_stream_late", Column: "id", Privileges: insertDelete},
		{Table: "outbox_stream_marks", Column: "high", Privileges: insertDelete},
		{Table: "outbox_stream_strays", Column: "id", Privileges: []string{"insert"}},
		{Table: "outbox_stream_leases", Column: "destination", Privileges: all},
		{Table: "outbox_stream_relays", Column: "relay", Privileges: all},
		{Table: "outbox_stream_exceptions", Column: "destination", Privileges: all},
		{Table: "outbox_stream_held_keys", Column: "destination", Privileges: all},
		{Table: "outbox_stream_journal", Column: "destination", Privileges: insertDelete},
	}, func(query string) error { return h.db.Rows(ctx, nil, query) })
}

func (h Health) checkEngine(ctx context.Context) ([]store.Finding, error) {
	return dbcheck.Apply(dbcheck.MySQLTable(), func(query string, message, fix *string) error {
		return h.db.Row(ctx, []any{message, fix}, query, "", "outbox_events")
	})
}

// checkKeyIndex reports a conversion that could not lock the table to extend the index.
func (h Health) checkKeyIndex(ctx context.Context) ([]store.Finding, error) {
	var short bool
	err := h.db.Row(ctx, []any{&short}, `select version() like '%MariaDB%' and count(*) = 1 from information_schema.statistics
		where table_schema = database() and table_name = 'outbox_events' and index_name = 'outbox_events_key_idx'`)
	if err != nil || !short {
		return nil, err
	}
	return []store.Finding{{
		Code:    "index-missing",
		Message: "the index outbox_events_key_idx lacks the row ID, so each claim of a blocked key reads the key's whole history",
		Fix:     "when no long transaction uses outbox_events, run: outrider migrate up --set positions",
	}}, nil
}
