package worker

import "time"

// Held returns how long the first worker claims no task of a type.
func (p *Pool) Held(taskType string) time.Duration {
	return p.workers[0].claims.breaker.types.Held()[taskType]
}
