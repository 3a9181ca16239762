package ops

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
)

const (
	// causePollInterval is how often a sampler checks its relay, in memory, for a new error.
	causePollInterval  = time.Second
	maxSampledFailures = 5
	maxSampledWaits    = 100
	// waitPolls is the number of consecutive checks after which a wait is worth an early sample.
	waitPolls = 3
)

// awaitSample waits for the end of an interval, or until an error has ended or a new one has
// lasted for causePollInterval. At most every second sample is early. A sample is also early when
// the process begins to wait for a limit. The next one is then as much later, so that this adds none.
func (s *sampler) awaitSample(ctx context.Context, wait time.Duration) error {
	end, mayBeEarly := time.Now().Add(wait+s.advanced), !s.sampledEarly
	waiting, mayAdvance := 0, !s.sampledWaits && s.advanced == 0
	s.sampledEarly, s.advanced = false, 0
	isNew := func(id string) bool { return !slices.Contains(s.sampledCauses, id) }
	for mayBeEarly && time.Until(end) > causePollInterval {
		if err := sleep(ctx, causePollInterval); err != nil {
			return err
		}
		health := s.health()
		ended := len(leadingCauses(health, 0)) < len(s.sampledCauses)
		if s.sampledEarly = ended || slices.ContainsFunc(leadingCauses(health, causePollInterval), isNew); s.sampledEarly {
			return nil
		}
		if waiting++; !hasWaits(health) {
			waiting = 0
		} else if waiting >= waitPolls && mayAdvance {
			s.advanced = time.Until(end)
			return nil
		}
	}
	return sleep(ctx, time.Until(end))
}

func hasWaits(h relay.Health) bool {
	return slices.ContainsFunc(h.Destinations, func(d relay.DestinationHealth) bool { return len(d.Waits) > 0 })
}

// leadingCauses identifies the database's error, and each destination's most common error and open
// breaker, if they have lasted for minAge.
func leadingCauses(h relay.Health, minAge time.Duration) (ids []string) {
	if h.StoreError != "" && h.StoreFailing >= minAge {
		ids = append(ids, "") // not the name of a destination
	}
	for _, d := range h.Destinations {
		if len(d.Failures) > 0 && d.Failures[0].Age >= minAge {
			ids = append(ids, d.Name+" "+d.Failures[0].ID)
		}
		if d.Circuit == relay.CircuitOpen.String() && d.Down >= minAge {
			ids = append(ids, d.Name)
		}
	}
	return ids
}

// sampledFailures omits the text of errors that the store has recorded with the events.
func sampledFailures(failures []relay.FailureHealth) (sampled []timeseries.Failure) {
	for _, f := range failures[:min(len(failures), maxSampledFailures)] {
		s := timeseries.Failure{ID: f.ID, Class: f.Class, Hint: f.Hint, InMemory: f.InMemory, Unsent: f.Unsent, Rows: f.Rows, Age: f.Age, Last: f.Last}
		if f.InMemory > 0 {
			s.Error = f.Error
		}
		sampled = append(sampled, s)
	}
	return sampled
}
