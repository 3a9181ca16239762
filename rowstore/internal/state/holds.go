package state

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// maxHeldType is the length of the column that names a held type.
const maxHeldType = 255

// Holds records the task types that no worker may claim for a time, because their handler is
// throttled. They are rows of {rates} under another source.
type Holds struct{ source string }

// Read returns the remaining time of each hold, by type.
func (h Holds) Read(t *Tx) (held map[string]time.Duration, err error) {
	if err = h.Queue(t, &held); err == nil {
		err = t.Flush()
	}
	return held, err
}

// Queue is Read with the next round trip of the transaction.
func (h Holds) Queue(t *Tx, held *map[string]time.Duration) error {
	return t.Queue(func(r *sql.Rows) error {
		var name string
		var micros int64
		err := r.Scan(&name, &micros)
		if *held == nil {
			*held = map[string]time.Duration{}
		}
		(*held)[name] = mapping.Duration(micros)
		return err
	}, `select name, next_at - `+t.Now()+` from {rates} where source = ? and next_at > `+t.Now(), h.source)
}

// ReadIfAllowed is Read outside a transaction. It returns nothing to a role without the privilege.
func (h Holds) ReadIfAllowed(ctx context.Context, db *DB) (held map[string]time.Duration, err error) {
	err = db.Read(ctx, func(t *Tx) (err error) {
		held, err = h.Read(t)
		return err
	})
	if sqldb.IsDenied(err) {
		return nil, nil
	}
	return held, err
}

// Writable reports whether the role can read and extend holds.
func (h Holds) Writable(ctx context.Context, db *DB) (bool, error) {
	err := db.Write(ctx, func(t *Tx) error {
		if _, err := t.Exec(`insert into {rates} (source, name, next_at) select source, name, next_at from {rates} where 1 = 0`); err != nil {
			return err
		}
		_, err := t.Exec(`update {rates} set next_at = 0 where 1 = 0`)
		return err
	})
	if sqldb.IsDenied(err) {
		return false, nil
	}
	return err == nil, err
}

// Extend holds each type for at least its duration. It locks them in the order of their names.
func (h Holds) Extend(t *Tx, holds map[string]time.Duration) error {
	var args []any
	for _, name := range slices.Sorted(maps.Keys(holds)) {
		if utf8.RuneCountInString(name) <= maxHeldType && utf8.ValidString(name) {
			args = append(args, h.source, name, storekit.CeilMicros(holds[name]))
		}
	}
	if len(args) == 0 {
		return nil
	}
	later := ` on conflict (source, name) do update set next_at = excluded.next_at where {rates}.next_at < excluded.next_at`
	if t.Kind() == outrider.MySQL {
		later = ` on duplicate key update next_at = greatest(next_at, values(next_at))`
	}
	values := strings.Repeat(`, (?, ?, `+t.Now()+` + ?)`, len(args)/3)[2:]
	_, err := t.Exec(`insert into {rates} (source, name, next_at) values `+values+later, args...)
	return err
}

// Source returns the value of that column in the rows.
func (h Holds) Source() string { return h.source }

// QueueTimes adds the times of some rows to a map, with the next round trip.
func (h Holds) QueueTimes(t *Tx, names []string, times map[string]int64) error {
	values := make([]any, len(names))
	for i, name := range names {
		values[i] = name
	}
	in, args := t.InList(`name`, `text`, values)
	return t.Queue(func(r *sql.Rows) error {
		var name string
		var next int64
		err := r.Scan(&name, &next)
		times[name] = next
		return err
	}, `select name, next_at from {rates} where source = ? and `+in, append([]any{h.source}, args...)...)
}

// Set writes the times of some rows, in the order of their names.
func (h Holds) Set(t *Tx, times map[string]int64) error {
	if len(times) == 0 {
		return nil
	}
	var args []any
	for _, name := range slices.Sorted(maps.Keys(times)) {
		args = append(args, h.source, name, times[name])
	}
	_, err := t.Exec(`insert into {rates} (source, name, next_at) values `+sqldb.Placeholders(len(times), 3)+t.Upsert(`source, name`, `next_at`), args...)
	return err
}

// SetRates is Holds.Set for the rows of any source.
func SetRates(t *Tx, source string, times map[string]int64) error { return Holds{source}.Set(t, times) }

// DeleteEnded deletes some rows whose time has passed, which would otherwise accumulate with the names of groups. It
// reports whether there can be more, and needs no transaction.
func (h Holds) DeleteEnded(t *Tx) (more bool, _ error) {
	const limit = 100
	var ended []any
	passed := ` from {rates} where source = ? and next_at <= ` + t.Now()
	err := t.Rows(func(r *sql.Rows) error {
		var name string
		err := r.Scan(&name)
		ended = append(ended, name)
		return err
	}, `select name`+passed+` limit ?`+t.SkipLocked(), h.source, limit)
	if err == nil && len(ended) > 0 {
		_, err = t.Exec(`delete`+passed+` and name in `+sqldb.Placeholders(1, len(ended)), append([]any{h.source}, ended...)...)
	}
	return len(ended) == limit, err
}

// LockRate locks a row of {rates}, and creates it if necessary.
func LockRate(t *Tx, source, name string) error {
	_, err := t.Exec(`insert into {rates} (source, name, next_at) values (?, ?, 0)`+t.Upsert(`source, name`, `source`), source, name)
	return err
}

// groupSeparator is the ASCII unit separator.
const groupSeparator = "\x1f"

// GroupName returns the name under which a group is held. If it would be too long, it ends with a hash.
func GroupName(taskType, group string) string {
	group = GroupOf(group)
	name := taskType + groupSeparator + group
	if utf8.RuneCountInString(name) <= maxHeldType {
		return name
	}
	return fmt.Sprintf("%.100s%s%.100s...%x", taskType, groupSeparator, group, uint64(mapping.HashText(name))) //nolint:gosec // only the bits matter
}

// GroupOf returns the group that a value of group_key names. Trailing spaces do not count on any
// database, because MySQL ignores them when it compares values.
func GroupOf(key string) string { return strings.TrimRight(key, " ") }

// HeldGroups converts the result of Read for groups, in the order of their names.
func HeldGroups(held map[string]time.Duration) (holds []store.GroupHold) {
	for _, name := range slices.Sorted(maps.Keys(held)) {
		taskType, group, _ := strings.Cut(name, groupSeparator)
		holds = append(holds, store.GroupHold{Type: taskType, Group: group, Remaining: held[name]})
	}
	return holds
}

// End removes the hold of a type.
func (h Holds) End(t *Tx, taskType string) error {
	_, err := t.Exec(`delete from {rates} where source = ? and name = ?`, h.source, taskType)
	return err
}
