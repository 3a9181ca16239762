package ops

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Policy says what a Cleaner removes, when and how fast. The zero value removes
// nothing. Periods are at least one second. See store.Periods for the events that
// can expire and for the time from which a period is counted.
type Policy struct {
	// Published is how long published and excluded events and completed tasks are
	// kept. 0: forever.
	Published time.Duration
	// Discarded is how long discarded events and tasks are kept. 0: forever.
	Discarded time.Duration
	// Payloads is how long the payloads of all those events are kept. It must be
	// shorter than the periods above. If it is set, archives contain no payloads.
	// 0: as long as the event.
	Payloads time.Duration
	// Journal is how long journal entries are kept. 0: 7 days, if another period is set.
	Journal time.Duration

	// Archive receives events before they are deleted. nil: they are only deleted.
	Archive Archive
	// ArchiveEvents is the number of events at which an archive is closed. A
	// segment is never split, and the last archive of a run can be smaller. 0: 50,000.
	ArchiveEvents int
	// ArchiveKeep is how long an archive is kept after it was written, by the earlier of the database's and the host's
	// clock. Only archives that are recorded for Config.Job are removed. Archive must be an ArchiveRemover.
	// With package archive, a directory or bucket records the longest period and each pause, so that a copy of the
	// database removes only what the original would. To shorten the period, see RunOptions.Release.
	// 0: forever. Minimum: 24 hours.
	ArchiveKeep time.Duration
	// DatabaseAddress is where this process connects to the database, such as "db:5432". With it, Cleaner.Resume also ends
	// the record of a pause after the server has restarted. Without it, that needs RunOptions.Release.
	DatabaseAddress string

	// Interval is the time from a completed or failed run to the next. 0: 1 hour.
	Interval time.Duration
	// Batch is the most rows changed in a transaction. 0: 1,000, which is also the maximum.
	Batch int
	// Share is the fraction of a run's time that is spent on database work; the
	// rest is spent waiting. 0: 0.3. 1: no waiting.
	Share float64
	// MaxLatency slows a run to about one step a minute while a primary key lookup
	// takes longer than this. 0: 250 ms. Negative: no limit.
	MaxLatency time.Duration
	// MaxReplicationLag does the same while the store reports a larger
	// lag. 0: 10 s. Negative: no limit.
	MaxReplicationLag time.Duration
	// Blackouts are the times at which no run starts or continues.
	Blackouts []Window
}

// Validate returns an error that wraps ErrPolicy and names the invalid field.
func (p Policy) Validate() error {
	for _, period := range []struct {
		name  string
		value time.Duration
	}{{"published", p.Published}, {"discarded", p.Discarded}, {"payloads", p.Payloads}, {"journal", p.Journal}} {
		if period.value != 0 && period.value < time.Second {
			return fmt.Errorf("%w: %s is %v; the minimum is 1s", ErrPolicy, period.name, period.value)
		}
	}
	_, removes := p.Archive.(ArchiveRemover)
	switch {
	case p.Published > 0 && p.Payloads >= p.Published, p.Discarded > 0 && p.Payloads >= p.Discarded:
		return fmt.Errorf("%w: payloads is %v; it must be shorter than published and discarded", ErrPolicy, p.Payloads)
	case p.ArchiveEvents < 0:
		return fmt.Errorf("%w: the number of events per archive is %d; it must be positive", ErrPolicy, p.ArchiveEvents)
	case p.ArchiveKeep != 0 && p.ArchiveKeep < minArchiveKeep:
		return fmt.Errorf("%w: the period for archives is %v; the minimum is 24h", ErrPolicy, p.ArchiveKeep)
	case p.ArchiveKeep != 0 && !removes:
		return fmt.Errorf("%w: a period for archives requires an Archive that is an ArchiveRemover", ErrPolicy)
	case p.Interval < 0:
		return fmt.Errorf("%w: interval is %v; it must be positive", ErrPolicy, p.Interval)
	case p.Batch < 0 || p.Batch > store.MaxRows:
		return fmt.Errorf("%w: batch is %d; it must be between 1 and %d", ErrPolicy, p.Batch, store.MaxRows)
	case !(p.Share >= 0 && p.Share <= 1): // also rejects NaN
		return fmt.Errorf("%w: share is %v; it must be between 0 and 1", ErrPolicy, p.Share)
	case slices.Contains(p.Blackouts, Window{}):
		return fmt.Errorf("%w: a blackout window is empty; create it with ParseWindow", ErrPolicy)
	}
	return nil
}

func (p Policy) hasPeriod() bool {
	return max(p.Published, p.Discarded, p.Payloads, p.Journal, p.ArchiveKeep) > 0
}

func (p Policy) withDefaults() Policy {
	if p.hasPeriod() {
		p.Journal = cmp.Or(p.Journal, 7*24*time.Hour)
	}
	p.ArchiveEvents = cmp.Or(p.ArchiveEvents, 50_000)
	p.Interval = cmp.Or(p.Interval, time.Hour)
	p.Batch = cmp.Or(p.Batch, store.MaxRows)
	p.Share = cmp.Or(p.Share, 0.3)
	p.MaxLatency = cmp.Or(p.MaxLatency, 250*time.Millisecond)
	p.MaxReplicationLag = cmp.Or(p.MaxReplicationLag, 10*time.Second)
	p.Blackouts = slices.Clone(p.Blackouts)
	return p
}
