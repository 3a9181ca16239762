package cli

import (
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon"
)

// withService calls f with the ops.Service of the selected source. T is an
// interface with the methods that the command uses.
func withService[T any](a *app, s *selection, need capability, f func(T) error) error {
	if s.remote(a) {
		return withServer(a, s, need, f)
	}
	src, err := s.one(a)
	if err != nil {
		return err
	}
	log := a.logger(config.Log{Level: "warn"})
	st, err := a.open(a.ctx, src, log)
	if err != nil {
		return err
	}
	service, err := daemon.NewService(a.config, src, st, log)
	if err != nil {
		return err
	}
	defer service.Close()
	t, ok := any(service.Service).(T)
	if !ok {
		return need.unsupported
	}
	return daemon.ExplainRights(a.ctx, src, need.privileges, f(t))
}
