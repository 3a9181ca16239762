package task

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// idlePolls decides how a scheduler asks for the types that had no task, and how soon it asks again.
//
// An empty claim costs a transaction for each type. Once a type has had no task, the worker therefore claims it only if the
// forecast, which is one query for all types, shows a task. It asks every Config.Poll and after each wake-up. On a source that
// has been silent for long, the interval can grow, and the forecast then looks ahead, so that no task starts later for that.
type idlePolls struct {
	normal   time.Duration // Config.Poll
	oneType  bool
	source   *idle.Silence
	followed *idle.Silence // source, unless the worker's interval is fixed

	interval     time.Duration
	silenceEnded <-chan struct{} // nil while interval is normal
	woken        bool            // since the last round
	forecasted   bool            // in this round
	due          map[string]bool // the forecast of this round; see store.Tasks.Forecast
}

func newIdlePolls(ctx context.Context, w *Worker) *idlePolls {
	return &idlePolls{normal: w.cfg.Poll, oneType: len(w.kinds) == 1, source: idle.From(ctx), followed: idle.For(ctx, idle.WorkerPoll)}
}

func (p *idlePolls) beginRound() {
	p.forecasted, p.due = false, nil
	p.interval, p.silenceEnded = p.followed.Interval(p.normal)
}

// mayHaveTasks reports whether a kind needs a claim. It skips the forecast if a claim is likely to find a task, or must
// show that an error has ended.
func (p *idlePolls) mayHaveTasks(k *kind, forecast func(within time.Duration) map[string]bool) bool {
	woken := p.woken
	if p.woken = false; k.idleAt.IsZero() || k.failing || woken && p.oneType {
		return true
	}
	var within time.Duration
	if p.silenceEnded != nil {
		within = idle.MaxInterval
	}
	if !p.forecasted {
		p.forecasted, p.due = true, forecast(within)
	}
	due, known := p.due[k.name]
	return !known || due && within == 0
}

// foundNothing returns when to ask again for a kind. A task that is about to be due ends the silence, and
// thereby starts another round.
func (p *idlePolls) foundNothing(k *kind) time.Duration {
	due, known := p.due[k.name]
	if due {
		p.source.End()
	}
	if due || !known {
		return p.normal
	}
	return p.interval
}
