package task

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// maxForecastAge is how long a worker with a backlog in an adopted table uses one forecast.
const maxForecastAge = 50 * time.Millisecond

// idlePolls decides how a scheduler asks for the types that had no task, and how soon it asks again.
//
// An empty claim costs a transaction. Once no type of a claim has had a task, the worker therefore makes it only if the
// forecast, which is one query for all types, shows a task. It asks every Config.Poll and after each wake-up. On a source that
// has been silent for long, the interval can grow, and the forecast then looks ahead, so that no task starts later for that.
//
// In an adopted table, each type has its own claim, and a forecast would precede every claim of a type with a backlog. Unless
// the types have different priorities, consecutive rounds therefore share one.
type idlePolls struct {
	normal         time.Duration // Config.Poll
	oneType        bool
	sharesForecast bool
	source         *idle.Silence
	followed       *idle.Silence // source, unless the worker's interval is fixed

	interval     time.Duration
	silenceEnded <-chan struct{} // nil while interval is normal
	woken        bool            // since the last round
	wokenRound   bool            // this round follows a wake-up
	trustsWakeUp bool            // the last such round has found a task
	forecastAt   time.Time       // zero if this round has no forecast yet
	due          map[string]bool // that forecast; see store.Tasks.Forecast
}

func newIdlePolls(ctx context.Context, w *Worker) *idlePolls {
	priorities := slices.ContainsFunc(w.kinds, func(k kind) bool { return k.Priority != w.kinds[0].Priority })
	return &idlePolls{normal: w.cfg.Poll, oneType: len(w.kinds) == 1, sharesForecast: !w.features.Native && !priorities,
		source: idle.From(ctx), followed: idle.For(ctx, idle.WorkerPoll)}
}

func (p *idlePolls) beginRound() {
	p.wokenRound = p.woken
	p.woken = false
	p.interval, p.silenceEnded = p.followed.Interval(p.normal)
}

// endRound discards the forecast, unless the next round follows at once and can share it.
func (p *idlePolls) endRound(claimed bool) {
	if p.wokenRound {
		p.trustsWakeUp = claimed
	}
	if !claimed || !p.sharesForecast || time.Since(p.forecastAt) > maxForecastAge {
		p.forecastAt, p.due = time.Time{}, nil
	}
}

// announced reports whether a wake-up has probably announced a task. It can also be for the types of another worker.
func (p *idlePolls) announced() bool { return p.wokenRound && (p.oneType || p.trustsWakeUp) }

// mayHaveTasks reports whether a kind that had no task needs a claim.
func (p *idlePolls) mayHaveTasks(k *kind, forecast func(within time.Duration) map[string]bool) bool {
	var within time.Duration
	if p.silenceEnded != nil {
		within = idle.MaxInterval
	}
	if p.forecastAt.IsZero() {
		p.forecastAt, p.due = time.Now(), forecast(within)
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
