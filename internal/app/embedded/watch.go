package embedded

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
)

// probeLimit is how long a probe can stay unanswered before the child takes no new work. It exceeds
// the usual pauses for garbage collection, and is well below the timeout of a listener.
const probeLimit = time.Minute

// watchParent begins to probe a parent that has handlers or listeners. A test is not watched, because
// it can stand at a breakpoint, and no other instance could take its work.
func (c *child) watchParent(ctx context.Context) {
	if c.settings.Mode != modeRun || c.settings.Tasks == nil && len(c.settings.Listeners) == 0 {
		return
	}
	go c.channel.Watch(ctx, c.probeLimit)
	responded := true
	go c.channel.Follow(ctx, func(responds bool) {
		switch {
		case responded && !responds:
			c.log.Warn(cause.Unresponsive+"; this instance takes no new work, and leaves its keys to other instances", "after", c.probeLimit, "hint", cause.UnresponsiveFix)
		case responds && !responded:
			c.log.Info("the application responds again; this instance resumes its work")
		}
		responded = responds
	})
}
