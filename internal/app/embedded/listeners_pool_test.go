package embedded

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
)

func TestListenersThatCannotFitThePoolStartWithAWarning(t *testing.T) {
	t.Parallel()
	for size, warnings := range map[int]int{0: 0, 1: 1, 4: 1, 5: 0} {
		s := newShop(t, "postgres")
		settings := Settings{PoolSize: size, Listeners: []Listener{{Name: "view", HoldsConnection: true}, {Name: "audit", HoldsConnection: true}, {Name: "mail"}}}
		in := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
		in.await("ready ")
		s.publish("1/Placed")
		s.awaitEffects("view:", "1/Placed")
		s.awaitEffects("audit:", "1/Placed")
		in.shutDown()
		if got := strings.Count(in.text(), "raise the pool's size to 5"); got != warnings {
			t.Errorf("a pool of %d has %d warnings, want %d", size, got, warnings)
		}
	}
}
