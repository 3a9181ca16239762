package ops

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// saveInterval is how often the checkpoint is saved while no batch commits it.
const saveInterval = time.Second

// clean performs the phases of a run. They are independent, so that a failing
// archive, for example, does not delay the erasure of personal data.
func (e *execution) clean(ctx context.Context) error {
	e.updateProtection(ctx, "")
	if e.store == nil {
		return e.cleanInbox(ctx)
	}
	var failures error
	for _, phase := range []func(context.Context) error{e.trim, e.erasePayloads, e.deleteEvents, e.trimOperations, e.removeCopies, e.trimDeliveryRecords, e.expireArchives, e.recordBounds} {
		err := phase(ctx)
		if errors.Is(err, opsdb.ErrRefused) || errors.Is(err, ErrBlackout) {
			if failures != nil {
				e.cfg.Logger.Error("cleanup failed", "error", failures)
			}
			return err
		}
		failures = errors.Join(failures, err)
	}
	return errors.Join(failures, e.protectionErr)
}

// updateProtection keeps a failure for the end of the run, so that it does not stop archiving.
func (e *execution) updateProtection(ctx context.Context, justWritten string) {
	if !e.DryRun {
		e.protectionErr = e.protect(ctx, justWritten)
	}
}

func (e *execution) trim(ctx context.Context) error {
	if e.DryRun {
		return nil
	}
	return e.repeatBatch(ctx, &e.run.Trimmed, func() (int64, error) {
		n, err := e.store.Trim(ctx, e.cfg.Policy.Journal, e.cfg.Policy.Batch)
		return n, wrap("maintain the journal and partitions", err)
	})
}

func (e *execution) cleanInbox(ctx context.Context) (err error) {
	if e.DryRun {
		e.run.Deleted, err = e.db.Inbox.Count(ctx, e.inboxKeep)
		return wrap("count expired inbox entries", err)
	}
	return e.repeatBatch(ctx, &e.run.Deleted, func() (n int64, err error) {
		err = e.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
			if n, err = e.db.Inbox.Delete(ctx, tx, e.inboxKeep, e.cfg.Policy.Batch); err != nil {
				return err
			}
			totals := e.run.Totals
			totals.Deleted += n
			return e.lease.Save(ctx, tx, e.checkpoint, totals)
		})
		return n, wrap("delete expired inbox entries", err)
	})
}

// repeatBatch adds the results of batch to total until a batch is not full.
func (e *execution) repeatBatch(ctx context.Context, total *int64, batch func() (int64, error)) error {
	for {
		var n int64
		err := e.step(ctx, func() (err error) {
			n, err = batch()
			return err
		})
		if err != nil {
			return err
		}
		*total += n
		e.report("")
		if n < int64(e.cfg.Policy.Batch) {
			return nil
		}
	}
}

// pass is a scan of the store that processes expired segments in groups.
type pass struct {
	params    store.SegmentParams
	cursor    *string // in execution.checkpoint
	groupSize int64   // events to collect before calling process
	process   func(context.Context, []store.Segment) error
}

func (e *execution) erasePayloads(ctx context.Context) error {
	period := e.cfg.Policy.Payloads
	return e.completePass(ctx, pass{
		params:  store.SegmentParams{Periods: store.Periods{Published: period, Discarded: period}, Payloads: true},
		cursor:  &e.checkpoint.Erase,
		process: e.erase,
	})
}

func (e *execution) deleteEvents(ctx context.Context) error {
	policy := e.cfg.Policy
	p := pass{
		params:  store.SegmentParams{Periods: store.Periods{Published: policy.Published, Discarded: policy.Discarded}, Quick: !e.needsFullPass()},
		cursor:  &e.checkpoint.Delete,
		process: e.drop,
	}
	if policy.Archive != nil {
		p.groupSize, p.process = int64(policy.ArchiveEvents), e.archiveIfDeletable
	}
	return e.completePass(ctx, p)
}

// needsFullPass reports whether the deletion must examine every event. Scheduled runs do so on each
// day, in UTC, until one has completed. A checkpoint can belong to such a run.
func (e *execution) needsFullPass() bool {
	const day = 24 * time.Hour
	return e.run.Manual || e.checkpoint.Delete != "" || !e.lease.LastCompletedStart.Truncate(day).Equal(e.lease.StartedAt.Truncate(day))
}

// completePass scans to the end of the store. A resumed manual run then starts
// over, so that it removes everything that a dry run would report.
func (e *execution) completePass(ctx context.Context, p pass) error {
	if p.params.Periods == (store.Periods{}) {
		*p.cursor = ""
		return nil
	}
	if e.run.Manual && *p.cursor != "" {
		if err := e.scan(ctx, p); err != nil {
			return err
		}
	}
	if err := e.scan(ctx, p); err != nil {
		return err
	}
	return wrap("kept "+e.kept.String(), e.undecided)
}

