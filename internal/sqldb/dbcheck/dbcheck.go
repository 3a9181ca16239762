// Package dbcheck has the checks of outrider doctor that depend on the database product
// but not on the store. They read settings and catalogs, change no session state, and
// work through a transaction pooler.
package dbcheck

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// Limits are the values above which a condition is reported.
type Limits struct {
	ClockSkew       time.Duration
	TransactionAge  time.Duration
	UnseenWrites    time.Duration // for which rows can be uncommitted, or in another schema
	ConnectionShare float64       // of the server's maximum
	LogBytes        int64         // of write-ahead log that cannot be removed
}

// Server checks a database server.
type Server struct {
	DB      *sql.DB
	Dialect outrider.Dialect
	Limits  Limits
}

// Rule is a query that returns a message and a fix if its condition holds, and otherwise no row.
type Rule struct {
	Code, Query string
}

// Apply runs each rule, even if another has failed. queryRow scans the first row of a
// query into the two strings, or returns an error that matches sql.ErrNoRows.
func Apply(rules []Rule, queryRow func(query string, message, fix *string) error) (findings []store.Finding, failures error) {
	for _, rule := range rules {
		f := store.Finding{Code: rule.Code}
		switch err := queryRow(rule.Query, &f.Message, &f.Fix); {
		case err == nil:
			findings = append(findings, f)
		case !errors.Is(err, sql.ErrNoRows):
			failures = errors.Join(failures, fmt.Errorf("%s: %w", rule.Code, err))
		}
	}
	return findings, failures
}

// TableRules returns the rules for a table, and the arguments of their queries. SQLite has none.
func TableRules(d sqldb.Dialect, table string) (rules []Rule, args []any) {
	switch schema, name := sqldb.SplitName(table); d.Kind() {
	case outrider.Postgres:
		return PostgresTable(`?`), []any{d.QuoteTable(table)}
	case outrider.MySQL:
		return MySQLTable(), []any{schema, name}
	}
	return nil, nil
}

const notDurable = "table-not-durable"

// RequireDurable returns a refusal if a table can keep a row that was rolled back, or lose one that was
// committed. Its arguments are those of Apply for the table's rules, and err reports that a query failed.
func RequireDurable(rules []Rule, queryRow func(query string, message, fix *string) error) (refusal, err error) {
	found, err := Apply(slices.DeleteFunc(rules, func(r Rule) bool { return r.Code != notDurable }), queryRow)
	if len(found) > 0 {
		refusal = fmt.Errorf("%s; run: %s", found[0].Message, found[0].Fix)
	}
	return refusal, err
}

// FromError describes an error, with its hint as the fix.
func FromError(code string, err error) store.Finding {
	return store.Finding{Code: code, Message: err.Error(), Fix: outrider.Hint(err)}
}

// DeletedFailures is a rule for the streams, which remember a FAILED event after its row is deleted.
func DeletedFailures() Rule { return deletedFailures(`%s || x.id`, `outbox_`) }

// MySQLDeletedFailures is DeletedFailures for the stream layout of MySQL.
func MySQLDeletedFailures() Rule { return deletedFailures(`concat(%s, x.id)`, `outbox_stream_`) }

func deletedFailures(appendID, tablePrefix string) Rule {
	message := fmt.Sprintf(appendID, `'FAILED events were deleted from outbox_events and cannot be sent again, such as row '`)
	return Rule{"failed-rows-deleted", fmt.Sprintf(`
		select %[1]s,
			'stop the job that deletes them and use retention instead; then restore the rows from a backup, or skip them'
		from (select id from %[2]sexceptions
		      where destination in (select destination from %[2]sleases) and state = 'FAILED' limit %[3]d) x
		where (select e.id from outbox_events e where e.id = x.id) is null limit 1`, message, tablePrefix, store.DiagnosisSample)}
}

