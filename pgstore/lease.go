package pgstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// lease is what a session knows of a lease that it holds. The database has all
// of it as well, except for claims that were not started.
type lease struct {
	store.Lease
	ses    *session
	run    int64 // of the server, when it was taken
	reader *reader
	size   int // rows of the last page
	begun  *begun
	keys   keyLanes

	// writing serialises what writes to the database under the lease.
	writing sync.Mutex
	writes  storekit.WriteTracker
	moving  atomic.Bool // a pending write may have moved lanes: nothing is read until it is resolved
	looks   int         // Due claims so far
	plenty  bool        // the last one left free keys for the next

	// mu guards the rest, and is held for work in memory only.
	mu    sync.Mutex
	done  position // up to where all is settled; as in the database, but for idle looks
	read  position // up to where claims have been handed out
	saved uint64   // done.base.xmax as in the database
	open  []*fresh // claims handed out and not settled, in order
	redo  []page   // to be read again before anything new

	held      map[string]*heldKey
	waiting   laned          // exceptions that wait or are in hand
	inHand    laned          // those in hand
	pass      laned          // events to pass over, see Rebase
	counted   time.Time      // when the waiting ones were last counted anew
	counts    map[string]int // of a page's keys, while it is handed out
	claims    int64          // number of the last fresh claim
	forgot    int64          // how often some were forgotten; and when the one began that is read
	forgotAt  int64
	rejoined  []string // held keys to be deleted with the next start
	sinceJoin int      // claims since keys last had an occasion to rejoin
	joining   int      // claims refused so that keys can rejoin
	drains    bool     // rows were passed over that Due claims may hold
	watched   watched
	stop      *snapshot // Merge: fresh claims end here
	stopUntil time.Time
}

// laned is ids of events, each with its lane.
type laned map[int64]int

func (ids laned) has(id int64) bool {
	_, ok := ids[id]
	return ok
}

func (ids laned) keep(lanes store.LaneSet) {
	maps.DeleteFunc(ids, func(_ int64, lane int) bool { return !lanes.Has(lane) })
}

// fresh is the driver's part of a Fresh claim.
type fresh struct {
	l         *lease
	no        int64
	page      page
	before    position // where the lease's reading stood
	after     position
	ids       []int64 // of the claim's records
	records   *store.Claim
	seen      []int64 // all rows of the page, while a window is sampled
	scheduled []row   // rows of the page that are not due yet
	passed    []passedRow
	skipped   map[string]int64 // lowest id passed over of each held key
	burst     []*heldKey       // keys with more than their share
	started   bool
	settled   bool // its page is done; slow records may still be in hand
}

// passedRow is one that a rebase has put in front of the lease though it is done.
type passedRow struct {
	id  int64
	key string
}

// nextPage numbers the lease's pages, of either kind.
func (l *lease) nextPage() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextPageLocked()
}

func (l *lease) nextPageLocked() int64 {
	l.read.page++
	return l.read.page
}

// keep shrinks the lease to some of its lanes.
func (l *lease) keep(lanes store.LaneSet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Lanes = lanes
	for key, k := range l.held {
		if !lanes.Has(k.lane) {
			delete(l.held, key)
		}
	}
	l.waiting.keep(lanes)
	l.inHand.keep(lanes)
	l.pass.keep(lanes)
	// What was to be done about keys that have gone is for their owner to do.
	l.rejoined = slices.DeleteFunc(l.rejoined, func(key string) bool { return !lanes.Has(outrider.Lane(key)) })
}

// resolve determines the result of an ambiguous write. Called with writing held,
// before any other write.
func (l *lease) resolve(ctx context.Context) error {
	if err := l.writes.Resolve(ctx, l.Epoch, l.readBack); err != nil {
		return err
	}
	l.moving.Store(false)
	return nil
}

// readBack implements storekit.ReadBack. A write is sent as one batch, so all of it may
// still be in transit. Raising the counter fences it; raising it by two distinguishes
// the fence from the write.
func (l *lease) readBack(ctx context.Context) (count, epoch int64, err error) {
	_, err = l.ses.st.pool.Exec(ctx, `update outbox_leases set writes = writes + 2
		where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5`, l.ID, l.Epoch, l.writes.Count())
	if err != nil {
		return 0, 0, fmt.Errorf("pgstore: fence an unconfirmed write to lease %d: %w", l.ID, err)
	}
	err = l.ses.st.pool.QueryRow(ctx, `select writes, epoch from outbox_leases where lease = $1`, l.ID).Scan(&count, &epoch)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, 0, store.ErrFenced // merged into another lease, or retired
	}
	if err != nil {
		return 0, 0, fmt.Errorf("pgstore: read back lease %d: %w", l.ID, err)
	}
	return count, epoch, nil
}

// whereabouts finds out where lanes have gone that a call without an answer may
// have moved, before anything is read of them.
func (l *lease) whereabouts(ctx context.Context) error {
	if !l.moving.Load() {
		return nil
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.resolve(ctx)
}

// move notes a change of lanes that is about to be written, and moved what
// became of it. Called with writing held; done is nil, ErrFenced if nothing was
// written, or any other error if that is not known.
func (l *lease) move(what *storekit.Write) {
	l.writes.Begin(what)
	l.moving.Store(true)
}

func (l *lease) moved(done error) {
	switch {
	case done == nil:
		l.writes.Confirm()
	case errors.Is(done, store.ErrFenced):
		l.writes.Abort()
	default:
		return
	}
	l.moving.Store(false)
}

// write runs statements in one transaction under the lease's fence: they take
// effect only if the lease still has its epoch. first updates outbox_leases by
// $1 lease, $2 epoch, $3 writes; the others carry fenced in their conditions.
// what is applied when all is done, or when that is found out later.
func (l *lease) write(ctx context.Context, what *storekit.Write, first func(*pgx.Batch) *pgx.QueuedQuery, others ...func(*pgx.Batch)) error {
	var b pgx.Batch
	alone := len(others) == 0
	if !alone {
		b.Queue(`begin isolation level read committed`)
	}
	held := true
	first(&b).Exec(func(tag commandTag) error {
		held = tag.RowsAffected() == 1
		return nil
	})
	for _, o := range others {
		o(&b)
	}
	if !alone {
		b.Queue(`commit`)
	}
	l.writes.Begin(what)
	err := l.ses.st.pool.SendBatch(ctx, &b).Close()
	switch {
	case pglogin.Refused(err):
		l.writes.Abort() // the server refused it: nothing was written
		return fmt.Errorf("pgstore: lease %d: %w", l.ID, err)
	case err != nil:
		return fmt.Errorf("pgstore: lease %d: %w", l.ID, err)
	case !held:
		l.writes.Abort()
		return store.ErrFenced
	}
	l.writes.Confirm()
	return nil
}

// fenced is the condition under which a write beside the lease's own row takes
// effect; $1 lease, $2 epoch, $3 writes as they are after the first statement.
// The row has to be of this transaction: where a write comes late, the next one
// may have brought the lease to the same number.
const fenced = `exists (select from outbox_leases where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5
	and xmin = pg_current_xact_id_if_assigned()::xid)`