// scan continues a pass at its cursor, which advances only past processed segments.
func (e *execution) scan(ctx context.Context, p pass) error {
	p.params.After, p.params.Limit = *p.cursor, e.cfg.Policy.Batch
	e.run.Needed = 0 // each scan examines the same events
	e.kept, e.undecided = keptEvents{}, nil
	var group []store.Segment
	for first := true; ; first = false {
		var page store.SegmentPage
		err := e.step(ctx, func() (err error) {
			page, err = e.store.Segments(ctx, p.params)
			if err != nil && first && ctx.Err() == nil {
				*p.cursor = "" // a checkpoint that the store rejects must not block the job
			}
			return wrap("list expired events", err)
		})
		if err != nil {
			return err
		}
		if page.Transient {
			p.cursor = new(string) // an interrupted pass starts again
		}
		free, err := e.withoutHeldRows(ctx, page.Segments, opsdb.HoldToChange)
		if err == nil && !p.params.Payloads { // erasure keeps the evidence of delivery
			free, err = e.withoutHeldRows(ctx, free, opsdb.HoldToObserve)
		}
		if err != nil {
			return err
		}
		held := countEvents(page.Segments) - countEvents(free)
		e.run.Needed += page.Needed + held
		e.kept.add(page.Kept, held)
		e.undecided = cmp.Or(e.undecided, page.Undecided)
		for _, s := range free {
			if group = append(group, s); countEvents(group) < p.groupSize {
				continue
			}
			if err := p.process(ctx, group); err != nil {
				return err
			}
			group, *p.cursor = nil, p.params.After
		}
		if page.Next == "" {
			if err := p.process(ctx, group); err != nil {
				return err
			}
			group = nil
		}
		if len(group) == 0 {
			*p.cursor = page.Next
		}
		if page.Next == "" {
			return nil
		}
		p.params.After = page.Next
		if err := e.saveIfDue(ctx); err != nil {
			return err
		}
	}
}

func countEvents(segments []store.Segment) (n int64) {
	for _, s := range segments {
		n += s.Events
	}
	return n
}

func (e *execution) saveIfDue(ctx context.Context) error {
	if time.Since(e.savedAt) < saveInterval {
		return nil
	}
	e.savedAt = time.Now()
	e.report("")
	if e.DryRun {
		return nil
	}
	return wrap("save the checkpoint", e.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return e.lease.Save(ctx, tx, e.checkpoint, e.run.Totals)
	}))
}

func (e *execution) erase(ctx context.Context, segments []store.Segment) error {
	for _, s := range segments {
		totals := e.run.Totals
		totals.Erased += s.Events
		if err := e.commit(ctx, e.eraseSegment, s, totals); err != nil {
			return fmt.Errorf("erase payloads: %w", err)
		}
	}
	return nil
}

func (e *execution) drop(ctx context.Context, segments []store.Segment) error {
	if p := e.cfg.Policy; p.Archive == nil && p.Published > 0 && !e.DryRun && e.run.Deleted == 0 && countEvents(segments) > 0 {
		e.recordUnarchivedDeletion(ctx)
	}
	for _, s := range segments {
		totals := e.run.Totals
		totals.Deleted += s.Events
		if s.Partition != "" {
			totals.Partitions++
		}
		if err := e.commit(ctx, e.store.Drop, s, totals); err != nil {
			return fmt.Errorf("delete expired events: %w", err)
		}
	}
	return nil
}

// segmentChange is Retainer.Drop or Retainer.ErasePayloads.
type segmentChange func(context.Context, store.Segment, store.TxFunc) error

// commit applies change in a transaction that is fenced by the lease and records
// the new totals. It skips a segment that has changed.
func (e *execution) commit(ctx context.Context, change segmentChange, s store.Segment, totals opsdb.Totals) error {
	record := func(ctx context.Context, tx outrider.Execer) error {
		return e.lease.Save(ctx, tx, e.checkpoint, totals)
	}
	attempts := 1
	if s.Partition != "" {
		attempts = 3 // its lock can time out, and a later run would archive it again
	}
	var err error
	for ; attempts > 0 && !e.DryRun; attempts-- {
		err = e.step(ctx, func() error {
			if err := e.checkNotHeld(ctx, s); err != nil {
				return err
			}
			return change(ctx, s, record)
		})
		if !errors.Is(err, store.ErrSegmentChanged) {
			break
		}
	}
	switch {
	case errors.Is(err, store.ErrSegmentChanged):
		e.run.Skipped += s.Events
	case err != nil:
		return err
	default:
		e.run.Totals, e.savedAt = totals, time.Now()
	}
	e.report("")
	return nil
}

// wrap names the action that failed. A nil error stays nil.
func wrap(action string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", action, err)
}
