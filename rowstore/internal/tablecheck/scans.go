package tablecheck

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// minReuse is the least time for which a scan is reused, so that one serves a whole command.
	minReuse = 5 * time.Second
	// scanLimit ends a scan that the server does not limit.
	scanLimit = 10 * time.Minute
)

// Freshness selects the scan that a caller accepts.
type Freshness int

// The values of Freshness.
const (
	// Recent accepts a scan for twice its ScanPause, so that those of a relay's survey serve all other checks.
	Recent Freshness = iota
	// Current accepts a scan that is running or has just ended.
	Current
	// Available starts a scan like Recent, but does not wait for it.
	Available
	// Fresh accepts no scan that has already succeeded.
	Fresh
)

// Scans finds the claimed and the failed rows. In a large table that has no index for them, one
// sequential scan lists both for all stores that share a connection pool.
type Scans struct {
	*MissingIndex
	o      *state.Outbox
	shared *sharedScan

	closed  context.Context // ends the scans that this store has started
	close   context.CancelFunc
	running sync.WaitGroup
}

type sharedScan struct {
	mu     sync.Mutex
	last   scan
	done   chan struct{} // of the scan that is running, or nil
	warned time.Time
}

// scan is the result of one scan. After an error, it has the rows of the previous one.
type scan struct {
	claimed, failed []mapping.SortKey
	listed          bool // this scan or an earlier one has succeeded
	overflow        bool // there are too many to list
	ended           time.Time
	took            time.Duration
	err             error
}

func (s scan) complete() bool { return s.listed && s.err == nil && !s.overflow }

func (s scan) serves(f Freshness) bool {
	switch age := time.Since(s.ended); {
	case s.err != nil:
		return age < ScanPause(s.took)
	case f == Fresh:
		return false
	case f == Current:
		return age < min(s.took, time.Second)
	default:
		return age < max(minReuse, 2*ScanPause(s.took))
	}
}

// NewScans returns the Scans of a table. The caller must close it.
func NewScans(ctx context.Context, o *state.Outbox) (*Scans, error) {
	s := &Scans{MissingIndex: &MissingIndex{o: o, missing: o.LacksStatusIndex()}, o: o, shared: &sharedScan{}}
	if err := s.estimate(ctx); err != nil {
		return nil, err
	}
	if client := connpool.Of(o.DB.Pool); client != nil && s.missing {
		s.shared = connpool.Shared(client, s.query(), s.shared)
	}
	s.closed, s.close = context.WithCancel(context.Background())
	return s, nil
}

// Close ends a running scan.
func (s *Scans) Close() {
	s.shared.mu.Lock() // no scan starts afterward
	s.close()
	s.shared.mu.Unlock()
	s.running.Wait()
}

// Locate returns where the claimed and the failed rows are. Call it outside a transaction, because it
// can need a connection. If ctx ends first, the scan continues for the next caller.
func (s *Scans) Locate(ctx context.Context, f Freshness) (Located, error) {
	if err := s.estimate(ctx); err != nil || !s.Slow() {
		return Located{m: s.o.Mapping}, err
	}
	last, done := s.lastOrStart(ctx, f)
	if f == Available {
		return Located{m: s.o.Mapping, scan: &last, Partial: !last.complete() || s.o.HasWorkers()}, nil
	}
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return Located{}, s.Explain(ctx.Err())
		}
		last = s.last()
		if errors.Is(last.err, context.Canceled) { // the store that started it was closed
			return s.Locate(ctx, f)
		}
	}
	located := Located{m: s.o.Mapping}
	if !last.overflow {
		located.scan = &last
	}
	return located, s.Explain(last.err)
}

func (s *Scans) last() scan {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	return s.shared.last
}

// lastOrStart returns the last scan and, unless it is fresh enough, the end of the next one.
func (s *Scans) lastOrStart(ctx context.Context, f Freshness) (scan, <-chan struct{}) {
	shared := s.shared
	shared.mu.Lock()
	defer shared.mu.Unlock()
	switch {
	case s.closed.Err() != nil:
		return scan{err: s.closed.Err()}, nil
	case shared.last.serves(f):
		return shared.last, nil
	case shared.done == nil:
		if time.Since(shared.warned) > repeatWarnings && s.warn() {
			shared.warned = time.Now()
		}
		shared.done = make(chan struct{})
		s.running.Go(func() { s.run(ctx) })
	}
	return shared.last, shared.done
}

func (s *Scans) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), scanLimit)
	defer cancel()
	defer context.AfterFunc(s.closed, cancel)() //nolint:contextcheck // the scan outlives its caller, but not its store
	began := time.Now()
	next, err := s.read(ctx)

	shared := s.shared
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if err != nil {
		next = shared.last
	}
	next.ended, next.took, next.err = time.Now(), time.Since(began), err
	if err != nil && !isTimeout(err) { // the next caller tries again
		next.took = 0
	}
	shared.last = next
	close(shared.done)
	shared.done = nil
}

func (s *Scans) read(ctx context.Context) (found scan, err error) {
	limit := 2 * mapping.MaxBatch
	if s.o.Kind() == outrider.Postgres { // the IDs are one argument
		limit = 100_000
	}
	var claimed bool
	key := s.o.Keys.Scanner()
	dest := key.Dest(&claimed)
	err = s.o.DB.Rows(ctx, func(r *sql.Rows) error {
		err := r.Scan(dest...)
		if claimed {
			found.claimed = append(found.claimed, key.Key())
		} else {
			found.failed = append(found.failed, key.Key())
		}
		return err
	}, s.query(), limit)
	found.listed = err == nil
	found.overflow = len(found.claimed)+len(found.failed) == limit
	return found, err
}

// query has no order, so that the server does not follow an index.
func (s *Scans) query() string {
	o, claimed, failed := s.o, `1 = 0`, `1 = 0`
	if o.MarksClaims() {
		claimed = o.Where.Claimed
	}
	if o.HasFailedStatus() {
		failed = o.Where.StatusIs(o.Status.Failed)
	}
	return `select ` + o.Keys.Columns() + `, case when ` + claimed + ` then 1 else 0 end from ` + o.Quoted + ` where ` + claimed + ` or ` + failed + ` limit ?`
}

// Located selects the claimed and the failed rows. If it comes from a scan, its ranges check the status
// of the listed rows again, but lack the rows that have got that status since.
type Located struct {
	// Partial reports that no complete scan is available, or that workers can have changed rows since.
	Partial bool

	m    *mapping.Mapping
	scan *scan
}

// Scanned reports whether the rows come from a scan.
func (l Located) Scanned() bool { return l.scan != nil }

// Unknown reports that the rows need a scan, and that none has succeeded.
func (l Located) Unknown() bool { return l.scan != nil && !l.scan.listed }

// Claimed returns the claimed rows. known are further candidates.
func (l Located) Claimed(known ...mapping.SortKey) mapping.Range {
	if l.scan == nil {
		return mapping.Range{Table: l.m.ByStatus, Where: l.m.Where.Claimed}
	}
	return l.m.Keys.Range(slices.Concat(l.scan.claimed, known), l.m.Where.Claimed)
}

// Failed is like Claimed for the failed rows.
func (l Located) Failed(known ...mapping.SortKey) mapping.Range {
	failed := l.m.Where.StatusIs(l.m.Status.Failed)
	if l.scan == nil {
		return mapping.Range{Table: l.m.ByStatus, Where: failed}
	}
	return l.m.Keys.Range(slices.Concat(l.scan.failed, l.scan.claimed, known), failed)
}
