package task

import (
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// params returns the claim for some requests.
func (r *round) params(requests []request) store.TakeParams {
	p := store.TakeParams{Ahead: r.seen.horizon(), Except: slices.Sorted(maps.Keys(r.held)),
		Singly: r.refusals.Paced, Unrecorded: r.unrecorded, NoRecovery: r.noRecovery}
	if r.offers != nil {
		p.Outcomes = r.offers.outcomes
	}
	if r.seen.total[blocked] > 0 {
		p.ExceptGroups = r.queue.blockedGroups()
	}
	p.Types = make([]store.TypeParams, len(requests))
	var sizes, room int
	for i, q := range requests {
		p.Types[i] = r.typeParams(q)
		sizes += p.Types[i].Size
		room = max(room, p.Types[i].Room)
	}
	p.Size = min(sizes, room)
	return p
}

func (r *round) typeParams(q request) store.TypeParams {
	p := q.limits
	p.Size = min(q.plan.size.tasks, q.plan.room.tasks)
	p.Room = q.plan.room.tasks
	p.Pace = q.pace()
	if q.canPrefetch(&r.cfg) {
		p.Admit = q.admit(r.seen.freeSlots(q.kindState))
	}
	for i := 0; r.seen.kinds[i].Priority > q.Priority; i++ {
		higher := &r.seen.kinds[i]
		if higher.failing || higher.held || higher.count.claims() >= higher.Concurrency {
			continue
		}
		if other, shares := r.yieldTo(q.kind, higher.kind); shares {
			p.YieldTo = append(p.YieldTo, other)
		}
	}
	return p
}

// pace returns when Config.Rate lets further tasks of a kind start. A type with its own rate goes before the tasks that wait.
func (k *kindState) pace() store.Pace {
	if len(k.backlogs) == 0 || k.backlogs[len(k.backlogs)-1].pacer.shared {
		return store.Pace{}
	}
	b := k.backlogs[len(k.backlogs)-1]
	if k.SharedRate > 0 {
		b.free = b.needed - time.Duration(b.tasks)*b.pacer.every
	}
	return store.Pace{After: b.free, Every: b.pacer.every, First: k.SharedRate > 0}
}
