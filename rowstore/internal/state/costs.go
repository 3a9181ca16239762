package state

import (
	"context"
	"database/sql"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// registered is the duration of a row that never ends.
const registered = 100 * 365 * 24 * time.Hour

// Costs has a row of {rates} for each store.TypeParams.Cost, with the time until which its starts and reports have used it.
//
// That time stands for an amount only together with a rate, which the latest Charge names. A worker with a higher rate
// converts the time: ten minutes of debt at 50 per minute become one minute at 500. A worker with a lower rate never
// converts it back, and its rate applies from its own next start. While workers disagree, as during a rolling deploy,
// every amount is thus paid once, at no more than the highest of their rates.
type Costs struct {
	Holds
	types   Holds // by the GroupName of a type and a cost; the empty type stands for all
	charges Holds // by the GroupName of a rate and a cost; each cost has at most one
}

// Charge describes the latest claim under a cost. It is zero if no claim is recorded.
type Charge struct {
	// PerSecond is the rate at which the cost's row counts; see store.Rate.
	PerSecond float64
	// Until is when that claim's estimates are paid for. Any further debt comes from reports.
	Until int64
}

func (x Charge) row(name string) string {
	return GroupName(strconv.FormatFloat(x.PerSecond, 'g', -1, 64), name)
}

// Below reports whether the charge is known to have a lower rate than perSecond.
func (x Charge) Below(perSecond float64) bool { return x.PerSecond > 0 && x.PerSecond < perSecond }

// QueueCharge reads the latest charge of a cost with the next round trip.
func (c Costs) QueueCharge(t *Tx, name string, latest *Charge) error {
	return t.Queue(func(r *sql.Rows) error {
		var row string
		var x Charge
		err := r.Scan(&row, &x.Until)
		rate, _, _ := strings.Cut(row, groupSeparator)
		if x.PerSecond, _ = strconv.ParseFloat(rate, 64); x.row(name) == row { // other rows belong to other costs
			*latest = x
		}
		return err
	}, `select name, next_at from {rates} where source = ?`, c.charges.source)
}

func (c Costs) readCharge(t *Tx, name string) (latest Charge, err error) {
	if err = c.QueueCharge(t, name, &latest); err == nil {
		err = t.Flush()
	}
	return latest, err
}

// ReplaceCharge records a charge in place of the latest one. The cost's row must be locked.
func (c Costs) ReplaceCharge(t *Tx, name string, latest, next Charge) error {
	if latest.PerSecond != next.PerSecond {
		if err := c.charges.End(t, latest.row(name)); err != nil {
			return err
		}
	}
	return c.charges.Set(t, map[string]int64{next.row(name): next.Until})
}

// lock locks the row of a cost, and returns its time, the database's, and the latest charge.
func (c Costs) lock(t *Tx, name string) (next, now int64, latest Charge, err error) {
	if err = LockRate(t, c.source, name); err == nil {
		err = t.Row([]any{&next, &now}, `select next_at, `+t.Now()+` from {rates} where source = ? and name = ?`, c.source, name)
	}
	if err == nil {
		latest, err = c.readCharge(t, name)
	}
	return next, now, latest, err
}

// Raise converts the debt of a cost to a higher rate, unless it already counts at one that is as high. It locks the
// cost's row, and returns its time and the latest charge.
func (c Costs) Raise(t *Tx, name string, perSecond float64) (int64, Charge, error) {
	next, now, latest, err := c.lock(t, name)
	if err != nil || !latest.Below(perSecond) {
		return next, latest, err
	}
	convert := func(at int64) int64 { return min(at, now+int64(float64(at-now)*latest.PerSecond/perSecond)) }
	next, raised := convert(next), Charge{perSecond, convert(latest.Until)}
	if err = c.Set(t, map[string]int64{name: next}); err == nil {
		err = c.ReplaceCharge(t, name, latest, raised)
	}
	return next, raised, err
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

// Adjust implements store.Tasks.AdjustCost for a worker with a rate. Unless it must raise the cost to that rate, it uses no
// transaction, so that a frozen worker holds no lock.
func (c Costs) Adjust(ctx context.Context, db *DB, name string, perSecond float64, by time.Duration) error {
	var latest Charge
	err := db.Read(ctx, func(t *Tx) (err error) {
		latest, err = c.readCharge(t, name)
		return err
	})
	if err == nil && latest.Below(perSecond) {
		err = db.Write(ctx, func(t *Tx) (err error) {
			_, latest, err = c.Raise(t, name, perSecond)
			return err
		})
	}
	if err != nil {
		return err
	}
	if perSecond > 0 && latest.PerSecond > perSecond {
		by = time.Duration(float64(by) * perSecond / latest.PerSecond)
	}
	return db.Read(ctx, func(t *Tx) error { return c.move(t, name, by) })
}

func (c Costs) move(t *Tx, name string, by time.Duration) error {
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

// EndDebts ends the part that reports have caused of the debts that delay a type.
func (c Costs) EndDebts(t *Tx, d Debts, taskType string) error {
	for _, name := range d.names {
		if d.types[GroupName(taskType, name)] == 0 && d.types[GroupName("", name)] == 0 {
			continue
		}
		next, now, latest, err := c.lock(t, name)
		if err == nil && next-latest.Until > store.MinCostDebt.Microseconds() {
			if latest.Until <= now { // a time that has recently passed would allow a burst, as after a refund
				latest.Until = 0
			}
			err = c.Set(t, map[string]int64{name: latest.Until})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
