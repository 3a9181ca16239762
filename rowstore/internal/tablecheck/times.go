package tablecheck

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// futureTolerance exceeds ordinary clock skew, but not the smallest difference between zones.
	futureTolerance = 10 * time.Minute
	futureSample    = 50

	// sortedBacklog is the number of pending rows from which sorting slows claims down noticeably.
	sortedBacklog = 5000
)

// FutureWarning reports creation times in the future, which indicate a wrong zone or unit. It
// returns "" if there are none.
func FutureWarning(ctx context.Context, o *state.Outbox) (string, error) {
	if o.CreatedAt == "" || o.DB.Prefix != mapping.AdoptedPrefix {
		return "", nil
	}
	// New rows have the highest IDs. If the IDs are random, the pending rows are the best sample.
	recent := o.Quoted + ` order by ` + o.Quote(o.ID) + ` desc`
	if o.IDColumn.Class != sqldb.Integer {
		recent = o.ByStatus + ` where ` + o.Where.Pending
	}
	var newest sql.NullInt64
	var now int64
	err := o.DB.Row(ctx, []any{&newest, &now}, `select max(outrider_created), `+o.Now()+`
		from (select `+o.Times.Micros(o.CreatedAt)+` as outrider_created from `+recent+` limit ?) recent`, futureSample)
	ahead := time.UnixMicro(newest.Int64).Sub(time.UnixMicro(now))
	if err != nil || ahead < futureTolerance {
		return "", err
	}
	return fmt.Sprintf("table %s: column %s has times up to %v in the future, so events can be delayed and ages are wrong; %s",
		o.Name, o.CreatedAt, ahead.Round(time.Minute), ClockAdvice(o.Mapping)), nil
}

// ClockAdvice returns what to check if creation times are wrong, or "" if the application does not write them.
func ClockAdvice(m *mapping.Mapping) string {
	key := m.Times.Setting(m.CreatedAt)
	switch {
	case m.CreatedAt == "" || m.Builtin:
		return ""
	case key == "":
		return "check the application's clock, and how it writes " + m.CreatedAt
	}
	return "check that " + key + " matches what the application writes to " + m.CreatedAt + ", and check its clock"
}

// SortWarning recommends an index if every claim sorts a large backlog by time, and
// otherwise returns "". unset is a column that is NULL in the rows that are claimed first, or empty.
func SortWarning(ctx context.Context, o *state.Outbox, unset string) (string, error) {
	if o.OldestFirst() && o.Delivered != mapping.ByNote {
		return ageIndexWarning(ctx, o)
	}
	if warning, err := collationWarning(ctx, o, unset); warning != "" || err != nil {
		return warning, err
	}
	if !o.Times.ReordersRows() || len(o.ClaimOrder) > 0 || o.Delivered == mapping.ByNote {
		return "", nil
	}
	_, table := sqldb.SplitName(o.Name)
	index := table + "_instant_idx"
	var slow bool
	err := o.Background.Row(ctx, []any{&slow}, `select not exists (select 1 from sqlite_master where name = ?)
		and exists (select 1 from `+o.Quoted+` where `+o.Where.Pending+` limit 1 offset ?)`, index, sortedBacklog)
	if err != nil || !slow {
		return "", err
	}
	return fmt.Sprintf("table %s: every claim sorts the backlog by time; to avoid this, run: create index %s on %s (%s)",
		o.Name, o.Quote(index), o.Quote(table), sortIndexTerms(o, unset)), nil
}

// collationWarning is SortWarning for a table in which no index has a text column in the order of its
// bytes. PostgreSQL needs an index only for the first column of the order.
func collationWarning(ctx context.Context, o *state.Outbox, unset string) (string, error) {
	i := slices.IndexFunc(o.Order, o.Times.Collated)
	if i < 0 || o.Kind() == outrider.SQLite || o.Kind() == outrider.Postgres && i > 0 || o.Delivered == mapping.ByNote {
		return "", nil
	}
	_, table := sqldb.SplitName(o.Name)
	index, fix := table+"_bytes_idx", "give that column a binary collation, such as utf8mb4_bin, and restart the relays"
	query := `select exists (select 1 from ` + o.Quoted + ` where ` + o.Where.Pending + ` limit 1 offset ?)`
	if o.Kind() == outrider.Postgres {
		fix = fmt.Sprintf("run: create index concurrently %s on %s (%s)", o.Quote(index), o.Quoted, sortIndexTerms(o, unset))
		query += ` and not exists (select from pg_class where relname = ` + o.Literal(index) + `::name and relnamespace = (select relnamespace from pg_class where oid = to_regclass(` + o.Literal(o.Quoted) + `)))`
	}
	var slow bool
	if err := o.Background.Row(ctx, []any{&slow}, query, sortedBacklog); err != nil || !slow {
		return "", err
	}
	return fmt.Sprintf("table %s: every claim sorts the backlog, because the collation of %s does not compare bytes; to avoid this, %s", o.Name, o.Order[i], fix), nil
}

// sortIndexTerms returns the terms of an index that has the pending rows in the order of delivery.
func sortIndexTerms(o *state.Outbox, unset string) string {
	var terms []string
	if o.Status != nil {
		terms = append(terms, o.Quote(o.Status.Column))
	} else if o.Delivered == mapping.ByMark {
		terms = append(terms, o.Quote(o.PublishedAt))
	}
	if unset != "" {
		terms = append(terms, o.Quote(unset))
	}
	for _, c := range append(slices.Clip(o.OrderColumns), o.IDColumn) {
		if o.Kind() == outrider.Postgres && o.Times.Collated(c.Name) {
			terms = append(terms, `(`+sqldb.AsBytes(o.Kind(), o.Quote(c.Name))+`)`)
		} else {
			terms = append(terms, o.Times.SortTerms(c, o.Quote(c.Name))...)
		}
	}
	return strings.Join(terms, `, `)
}
