package query

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/rowstore/internal/catalog"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// Diagnose implements store.SQLStore. It measures the payloads of pending rows.
func (in *Inspector) Diagnose(ctx context.Context) (d store.Diagnosis, failures error) {
	table := tableChecks{in.o}
	for _, check := range []func(context.Context) ([]store.Finding, error){
		table.checkSettings, table.checkPrivileges, table.checkIDRange, table.checkPayload,
		in.partitions.Diagnose, in.diagnoseRows, in.records.Diagnose, in.reuse.Diagnose,
	} {
		found, err := check(ctx)
		d.Findings, failures = append(d.Findings, found...), errors.Join(failures, in.o.DB.Explain(err))
	}
	err := table.measurePayloads(ctx, &d)
	return d, errors.Join(failures, err)
}

// diagnoseRows returns the findings of Status, and reports an order that no index serves.
func (in *Inspector) diagnoseRows(ctx context.Context) ([]store.Finding, error) {
	s, err := in.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	var status store.Status
	_, rowsErr := in.checkRows(ctx, s, &status)
	sorting, sortErr := tablecheck.SortWarning(ctx, in.o, in.o.AvailableAt)
	addWarnings(&status, "index-missing", sorting)
	leases, err := readLeases(ctx, in.o)
	if err := errors.Join(rowsErr, sortErr, err); err != nil {
		return status.Findings, err
	}
	foreign, err := foreignClaimWarning(ctx, s, leases)
	addWarnings(&status, "stuck-publishing", foreign)
	return status.Findings, err
}

// checkRows adds warnings about the rows that relays cannot send, and returns the orphaned rows.
func (in *Inspector) checkRows(ctx context.Context, s *snapshot, status *store.Status) (orphans []mapping.SortKey, err error) {
	if err := s.loadLive(ctx, state.IsIsolated); err != nil {
		return nil, err
	}
	if err := s.loadUnmapped(ctx); err != nil {
		return nil, err
	}
	addWarnings(status, "unmapped-status", s.unmapped.Warnings()...)
	if isolated, databaseError := isolationWarning(s.o.Mapping, s.live); isolated != "" {
		addWarnings(status, "rows-isolated", isolated)
		status.Findings[len(status.Findings)-1].Cause = databaseError
	}
	if orphans, err = findOrphans(ctx, s); err != nil {
		return nil, err
	}
	addWarnings(status, "stuck-publishing", orphanWarning(s.o, orphans))
	addWarnings(status, "failed-rows-deleted", deletionWarning(s.o.Name, s.deletions))
	requeued, err := in.requeues.Warning(ctx)
	if err != nil {
		return nil, err
	}
	addWarnings(status, "rows-requeued", requeued)
	future, err := tablecheck.FutureWarning(ctx, s.o)
	addWarnings(status, "times-in-future", future)
	return orphans, err
}

// addWarnings adds warnings of the form "problem; fix", and their findings. It ignores empty ones.
func addWarnings(status *store.Status, code string, warnings ...string) {
	for _, warning := range tablecheck.NonEmpty(warnings...) {
		message, fix, _ := strings.Cut(warning, "; ")
		status.Warnings = append(status.Warnings, warning)
		status.Findings = append(status.Findings, store.Finding{Code: code, Message: message, Fix: fix})
	}
}

// tableChecks has the checks that need only the table and its mapping.
type tableChecks struct{ o *state.Outbox }

func (t tableChecks) checkSettings(ctx context.Context) ([]store.Finding, error) {
	rules, args := dbcheck.TableRules(t.o.Dialect, t.o.Name)
	return dbcheck.Apply(rules, func(query string, message, fix *string) error {
		return t.o.DB.Row(ctx, []any{message, fix}, query, args...)
	})
}

func (t tableChecks) checkPrivileges(ctx context.Context) ([]store.Finding, error) {
	o := t.o
	if o.Kind() == outrider.SQLite {
		return nil, nil
	}
	prefix, err := catalog.StatePrefix(o.DB.With(ctx), o.Dialect, o.DB.Prefix)
	if err != nil {
		return nil, err
	}
	var needed []dbcheck.Writes
	for _, table := range [][2]string{{"sources", "source"}, {"leases", "source"}, {"relays", "source"}, {"claims", "lease"}, {"exceptions", "source"}} {
		needed = append(needed, dbcheck.Writes{Table: prefix + table[0], Column: table[1], Privileges: []string{"insert", "update", "delete"}})
	}
	findings, err := dbcheck.CheckWrites(needed, func(query string) error { return o.DB.Rows(ctx, nil, query) })
	if err != nil {
		return nil, err
	}
	if err = tablecheck.MayWrite(ctx, o); outrider.Hint(err) != "" {
		return append(findings, dbcheck.FromError("privileges-missing", err)), nil
	}
	return findings, err
}

var narrowInteger = regexp.MustCompile(`^(tiny|small|medium|)int(eger)?\b`)

// checkIDRange reports an ID column of up to 32 bits that has used 80% of its range.
func (t tableChecks) checkIDRange(ctx context.Context) ([]store.Finding, error) {
	o := t.o
	columnType := strings.ToLower(o.IDColumn.Type)
	match := narrowInteger.FindStringSubmatch(columnType)
	if match == nil || o.Kind() == outrider.SQLite {
		return nil, nil
	}
	limit := map[string]int64{"tiny": math.MaxInt8, "small": math.MaxInt16, "medium": 1<<23 - 1, "": math.MaxInt32}[match[1]]
	if strings.Contains(columnType, "unsigned") {
		limit = 2*limit + 1
	}
	var highest sql.NullInt64
	if err := o.DB.Row(ctx, []any{&highest}, `select max(`+o.Quote(o.ID)+`) from `+o.Quoted); err != nil || highest.Int64 < limit/5*4 {
		return nil, err
	}
	return []store.Finding{{Code: "ids-low", Fix: "change the column, and its sequence if it has one, to bigint",
		Message: fmt.Sprintf("column %s has reached %d, and inserts fail after %d", o.ID, highest.Int64, limit)}}, nil
}

func (t tableChecks) checkPayload(ctx context.Context) ([]store.Finding, error) {
	return tablecheck.DiagnosePayload(ctx, t.o)
}

// measurePayloads finds the largest payload in a sample of the pending rows.
func (t tableChecks) measurePayloads(ctx context.Context, d *store.Diagnosis) error {
	o := t.o
	if o.Payload == "" {
		return nil
	}
	err := o.DB.Row(ctx, []any{&d.LargestRow, &d.LargestBytes}, `select row_id, bytes from (
		select `+o.Keys.DoneID()+` as row_id, coalesce(octet_length(`+o.Text(o.Payload)+`), 0) as bytes from `+o.ByStatus+` where `+o.Where.Pending+` limit ?) sample
		order by bytes desc limit 1`, store.DiagnosisSample)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return o.DB.Explain(err)
}
