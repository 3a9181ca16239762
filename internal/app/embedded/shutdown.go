package embedded

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
)

// shutdownWaitProperty is a key of Settings.Properties.
const shutdownWaitProperty = "embedded.shutdown-wait"

func (c *configurer) setShutdownWait() {
	wait, ok := c.Properties[shutdownWaitProperty]
	if c.Options.ShutdownWait != "" {
		wait, ok = c.Options.ShutdownWait, true
	}
	if d, err := time.ParseDuration(wait); err == nil && d == 0 {
		wait = "none"
	}
	if ok {
		c.draft.From(c.advice("outrider.tasks.shutdown-wait", c.option("shutdown_wait"))).Map("relay").Set("soft_timeout", wait)
	}
}

// stopTasks begins the shutdown wait of the workers. Only readRequests calls it.
func (c *child) stopTasks() {
	if !c.hasStoppedTasks() {
		close(c.tasksStopped)
		c.log.Debug("stopping the workers, because the application is closing")
	}
}

func (c *child) hasStoppedTasks() bool {
	select {
	case <-c.tasksStopped:
		return true
	default:
		return false
	}
}

// interrupt is daemon.Options.InterruptHandlers. Only the child measures the shutdown wait, so that it cannot give up
// a task whose handler the parent still lets run. The parent then refuses tasks until its next child starts,
// so a worker that is replaced within this child, before a stop, must not ask.
func (c *child) interrupt(ctx context.Context) (asked bool) {
	asked = c.parentInterrupts() && !orphaned() && (ctx.Err() != nil || c.hasStoppedTasks())
	if asked {
		c.out.send("interrupt", "")
	}
	return asked
}

// parentInterrupts is false in a test, whose end must not wait for the responses of interrupted handlers.
func (c *child) parentInterrupts() bool { return c.settings.Mode != modeTest }

// stopLimit returns the longest time that a graceful stop takes.
func (c *child) stopLimit() time.Duration {
	limit := max(0, c.config.Relay.SoftTimeout) + c.config.Relay.SettleTimeout
	if c.parentInterrupts() {
		limit += worker.InterruptWait()
	}
	return limit
}
