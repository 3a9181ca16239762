package delivery

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claim is a store.Claim with the state that its Driver field refers to.
type claim struct {
	store.Claim
	lease  *lease
	number int64
	rows   []state.Row // in the order of Records

	category  state.Category // of all its rows
	bytes     int
	perKey    map[string]int // the number of its rows with each ordering key
	burstKeys []string       // the keys whose bursts it has started

	marked           bool // the database shows some of its rows as claimed
	tentative        bool // its rows will be marked when it is started
	started, settled bool
	slow             int // deliveries that continue after it was settled
}

func newClaim(l *lease, kind store.Kind) *claim {
	c := &claim{Claim: store.Claim{Lease: l.Lease, Kind: kind}, lease: l, perKey: map[string]int{}}
	c.Driver = c
	return c
}

// fits reports whether a row can join the rows that the claim has.
func (c *claim) fits(r *state.Row, p store.ClaimParams) bool {
	n := len(c.rows)
	return n == 0 || n < p.MaxRecords && c.bytes+r.Size <= p.MaxBytes && r.State.Category() == c.category &&
		(c.category != state.Crashed || n < min(r.State.RecoveryBatch, c.rows[0].State.RecoveryBatch))
}

// hasShare reports whether the claim has as many rows of an ordering key as it may.
func (c *claim) hasShare(key string, p store.ClaimParams) bool {
	return key != "" && p.KeyShare > 0 && c.perKey[key] >= p.KeyShare
}

func (c *claim) add(r *state.Row) {
	if x := r.State; x != nil {
		r.Record.Attempts, r.Record.Starts = x.Attempts, x.Starts
		r.Record.Waited = time.Duration(x.Waited) * time.Microsecond
		c.Redelivery = c.Redelivery || x.Redeliver || x.State == state.Waiting
	} else {
		c.MarkUntried(r.Record.Row)
	}
	c.category = r.State.Category()
	c.bytes += r.Size
	c.perKey[r.Record.Key]++
	c.rows, c.Records = append(c.rows, *r), append(c.Records, r.Record)
}

// dueNow is the NextDue of work that is already due.
const dueNow = time.Nanosecond

// dueIn lowers NextDue to d.
func (c *claim) dueIn(d time.Duration) {
	if c.NextDue == 0 || d < c.NextDue {
		c.NextDue = d
	}
}

// Claim implements store.Session.
func (s *session) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l := s.leases.Get(p.Lease)
	if l == nil {
		return nil, store.ErrFenced
	}
	if p.MaxRecords <= 0 || p.MaxBytes <= 0 {
		return nil, errors.New("rowstore: ClaimParams.MaxRecords and MaxBytes are required")
	}
	build := l.claimDue
	if p.Kind != store.Due {
		build = l.claimFresh
	}
	c, err := build(ctx, p)
	if errors.Is(err, history.ErrRenumbered) || sqldb.IsRecovered(err) {
		c, err = build(ctx, p)
	}
	if err != nil {
		return nil, mapping.ExplainLargeObject(err)
	}
	if len(c.rows) > 0 {
		err = s.svc.reuse.ReportBackward(ctx, &c.rows[0])
		if err != nil && ctx.Err() == nil {
			s.o.Log.Warn("cannot check whether claimed rows were delivered before", "table", s.o.Name, "error", err)
		}
	}
	return &c.Claim, nil
}

// Forget implements store.Session.
func (s *session) Forget(forgotten *store.Claim) {
	if c, ok := forgotten.Driver.(*claim); ok {
		c.lease.forget(c)
	}
}
