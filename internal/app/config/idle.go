package config

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// quietIdlePoll is the lowest idle_poll with which the other polls of a source slow down too.
const quietIdlePoll = time.Second

// MaxIdleInterval returns the interval to which the source's other polls grow while it has no work,
// or 0 if they do not.
func (s *Source) MaxIdleInterval() time.Duration {
	switch {
	case s.idlePoll() < quietIdlePoll:
		return 0
	case s.Operations != nil: // an operation must not pause because the relay has yet to poll
		return min(idle.MaxInterval, s.Operations.StallTimeout/2)
	}
	return idle.MaxInterval
}

func (s *Source) idlePoll() time.Duration {
	switch {
	case s.MySQL != nil:
		return s.MySQL.IdlePoll
	case s.SQLite != nil:
		return s.SQLite.IdlePoll
	case s.Postgres != nil:
		return s.Postgres.IdlePoll
	}
	return 0
}

// FixedPolls returns the polls whose own keys are set for all sources.
func (c *Config) FixedPolls() (fixed []idle.Poll) {
	for poll, key := range map[idle.Poll]string{idle.SafetyPoll: "relay.safety_poll", idle.DuePoll: "relay.due_poll", idle.MetricsPoll: "metrics.database_every"} {
		if _, set := c.at[key]; set {
			fixed = append(fixed, poll)
		}
	}
	return fixed
}

// FixedWorkerPolls is FixedPolls for a worker, whose poll a Go program can also set.
func (c *Config) FixedWorkerPolls(w Worker) []idle.Poll {
	i := slices.IndexFunc(c.Workers, func(other Worker) bool { return other.Name == w.Name })
	if _, set := c.at[fmt.Sprintf("workers[%d].poll", i)]; set || w.Poll != taskfail.DefaultPoll {
		return []idle.Poll{idle.WorkerPoll}
	}
	return nil
}
