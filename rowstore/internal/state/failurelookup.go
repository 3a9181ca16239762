package state

import (
	"cmp"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// StoredFailureTask is the row of a failure task.
type StoredFailureTask struct {
	// Key is its own sort key, and Failed is that of the task which has failed.
	Key, Failed mapping.SortKey
	Status      string
	Attempts    int
}

// FindFailureTasks returns the failure tasks of some tasks, oldest first, without locking them. A task has
// one for each time that it has failed.
func FindFailureTasks(q sqldb.Querier, m *mapping.Mapping, failed []*mapping.Row) (found []StoredFailureTask, _ error) {
	for chunk := range slices.Chunk(failed, store.MaxRows) {
		var ids []any
		owners := map[[2]string]mapping.SortKey{}
		for _, r := range chunk {
			ids, owners[[2]string{r.Record.ID, r.Record.Type + store.FailureSuffix}] = append(ids, r.Record.ID), r.Key
		}
		for _, column := range []string{"unique_key", FailedKeyColumn} {
			in, args := m.InList(column, `text`, ids)
			if column == "unique_key" && m.Kind() != outrider.MySQL { // this term selects the partial index
				in += ` and length(unique_key) is not null`
			}
			var f StoredFailureTask
			var owner [2]string
			scanner := m.Keys.Scanner()
			dest := scanner.Dest(&owner[0], &owner[1], &f.Status, &f.Attempts)
			err := q.Rows(func(r *sql.Rows) error {
				err := r.Scan(dest...)
				if f.Key, f.Failed = scanner.Key(), owners[owner]; f.Failed != "" {
					found = append(found, f)
				}
				return err
			}, `select `+m.Keys.Columns()+`, `+column+`, task_type, status, attempts from `+m.Quoted+` where `+m.Narrow(in, FailureColumn+` is not null`), args...)
			if err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(found, func(a, b StoredFailureTask) int { return cmp.Compare(a.Key, b.Key) })
	return found, nil
}
