package daemon

import (
	"context"

	"github.com/outrider-dev/outrider/relay"
)

// ToPause is for pause and resume.
var ToPause = all(ToLook, rights("select insert delete", "outbox_pauses"))

// runRelay runs r, pausing the destinations that an operator has paused.
func (s *source) runRelay(ctx context.Context, r *relay.Relay) error {
	service, err := NewService(nil, s.conf, s.store, s.log)
	if err != nil {
		s.store = nil // NewService has closed it
		return err
	}
	defer service.Config().DB.Close() // the source closes the store
	stop := service.FollowPauses(ctx, r.SetPaused)
	defer stop()
	return r.Run(ctx)
}
