package task

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/idle"
	"github.com/outrider-dev/outrider/store"
)

// idlePolls decides how a scheduler asks for the types that had no task, and how soon it asks again.
type idlePolls struct {
	normal   time.Duration // Config.Poll
	source   *idle.Silence
	followed *idle.Silence // source, unless the worker's interval is fixed

	interval     time.Duration
	silenceEnded <-chan struct{} // nil while interval is normal
	woken        bool            // since the last round
	forecast     store.TaskForecast
}

func newIdlePolls(ctx context.Context, w *Worker) *idlePolls {
	p := &idlePolls{normal: w.cfg.Poll, source: idle.From(ctx), followed: idle.For(ctx, idle.WorkerPoll)}
	for _, k := range w.kinds {
		p.forecast.Types = append(p.forecast.Types, k.name)
	}
	return p
}

// beginRound precedes the calls of Take for all types. Before a long interval, the forecast must
// include the tasks that become due during it.
func (p *idlePolls) beginRound() {
	p.forecast.Due, p.forecast.Within = nil, 0
	if p.interval, p.silenceEnded = p.followed.Interval(p.normal); p.silenceEnded != nil {
		p.forecast.Within = idle.MaxInterval
	}
}

// forecastFor returns nil if a claim is likely to find a task, or must show that an error has ended.
func (p *idlePolls) forecastFor(k *kind) *store.TaskForecast {
	woken := p.woken
	if p.woken = false; k.idleAt.IsZero() || k.away || woken && len(p.forecast.Types) == 1 {
		return nil
	}
	return &p.forecast
}

// foundNothing returns when to ask again for a kind. A task that is about to be due ends the silence, and
// thereby starts another round.
func (p *idlePolls) foundNothing(k *kind) time.Duration {
	due, known := p.forecast.Due[k.name]
	if due {
		p.source.End()
	}
	if due || !known {
		return p.normal
	}
	return p.interval
}
