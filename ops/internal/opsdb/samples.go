package opsdb

import (
	"context"
	"time"
)

// Samples has the time series of the charts.
type Samples struct{ *database }

// SampleSet identifies the samples of one table at one resolution.
type SampleSet struct {
	Table string
	Tier  int
}

// Sample is what one relay measured during an interval.
type Sample struct {
	Recorder     int64
	End          time.Time
	Measurements []byte // JSON
}

// Add stores measurements of an interval that ended at s.End.
func (d Samples) Add(ctx context.Context, set SampleSet, s Sample) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := d.exec(ctx, d.db, `insert into outbox_samples (table_name, tier, sampled_at, recorder, measurements) values (?, ?, ?, ?, ?)`,
		set.Table, set.Tier, s.End.UnixMicro(), s.Recorder, string(s.Measurements))
	return err
}

// List returns the newest samples after a time, newest first.
func (d Samples) List(ctx context.Context, set SampleSet, after time.Time, limit int) ([]Sample, error) {
	return selectRows(ctx, d.database, func(s *Sample) []any { return []any{&s.Recorder, micros{&s.End}, &s.Measurements} }, `
		select recorder, sampled_at, measurements from outbox_samples
		where table_name = ? and tier = ? and sampled_at > ? order by sampled_at desc limit ?`,
		set.Table, set.Tier, after.UnixMicro(), limit)
}

// Trim deletes the samples before a time.
func (d Samples) Trim(ctx context.Context, set SampleSet, before time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := d.exec(ctx, d.db, `delete from outbox_samples where table_name = ? and tier = ? and sampled_at < ?`,
		set.Table, set.Tier, before.UnixMicro())
	return err
}
