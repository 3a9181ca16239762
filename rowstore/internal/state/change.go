package state

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// ClassDeferred is the value of rowstore.ClassDeferred.
const ClassDeferred = taskfail.ClassDeferred

// Change builds the SET clause of an update of event rows. Each method returns the Change, and
// adds nothing for a column that is not mapped.
type Change struct {
	m   *mapping.Mapping
	set []assignment
}

type assignment struct {
	column, expression string
	args               []any
}

// Clause returns the SET clause, without the keyword, and its arguments.
func (c *Change) Clause() (set string, args []any) {
	list := make([]string, len(c.set))
	for i, a := range c.set {
		list[i] = c.m.Quote(a.column) + ` = ` + a.expression
		args = append(args, a.args...)
	}
	return strings.Join(list, `, `), args
}

// Empty reports whether the Change sets no column.
func (c *Change) Empty() bool { return len(c.set) == 0 }

// Set assigns an expression to a column, unless the Change already sets it.
func (c *Change) Set(column, expression string, args ...any) *Change {
	if column != "" && !slices.ContainsFunc(c.set, func(a assignment) bool { return a.column == column }) {
		c.set = append(c.set, assignment{column, expression, args})
	}
	return c
}

// Assign calls Set for each assignment.
func (c *Change) Assign(list []mapping.Assignment) *Change {
	for _, a := range list {
		c.Set(a.Column, a.Value)
	}
	return c
}

// Clear sets those of some columns to NULL that allow it.
func (c *Change) Clear(columns ...string) *Change {
	for _, name := range columns {
		if name != "" && c.m.Columns[name].Nullable {
			c.Set(name, `null`)
		}
	}
	return c
}

// Now sets a column to the current time.
func (c *Change) Now(column string) *Change {
	if column == "" {
		return c
	}
	return c.Set(column, c.m.Times.NowPlus(column, `0`))
}

// After sets a column to the current time plus a delay.
func (c *Change) After(column string, delay time.Duration) *Change {
	if column == "" {
		return c
	}
	expression, args := c.m.Times.FromNowArgs(column, delay)
	return c.Set(column, expression, args...)
}

// Status sets the status to the mapped value of a state, if it has one. state is Pending, InHand,
// Published, Failed or Discarded.
func (c *Change) Status(state store.State) *Change {
	s := c.m.Status
	if s == nil {
		return c
	}
	value := map[store.State]string{store.Pending: s.Pending, store.InHand: s.Publishing, store.Published: s.Published,
		store.Failed: s.Failed, store.Discarded: s.Discarded}[state]
	if value == "" {
		return c
	}
	return c.Set(s.Column, c.m.Where.StatusLiteral(value))
}

// Claim marks a row as claimed under a lease.
func (c *Change) Claim(lease int64) *Change {
	m := c.m
	c.Status(store.InHand).Set(m.ClaimedBy, `?`, Owner(lease)).Now(m.ClaimedAt)
	if m.Attempts != "" && m.CountsClaims() {
		c.Set(m.Attempts, Increment(m, m.Attempts, m.Quote(m.Attempts)))
	}
	return c
}

// Release makes a row pending and unclaimed.
func (c *Change) Release() *Change {
	return c.Status(store.Pending).Clear(c.m.ClaimedBy, c.m.ClaimedAt)
}

// Reset makes a row pending and unclaimed, with no attempts.
func (c *Change) Reset() *Change {
	return c.Status(store.Pending).ResetAttempts().Clear(c.m.ClaimedBy, c.m.ClaimedAt)
}

// ResetAttempts clears the number of attempts and the time of the next one.
func (c *Change) ResetAttempts() *Change { return c.Set(c.m.Attempts, `0`).Due() }

// Due clears the time of the next attempt.
func (c *Change) Due() *Change {
	if m := c.m; m.NextAttempt != "" && !m.Columns[m.NextAttempt].Nullable {
		return c.Now(m.NextAttempt)
	}
	return c.Clear(c.m.NextAttempt)
}

// Attempts sets the number of attempts, up to the largest value of the column.
func (c *Change) Attempts(n int) *Change {
	if c.m.Attempts == "" {
		return c
	}
	return c.Set(c.m.Attempts, `?`, min(int64(n), c.m.Columns[c.m.Attempts].MaxInteger))
}

// Failure records a failed attempt. It does not set the status.
func (c *Change) Failure(o *store.Outcome) *Change {
	m := c.m
	if m.AttemptsCount == "failures" {
		c.Attempts(o.Attempts)
	}
	c.Text(m.Error, o.Class+": "+o.Message)
	if o.State == store.Waiting {
		c.After(m.NextAttempt, o.Due)
	}
	return c
}

// Finish marks a row as Published or Discarded. Spec.OnDelivery comes first, so that on MySQL too its
// expressions see the status and time from before the update.
func (c *Change) Finish(state store.State) *Change {
	if state == store.Published {
		c.Assign(c.m.OnDelivery)
	}
	return c.Status(state).Now(c.m.PublishedAt)
}

// Fail marks a task as Failed. Spec.OnFailure comes first, so it takes precedence over the time of the claim.
func (c *Change) Fail() *Change {
	return c.Assign(c.m.OnFailure).Status(store.Failed)
}

// OwnerPrefix begins every claimed_by value that a relay or worker writes.
const OwnerPrefix = "outrider-"

// Owner is the claimed_by value of a lease. It outlives the relay that holds the lease.
func Owner(lease int64) string { return fmt.Sprint(OwnerPrefix, lease) }

// Increment returns the expression for an integer column plus one, or overflow at its largest value.
func Increment(m *mapping.Mapping, name, overflow string) string {
	col := m.Number(name)
	return `case when ` + col + ` < ` + strconv.FormatInt(m.Columns[name].MaxInteger, 10) + ` then ` + col + ` + 1 else ` + overflow + ` end`
}
