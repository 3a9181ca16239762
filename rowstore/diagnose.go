package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Diagnoser = (*Store)(nil)

// Diagnose implements store.Diagnoser. It measures the payloads of pending rows.
func (s *Store) Diagnose(ctx context.Context) (d store.Diagnosis, failures error) {
	for _, check := range []func(context.Context) ([]store.Finding, error){
		s.diagnoseTable, s.diagnosePrivileges, s.diagnoseIDs, s.diagnosePayload, s.diagnosePartitions, s.diagnoseRows, s.diagnoseDeliveries,
		s.diagnoseReuse,
	} {
		found, err := check(ctx)
		d.Findings, failures = append(d.Findings, found...), errors.Join(failures, s.explain(err))
	}
	err := s.measurePayloads(ctx, &d)
	return d, errors.Join(failures, err)
}

func (s *Store) diagnoseTable(ctx context.Context) ([]store.Finding, error) {
	var rules []dbcheck.Rule
	var args []any
	switch schema, name := CutName(s.events.Name); s.kind {
	case outrider.Postgres:
		rules, args = dbcheck.PostgresTable(`?`), []any{s.events.table}
	case outrider.MySQL:
		rules, args = dbcheck.MySQLTable(), []any{schema, name}
	}
	return dbcheck.Apply(rules, func(query string, message, fix *string) error {
		return s.row(ctx, []any{message, fix}, query, args...)
	})
}

func (s *Store) diagnosePrivileges(ctx context.Context) ([]store.Finding, error) {
	if s.kind == outrider.SQLite {
		return nil, nil
	}
	var needed []dbcheck.Writes
	for _, table := range [][2]string{{"sources", "source"}, {"leases", "source"}, {"relays", "source"}, {"claims", "lease"}, {"exceptions", "source"}} {
		needed = append(needed, dbcheck.Writes{Table: s.prefix + table[0], Column: table[1], Privileges: []string{"insert", "update", "delete"}})
	}
	findings, err := dbcheck.CheckWrites(needed, func(query string) error {
		return s.rows(ctx, func(*sql.Rows) error { return nil }, query)
	})
	if err != nil {
		return nil, err
	}
	if err = s.events.mayWrite(ctx, s.db); outrider.Hint(err) != "" {
		return append(findings, dbcheck.FromError("privileges-missing", err)), nil
	}
	return findings, err
}

var narrowInteger = regexp.MustCompile(`^(tiny|small|medium|)int(eger)?\b`)

// diagnoseIDs reports an ID column of up to 32 bits that has used 80% of its range.
func (s *Store) diagnoseIDs(ctx context.Context) ([]store.Finding, error) {
	e := s.events
	columnType := strings.ToLower(e.id.Type)
	m := narrowInteger.FindStringSubmatch(columnType)
	if m == nil || s.kind == outrider.SQLite {
		return nil, nil
	}
	limit := map[string]int64{"tiny": math.MaxInt8, "small": math.MaxInt16, "medium": 1<<23 - 1, "": math.MaxInt32}[m[1]]
	if strings.Contains(columnType, "unsigned") {
		limit = 2*limit + 1
	}
	var highest sql.NullInt64
	if err := s.row(ctx, []any{&highest}, `select max(`+e.col(e.ID)+`) from `+e.table); err != nil || highest.Int64 < limit/5*4 {
		return nil, err
	}
	return []store.Finding{{Code: "ids-low", Fix: "change the column, and its sequence if it has one, to bigint",
		Message: fmt.Sprintf("column %s has reached %d, and inserts fail after %d", e.ID, highest.Int64, limit)}}, nil
}

// diagnoseRows gives codes to the warnings of Status, which have the form "problem; fix".
func (s *Store) diagnoseRows(ctx context.Context) (findings []store.Finding, err error) {
	add := func(code string, warnings ...string) {
		for _, warning := range nonEmpty(warnings...) {
			message, fix, _ := strings.Cut(warning, "; ")
			findings = append(findings, store.Finding{Code: code, Message: message, Fix: fix})
		}
	}
	v, err := s.look(ctx)
	if err != nil {
		return nil, err
	}
	var unmapped store.Status
	if err := errors.Join(v.reportUnmapped(ctx, &unmapped), v.findOrphans(ctx), v.loadLive(ctx, isIsolated)); err != nil {
		return nil, err
	}
	add("unmapped-status", unmapped.Warnings...)
	add("rows-isolated", v.isolationWarnings()...)
	add("stuck-publishing", v.orphanWarnings()...)
	sorting, err := s.sortWarning(ctx, s.events.AvailableAt)
	add("index-missing", sorting)
	return findings, err
}

func (s *Store) measurePayloads(ctx context.Context, d *store.Diagnosis) error {
	e := s.events
	if e.Payload == "" {
		return nil
	}
	err := s.row(ctx, []any{&d.LargestRow, &d.LargestBytes}, `select row_id, bytes from (
		select `+e.idAsText()+` as row_id, coalesce(octet_length(`+e.text1(e.Payload)+`), 0) as bytes from `+e.scan+` where `+e.pending+` limit ?) sample
		order by bytes desc limit 1`, store.DiagnosisSample)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return s.explain(err)
}
