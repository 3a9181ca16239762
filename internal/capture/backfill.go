package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// OutputSettings make the text form of PostgreSQL values independent of the session.
var OutputSettings = [][2]string{
	{"timezone", "UTC"}, {"datestyle", "ISO"}, {"intervalstyle", "postgres"}, {"bytea_output", "hex"}, {"extra_float_digits", "1"},
}

// setOutput returns statements that apply OutputSettings to a transaction.
func setOutput() (statements string) {
	for _, s := range OutputSettings {
		statements += fmt.Sprintf("set local %s = '%s';", s[0], s[1])
	}
	return statements
}

// missingRows returns the FROM and WHERE clauses that select rows without an event, and their sort key.
func (p *Plan) missingRows(rows Backfill) (from, order string) {
	list := p.fieldList()
	var keys []string
	for i, name := range p.sortColumns() {
		keys = append(keys, fmt.Sprint("f_order_", i))
		list += ", " + p.column(name) + " as " + keys[i]
	}
	from = fmt.Sprintf(` from (select %s from %s as new%s) f where not exists (select 1 from outbox_events as copied where %s)`,
		list, p.QuotedTable(), p.DB.choose(" offset 0", ""), p.isCopy())
	if !rows.Since.IsZero() {
		from += fmt.Sprintf(" and (f_created is null or f_created >= %d)", rows.Since.UnixMicro())
	}
	return from, strings.Join(keys, ", ")
}

// isCopy is the condition that the event "copied" came from the row. A resync also
// compares their content, because a replaced table may have restarted its sequence.
func (p *Plan) isCopy() string {
	sameID := "copied.event_id = " + p.eventID()
	if !p.resync {
		return sameID
	}
	content := func(columns ...string) string {
		for i, c := range columns {
			columns[i] = p.apply(c, `coalesce(@, '')`, `coalesce(cast(@ as binary), '')`)
		}
		return strings.Join(columns, ", ")
	}
	return fmt.Sprintf("%s and (%s or (%s) = (%s))", sameID, p.isUUID("lower(f_id)"),
		content("copied.aggregate_id", "copied.event_type", "copied.payload"), content(p.truncated("f_aggregate_id"), p.truncated("f_type"), "f_payload"))
}

// sortColumns prefers the creation time to an ID that may be random.
func (p *Plan) sortColumns() []string {
	if len(p.Order) == 0 && p.CreatedAt != "" && p.Columns[p.ID].Kind != integer {
		return []string{p.CreatedAt, p.ID}
	}
	return append(slices.Clone(p.Order), p.ID)
}

func (p *Plan) checkBackfill(rows Backfill) error {
	if !rows.Since.IsZero() && p.CreatedAt == "" {
		return outrider.WithHint(errors.New("rows cannot be selected by time, because table.created_at is not mapped"), "map it, or omit --since")
	}
	return nil
}

// CountMissing returns the number of rows that CopyRows would copy.
func (p *Plan) CountMissing(ctx context.Context, rows Backfill) (n int64, err error) {
	if err := p.checkBackfill(rows); err != nil || rows.Skip {
		return 0, err
	}
	tx, err := p.DB.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	if p.DB.Dialect == outrider.Postgres {
		if err := execAll(ctx, tx, setOutput()); err != nil {
			return 0, err
		}
	}
	from, _ := p.missingRows(rows)
	err = tx.QueryRowContext(ctx, "select count(*)"+from).Scan(&n)
	return n, err
}

// CopyRows copies existing rows within the server. On PostgreSQL, tx must be a transaction.
func (p *Plan) CopyRows(ctx context.Context, tx Execer, rows Backfill) (int64, error) {
	if rows.Skip {
		return 0, nil
	}
	if p.DB.Dialect == outrider.Postgres {
		// With row_security off, a policy causes an error instead of hiding rows.
		// A nested loop could rescan the growing outbox for each row.
		settings := "set local row_security = off; set local statement_timeout = 0; set local enable_nestloop = off; set local jit = off"
		if err := execAll(ctx, tx, settings, setOutput()); err != nil {
			return 0, err
		}
	}
	from, order := p.missingRows(rows)
	result, err := tx.ExecContext(ctx, "insert into outbox_events ("+EventColumns+") select "+p.eventValues("null")+from+" order by "+order)
	if err != nil {
		return 0, p.explainCopyError(ctx, fmt.Errorf("copy the rows of %s: %w", p.QuotedTable(), err))
	}
	return result.RowsAffected()
}

func (p *Plan) explainCopyError(ctx context.Context, err error) error {
	var restricted bool
	if SQLState(err) == "42501" && p.DB.QueryRowContext(ctx, `select row_security_active($1::text)`, p.QuotedTable()).Scan(&restricted) == nil && restricted {
		return outrider.WithHint(err, "the table has row-level security; run this command as a role with BYPASSRLS")
	}
	return p.DB.SuggestGrants(ctx, err, "SELECT ON "+p.QuotedTable(), "SELECT, INSERT ON "+p.own("outbox_events"))
}
