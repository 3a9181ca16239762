package ops

import (
	"context"
	"errors"
)

// checkInboxCleanup replaces checkRetention for a source that has only an inbox, and therefore no Service.
func (d *Doctor) checkInboxCleanup(ctx context.Context) ([]Finding, error) {
	retention, err := NewRetention(d.cfg)
	if err != nil {
		return nil, err
	}
	history, err := retention.CleanupHistory(ctx, CleanupHistoryRequest{Limit: 100})
	if err != nil && !errors.Is(err, ErrNoOpsTables) {
		return nil, err
	}
	return cleanupFindings(history, d.cfg.Retention.withDefaults()), nil
}
