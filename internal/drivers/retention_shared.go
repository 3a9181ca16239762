package drivers

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/rowstore"
)

// sameNamedSources returns the other sources that may map the table of src.
func sameNamedSources(c *config.Config, src config.Source) (others []config.Source) {
	_, table := rowstore.CutName(tableName(src))
	for _, other := range c.Sources {
		_, name := rowstore.CutName(tableName(other))
		mapped := src.Table != nil || other.Table != nil
		if mapped && src.Table != &rowstore.OutboxTasks && other.Name != src.Name && other.Dialect() == src.Dialect() && strings.EqualFold(name, table) {
			others = append(others, other)
		}
	}
	return others
}

// checkUnshared refuses a table that another source maps. A row that is finished for one
// mapping can be pending for the other.
func (j CleanupJob) checkUnshared(ctx context.Context) error {
	if len(j.sameNamed) == 0 {
		return nil
	}
	own, err := locateTable(ctx, j.Source)
	if err != nil {
		return err
	}
	for _, other := range j.sameNamed {
		location, err := locateTable(ctx, other)
		// An unreachable shard with the same mapping must not stop the cleanup of the others.
		if err != nil && !reflect.DeepEqual(other.Table, j.Source.Table) {
			return fmt.Errorf("check whether source %s maps the same table: %w", other.Name, err)
		}
		if err == nil && location == own {
			return outrider.WithHint(fmt.Errorf("source %s maps the same table, and cleanup could delete rows that it has not delivered", other.Name),
				"map each table in only one source")
		}
	}
	return nil
}

func locateTable(ctx context.Context, src config.Source) (string, error) {
	db, _, err := OpenExistingDB(src)
	if err != nil {
		return "", err
	}
	defer db.Close()
	schema, table := rowstore.CutName(tableName(src))
	return databaseOf(src).locateTable(ctx, db, schema, table)
}
