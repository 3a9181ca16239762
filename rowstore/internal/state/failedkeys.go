package state

import (
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// FailedKeyColumn is the column of outbox_tasks that has the unique key of a task that has freed it.
const FailedKeyColumn = "failed_key"

// HoldsFailedKey is the condition for a failed task that has yet to free its key.
const HoldsFailedKey = `status = 'FAILED' and not unique_kept and unique_key is not null`

// FailedKeys frees the unique keys of failed tasks, so that a failure does not drop later work.
//
// The unique index covers FAILED rows, and cannot change, because the clients' statements name its
// predicate. A task that fails therefore moves its key from unique_key to failed_key, unless it has
// unique_kept. It takes the key back when an operator makes it pending again.
//
// A failed task is superseded once a newer task has taken its key. For example, a charge fails, and
// the customer pays again: a redrive of the first task would now charge twice. While the newer row
// has the key in unique_key, a query finds it. Before that row is deleted, or frees the key itself,
// the column superseded of the older row records the fact.
//
// An adopted table has no unique keys, so the methods change nothing there.
type FailedKeys struct {
	m    *mapping.Mapping
	rows *EventRows
}

// sameKey returns the condition that the task n has the key which the task f has freed. MySQL
// ignores trailing spaces, so the lengths must match too. That term also selects the partial index.
func sameKey(f string) string {
	return `n.unique_key = ` + f + `.failed_key and length(n.unique_key) = length(` + f + `.failed_key) and n.task_type = ` + f + `.task_type`
}

// held returns the condition that another task holds the key which a row has freed.
func (k *FailedKeys) held() string {
	return k.holderExists(k.m.Quoted+`.task_type`, k.m.Quoted+`.failed_key`)
}

// holderExists returns the condition that a task holds a key. Its arguments are SQL expressions.
func (k *FailedKeys) holderExists(taskType, key string) string {
	holds := `n.unique_key = ` + key + ` and (n.unique_kept or n.status in ('PENDING', 'RUNNING', 'FAILED'))`
	if k.m.Kind() == outrider.MySQL {
		holds = `n.unique_now = concat(` + key + `, '.')`
	}
	return `exists (select 1 from ` + k.m.Quoted + ` n where n.task_type = ` + taskType + ` and ` + holds + `)`
}

// IsHeld reports whether a task holds a unique key. It is valid only for outbox_tasks.
func (k *FailedKeys) IsHeld(t *Tx, taskType, key string) (held bool, err error) {
	err = t.Row([]any{&held}, `select `+k.holderExists(`?`, `?`), taskType, key)
	return held, err
}

// SupersededSQL returns the condition for a failed task that is superseded. It is valid only for outbox_tasks.
func (k *FailedKeys) SupersededSQL() string {
	f := k.m.Quoted
	return `case when ` + f + `.failed_key is null or ` + f + `.status <> 'FAILED' then 0 when ` + f + `.superseded then 1 when ` + k.held() +
		` then 1 when exists (select 1 from ` + f + ` n where ` + sameKey(f) + ` and n.id > ` + f + `.id) then 1 else 0 end = 1`
}

// Superseded returns those of some tasks that have failed and are superseded.
func (k *FailedKeys) Superseded(t *Tx, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	if !k.m.NativeTasks {
		return nil, nil
	}
	return k.m.Keys.Filter(t, keys, k.SupersededSQL(), ``)
}

// Free frees the keys of those of some locked tasks that have failed.
func (k *FailedKeys) Free(t *Tx, keys []mapping.SortKey) error {
	if !k.m.NativeTasks {
		return nil
	}
	keys, err := k.m.Keys.Filter(t, keys, HoldsFailedKey, ``)
	if err == nil {
		err = k.RecordSuccessors(t, keys)
	}
	if err != nil {
		return err
	}
	return k.rows.Update(t, keys, k.rows.Change().Set(FailedKeyColumn, `unique_key`).Set("unique_key", `null`), `1 = 1`)
}

// RecordSuccessors must precede the removal of the keys of some tasks. Wherever a task that has
// freed the same key exists, it marks the older of the two as superseded.
func (k *FailedKeys) RecordSuccessors(t *Tx, keys []mapping.SortKey) error {
	if !k.m.NativeTasks || len(keys) == 0 {
		return nil
	}
	var older []any
	in, args := k.m.Keys.In(keys)
	err := t.Rows(func(r *sql.Rows) error {
		var id int64
		err := r.Scan(&id)
		older = append(older, id)
		return err
	}, `select distinct case when f.id < n.id then f.id else n.id end
		from (select id, task_type, unique_key from `+k.m.ByID+` where `+in+`) n join `+k.m.Quoted+` f on `+sameKey(`f`)+`
		where f.id > n.id or not f.superseded`, args...)
	if err != nil {
		return err
	}
	marked, err := k.m.Keys.Lookup(t, older)
	if err != nil {
		return err
	}
	return k.rows.Update(t, marked, k.rows.Change().Set("superseded", `true`), `1 = 1`)
}

// TakeBack gives locked tasks their keys back, before they become pending. A task whose key another
// one holds, which only a redrive by ID selects, runs without holding it.
func (k *FailedKeys) TakeBack(t *Tx, keys []mapping.SortKey) error {
	superseded, err := k.Superseded(t, keys)
	if err != nil || !k.m.NativeTasks {
		return err
	}
	const freed = `failed_key is not null and status = 'FAILED'`
	back := k.rows.Change().Set("unique_key", FailedKeyColumn).Set(FailedKeyColumn, `null`)
	if err := k.rows.Update(t, mapping.Without(keys, superseded), back, freed); err != nil {
		return err
	}
	if err := k.rows.Update(t, superseded, k.rows.Change().Set("superseded", `true`), freed); err != nil {
		return err
	}
	for one := range slices.Chunk(superseded, 1) { // several can have the same key
		free, err := k.m.Keys.Filter(t, one, `not `+k.held(), ``)
		if err == nil {
			err = k.rows.Update(t, free, back, freed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
