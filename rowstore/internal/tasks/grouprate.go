package tasks

import (
	"context"
	"database/sql"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// maxWaitingGroups is how many groups of one priority a claim skips under a group's rate; see groupSurvey.
	maxWaitingGroups = 50
	// groupCatchUp is how many microseconds late a group can start without delaying its later starts.
	groupCatchUp = 30_000
	// pruneInterval separates the deletions of rows whose time has passed.
	pruneInterval = 30 * time.Second

	never = math.MaxInt64
)

// groupRate spaces the starts in each group. A group has a row of {rates} with its next start, unless that has passed.
type groupRate struct {
	groupLock
	o        *state.Outbox
	taskType string
	every    int64
	survey   *groupSurvey
	paced    bool // the worker's own rate can delay the starts

	now     int64
	askedAt time.Time        // when this process sent the query for the field now
	next    map[string]int64 // by state.GroupName, for the groups that read was called for
	// lowered reports that read has lowered a time. The other groups then probably need that too.
	lowered bool
	// leftGroups reports that the search has left some groups to the next claim.
	leftGroups bool
}

// leaveGroups sets leftGroups. l can be nil.
func (l *groupRate) leaveGroups() {
	if l != nil {
		l.leftGroups = true
	}
}

func (l *groupRate) name(group string) string { return state.GroupName(l.taskType, group) }

// read takes a round trip for the next starts of some groups, unless they are known.
func (l *groupRate) read(t *claimTx, groups []string) error {
	var names []string
	for _, group := range groups {
		if _, known := l.next[l.name(group)]; !known && state.GroupOf(group) != "" {
			names = append(names, l.name(group))
			l.next[l.name(group)] = 0
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := l.fetch(t, names); err != nil {
		return err
	}
	if err := l.check(t); err != nil {
		return err
	}
	lowered := map[string]int64{} // they were written under a slower rate, or by another clock
	for _, name := range names {
		if l.next[name] > l.now+claimAhead+l.every {
			lowered[name], l.lowered = l.now+l.every, true
		}
	}
	maps.Copy(l.next, lowered)
	return l.o.GroupRates.Set(t.Tx, lowered)
}

// fetch locks the groups of the type, and then reads the rows of some of them.
func (l *groupRate) fetch(t *claimTx, names []string) error {
	l.queue(t)
	read := queueGroupStarts(t, names)
	if err := read.wait(t); err != nil {
		return err
	}
	for _, name := range names {
		l.next[name] = read.next[name]
	}
	l.now = read.now
	l.askedAt = read.askedAt
	return nil
}

// groupStarts has the next starts of the groups that all types read in one round trip.
type groupStarts struct {
	queued
	names   []string
	next    map[string]int64
	now     int64
	askedAt time.Time
}

func queueGroupStarts(t *claimTx, names []string) *groupStarts {
	type key struct{ round int }
	read := sharedIn(t, key{t.rounds}, func() *groupStarts {
		read := &groupStarts{queued: queued{t.rounds}, next: map[string]int64{}}
		t.afterLocks(func() error {
			for chunk := range slices.Chunk(read.names, maxBatch) {
				if err := t.o.GroupRates.QueueTimes(t.Tx, chunk, read.next); err != nil {
					return err
				}
			}
			read.askedAt = time.Now()
			return t.Queue(func(r *sql.Rows) error { return r.Scan(&read.now) }, `select `+t.Now())
		})
		return read
	})
	read.names = append(read.names, names...)
	return read
}

// room returns the number of a group's starts that are due.
func (l *groupRate) room(group string) int {
	next := max(l.next[l.name(group)], l.now-groupCatchUp)
	if next > l.now {
		return 0
	}
	return int(1 + (l.now-next)/l.every)
}

// firstDue returns the earliest start of the waiting groups that a search has met, or never. l can be nil.
func (l *groupRate) firstDue() int64 {
	first := int64(never)
	if l == nil {
		return first
	}
	for _, next := range l.next {
		if next > l.now {
			first = min(first, next)
		}
	}
	return first
}

// reserve also charges a task whose claim has expired. That task has not waited, because it would occupy a slot meanwhile.
func (l *groupRate) reserve(t *claimTx, claims []*claim, starts []int64) error {
	written := map[string]int64{}
	for i, c := range claims {
		if state.GroupOf(c.group) == "" {
			continue
		}
		if err := l.read(t, []string{c.group}); err != nil {
			return err
		}
		name, start := l.name(c.group), max(starts[i], l.now)
		if l.paced { // however long the claim has taken, the converted start must not be too early
			start = max(start, l.now+c.start.Sub(l.askedAt).Microseconds())
		}
		used := period{l.next[name], min(max(l.next[name], start-groupCatchUp), start) + l.every}
		l.next[name], written[name] = used.to, used.to
		c.reserved = append(c.reserved, func(ctx context.Context) {
			moveBack(ctx, l.o, l.o.GroupRates.Source(), name, used)
			l.survey.recheck(groupKey{c.priority, c.group})
		})
	}
	l.certify(t)
	maps.Copy(rateWrites(t).of(l.o.GroupRates.Source()), written)
	return nil
}

// pruneGroupRates deletes some rows of any type whose time has passed, if that is due. After an error, it waits for the next interval.
func (s *sharedLimits) pruneGroupRates(ctx context.Context) {
	if last := s.prunedAt.Load(); last != nil && time.Since(*last) < pruneInterval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(releaseTimeout))
	defer cancel()
	var more bool
	err := s.o.DB.Read(ctx, func(t *state.Tx) (err error) {
		more, err = s.o.GroupRates.DeleteEnded(t)
		return err
	})
	if err != nil {
		s.o.Log.Warn("cannot delete the rows of groups whose next start has passed", "table", s.o.Name, "error", err)
	}
	if err != nil || !more {
		s.prunedAt.Store(new(time.Now()))
	}
}
