package ops

import "time"

// SetClock replaces the clock of the blackout windows.
func (c *Cleaner) SetClock(now func() time.Time) { c.now = now }
