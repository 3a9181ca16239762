package daemon

import (
	"context"

	"github.com/outrider-dev/outrider/relay"
)

// ToPause is for pause and resume.
var ToPause = all(ToLook, rights("select insert delete", "outbox_pauses"))

// runRelay runs r, pausing the destinations that an operator has paused.
func (s *source) runRelay(ctx context.Context, r *relay.Relay) error {
	return s.withPauses(ctx, r.SetPaused, r.Run)
}

// withPauses calls run, and meanwhile passes the paused names to setPaused.
func (s *source) withPauses(ctx context.Context, setPaused func([]string), run func(context.Context) error) error {
	service, err := NewService(nil, s.conf, s.store, s.log)
	if err != nil {
		s.store = nil // NewService has closed it
		return err
	}
	defer service.Config().DB.Close() // the source closes the store
	stop := service.FollowPauses(ctx, setPaused)
	defer stop()
	return run(ctx)
}
