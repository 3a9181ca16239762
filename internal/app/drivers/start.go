package drivers

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// StartRefusal returns what the mapping of a source lacks for its configured work, as a
// *rowstore.MismatchError, or nil; see rowstore.CheckUse.
//
// It also returns nil if the table cannot be inspected. The store repeats the check for a polled
// table, and capture needs no privilege on its table.
func StartRefusal(ctx context.Context, s config.Source) error {
	r := s.Retention
	use := rowstore.Use{Retention: r != nil && (r.CoversEvents() || s.IsTasks() && r.Tasks != nil)}
	var table rowstore.Table
	switch t := s.Captured; {
	case t != nil && s.Copies == nil:
		table = *t
		table.Delivered = "mark" // the copies are kept, and have the row's creation time
	case TableSet(s) == migrate.Rows:
		table, use.Relay, use.Workers = *s.Table, !s.IsTasks(), s.IsTasks()
	default:
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, dialect, err := OpenApplicationDB(s)
	if err == nil {
		defer db.Close() // nothing was written
		err = rowstore.CheckUse(ctx, db, dialect, table, use)
	}
	if mismatch, ok := errors.AsType[*rowstore.MismatchError](err); ok {
		return mismatch
	}
	return nil
}

// refuseSources returns the refusals of all sources. An unreachable database does not delay the check of the others.
func refuseSources(sources []config.Source, refusal func(config.Source) error) error {
	errs := make([]error, len(sources))
	var wg sync.WaitGroup
	for i, s := range sources {
		wg.Go(func() {
			if err := refusal(s); err != nil {
				errs[i] = fmt.Errorf("source %s: %w", s.Name, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// StartRefusals returns the message of each mistake that StartRefusal reports.
func StartRefusals(ctx context.Context, s config.Source) (messages []string) {
	if mismatch, ok := errors.AsType[*rowstore.MismatchError](StartRefusal(ctx, s)); ok {
		for _, mistake := range mismatch.Mistakes {
			messages = append(messages, mistake.Error())
		}
	}
	return messages
}
