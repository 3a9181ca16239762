package task

import "time"

// maxCatchUp is how late a start can be without delaying the following ones. It limits the burst after the process has stalled.
const maxCatchUp = 30 * time.Millisecond

// pacer spaces the starts of one worker's tasks. It enforces Config.Rate. Under a shared rate, the store has already
// spaced them, and the pacer keeps them apart if they are late. The startQueue's mutex guards next and last.
type pacer struct {
	every  time.Duration
	shared bool
	ofType bool

	next time.Time
	last *job // the task that has set next
}

// pacersOf returns the pacers of each kind.
func (s *scheduler) pacersOf() func(*kind) []*pacer {
	var common []*pacer
	if s.cfg.Rate > 0 {
		common = append(common, &pacer{every: each(s.cfg.Rate)})
	}
	if s.cfg.SharedRate > 0 && s.batching {
		common = append(common, &pacer{every: each(s.cfg.SharedRate), shared: true})
	}
	return func(k *kind) []*pacer {
		if k.SharedRate == 0 || !s.batching {
			return common
		}
		return append([]*pacer{{every: each(k.SharedRate), shared: true, ofType: true}}, common...)
	}
}

// delays reports whether a task that waits for some time counts toward the backlog of kind k. Kinds with a rate of
// their own have separate backlogs under Config.SharedRate, because other tasks can start between theirs.
func (p *pacer) delays(k *kind, j *job, wait time.Duration) bool {
	switch {
	case j.kind == k:
		return true
	case p.shared:
		return !p.ofType && j.SharedRate == 0 && k.SharedRate == 0
	}
	return wait <= usualClaimWindow
}

// earliestStart returns when the rates allow a task to start.
func (j *job) earliestStart() time.Time {
	at := j.Start
	for _, p := range j.pacers {
		at = later(at, p.next)
	}
	return at
}

// useRates records that a task starts now.
func (j *job) useRates(now time.Time) {
	j.Start = later(j.earliestStart(), now.Add(-maxCatchUp))
	for _, p := range j.pacers {
		p.next, p.last = j.Start.Add(p.every), j
	}
}

// returnRates undoes useRates, unless another task has started since.
func (j *job) returnRates() {
	for _, p := range j.pacers {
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
