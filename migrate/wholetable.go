package migrate

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
)

// blocksInserts records, for each migration after a set's first, whether it reads, rebuilds or indexes the whole
// table to which the application writes. On at least one database, inserts then wait for a time that grows
// with the table. Any other migration holds its locks only for a moment. The scripts cannot record this,
// because their text has a checksum. Spring's Migrator has the same record.
var blocksInserts = map[Set]map[string]bool{
	Stream:    {"replication_and_start": false, "start": false, "computed_lane": false, "deliveries": false, "event_ids": false, "matches": false},
	Positions: {"delivery": false, "view": false, "matches": false},
	Rows:      {"deliveries": false, "matches": false, "fingerprints": false, "guard": false},
	Tasks:     {"task_ids": false, "steering": true, "outcomes": true, "batches": true, "guard": false},
	Ops: {"overrides": false, "audit": false, "samples": false, "operations": false, "pauses": false, "archive_records": false,
		"listeners": false},
}

// refuseLargeTable returns an error if a migration that blocksInserts needs an operator. A table
// is large if it has more than 50,000 rows or 64 MiB. Spring's Migrator has the same limits.
func (m *migrator) refuseLargeTable(ctx context.Context, q querier, f file) error {
	const (
		largeBytes = "67108864"
		manyRows   = "(select count(*) from (select 1 from %[1]s limit 50001) t) > 50000"
	)
	query := map[outrider.Dialect]string{
		outrider.Postgres: `select pg_relation_size('%[1]s') > ` + largeBytes + ` or ` + manyRows + `,
			exists (select from pg_publication_tables where schemaname = current_schema() and tablename = '%[1]s')`,
		outrider.MySQL: `select data_length > ` + largeBytes + ` or ` + manyRows + `, false
			from information_schema.tables where table_schema = database() and table_name = '%[1]s'`,
		outrider.SQLite: `select ` + manyRows + ` or (select total(length(payload)) from %[1]s) > ` + largeBytes + `, false`,
	}[m.Dialect]
	var large, published bool
	switch err := q.QueryRowContext(ctx, fmt.Sprintf(query, m.set.first)).Scan(&large, &published); {
	case err != nil:
		return err
	case large:
		return fmt.Errorf("%s is large, and the migration %s can block inserts while it reads the whole table", m.set.first, f.name)
	case published:
		return fmt.Errorf("a publication includes %s, so its subscribers must be migrated first", m.set.first)
	}
	return nil
}
