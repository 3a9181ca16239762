package daemon

import (
	"net/http"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// silences has an entry for each source whose polls slow down while it has no work, by name. The
// events and the tasks of a source share it.
type silences map[string]*idle.Silence

func newSilences(c *config.Config) silences {
	all := silences{}
	for _, s := range c.Sources {
		if limit := s.MaxIdleInterval(); limit > 0 {
			all[s.Name] = idle.NewSilence(limit)
		}
	}
	return all
}

// endAfterChanges wraps the admin API, so that an operator's action does not wait for a slow poll.
func (all silences) endAfterChanges(admin http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admin.ServeHTTP(w, r)
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			for _, s := range all {
				s.End()
			}
		}
	})
}
