package relay

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// dump shows what a relay's workers have in hand; nothing may be running.
func (r *running) dump() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v\n", r.Health())
	r.workers.each(func(w *worker) {
		fmt.Fprintf(&b, "  worker %s lease %d: draining %v leaving %v told %v reading %v commit %v wantFresh %v wantDue %v dueAt %v nextAt %v now %v held %d parked %d calls %d\n",
			w.dest.Name, w.lease.ID, w.drain.draining, w.drain.leaving, w.drain.reported, w.fetches.busy(), w.commits.busy(), w.fetches.wants(store.Fresh), w.fetches.wants(store.Due), w.fetches.nextDuePoll(), w.alarm.at, r.now(), len(w.keys.blocked), len(w.keys.paused), len(w.calls.open))
		for _, k := range w.claims.all() {
			fmt.Fprintf(&b, "    claim %d kind %d stage %d n %d left %d todo %d stalled %v asides %d excl %v alone %v alone %+v states %v\n", k.seq, k.claim.Kind, k.stage, len(k.state), k.unresolved, k.unsent, k.stalled, k.detached, k.claim.Exclusive, k.claim.Alone, k.pass, k.state[:min(len(k.state), 20)])
		}
		for _, c := range w.calls.open {
			fmt.Fprintf(&b, "    call of %d n %d left %d seen %d accepted %v fate %d ticket %+v\n", c.claim.seq, len(c.msgs), c.unreported.Load(), c.collected, c.isAccepted(), c.status.Load(), c.permit)
		}
	})
	for _, d := range r.dests {
		fmt.Fprintf(&b, "  breaker %+v\n", d.availability.breaker.state)
		fmt.Fprintf(&b, "  allow %d out %d until %v probe %v asked %d failed %d\n", d.availability.breaker.window, d.availability.breaker.inFlight, d.availability.breaker.retryAt, d.availability.breaker.prober != nil, len(d.availability.breaker.waiting), d.availability.breaker.backoffs)
	}
	fmt.Fprintf(&b, "  gate %+v\n", r.cfg.Gate.shared)
	return b.String()
}
