package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// maxUnattendedRows is the number of rows that a starting application copies when it installs a trigger.
const maxUnattendedRows = 1000

// unattendedCountTimeout limits the search for those rows, which the copy repeats under its lock.
var unattendedCountTimeout = ctxtime.Limit(5 * time.Second)

// ErrCopyTooLarge reports that the rows of a table are left to an operator, because the
// application's writes wait while they are copied.
var ErrCopyTooLarge = errors.New("a start does not copy these rows, because the application's writes would wait meanwhile")

// attachCopies installs the trigger of an adopted table. Before it locks the table, it reports how
// many rows it will copy, or applies the limit of an unattended installation.
func (a Admin) attachCopies(ctx context.Context, p *Plan, previous *State, rows Backfill) (int64, error) {
	check := a.announceCopy
	if a.Unattended {
		check = refuseLargeCopy
	}
	if err := check(ctx, p, rows); err != nil {
		return 0, err
	}
	return a.mechanism(Trigger).Attach(ctx, p, previous, rows)
}

func (a Admin) announceCopy(ctx context.Context, p *Plan, rows Backfill) error {
	if a.BeforeCopy == nil {
		return nil
	}
	n, err := p.CountMissing(ctx, rows)
	if err == nil && n > 0 {
		a.BeforeCopy(p.QuotedTable(), n)
	}
	return err
}

func refuseLargeCopy(ctx context.Context, p *Plan, rows Backfill) error {
	counting, cancel := context.WithTimeout(ctx, unattendedCountTimeout)
	defer cancel()
	rows.countUpTo = maxUnattendedRows + 1
	n, err := p.CountMissing(counting, rows)
	switch {
	case err != nil && ctx.Err() == nil && counting.Err() != nil:
		err = fmt.Errorf("the rows to copy from table %s were not counted within %v; %w", p.QuotedTable(), unattendedCountTimeout, ErrCopyTooLarge)
	case err != nil:
		return err
	case n > maxUnattendedRows:
		err = fmt.Errorf("table %s has more than %d rows to copy; %w", p.QuotedTable(), maxUnattendedRows, ErrCopyTooLarge)
	default:
		return nil
	}
	hint := "when the application can wait, run this with a file that has the source and its destinations: outrider migrate up -c FILE"
	if p.Rows != nil && !rows.Undelivered { // otherwise from has no effect
		hint = "if the further destinations do not need the existing rows, set from: now for them; otherwise, " + hint
	}
	return outrider.WithHint(err, hint)
}
