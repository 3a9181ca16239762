package tasks

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/store"
)

// typesPerForecast keeps a query within the databases' limits on columns and arguments.
const typesPerForecast = 200

// Forecast implements store.Tasks. It takes no locks. Types also remain unknown on a read-only server, where the
// error of a claim replaces the connections.
func (c *claimer) Forecast(ctx context.Context, claims []store.TypeParams, within time.Duration) map[string]bool {
	c.watcher.Claimed(0, false)
	if err := c.maintain(ctx, claims); err != nil {
		return nil
	}
	forecast, finder := map[string]bool{}, c.finder.after(within)
	claims = slices.DeleteFunc(slices.Clone(claims), c.surveys) // Take asks the survey instead
	if len(claims) > 1 && c.o.NativeTasks && c.o.Kind() == outrider.Postgres && !slices.ContainsFunc(claims, hasAnyType) {
		return c.forecastByJoin(ctx, finder, claims)
	}
	for types := range slices.Chunk(claims, typesPerForecast) {
		var readOnly bool
		var args []any
		columns, dest := []string{sqldb.ReadOnlyExpression(c.o.Kind())}, []any{&readOnly}
		due := make([]bool, len(types))
		for i, p := range types {
			searches, searchArgs := c.searches(finder, p.Type)
			column := `0`
			if len(searches) > 0 { // EXISTS would discard the order, without which PostgreSQL can scan the table
				column = `coalesce((select 1 from ` + strings.Join(searches, ` limit 1), (select 1 from `) + ` limit 1), 0)`
			}
			columns, args, dest = append(columns, column), append(args, searchArgs...), append(dest, &due[i])
		}
		err := c.o.DB.Row(dbserver.Trust(ctx, dbserver.TrustWhileIdle), dest, `select `+strings.Join(columns, `, `), args...)
		if err != nil || readOnly {
			break
		}
		for i, p := range types {
			forecast[p.Type] = due[i]
		}
	}
	return forecast
}

func hasAnyType(p store.TypeParams) bool { return p.Type == "" }

// forecastByJoin is Forecast for several types on PostgreSQL, which is slow to plan a subquery for each
// of them. It also reads the running tasks only once; see expiredTypes.
func (c *claimer) forecastByJoin(ctx context.Context, f *finder, types []store.TypeParams) map[string]bool {
	names := make([]string, len(types))
	for i, p := range types {
		names[i] = p.Type
	}
	var searches string
	ofType := filter{onlyType: names[0]}
	for _, r := range append(f.fresh(ofType), f.retries(ofType)...) {
		searches += `(select true from ` + replacePlaceholders(f.inOrder(r), []string{`listed.name`}) + ` limit 1), `
	}
	expired := `listed.name = any(array(select task_type from ` + f.m.ByDue + ` where ` + f.expiredRange(filter{}).where + `))`
	forecast := map[string]bool{}
	err := c.o.DB.Rows(dbserver.Trust(ctx, dbserver.TrustWhileIdle), func(rows *sql.Rows) error {
		var name string
		var due bool
		err := rows.Scan(&name, &due)
		forecast[name] = due
		return err
	}, `select listed.name, coalesce(`+searches+expired+`) from unnest((select ?::text[])) listed (name) where not `+sqldb.ReadOnlyExpression(c.o.Kind()), names)
	if err != nil {
		return nil
	}
	return forecast
}

// searches returns the parts after FROM of queries that together find every task that a claim
// of a type could take or recover.
func (c *claimer) searches(f *finder, taskType string) (searches []string, args []any) {
	allowed, ok := typeFilter(c.o.Spec, store.TypeParams{Type: taskType}, nil)
	var ranges []indexRange
	switch {
	case !ok:
		return nil, nil
	case !c.takesTurns(allowed):
		ranges = append(f.fresh(allowed), f.retries(allowed)...)
	default:
		searches = []string{c.fair.index.ready + ` order by task_type, priority desc`, c.fair.index.dueWithin(f.ahead, ``)}
	}
	for _, r := range append(ranges, f.expiredRange(allowed)) {
		searches, args = append(searches, f.inOrder(r)), append(args, r.args...)
	}
	return searches, args
}
