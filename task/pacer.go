package task

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxCatchUp is how late a start can be without delaying the following ones. It limits the burst after the process has stalled.
const maxCatchUp = 30 * time.Millisecond

// pacer spaces the starts of one worker's tasks under one rate.
//
// For Config.Rate, it is the only enforcement, and each claim tells the store when the pacer is free. The shared limits then count
// from the real starts: without that, a task that waits a second here could start just before the next one of its group.
// Under a shared rate, the store has already spaced the starts, and the pacer only keeps them apart if they are late.
type pacer struct {
	every  time.Duration
	shared bool // it is a SharedRate
	ofType bool // it is that of a Type

	// The mutex of the startQueue guards these fields.
	next time.Time // no task can start before this time
	last *job      // the job that has set next, unless it has returned its start
}

// wait returns the reason of a task that waits for this rate.
func (p *pacer) wait() Wait {
	if p.shared {
		return Wait{Reason: store.WaitRate, OfType: p.ofType}
	}
	return Wait{Reason: store.WaitInstanceRate}
}

// setPacers gives each kind the pacers of its own rate, of Config.SharedRate and of Config.Rate, in this order.
func setPacers(cfg *Config, kinds []*kind) {
	var common []*pacer
	if cfg.SharedRate > 0 {
		common = append(common, &pacer{every: each(cfg.SharedRate), shared: true})
	}
	if cfg.Rate > 0 {
		common = append(common, &pacer{every: each(cfg.Rate)})
	}
	for _, k := range kinds {
		if !k.ofFailures {
			k.pacers = common
		}
		if k.SharedRate > 0 {
			k.pacers = append([]*pacer{{every: each(k.SharedRate), shared: true, ofType: true}}, k.pacers...)
		}
	}
}

// backlog is the use of a pacer by the jobs that a further task of one kind would have to wait for.
type backlog struct {
	pacer  *pacer
	tasks  int
	first  time.Duration // until the first of them can start
	needed time.Duration // until a further task could start, if none of them waited for another rate
	free   time.Duration // the same, given their real starts
}

func (p *pacer) backlog(k *kind, waiting []*job, now time.Time) backlog {
	b := backlog{pacer: p, needed: max(0, p.next.Sub(now))}
	b.free = b.needed
	for _, j := range waiting {
		if until := max(0, j.Start.Sub(now)); p.delays(k, j.kind, until-b.free) {
			if b.tasks++; b.tasks == 1 {
				b.first = until
			}
			b.needed, b.free = b.needed+p.every, max(b.free, until)+p.every
		}
	}
	return b
}

// delays reports whether a task of another kind, which starts this long after the pacer is free, is ahead of a further task of kind k.
// A type with its own rate reserves starts that are far apart, and the tasks of other types can start between them.
func (p *pacer) delays(k, other *kind, gap time.Duration) bool {
	switch {
	case other == k:
		return true
	case p.shared:
		return !p.ofType && other.SharedRate == 0 && k.SharedRate == 0
	}
	return other.SharedRate == 0 || gap < p.every
}

// earliestStart returns when the rates allow a task to start.
func (j *job) earliestStart() time.Time {
	at := j.Start
	for _, p := range j.kind.pacers {
		at = later(at, p.next)
	}
	return at
}

// useRates records that a task starts now.
func (j *job) useRates(now time.Time) {
	j.Start = later(j.earliestStart(), now.Add(-maxCatchUp))
	for _, p := range j.kind.pacers {
		p.next, p.last = j.Start.Add(p.every), j
	}
}

// returnRates undoes useRates, unless another task has started since.
func (j *job) returnRates() {
	for _, p := range j.kind.pacers {
		if p.last == j {
			p.next, p.last = j.Start, nil
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// sooner ignores a if it is zero.
func sooner(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
