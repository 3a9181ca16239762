package relay

import "sync"

// Gate lets the relays of one process send concurrently, or one of them in isolation.
// See Config.Gate. A sink call holds it in shared mode. The claim of a suspected poison
// message holds it exclusively, from before its start is committed until its first settlement
// or the expiry of its lease, so that a crash in between can have no other cause.
type Gate struct {
	mu        sync.Mutex
	shared    int // holders in shared mode
	exclusive bool
	queued    int // requests for exclusive mode; they keep new shared holders out
	waiting   map[waker]bool
}

// processGate is global because a crash ends every relay in the process.
var processGate = NewGate()

// NewGate returns a gate that no relay holds.
func NewGate() *Gate { return &Gate{waiting: map[waker]bool{}} }

// gatePass is the state of one call or claim at the gate.
type gatePass struct {
	held, exclusive, queued bool
}

// enter tries to acquire the gate. If it fails, w is signaled when it should try again.
func (g *Gate) enter(w waker, p *gatePass, exclusive bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.held {
		return true
	}
	free := !g.exclusive && (g.queued == 0 || p.queued)
	if exclusive {
		free = free && g.shared == 0
	}
	if !free {
		g.waiting[w] = true
		if exclusive && !p.queued {
			p.queued = true
			g.queued++
		}
		return false
	}
	if p.queued {
		p.queued = false
		g.queued--
	}
	p.held, p.exclusive = true, exclusive
	if exclusive {
		g.exclusive = true
	} else {
		g.shared++
	}
	return true
}

// leave releases the gate, or withdraws a queued request. It ignores an unused pass.
func (g *Gate) leave(p *gatePass) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case p.queued:
		g.queued--
	case p.held && p.exclusive:
		g.exclusive = false
	case p.held:
		g.shared--
	default:
		return
	}
	*p = gatePass{}
	if g.exclusive || g.shared > 0 && g.queued > 0 {
		return
	}
	for w := range g.waiting {
		w.signal()
	}
	clear(g.waiting)
}

// forget removes a worker that has exited.
func (g *Gate) forget(w waker) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.waiting, w)
}
