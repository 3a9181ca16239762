package state

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// registered is the duration of a row that never ends.
const registered = 100 * 365 * 24 * time.Hour

// Costs has a row of {rates} for each store.TakeParams.Cost, with the time until which its starts and reports have used it.
type Costs struct {
	Holds
	types Holds // by the GroupName of a type and a cost; the empty type stands for all
}

// Register records that the tasks of a type wait for a cost, because an operator does not know the workers' types.
// It waits for no lock on an existing row.
func (c Costs) Register(t *Tx, taskType, name string) error {
	key := GroupName(taskType, name)
	if known, err := c.types.Read(t); err != nil || known[key] > 0 {
		return err
	}
	return c.types.Extend(t, map[string]time.Duration{key: registered})
}

// Adjust implements store.Tasks.AdjustCost with one statement, so that a frozen worker holds no lock.
func (c Costs) Adjust(t *Tx, name string, by time.Duration) error {
	next, args := `next_at + ?`, []any{by.Microseconds()}
	if by > 0 {
		debt, most := min(by, store.MaxCostDebt).Microseconds(), store.MaxCostDebt.Microseconds()
		next = `case when next_at <= ` + t.Now() + ` then ` + t.Now() + ` + ? when next_at + ? < ` + t.Now() + ` + ? then next_at + ? else ` + t.Now() + ` + ? end`
		args = []any{debt, debt, most, debt, most}
	}
	_, err := t.Exec(`update {rates} set next_at = `+next+` where source = ? and name = ?`, append(args, c.source, name)...)
	return err
}

// Debts has the costs that delay tasks for a time that an operator can end. The zero value has none.
type Debts struct {
	names []string
	types map[string]time.Duration
}

// ReadDebts returns nothing to a role without the privilege.
func (c Costs) ReadDebts(ctx context.Context, db *DB) (d Debts, _ error) {
	remaining, err := c.ReadIfAllowed(ctx, db)
	for name, delay := range remaining {
		if delay > store.MinCostDebt {
			d.names = append(d.names, name)
		}
	}
	if err == nil && d.Any() {
		d.types, err = c.types.ReadIfAllowed(ctx, db)
	}
	return d, err
}

// Any reports whether there is a debt.
func (d Debts) Any() bool { return len(d.names) > 0 }

// EndDebts ends those that delay a type.
func (c Costs) EndDebts(t *Tx, d Debts, taskType string) (err error) {
	for _, name := range d.names {
		if err == nil && (d.types[GroupName(taskType, name)] > 0 || d.types[GroupName("", name)] > 0) {
			err = c.End(t, name)
		}
	}
	return err
}
