package ops

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const (
	// matchTier separates match periods from the measurements and reports in outbox_samples.
	matchTier     = 3
	matchWindow   = 7 * 24 * time.Hour
	maxPeriodRows = 500
)

// matchPeriod is a time in which the relays of a destination had different matches. Its JSON form is stored.
type matchPeriod struct {
	Destination string    `json:"destination"`
	Matches     []string  `json:"matches"`
	Since       time.Time `json:"since"`
	// Until is zero until a relay has seen the end, and has examined the period.
	Until time.Time `json:"until,omitzero"`
	// Final is the match that remained.
	Final  string       `json:"final,omitempty"`
	Missed missedEvents `json:"missed,omitzero"`
}

func (p matchPeriod) open() bool { return p.Until.IsZero() }

func (q *Queries) periodSet() opsdb.SampleSet {
	return opsdb.SampleSet{Table: q.cfg.Table, Tier: matchTier}
}

// matchPeriods returns the recent periods, oldest first. Relays can only insert rows, so a later row
// replaces an earlier one. If several relays have opened a period at once, the first start applies.
func (q *Queries) matchPeriods(ctx context.Context) (periods []matchPeriod, _ error) {
	if err := q.service.Ready(ctx); err != nil {
		return nil, err
	}
	rows, err := q.db.Samples.List(ctx, q.periodSet(), time.Now().Add(-matchWindow), maxPeriodRows)
	for _, row := range slices.Backward(rows) {
		var p matchPeriod
		if err := json.Unmarshal(row.Measurements, &p); err != nil {
			return nil, wrap("decode a period of different matches", err)
		}
		i := slices.IndexFunc(periods, func(o matchPeriod) bool {
			return o.Destination == p.Destination && (o.Since.Equal(p.Since) || o.open() && p.open())
		})
		if i < 0 {
			periods = append(periods, p)
			continue
		}
		p.Since = periods[i].Since
		periods[i] = p
	}
	return periods, wrap("read the periods of different matches", err)
}

func (q *Queries) saveMatchPeriod(ctx context.Context, p matchPeriod, now time.Time) error {
	data, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := q.db.Samples.Add(ctx, q.periodSet(), opsdb.Sample{Recorder: rand.Int64(), End: now, Measurements: data}); err != nil {
		return err
	}
	return q.db.Samples.Trim(ctx, q.periodSet(), now.Add(-matchWindow))
}
