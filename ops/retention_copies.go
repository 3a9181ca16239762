package ops

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// copySweep removes what operations have copied from events that are erased or deleted.
// It compares items with the table, so it also covers dropped partitions and rows that
// something other than a Cleaner deletes.
type copySweep struct {
	db      *opsdb.DB
	table   string
	scanner store.SQLStore
	// archived keeps the edits of deleted events, which a replay from the archive sends.
	archived bool
	// step paces each batch of work.
	step func(context.Context, func() error) error
}

// trimOperations removes expired previews and the payloads of canceled replays, in case no Runner does.
func (e *execution) trimOperations(ctx context.Context) error {
	if e.DryRun {
		return nil
	}
	return e.step(ctx, func() error {
		err := e.db.Retention.TrimOperations(ctx, e.cfg.Job)
		if err != nil {
			return wrap("trim old bulk operations", err)
		}
		return nil
	})
}

// removeCopies follows the erasure and deletion of a cleanup run.
func (e *execution) removeCopies(ctx context.Context) error {
	if e.DryRun {
		return nil
	}
	err := copySweep{e.db, e.cfg.Job, e.store, e.cfg.Policy.Archive != nil, e.step}.run(ctx)
	return wrap("erase the errors that operations have copied", err)
}

const (
	sweepInterval = time.Hour
	sweepShare    = 0.1 // of the time
)

// sweepCopies serves tasks and adopted tables, whose rows can be deleted without a Cleaner.
func (r *Runner) sweepCopies(ctx context.Context) {
	c := r.ops.cfg
	if !c.mapped() {
		return
	}
	step := func(ctx context.Context, work func() error) error {
		start := time.Now()
		if err := work(); err != nil {
			return err
		}
		return sleep(ctx, restAfter(time.Since(start), sweepShare))
	}
	for delay := time.Duration(0); sleep(ctx, delay) == nil; delay = sweepInterval {
		if err := (copySweep{r.ops.db, c.Table, c.store, c.Archive != nil, step}).run(ctx); err != nil && ctx.Err() == nil {
			r.log.Warn("cannot erase the errors that operations have copied", "error", err)
		}
	}
}

func (s copySweep) run(ctx context.Context) error {
	ids, err := s.db.Retention.OperationsWithItems(ctx, s.table)
	if err != nil && !s.db.Operations.Missing(ctx) {
		return err
	}
	for _, id := range ids {
		for after, more := "", true; more; {
			err := s.step(ctx, func() error {
				items, err := s.db.Retention.ItemsWithCopies(ctx, id, after, store.MaxRows)
				if more = len(items) == store.MaxRows; err != nil || len(items) == 0 {
					return err
				}
				after = items[len(items)-1].SortKey
				return s.sweep(ctx, items)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// sweep processes items of one operation.
func (s copySweep) sweep(ctx context.Context, items []opsdb.Item) error {
	stored, err := s.storedEvents(ctx, itemRows(items))
	if err != nil {
		return err
	}
	items = slices.DeleteFunc(items, func(i opsdb.Item) bool { return stored[i.Row] == i.EventID })
	if len(items) == 0 {
		return nil
	}
	id := items[0].Operation
	// The items are changed last, so that the next sweep repeats an interrupted one.
	if err := s.concealOperation(ctx, id); err != nil {
		return err
	}
	return s.db.Retention.EraseCopies(ctx, items, items[0].Edit == id && !s.archived)
}

// storedEvents returns the event ID of each row that still has its payload.
func (s copySweep) storedEvents(ctx context.Context, rows []string) (map[string]string, error) {
	stored := map[string]string{}
	for p := (store.ScanParams{Rows: rows, Limit: store.MaxRows, Content: store.WithHeaders}); ; {
		page, err := s.scanner.Scan(ctx, p)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			if !e.Erased {
				stored[e.Row] = opsdb.ItemEventID(e.EventID)
			}
		}
		if p.After = page.Next; p.After == "" {
			return stored, nil
		}
	}
}

// concealOperation removes the error from the reason for an automatic pause, and from
// a filter that an earlier release stored.
func (s copySweep) concealOperation(ctx context.Context, id string) error {
	o := &Operations{cfg: ServiceConfig{Table: s.table}, db: s.db}
	_, err := o.update(ctx, id, transition{}, func(op *storedOperation) error {
		op.StopReason, op.Where = concealPauseReason(op.StopReason, errtext.Reference), concealFilter(op.Where, errtext.Reference)
		return nil
	})
	if errors.Is(err, ErrNotFound) { // the preview has expired
		return nil
	}
	return err
}
