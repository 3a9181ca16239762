package worker

// Wake makes every worker look for tasks. It does not block.
func (p *Pool) Wake() {
	for _, w := range p.workers {
		w.scheduler.Wake()
	}
}
