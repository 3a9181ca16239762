package capture

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
)

const (
	warnLastval = "the trigger uses a sequence, so after a write to this table, lastval() fails or returns the ID of the copy; " +
		"make sure that the application uses RETURNING or currval(), and not lastval() or PDO's lastInsertId() without a name"
	warnRevisions = "the trigger cannot identify transactions on this server; if a transaction inserts a row and then changes its message, as JPA can, " +
		"the further destinations receive both versions, and the last one has a new event ID; insert each row with its final content, or on MySQL 8.0.16 " +
		"and later, enable the Performance Schema and grant the trigger's user SELECT on performance_schema.events_transactions_current"
)

// triggerWarning returns a side effect of the trigger that the application's authors must check, or "".
func (p *Plan) triggerWarning(ctx context.Context, installed *Status, createOnly bool) string {
	switch {
	case p.DB.Dialect == outrider.Postgres && p.Mode == Trigger && installed == nil:
		return warnLastval
	case p.DB.Dialect == outrider.MySQL && p.Rows != nil && p.definesTrigger(ctx, installed, createOnly) && !(copyPlan{p}).identifiesTransactions(ctx):
		return warnRevisions
	}
	return ""
}

// definesTrigger reports whether the MySQL trigger runs as the current user after an installation.
// Otherwise, this session's privileges do not show what the trigger can do.
func (p *Plan) definesTrigger(ctx context.Context, installed *Status, createOnly bool) bool {
	if installed == nil || !createOnly && installed.mapping != p.fingerprint() {
		return true
	}
	var own bool
	err := p.DB.QueryRowContext(ctx, `select cast(definer as binary) = cast(current_user() as binary) from information_schema.triggers
		where event_object_schema = ? and event_object_table = ? and trigger_name = ?`, p.Schema, p.Table, installed.Object).Scan(&own)
	return err == nil && own
}

// adoptionWarning reports that capture is about to copy the rows of a table that a relay has served as an adopted table.
func (p *Plan) adoptionWarning(ctx context.Context, rows Backfill) string {
	r, err := p.DB.Registration(ctx, p.Schema, p.Table)
	if err != nil || r.Destination == "" || rows.Skip { // capture needs no privilege on the registration
		return ""
	}
	return fmt.Sprintf("table %s was adopted for destination %s, and capture sends its rows again, including the delivered ones; "+
		"if you only want another destination, start no relay with this file, run outrider capture remove, "+
		"and add the destination to the previous file; see docs/guides/routing.md", p.Table, r.Destination)
}
