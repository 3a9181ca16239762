package opsdb

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/untrusted"
)

// Items has the events that each bulk operation has selected.
type Items struct{ *database }

// The states of an item.
const (
	ItemQueued    = "queued"
	ItemReleased  = "released"
	ItemSucceeded = "succeeded"
	ItemFailed    = "failed"
	ItemSkipped   = "skipped"
)

// maxItemText is the longest error that an item keeps, in bytes.
const maxItemText = 500

// ItemCounts are the numbers of items that are no longer queued.
type ItemCounts struct{ Released, Succeeded, Failed, Skipped int64 }

// Move accounts for n items that change their state.
func (c *ItemCounts) Move(from, to string, n int) {
	if from == ItemReleased {
		c.Released -= int64(n)
	}
	switch to {
	case ItemReleased:
		c.Released += int64(n)
	case ItemSucceeded:
		c.Succeeded += int64(n)
	case ItemFailed:
		c.Failed += int64(n)
	case ItemSkipped:
		c.Skipped += int64(n)
	}
}

// Item is a row of outbox_operation_items.
type Item struct {
	Operation, SortKey        string
	Destination, Row, EventID string
	KeyHash                   int64

	State       string
	Detail      untrusted.Text
	AppliedAt   time.Time
	ReplayCount int
	Edit        string

	Attempts int
	FailedAt time.Time
	Class    string
	Error    untrusted.Text

	Archived     []byte // only written; see ArchivedEvents
	ArchivedSize int    // only read

	nextDetail string // set by ItemChanges.Add
}

// ItemEventID returns an event ID as an item stores it.
func ItemEventID(id string) string { return storable(id, MaxName) }

const selectItem = `select operation, sort_key, destination, row_id, event_id, key_hash, state, coalesce(detail, ''), applied_at,
	replay_count, edit, attempts, failed_at, error_class, error, coalesce(length(archived), 0) from outbox_operation_items i where `

func (i *Item) columns() []any {
	return []any{&i.Operation, &i.SortKey, &i.Destination, &i.Row, &i.EventID, &i.KeyHash, &i.State, &i.Detail, micros{&i.AppliedAt},
		&i.ReplayCount, &i.Edit, &i.Attempts, micros{&i.FailedAt}, &i.Class, &i.Error, &i.ArchivedSize}
}

