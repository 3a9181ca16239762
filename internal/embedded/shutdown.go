package embedded

import (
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
		c.draft.From("outrider."+shutdownWaitProperty).Map("relay").Set("soft_timeout", wait)
	}
}

// interrupter returns daemon.Options.InterruptHandlers. Only the child measures the shutdown wait, so that
// it cannot give up a task whose handler the parent still lets run.
func (c *child) interrupter() func() {
	if c.settings.Properties[interruptsProperty] != "true" {
		return nil
	}
	return func() { c.out.send("interrupt", "") }
}

// stopLimit returns the longest time that a graceful stop takes.
func (c *child) stopLimit() time.Duration {
	limit := max(0, c.config.Relay.SoftTimeout) + c.config.Relay.SettleTimeout
	if c.interrupter() != nil {
		limit += worker.InterruptWait()
	}
	return limit
}
