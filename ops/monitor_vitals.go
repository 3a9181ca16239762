package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Vitals are measurements for alerts that a store's status does not include.
type Vitals struct {
	// ClockSkewSeconds is how far the database's clock is ahead of this process's.
	// It is a lower bound, so a slow query does not appear as skew.
	ClockSkewSeconds float64 `json:"clock_skew_seconds"`
	// PartitionsEndAt is the time from which new events need a partition that does
	// not exist. It is zero unless the table is partitioned by creation time.
	PartitionsEndAt time.Time `json:"partitions_end_at,omitzero"`
	// OldestPublishing has the creation or replay time of the first PUBLISHING event of each
	// destination that has one.
	OldestPublishing map[string]time.Time `json:"oldest_publishing"`
}

// Vitals completes a status of the store. It works without the ops tables.
func (m *Monitor) Vitals(ctx context.Context, status store.Status) (Vitals, error) {
	sent := time.Now()
	now, err := m.db.Clock(ctx)
	if err != nil {
		return Vitals{}, fmt.Errorf("read the database's clock: %w", err)
	}
	skew := max(0, time.Until(now)) + min(0, now.Sub(sent))
	v := Vitals{ClockSkewSeconds: skew.Seconds(), OldestPublishing: map[string]time.Time{}}
	if table := m.cfg.optional.timePartitioner; table != nil {
		if v.PartitionsEndAt, err = table.PartitionsEnd(ctx); err != nil {
			return Vitals{}, fmt.Errorf("read the partitions: %w", err)
		}
	}
	for _, d := range status.Destinations {
		created, err := m.oldestPublishing(ctx, d)
		if err != nil {
			return Vitals{}, fmt.Errorf("find the PUBLISHING events of destination %s: %w", d.Name, err)
		}
		if !created.IsZero() {
			v.OldestPublishing[d.Name] = created
		}
	}
	return v, nil
}

func (m *Monitor) oldestPublishing(ctx context.Context, d store.DestinationStatus) (time.Time, error) {
	if d.Ages != nil {
		return d.Ages.FirstPublishing, nil
	}
	if d.Publishing.N == 0 {
		return time.Time{}, nil
	}
	p := store.ScanParams{Destination: d.Name, States: []store.State{store.InHand}}
	for range maxBacklogPages {
		page, err := m.cfg.store.Scan(ctx, p)
		if err != nil {
			return time.Time{}, err
		}
		if len(page.Events) > 0 {
			return page.Events[0].WaitingSince(), nil
		}
		if p.After = page.Next; p.After == "" {
			break
		}
	}
	return time.Time{}, nil
}
