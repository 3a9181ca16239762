package ops

import (
	"context"
	"slices"
)

const duplicateWindowWarning = "JetStream drops it as a duplicate if the stream stored it within its duplicate_window, two minutes by default. " +
	"It still counts as succeeded, and the relay logs the drop. To store it again, wait until the window has passed."

// warnOfDuplicateWindows adds a warning for the selected events that their destination can drop as duplicates.
func (s *selector) warnOfDuplicateWindows(ctx context.Context) error {
	if s.ops.cfg.Tasks || len(s.summary.repeated.counts) == 0 {
		return nil
	}
	status, err := s.ops.queries.leaseStatus(ctx)
	if err != nil {
		return err
	}
	settings := s.ops.queries.settings(ctx, status)
	for destination, events := range s.summary.repeated.counts {
		if slices.ContainsFunc(settings.of(destination, ""), func(p processSettings) bool { return p.DropsReplays }) {
			s.summary.warnings.addCount(duplicateWindowWarning, events)
		}
	}
	return nil
}
