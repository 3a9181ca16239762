package tablecheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// ageIndexWarning is SortWarning for a table whose rows are sent oldest first.
func ageIndexWarning(ctx context.Context, o *state.Outbox) (string, error) {
	_, table := sqldb.SplitName(o.Name)
	index, marker := table+"_oldest_idx", o.PublishedAt
	if o.Status != nil {
		marker = o.Status.Column
	}
	age := o.Times.SortTerms(o.Columns[o.CreatedAt], o.Quote(o.CreatedAt))
	indexes, err := sqldb.Indexes(o.Background.With(ctx), o.Background.Dialect, o.Name)
	skip := slices.ContainsFunc(indexes, func(x sqldb.Index) bool {
		if len(age) > 1 { // only an expression index has the order
			return x.Name == index
		}
		return x.BeginsWith(o.CreatedAt) || x.BeginsWith(marker, o.CreatedAt) ||
			x.BeginsWith(o.AvailableAt, o.CreatedAt) || x.BeginsWith(marker, o.AvailableAt, o.CreatedAt)
	})
	if err == nil && !skip {
		err = o.Background.Row(ctx, []any{&skip}, `select not exists (select 1 from `+o.Quoted+` where `+o.Where.Pending+` limit 1 offset ?)`, sortedBacklog)
	}
	if err != nil || skip {
		return "", err
	}
	on, terms, partial := o.Quoted, append(age, o.Quote(o.ID)), ``
	if o.AvailableAt != "" {
		terms = slices.Insert(terms, 0, o.Quote(o.AvailableAt))
	}
	switch {
	case o.Status == nil && o.Delivered != mapping.ByMark:
	case o.Status == nil && o.Kind() == outrider.Postgres: // IS NULL on the first column would not preserve the order of the second
		partial = ` where ` + o.Where.Open
	default:
		terms = append([]string{o.Quote(marker)}, terms...)
	}
	if o.Kind() == outrider.SQLite {
		on = o.Quote(table)
	}
	return fmt.Sprintf("table %s: every claim sorts the backlog by %s; to avoid this, set order: [%s] in the mapping, or run: create index %s on %s (%s)%s",
		o.Name, o.CreatedAt, o.ID, o.Quote(index), on, strings.Join(terms, `, `), partial), nil
}
