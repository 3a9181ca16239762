package relay

import "slices"

// SetPaused pauses the named destinations in this relay and resumes all others. It
// ignores unknown names, and can be called at any time, also before Run.
//
// A paused destination keeps its leases. Publish calls in progress finish, and the
// other claimed events return to the store without using an attempt. To pause a
// destination in all relays, see package ops.
func (r *Relay) SetPaused(destinations []string) {
	for _, d := range r.dests {
		paused := slices.Contains(destinations, d.Name)
		if d.paused.Swap(paused) == paused {
			continue
		}
		if paused {
			r.log.Info("destination paused", "destination", d.Name)
		} else {
			r.log.Info("destination resumed", "destination", d.Name)
		}
		d.eachWorker(func(w *worker) { w.mailbox.announceEvents() })
	}
}
