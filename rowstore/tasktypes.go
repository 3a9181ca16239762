package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// hasWorkers reports whether task workers process the table, instead of relays.
func (t Table) hasWorkers() bool { return t.Workers || t.native() }

// RegisteredName returns the destination that the first relay or call of Tasks registered for
// the table, or "" if there was none.
func (s *Store) RegisteredName(ctx context.Context) (name string, err error) {
	err = s.row(ctx, []any{&name}, `select coalesce(max(destination), '') from {sources} where source = ?`, s.events.source)
	if err != nil {
		return "", fmt.Errorf("rowstore: read the registered name: %w", s.explain(err))
	}
	return name, nil
}

// Types returns up to limit types that have pending or running tasks. With an index on the
// status and type, as in OutboxTasks, it reads one entry per type.
func (q *Tasks) Types(ctx context.Context, limit int) ([]string, error) {
	if constant, ok := strings.CutPrefix(q.Type, "="); ok || q.Type == "" {
		return []string{constant}, nil
	}
	var types []string
	column := q.col(q.Type)
	for _, status := range []string{q.pending, q.hand} {
		for last, compare := "", ` >= ?`; len(types) < limit; compare = ` > ?` {
			err := q.st.row(ctx, []any{&last}, `select `+column+` from `+q.table+` where `+status+` and `+column+compare+` order by `+column+` limit 1`, last)
			if errors.Is(err, sql.ErrNoRows) {
				break
			} else if err != nil {
				return nil, fmt.Errorf("rowstore: list task types: %w", q.st.explain(err))
			}
			if !slices.Contains(types, last) {
				types = append(types, last)
			}
		}
	}
	return types, nil
}

// exceptTypes returns the Tasks that applies p.Except, or nil if that leaves out every row.
func (q *Tasks) exceptTypes(p store.TakeParams) *Tasks {
	if p.Type != "" || len(p.Except) == 0 {
		return q
	}
	if constant, ok := strings.CutPrefix(q.Type, "="); ok || q.Type == "" {
		if slices.Contains(p.Except, constant) {
			return nil
		}
		return q
	}
	others := *q
	others.except = &p.Except
	return &others
}

// notExcepted extends a condition so that it omits the types in q.except.
func (q *Tasks) notExcepted(where string, args []any) (string, []any) {
	if q.except == nil {
		return where, args
	}
	column := q.table + `.` + q.col(q.Type)
	if q.kind == outrider.Postgres { // the column can be an enum
		column = `cast(` + column + ` as text)`
	}
	for _, name := range *q.except {
		args = append(args, name)
	}
	return where + ` and coalesce(` + column + `, '') not in ` + marks(1, len(*q.except)), args
}
