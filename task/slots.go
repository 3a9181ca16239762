package task

import "time"

// stage is where a job is between its claim and the end of its outcome.
type stage int

const (
	unclaimed stage = iota // The job is not counted, because it is new or has ended.
	queued                 // It was claimed ahead, and waits for a slot.
	paced                  // It has a slot, and waits for its start under a rate, or until it can run alone.
	running                // Its handler is running.
	offered                // It has an ordinary outcome, which the next claim can record.
	recording              // It has an outcome or was released, and Tasks.End is storing that.
	blocked                // The same, but the write waits for the application's lock on the row.
	resting                // Its outcome is stored, and Config.Every has not passed.
	inherited              // A worker that this one replaces is running it. There is no job for it.
	stages
)

// census has the number of jobs in each stage. The entry for unclaimed has no meaning.
type census [stages]int

// occupied is the number of slots in use.
func (c *census) occupied() int { return c[paced] + c[running] + c[inherited] }

// claims is the number of jobs that reduce the size of the next claim. It omits the offered outcomes, because that
// claim records them, and takes one task less for each that it cannot record.
func (c *census) claims() int { return c.occupied() + c[queued] + c[recording] + c[resting] }

// unsettled is the number of this worker's jobs that a crash would repeat, apart from the blocked ones.
func (c *census) unsettled() int {
	return c[queued] + c[paced] + c[running] + c[offered] + c[recording]
}

// slots is the only count of a worker's tasks. Each job is in one stage, and every limit of the worker is a sum of stages:
//
//   - At most Config.Concurrency jobs occupy a slot, and at most Type.Concurrency of one type. mayTake enforces that.
//   - At most Config.Concurrency plus Config.Prefetch jobs are claims. claimSize enforces that.
//   - At most maxBlocked further jobs wait for a lock.
//
// The second and third bounds are what a crash can repeat. This is the reason why a job still counts while its outcome is
// recorded, although its slot is free: a worker whose database refuses all outcomes must stop, instead of running tasks that
// will run again. The price is that a slot stays idle during each claim, unless Config.Prefetch allows further claims.
//
// For example, a worker with 10 slots and a prefetch of 5 has 10 running jobs, 2 queued ones and 1 that is being recorded.
// It can claim 2 more tasks. When a handler returns, a queued job takes its slot at once.
//
// The mutex of the startQueue guards all fields.
type slots struct {
	size  int
	total census            // the sum of the counts of all kinds
	kinds []kindSlots       // by kind.index
	jobs  map[*job]struct{} // all whose stage is not unclaimed
}

// kindSlots is the use of the slots by one kind.
type kindSlots struct {
	count census
	// share is the number of slots that the queued jobs of other kinds must leave to this one; see situation.shareOf.
	share int
	// took is the moving average of the durations of its handlers, or 0 until one has returned.
	took time.Duration
}

func (s *slots) move(j *job, to stage) {
	if j.stage == unclaimed {
		s.jobs[j] = struct{}{}
	}
	s.add(j.kind, j.stage, -1)
	s.add(j.kind, to, 1)
	if j.stage = to; to == unclaimed {
		delete(s.jobs, j)
	}
}

func (s *slots) add(k *kind, at stage, n int) {
	s.kinds[k.index].count[at] += n
	s.total[at] += n
}

// mayTake reports whether a job of a kind can have a slot, if it must leave some free.
func (s *slots) mayTake(k *kind, kept int) bool {
	return s.total.occupied()+kept < s.size && s.kinds[k.index].count.occupied() < k.Concurrency
}

// keptFromQueued returns how many slots the queued jobs of a kind must leave free. They can always have one, because they are already claimed.
func (s *slots) keptFromQueued(k *kind, all []*kind) (n int) {
	for _, other := range all {
		if use := &s.kinds[other.index]; k.respects(other) {
			n += max(0, use.share-use.count.occupied())
		}
	}
	return min(n, s.size-1)
}

// respects reports whether a kind must leave another its share of the slots.
func (k *kind) respects(other *kind) bool { return other != k && other.Priority >= k.Priority }

// recordDuration adds a handler's duration to the average.
func (u *kindSlots) recordDuration(took time.Duration) {
	if u.took == 0 {
		u.took = took
	}
	u.took += (took - u.took) / 8
}
