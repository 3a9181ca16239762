package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// reverts reports whether Down has yet to revert a migration of the set Tasks.
func (m *migrator) reverts(s *state, name string) bool {
	version := m.versionNamed(name)
	return m.Set == Tasks && m.To < version && version <= s.version()
}

// refuseOpenBatches keeps Down from dropping the tasks that wait in the rows of batches, and from reviving the members of canceled ones.
func (m *migrator) refuseOpenBatches(ctx context.Context, q querier) error {
	const table = "outbox_task_batches"
	var n int
	if err := q.QueryRowContext(ctx, m.exists(table)).Scan(&n); err != nil || n == 0 {
		return err
	}
	if err := q.QueryRowContext(ctx, "select count(*) from "+table+" where ended_at is null").Scan(&n); err != nil || n == 0 {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w: table %s has batches that have not ended (%d), and the tasks that follow them would be lost", ErrPending, table, n),
		"let workers end them; outrider status --tasks lists them. To drop them instead, add --force")
}

// supersededSQL selects the FAILED tasks whose keys newer tasks have taken, by the rule of package rowstore.
const supersededSQL = `select f.id from outbox_tasks f where f.failed_key is not null and f.status = 'FAILED' and (f.superseded or exists (
	select 1 from outbox_tasks n where n.unique_key = f.failed_key and length(n.unique_key) = length(f.failed_key) and n.task_type = f.task_type
		and (n.id > f.id or n.unique_kept or n.status in ('PENDING', 'RUNNING', 'FAILED')))) order by f.id limit 100`

// refuseSupersededTasks keeps Down from erasing the record that a FAILED task was replaced. Without that
// record, a later redrive would run both tasks, and could for example charge a customer twice.
func refuseSupersededTasks(ctx context.Context, q querier) error {
	const mysqlUnknownColumn = 1054
	rows, err := q.QueryContext(ctx, supersededSQL)
	if sqldb.IsMySQLError(err, mysqlUnknownColumn) { // an interrupted Down has already dropped the record
		return nil
	}
	if err != nil {
		return err
	}
	ids, err := sqldb.Collect(rows, sqldb.OneColumn[string])
	if err != nil || len(ids) == 0 {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w: newer tasks have taken the unique keys of FAILED ones, and without the migration outcomes, a redrive would run those too", ErrPending),
		"discard them, and then repeat this command: outrider discard --tasks --where 'state:failed row:"+strings.Join(ids, ",")+"' --dry-run")
}
