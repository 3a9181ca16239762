package embedded

import "fmt"

// connectionsPerCall allows for a listener that begins a second transaction inside its own, as REQUIRES_NEW does.
const connectionsPerCall = 2

// spareSlots returns the value of channel.ListenerConfig.Spare for each listener that has one.
//
// Listeners that hold a connection during their calls could otherwise take the application's whole pool, and then
// deadlock while each waits for a second one. Together they therefore run only as many calls as leave a connection
// free. A listener whose concurrency the user has stated gets that many. Each other one has a slot of its own, so
// that a backlog stops no other listener, and they share the slots that remain.
func (c *child) spareSlots() map[string]chan struct{} {
	if c.settings.PoolSize <= 0 {
		return nil
	}
	sharing, reserved := c.reservedCalls()
	shared := make(chan struct{}, max(0, c.fittingCalls()-reserved))
	spare := map[string]chan struct{}{}
	for _, name := range sharing {
		spare[name] = shared
	}
	return spare
}

// reservedCalls returns the listeners that share the spare slots, and the number of calls that need none of those.
func (c *child) reservedCalls() (sharing []string, reserved int) {
	for _, d := range c.config.Destinations {
		switch l := c.settings.listener(d.Name); {
		case d.Listener == nil || !l.HoldsConnection:
		case l.statesConcurrency:
			reserved += d.Listener.Concurrency
		default:
			sharing = append(sharing, d.Name)
			reserved++
		}
	}
	return sharing, reserved
}

// fittingCalls returns how many calls leave a connection of the pool free.
func (c *child) fittingCalls() int { return (c.settings.PoolSize - 1) / connectionsPerCall }

// warnOfSmallPool logs a warning if the listeners do not fit the pool even without spare slots.
func (c *child) warnOfSmallPool() {
	if _, reserved := c.reservedCalls(); c.settings.PoolSize > 0 && reserved > c.fittingCalls() {
		c.log.Warn("listeners can use up the application's connection pool, because a call can need two connections", "calls", reserved, "pool", c.settings.PoolSize,
			"hint", fmt.Sprintf("raise the pool's size to %d, as with spring.datasource.hikari.maximum-pool-size, or lower listener.concurrency where you have set it",
				reserved*connectionsPerCall+1))
	}
}
