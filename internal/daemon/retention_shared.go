package daemon

import (
	"context"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/rowstore"
)

// eventTable returns the name of a source's table. The schema can be empty.
func eventTable(src config.Source) (schema, table string) {
	if src.Table == nil {
		return "", "outbox_events"
	}
	return rowstore.CutName(src.Table.Name)
}

// sameNamedSources returns the other sources that may map the table of src.
func sameNamedSources(c *config.Config, src config.Source) (others []config.Source) {
	_, table := eventTable(src)
	for _, other := range c.Sources {
		_, name := eventTable(other)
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

// locateTable identifies the server, database and schema of a source's table, regardless of
// how the DSN spells them.
func locateTable(ctx context.Context, src config.Source) (location string, err error) {
	db, dialect, err := LookDB(src)
	if err != nil {
		return "", err
	}
	defer db.Close()
	switch schema, table := eventTable(src); dialect {
	case outrider.Postgres:
		err = db.QueryRowContext(ctx, `select concat_ws('/', extract(epoch from pg_postmaster_start_time()), current_database(),
			to_regclass(concat_ws('.', quote_ident(nullif($1::text, '')), quote_ident($2::text)))::oid)`, schema, table).Scan(&location)
	case outrider.MySQL:
		err = db.QueryRowContext(ctx, `select concat_ws('/', @@hostname, @@port, @@server_id, coalesce(nullif(?, ''), database()))`, schema).Scan(&location)
	default:
		if err = db.QueryRowContext(ctx, `select file from pragma_database_list where name = 'main'`).Scan(&location); err == nil {
			location, err = filepath.EvalSymlinks(location)
		}
	}
	return location, err
}
