package sqldb

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Rewriter keeps rows on which a Fragment fails from failing whole statements.
type Rewriter interface {
	// Rewrite returns the query to bind.
	Rewrite(query string) string
	// Recover examines the rows after a query has failed with a data error. It reports whether
	// Rewrite now returns something else than sent, with which the query failed.
	Recover(ctx context.Context, query, sent string) (bool, error)
}

// SetRewriter sets the Rewriter of d and its siblings. Call it before they are used concurrently.
func (d *DB) SetRewriter(r Rewriter) { *d.rewriter = r }

// Rewriter returns the value of SetRewriter, or nil.
func (d *DB) Rewriter() Rewriter { return *d.rewriter }

// Verbatim returns SQL that DB.Bind copies unchanged.
func Verbatim(sql string) string { return string(verbatim) + sql + string(verbatim) }

func (d *DB) rewrite(query string) string {
	if *d.rewriter == nil || strings.IndexByte(query, verbatim) < 0 {
		return query
	}
	return (*d.rewriter).Rewrite(query)
}

// fragmentError is a data error of a query that contains a Fragment.
type fragmentError struct {
	error
	query, sent         string
	examined, recovered bool
}

func (e *fragmentError) Unwrap() error { return e.error }

// rewritten runs a query as the Rewriter wants it, and keeps the query with a data error.
func (d *DB) rewritten(query string, run func(query string) error) error {
	sent := d.rewrite(query)
	err := run(sent)
	if err == nil || *d.rewriter == nil || strings.IndexByte(query, verbatim) < 0 || !IsDataError(err) {
		return err
	}
	return &fragmentError{error: err, query: query, sent: sent}
}

// recover lets the index hints and the Rewriter examine the error of a transaction that has ended. err may be nil.
func (d *DB) recover(ctx context.Context, err error) error {
	d.ObserveHints(ctx, err)
	e, ok := errors.AsType[*fragmentError](err)
	if !ok || e.examined {
		return err
	}
	recovered, failure := (*d.rewriter).Recover(ctx, e.query, e.sent)
	if e.examined, e.recovered = true, recovered; failure != nil {
		return fmt.Errorf("find the rows on which the SQL of the mapping fails: %w", failure)
	}
	return err
}

// IsRecovered reports whether the Rewriter has removed the cause of an error.
func IsRecovered(err error) bool {
	e, ok := errors.AsType[*fragmentError](err)
	return ok && e.recovered
}

func isRepeatable(err error) bool { return IsRecovered(err) || IsMySQLError(err, mysqlNoSuchIndex) }

// Repeat calls read again while it fails for a cause that the Rewriter or ObserveHints removes. read must
// discard the rows of an earlier call.
func Repeat(read func() error) error {
	for attempt := 1; ; attempt++ {
		if err := read(); attempt == writeAttempts || !isRepeatable(err) {
			return err
		}
	}
}
