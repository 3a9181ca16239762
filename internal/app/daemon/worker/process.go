package worker

import (
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/task"
)

// Process has the running pools of a process, which outlive the configuration that has started them.
//
// A reload interrupts no handler. The pool that it replaces claims no further tasks, but waits for its
// handlers until they end or the process shuts down. It keeps renewing their claims, so no other worker
// can run these tasks or their unique keys. The new pool counts them toward its concurrency.
type Process struct {
	shutdown chan struct{}
	timeouts config.Relay // valid once shutdown is closed

	mu    sync.Mutex
	pools []*Pool
}

// NewProcess returns a Process without pools.
func NewProcess() *Process { return &Process{shutdown: make(chan struct{})} }

// Shutdown begins the shutdown wait of every pool whose context has ended, with the timeouts of
// the current configuration. Call it once.
func (p *Process) Shutdown(timeouts config.Relay) {
	p.timeouts = timeouts
	close(p.shutdown)
}

// add registers a pool until remove is called.
func (p *Process) add(pool *Pool) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pools = append(p.pools, pool)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.pools = slices.DeleteFunc(p.pools, func(other *Pool) bool { return other == pool })
	}
}

// schedulersOf returns the running schedulers of a source. p can be nil.
func (p *Process) schedulersOf(source string) (schedulers []*task.Worker) {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pool := range p.pools {
		for _, w := range pool.workers {
			if w.Source == source {
				schedulers = append(schedulers, w.scheduler)
			}
		}
	}
	return schedulers
}
