package tasks

import "slices"

// groupRound visits each group of one priority at most once, from the one after the last turn.
type groupRound struct {
	tasks readyTasks
	order *dueOrder
	rooms *groupRooms
	visit visit // the previous one

	turns    []*turn
	byGroup  map[string]*turn
	after    string // the next list begins after this group
	complete bool   // turns has all groups
	offered  bool   // see offer
}

// turn is a group's part of a batch.
type turn struct {
	group  string
	after  string // where the next round begins if this turn is the last
	room   int    // the most tasks that it can provide
	share  int
	claims []*claim
}

// lock returns up to n tasks: the first of each group, then the second of each, and so on.
func (r *groupRound) lock(n int) (claims []*claim, _ error) {
	r.byGroup, r.rooms.taken = map[string]*turn{}, map[string]bool{}
	for pass, want := 1, n; ; pass++ {
		if err := r.list(want); err != nil {
			return nil, err
		}
		short := r.divide(want)
		if err := r.lockShares(short); err != nil {
			return nil, err
		}
		switch claims = r.interleave(); {
		case len(short) == 0, len(claims) >= n, len(claims) > 0 && pass >= maxPasses:
			return claims[:min(n, len(claims))], nil
		case len(claims) == 0: // other transactions have locked these tasks
			want = min(2*want, maxBatch)
		}
	}
}

// open returns the number of groups that can provide a task.
func (r *groupRound) open() (n int) {
	for _, x := range r.turns {
		if x.room > 0 {
			n++
		}
	}
	return n
}

func (r *groupRound) skipped() int { return len(r.turns) - r.open() }

// list adds groups until n of them can provide a task, or there are no more, or it has skipped as many as a claim may.
func (r *groupRound) list(n int) error {
	blocked, exact := r.rooms.blocked()
	for !r.complete && r.open() < n && (exact || r.skipped() < blocked) {
		size := r.visit.listSize(n)
		if len(r.turns) > 0 {
			size = n - r.open() + blocked
		}
		groups, err := r.tasks.groupsAfter(r.visit.priority, r.after).first(r.tasks.t, size)
		if err == nil {
			err = r.rooms.listed(r.tasks.t, groups)
		}
		if err != nil {
			return err
		}
		r.complete = len(groups) == 0
		for _, group := range groups {
			if r.complete = !r.add(group, group); r.complete {
				break
			}
			r.after = group
		}
	}
	if !r.complete && r.open() < n && !r.offered {
		return r.offer()
	}
	return nil
}

// offer adds the groups that the survey knows to be due, and the tasks without a group. These need not wait until the round reaches them.
func (r *groupRound) offer() error {
	survey, groups := r.rooms.rate.survey, []string{""}
	survey.want()
	for _, key := range survey.due() {
		if key.priority == r.visit.priority {
			groups = append(groups, key.group)
		}
	}
	r.offered = true
	err := r.rooms.listed(r.tasks.t, groups)
	for _, group := range groups {
		r.add(group, r.after)
	}
	return err
}

// add gives a group a turn, and reports false if it already has one.
func (r *groupRound) add(group, after string) bool {
	if r.byGroup[r.tasks.spelling(group)] != nil {
		return false
	}
	x := &turn{group: group, after: after, room: r.rooms.take(group)}
	r.turns, r.byGroup[r.tasks.spelling(group)] = append(r.turns, x), x
	return true
}

// divide divides n tasks among the groups, and returns those that have not locked their shares.
func (r *groupRound) divide(n int) []*turn {
	for _, x := range r.turns {
		x.share = 0
	}
	for before := 0; n != before; {
		before = n
		for _, x := range r.turns {
			if n > 0 && x.share < x.room {
				x.share++
				n--
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(r.turns), func(x *turn) bool { return x.share <= len(x.claims) })
}

func (r *groupRound) lockShares(turns []*turn) error {
	locked, err := r.tasks.lockShares(r.visit.priority, turns)
	ofTurn := map[*turn][]*claim{}
	for _, c := range locked {
		x := r.byGroup[r.tasks.spelling(c.group)]
		ofTurn[x], c.turnEnds = append(ofTurn[x], c), x.after
	}
	for _, x := range turns {
		if x.claims = r.order.first(ofTurn[x], x.share); len(x.claims) < x.share {
			x.room = len(x.claims)
		}
	}
	return err
}

func (r *groupRound) interleave() (claims []*claim) {
	for i, before := 0, -1; len(claims) > before; i++ {
		before = len(claims)
		for _, x := range r.turns {
			if i < len(x.claims) {
				claims = append(claims, x.claims[i])
			}
		}
	}
	return claims
}

func (r *groupRound) summary() visit {
	v := visit{priority: r.visit.priority, skipped: r.skipped()}
	if most, exact := r.rooms.blocked(); !exact {
		v.skipped = min(v.skipped, most)
	}
	if r.complete {
		v.groups = len(r.turns)
	}
	return v
}