// Insert adds queued items.
func (d Items) Insert(ctx context.Context, items []Item) error {
	const values = `(?, ?, ?, ?, ?, ?, 'queued', ?, ?, ?, ?, ?, ?, ?)`
	whole := untrusted.Restrict(ctx, false) // other callers read the items
	size := 250
	if slices.ContainsFunc(items, func(i Item) bool { return i.Archived != nil }) { // they have payloads
		size = 50
	}
	return d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		for chunk := range slices.Chunk(items, size) {
			var args []any
			for _, i := range chunk {
				args = append(args, i.Operation, i.SortKey, i.Destination, i.Row, i.EventID, i.KeyHash, i.ReplayCount, i.Edit,
					i.Attempts, microsOrZero(i.FailedAt), storable(i.Class, MaxName), storable(i.Error.Visible(whole), maxItemText), i.Archived)
			}
			_, err := d.exec(ctx, tx, `insert into outbox_operation_items (operation, sort_key, destination, row_id, event_id, key_hash, state,
				replay_count, edit, attempts, failed_at, error_class, error, archived) values `+values+strings.Repeat(`, `+values, len(chunk)-1), args...)
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// ItemFilter selects items of one operation. An empty field is no condition.
type ItemFilter struct{ Operation, Destination, State, After string }

// List returns items in the order of their sort keys.
func (d Items) List(ctx context.Context, f ItemFilter, limit int) ([]Item, error) {
	query, args := f.query(limit)
	return selectPage(ctx, d.database, (*Item).columns, query, args...)
}

func (f ItemFilter) query(limit int) (string, []any) {
	where, args := `operation = ? and sort_key > ?`, []any{f.Operation, f.After}
	if f.Destination != "" {
		where, args = where+` and destination = ?`, append(args, f.Destination)
	}
	if f.State != "" {
		where, args = where+` and state = ?`, append(args, f.State)
	}
	return selectItem + where + ` order by sort_key limit ?`, append(args, limit)
}

// Applied returns the items that changed the given events, oldest first. Its
// scalar subquery keeps the planner from reading all items of each operation.
func (d Items) Applied(ctx context.Context, source string, eventIDs []string) ([]Item, error) {
	args := []any{source}
	query := selectItem + `applied_at <> 0 and ? = (select source from outbox_operations o where o.id = i.operation)
		and event_id in ` + inList(&args, eventIDs) + ` order by applied_at`
	return selectRows(ctx, d.database, (*Item).columns, query, args...)
}

// CountKeys returns the number of distinct ordering keys in an operation.
func (d Items) CountKeys(ctx context.Context, id string) (int64, error) {
	return onlyRow(selectRows(ctx, d.database, sqldb.OneColumn[int64], `select count(distinct key_hash) from outbox_operation_items where operation = ? and key_hash <> 0`, id))
}

// MaxPerKey returns the largest number of items that share a destination and an ordering key.
func (d Items) MaxPerKey(ctx context.Context, id string) (int64, error) {
	return onlyRow(selectRows(ctx, d.database, sqldb.OneColumn[int64], `select coalesce(max(n), 0) from (select count(*) as n
		from outbox_operation_items where operation = ? and key_hash <> 0 group by destination, key_hash) k`, id))
}

// ArchivedEvents returns Item.Archived of sorted items of one operation.
func (d Items) ArchivedEvents(ctx context.Context, items []Item) ([][]byte, error) {
	var args []any
	query := `select archived from outbox_operation_items where ` + matchItems(&args, items) + ` order by sort_key`
	events, err := selectRows(ctx, d.database, sqldb.OneColumn[[]byte], query, args...)
	if slices.ContainsFunc(events, func(e []byte) bool { return e == nil }) { // a cancellation or another runner has erased it
		return nil, ErrFenced
	}
	return events, err
}

// matchItems returns a condition for one or more items of an operation. The range
// bounds the index scan while the table's statistics are out of date.
func matchItems(args *[]any, items []Item) string {
	keys := make([]string, len(items))
	for n, i := range items {
		keys[n] = i.SortKey
	}
	*args = append(*args, items[0].Operation, slices.Min(keys), slices.Max(keys))
	return `operation = ? and sort_key between ? and ? and sort_key in ` + inList(args, keys)
}

// ItemChange is a change of state.
type ItemChange struct{ From, To string }

// ItemChanges are items, grouped by their change.
type ItemChanges map[ItemChange][]Item

// Add records an item's next state.
func (c ItemChanges) Add(i Item, state, detail string) {
	change := ItemChange{i.State, state}
	i.nextDetail = storable(detail, maxItemText)
	c[change] = append(c[change], i)
}

// Save extends the lease of o by ttl and changes its items, or returns
// ErrFenced. The row lock delays a pause or takeover until tx ends.
func (d Items) Save(ctx context.Context, tx outrider.Execer, o *Operation, ttl time.Duration, changes ItemChanges) error {
	var c ItemCounts
	for change, items := range changes {
		c.Move(change.From, change.To, len(items))
	}
	n, err := d.exec(ctx, tx, `update outbox_operations set writes = writes + 1, expires_at = {now} + ?,
		released = released + ?, succeeded = succeeded + ?, failed = failed + ?, skipped = skipped + ? where id = ? and epoch = ?`,
		ttl.Microseconds(), c.Released, c.Succeeded, c.Failed, c.Skipped, o.ID, o.Epoch)
	if err != nil {
		return err
	} else if n != 1 {
		return ErrFenced
	}
	for change, items := range changes {
		for chunk := range slices.Chunk(items, maxList) {
			if err := d.changeItems(ctx, tx, change, chunk); err != nil {
				return err
			}
		}
	}
	return nil
}

// Renew is Save without changes, in its own transaction.
func (d Items) Renew(ctx context.Context, o *Operation, ttl time.Duration) error {
	return d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error { return d.Save(ctx, tx, o, ttl, nil) })
}

func (d Items) changeItems(ctx context.Context, tx outrider.Execer, c ItemChange, items []Item) error {
	args := []any{c.To}
	set := `state = ?, detail = ` + nextDetails(&args, items) + `, archived = null`
	args = append(args, c.From)
	if c.From == ItemQueued && (c.To == ItemReleased || c.To == ItemSucceeded) {
		set += `, applied_at = {now}`
	}
	query := `update outbox_operation_items set ` + set + ` where state = ? and ` + matchItems(&args, items)
	n, err := d.exec(ctx, tx, query, args...)
	if err == nil && n != int64(len(items)) {
		return fmt.Errorf("only %d of %d items are still %s", n, len(items), c.From)
	}
	return err
}

// nextDetails returns an expression for the nextDetail of each item. It is padded like inList.
func nextDetails(args *[]any, items []Item) string {
	if !slices.ContainsFunc(items, func(i Item) bool { return i.nextDetail != items[0].nextDetail }) {
		*args = append(*args, items[0].nextDetail)
		return `?`
	}
	n := 0
	for ; n < len(items) || n&(n-1) != 0; n++ {
		i := items[min(n, len(items)-1)]
		*args = append(*args, i.SortKey, i.nextDetail)
	}
	return `case sort_key` + strings.Repeat(` when ? then ?`, n) + ` end`
}

// SetRow records the row into which an archived event was inserted.
func (d Items) SetRow(ctx context.Context, tx outrider.Execer, i Item) error {
	_, err := d.exec(ctx, tx, `update outbox_operation_items set row_id = ? where operation = ? and sort_key = ?`, i.Row, i.Operation, i.SortKey)
	return err
}
