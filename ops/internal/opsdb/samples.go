package opsdb

import (
	"context"
	"time"
)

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

// AddSample stores measurements of an interval that ended at s.End.
func (d *DB) AddSample(ctx context.Context, set SampleSet, s Sample) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := d.exec(ctx, d.db, `insert into outbox_samples (table_name, tier, sampled_at, recorder, measurements) values (?, ?, ?, ?, ?)`,
		set.Table, set.Tier, s.End.UnixMicro(), s.Recorder, string(s.Measurements))
	return err
}

// Samples returns the newest samples after a time, newest first.
func (d *DB) Samples(ctx context.Context, set SampleSet, after time.Time, limit int) ([]Sample, error) {
	return selectRows(ctx, d, func(s *Sample) []any { return []any{&s.Recorder, micros{&s.End}, &s.Measurements} }, `
		select recorder, sampled_at, measurements from outbox_samples
		where table_name = ? and tier = ? and sampled_at > ? order by sampled_at desc limit ?`,
		set.Table, set.Tier, after.UnixMicro(), limit)
}

// TrimSamples deletes the samples before a time.
func (d *DB) TrimSamples(ctx context.Context, set SampleSet, before time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := d.exec(ctx, d.db, `delete from outbox_samples where table_name = ? and tier = ? and sampled_at < ?`,
		set.Table, set.Tier, before.UnixMicro())
	return err
}

// Clock returns the time by the database's clock. It needs no tables.
func (d *DB) Clock(ctx context.Context) (now time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = d.db.QueryRowContext(ctx, d.render(`select {now}`)).Scan(micros{&now})
	return now, err
}
