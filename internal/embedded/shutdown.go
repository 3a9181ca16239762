package embedded

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/daemon/worker"
)

// These keys of Settings.Properties are not fields, because an older binary must ignore them.
const (
	interruptsProperty   = "embedded.interrupts" // "true" if the parent interrupts its handlers on request
	shutdownWaitProperty = "embedded.shutdown-wait"
)

func (c *configurer) setShutdownWait() {
	wait, ok := c.Properties[shutdownWaitProperty]
	if d, err := time.ParseDuration(wait); err == nil && d == 0 {
		wait = "none"
	}
	if ok {
		c.draft.From("outrider.tasks.shutdown-wait").Map("relay").Set("soft_timeout", wait)
	}
}

// interrupt is daemon.Options.InterruptHandlers. Only the child measures the shutdown wait, so that it cannot give up
// a task whose handler the parent still lets run. The parent then refuses tasks until its next child starts,
// so a worker that is replaced within this child, before ctx has ended, must not ask.
func (c *child) interrupt(ctx context.Context) (asked bool) {
	if asked = c.parentInterrupts() && ctx.Err() != nil; asked {
		c.out.send("interrupt", "")
	}
	return asked
}

func (c *child) parentInterrupts() bool { return c.settings.Properties[interruptsProperty] == "true" }

// stopLimit returns the longest time that a graceful stop takes.
func (c *child) stopLimit() time.Duration {
	limit := max(0, c.config.Relay.SoftTimeout) + c.config.Relay.SettleTimeout
	if c.parentInterrupts() {
		limit += worker.InterruptWait()
	}
	return limit
}
