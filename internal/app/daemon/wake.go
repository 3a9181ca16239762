package daemon

import "github.com/outrider-dev/outrider/rowstore"

// WakeRelay makes the named source look for new rows in outbox_events. It does not block, and has no
// effect unless the source is delivering from that table.
func (d *Daemon) WakeRelay(name string) {
	for _, s := range d.sources {
		if r := s.relay.Load(); r != nil && s.conf.Name == name && s.conf.Table == nil {
			r.Wake()
		}
	}
}

// WakeWorkers is like WakeRelay, for outbox_tasks.
func (d *Daemon) WakeWorkers(name string) {
	for _, s := range d.sources {
		if p := s.workers.pool.Load(); p != nil && s.conf.Name == name && s.conf.Table == &rowstore.OutboxTasks {
			p.Wake()
		}
	}
}