// Version returns the product and its version.
func (s Server) Version(ctx context.Context) (version string, err error) {
	query := `select 'SQLite ' || sqlite_version() from pragma_schema_version()` // also reads the file
	switch s.Dialect {
	case outrider.Postgres:
		query = `select 'PostgreSQL ' || split_part(current_setting('server_version'), ' ', 1)`
	case outrider.MySQL:
		query = `select concat(if(version() like '%MariaDB%', 'MariaDB ', 'MySQL '), substring_index(version(), '-', 1))`
	}
	err = s.DB.QueryRowContext(ctx, query).Scan(&version)
	return version, err
}

// Check returns the findings of the checks that succeeded, and the errors of the others.
func (s Server) Check(ctx context.Context) ([]store.Finding, error) {
	if s.Dialect == outrider.SQLite {
		return s.checkSQLiteLog(ctx)
	}
	rules, clock := postgresRules(s.Limits), `select `+sqldb.PostgresClock
	if s.Dialect == outrider.MySQL {
		rules, clock = s.mysqlRules(ctx), `select `+sqldb.MySQLNow
	}
	findings, err := Apply(rules, func(query string, message, fix *string) error {
		err := s.DB.QueryRowContext(ctx, query).Scan(message, fix)
		if sqldb.IsDenied(err) { // monitoring privileges are optional
			return sql.ErrNoRows
		}
		return err
	})
	skew, clockErr := s.checkClock(ctx, clock)
	cluster, clusterErr := s.CheckGalera(ctx)
	return slices.Concat(findings, cluster, skew), errors.Join(err, clusterErr, clockErr)
}

var readOnlyRules = map[outrider.Dialect]Rule{
	outrider.Postgres: {"read-only", `select 'the database is read-only, so delivery cannot be recorded',
		'connect to the primary, and turn off default_transaction_read_only'
		where current_setting('transaction_read_only') = 'on'`},
	outrider.MySQL: {"read-only", `select 'the server is read-only, so delivery cannot be recorded', 'connect to the primary, or turn off read_only'
		from dual where concat(@@global.read_only) not in ('0', 'OFF')`},
}

// CheckReadOnly is the part of Check that reports a server that accepts no writes.
func (s Server) CheckReadOnly(ctx context.Context) ([]store.Finding, error) {
	rule, ok := readOnlyRules[s.Dialect]
	if !ok {
		return nil, nil
	}
	return Apply([]Rule{rule}, func(query string, message, fix *string) error {
		return s.DB.QueryRowContext(ctx, query).Scan(message, fix)
	})
}

// checkClock reports only the skew that the duration of the query cannot explain.
func (s Server) checkClock(ctx context.Context, query string) ([]store.Finding, error) {
	var micros int64
	before := time.Now()
	if err := s.DB.QueryRowContext(ctx, query).Scan(&micros); err != nil {
		return nil, fmt.Errorf("read the clock: %w", err)
	}
	now := time.UnixMicro(micros)
	skew, direction := time.Until(now), "ahead of"
	if now.Before(before) {
		skew, direction = before.Sub(now), "behind"
	}
	if skew <= s.Limits.ClockSkew {
		return nil, nil
	}
	return []store.Finding{{Code: "clock-skew", Fix: "synchronize both hosts with NTP",
		Message: fmt.Sprintf("the database's clock is %v %s this host's, which distorts latencies and scheduled times", skew.Round(time.Second), direction)}}, nil
}

func (s Server) checkSQLiteLog(ctx context.Context) (findings []store.Finding, _ error) {
	var file string
	if err := s.DB.QueryRowContext(ctx, `select file from pragma_database_list() where name = 'main'`).Scan(&file); err != nil {
		return nil, err
	}
	if info, err := os.Stat(file + "-wal"); err == nil && info.Size() > s.Limits.LogBytes {
		findings = append(findings, store.Finding{Code: "wal-large",
			Message: fmt.Sprintf("the write-ahead log has %d MiB; an open transaction may be preventing checkpoints", info.Size()>>20),
			Fix:     "end long transactions, then run: pragma wal_checkpoint(truncate)"})
	}
	return findings, nil
}
