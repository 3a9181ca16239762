package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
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
func (p *Plan) missingRows(rows Backfill, compareContent bool) (from, order string) {
	fields, event := p.fieldSQL(), p.eventSQL()
	list := fields.selectList()
	var keys []string
	for i, name := range p.sortColumns() {
		keys = append(keys, fmt.Sprint("f_order_", i))
		value := fields.column(name)
		if p.Columns[name].collated {
			value = sqldb.AsBytes(p.DB.Dialect, value)
		}
		list += ", " + value + " as " + keys[i]
	}
	isCopy := "copied.event_id = " + event.plainID()
	if compareContent {
		isCopy += " and (" + event.isUUID("lower(f_id)") + " or " + event.sameContent(contentOf("copied"), event.rowContent()) + ")"
	}
	from = fmt.Sprintf(` from (select %s from %s as new%s) f where not exists (select 1 from %s as copied where %s)`,
		list, p.QuotedTable(), p.DB.choose(" offset 0", ""), p.own("outbox_events"), isCopy)
	if p.ContentIDs() {
		from += fmt.Sprintf(` and not exists (select 1 from %s as renamed where renamed.event_id = %s)`, p.own("outbox_events"), event.eventID())
	}
	return from + " and " + rows.timeCondition("f_created"), strings.Join(keys, ", ")
}

// timeCondition selects rows by their creation time, which is an expression in microseconds.
func (b Backfill) timeCondition(created string) string {
	switch {
	case !b.Since.IsZero():
		return fmt.Sprintf("coalesce(%s >= %d, true)", created, b.Since.UnixMicro())
	case !b.before.IsZero():
		return fmt.Sprintf("%s < %d", created, b.before.UnixMicro())
	}
	return "true"
}

// comparesContent reports whether a row that differs from the event with its ID is copied.
// An installation assumes that only a sequence restarts, and that other such rows were updated.
func (p *Plan) comparesContent() bool {
	return p.resync || p.ContentIDs() || p.Columns[p.ID].Kind == integer || p.Columns[p.ID].sequence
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
	if p.Rows != nil {
		err = p.DB.unlimited(ctx, func(tx *sql.Tx) error {
			return p.DB.cancelable(ctx, tx, func(ctx context.Context) (err error) {
				n, err = copyPlan{p}.copyAdoptedRows(ctx, tx, rows, false)
				return err
			})
		})
		return n, err
	}
	from, _ := p.missingRows(rows, p.comparesContent())
	err = p.reading(ctx, func(tx *sql.Tx) error { return tx.QueryRowContext(ctx, "select count(*)"+from).Scan(&n) })
	return n, err
}

// surveyRows reports whether the table has more than one row, and counts the rows that have the ID of a different event.
func (p *Plan) surveyRows(ctx context.Context, rows Backfill) (several bool, conflicts int64, err error) {
	err = p.reading(ctx, func(tx *sql.Tx) error {
		var hasEvents bool
		err := tx.QueryRowContext(ctx, fmt.Sprintf("select count(*) > 1, exists (select 1 from %s) from (select 1 from %s limit 2) as sample",
			p.own("outbox_events"), p.QuotedTable())).Scan(&several, &hasEvents)
		if err != nil || !hasEvents {
			return err
		}
		from, _ := p.missingRows(rows, true)
		event := p.eventSQL()
		return tx.QueryRowContext(ctx, fmt.Sprintf("select count(*)%s and exists (select 1 from %s as earlier where earlier.event_id = %s and %s)",
			from, p.own("outbox_events"), event.plainID(), event.provesReuse("earlier", event.rowContent()))).Scan(&conflicts)
	})
	return several, conflicts, err
}

// reading runs queries on the captured table under the settings of a copy.
func (p *Plan) reading(ctx context.Context, queries func(*sql.Tx) error) error {
	err := p.DB.unlimited(ctx, func(tx *sql.Tx) error {
		if err := p.configureCopy(ctx, tx); err != nil {
			return err
		}
		return queries(tx)
	})
	if err != nil {
		return p.explainCopyError(ctx, fmt.Errorf("read the rows of %s: %w", p.QuotedTable(), err))
	}
	return nil
}

// configureCopy also clears the search path, so later statements of the transaction must qualify their tables.
func (p *Plan) configureCopy(ctx context.Context, tx outrider.Execer) error {
	if p.DB.Dialect != outrider.Postgres {
		return nil
	}
	// With row_security off, a policy causes an error instead of hiding rows.
	// A nested loop could rescan the growing outbox for each row.
	return execAll(ctx, tx, builtInsOnly, liftTimeouts, "set local row_security = off; set local enable_nestloop = off; set local jit = off;"+setOutput())
}

// CopyRows copies existing rows within the server. On PostgreSQL, tx must be a transaction.
func (p *Plan) CopyRows(ctx context.Context, tx Querier, rows Backfill) (int64, error) {
	if rows.Skip {
		return 0, nil
	}
	if p.Rows != nil {
		return copyPlan{p}.copyAdoptedRows(ctx, tx, rows, true)
	}
	if err := p.configureCopy(ctx, tx); err != nil {
		return 0, err
	}
	from, order := p.missingRows(rows, p.comparesContent())
	result, err := tx.ExecContext(ctx, "insert into "+p.own("outbox_events")+" ("+EventColumns+") select "+p.eventSQL().values("null")+from+" order by "+order)
	if err != nil {
		return 0, p.explainCopyError(ctx, fmt.Errorf("copy the rows of %s: %w", p.QuotedTable(), err))
	}
	return result.RowsAffected()
}

func (p *Plan) explainCopyError(ctx context.Context, err error) error {
	var restricted bool
	if sqldb.SQLState(err) == "42501" && p.DB.QueryRowContext(ctx, `select row_security_active($1::text)`, p.QuotedTable()).Scan(&restricted) == nil && restricted {
		return outrider.WithHint(err, "the table has row-level security; run this command as a role with BYPASSRLS")
	}
	return p.DB.SuggestGrants(ctx, err, "SELECT ON "+p.QuotedTable(), "SELECT, INSERT ON "+p.own("outbox_events"))
}
