package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/store"
)

// Archive stores events before a Cleaner deletes them. Package archive implements it.
//
// An event is archived at least once. It is archived again if a run stops, or the
// event's segment changes, between Write and the deletion.
type Archive interface {
	// Write durably stores one archive under a new name. It calls events once, and
	// fails if events fails. It must not hold a database transaction while it waits
	// for the next event.
	Write(ctx context.Context, events func(yield func(store.Retained) error) error) (name string, err error)

	// Verify reads an archive back from storage, checks its integrity and returns
	// the number of events in it.
	Verify(ctx context.Context, name string) (events int64, err error)
}

// errNothingToArchive aborts an archive whose segments have all changed.
var errNothingToArchive = errors.New("no events are left to archive")

// archiveAndDrop drops the segments that are complete in a new, verified archive.
func (e *execution) archiveAndDrop(ctx context.Context, segments []store.Segment) error {
	if e.DryRun || countEvents(segments) == 0 {
		e.run.Archived += countEvents(segments)
		return e.drop(ctx, segments)
	}
	x := export{execution: e}
	name, err := e.cfg.Policy.Archive.Write(ctx, func(yield func(store.Retained) error) error {
		x.called = true
		read := func(ctx context.Context, queue func(store.Retained) error) error {
			return x.copySegments(ctx, segments, queue)
		}
		x.err = readahead.Run(ctx, read, store.Retained.Size, func(event store.Retained) error {
			x.writeErr = yield(event)
			return x.writeErr
		})
		return x.err
	})
	switch {
	case x.writeErr != nil:
		return archiveError("write", cmp.Or(err, x.writeErr))
	case errors.Is(x.err, errNothingToArchive):
		return nil
	case x.err != nil:
		return fmt.Errorf("read expired events: %w", x.err)
	case err != nil:
		return archiveError("write", err)
	case !x.called:
		return archiveError("write", errors.New("the archive did not read the events"))
	}
	if err := e.verify(ctx, name, x.written); err != nil {
		return err
	}
	return e.drop(ctx, x.complete)
}

func (e *execution) verify(ctx context.Context, name string, written int64) error {
	found, err := e.cfg.Policy.Archive.Verify(ctx, name)
	if err == nil && found != written {
		err = fmt.Errorf("it contains %d events, but %d were written", found, written)
	}
	if err != nil {
		return archiveError("verify "+name, err)
	}
	if err := e.recordArchive(ctx, name, written); err != nil {
		return wrap("record the archive", err)
	}
	if e.run.Archived == 0 { // a database has no protection record before its first archive
		e.updateProtection(ctx, name)
	}
	e.run.Archived += written
	e.run.LastArchive = name
	return wrap("record the archive", e.lease.RecordVerification(ctx))
}

func archiveError(action string, err error) error {
	return outrider.WithHint(fmt.Errorf("%w, so its events were not deleted: %s: %w", ErrArchive, action, err),
		cmp.Or(outrider.Hint(err), "check that the archive storage is reachable, writable and not full, then run: outrider cleanup run"))
}

// export copies segments to one archive. It keeps its own record of errors, so
// that deletion does not depend on the Archive passing them on.
type export struct {
	*execution
	called   bool
	written  int64
	complete []store.Segment // whose events were all written
	err      error           // that ended the export
	writeErr error           // returned by the archive's yield function
}

func (x *export) copySegments(ctx context.Context, segments []store.Segment, write func(store.Retained) error) error {
	for _, s := range segments {
		n, err := x.copySegment(ctx, s, write)
		x.written += n
		switch {
		case err != nil && !errors.Is(err, store.ErrSegmentChanged):
			return err
		case err != nil || n != s.Events:
			x.run.Skipped += s.Events
		default:
			x.complete = append(x.complete, s)
		}
	}
	if countEvents(x.complete) == 0 {
		return errNothingToArchive
	}
	return nil
}

// copySegment paces every store.MaxRows events, because a partition can have
// millions. The time spent in write does not count as database work.
func (x *export) copySegment(ctx context.Context, s store.Segment, write func(store.Retained) error) (n int64, err error) {
	if err := x.pace(ctx); err != nil {
		return 0, err
	}
	batch := deliveryBatch{recorder: x.store, write: func(event store.Retained) error {
		n++
		return write(event)
	}}
	start, read := time.Now(), 0
	err = x.store.ReadSegment(ctx, s, func(event store.Retained) error {
		x.worked += time.Since(start)
		if read > 0 && read%store.MaxRows == 0 {
			x.report("")
			if err := x.pace(ctx); err != nil {
				return err
			}
		}
		if x.cfg.Policy.Payloads > 0 {
			event.Record.Payload = nil // it has expired, even if its erasure was skipped
		}
		if err := batch.add(ctx, event); err != nil {
			return err
		}
		read++
		start = time.Now()
		return nil
	})
	if err == nil {
		err = batch.flush(ctx)
	}
	return n, err
}
