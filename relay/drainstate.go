package relay

import "time"

// drainState tracks the lease manager's commands. A worker drains before its lease is
// split, merged or released: it starts no claims and settles those that it has. A shutdown
// that takes too long escalates, first to canceling the sink calls, then to abandoning them.
type drainState struct {
	draining   bool
	id         int64 // of the latest drain command
	leaving    bool  // the worker exits once it has drained
	reported   bool  // the manager knows that it has drained
	canceled   bool  // the relay causes the failures from now on, so they cost nothing
	abandoning bool

	since time.Duration // when the latest drain command arrived
	// leaveAt is when a worker that has put off a leave command obeys it at the latest, or 0; see worker.beginLastRead.
	leaveAt time.Duration
}

func (d *drainState) apply(c command) {
	switch {
	case c.resume != nil:
		d.draining, d.reported = false, false
	case c.leave:
		d.draining, d.leaving, d.reported = true, true, false
		d.leaveAt = 0
	case c.drain != 0:
		d.draining, d.id, d.reported = true, c.drain, false
	case c.cancel:
		d.canceled = true
	case c.abandon:
		d.canceled, d.abandoning = true, true
	}
}

// cancel records that the worker has stopped waiting for results without a command to do so.
func (d *drainState) cancel() { d.canceled = true }

// awaited reports whether the manager is waiting for the worker to drain.
func (d *drainState) awaited() bool { return d.draining && !d.reported }

// complete ends the drain and returns the ID to report.
func (d *drainState) complete() int64 {
	d.reported = true
	return d.id
}

// mayExit reports whether the worker was told to leave and has drained.
func (d *drainState) mayExit() bool { return d.leaving && d.reported }
