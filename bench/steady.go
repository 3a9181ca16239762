package main

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
)

// idleWarmUp lets a relay reach its longest polling interval before it is measured.
const idleWarmUp = 12 * time.Second

// steadyTargets are the targets of one table. A figure without one is only reported.
type steadyTargets struct{ cpu100, p50At100, cpu2000, p50At2000, p99At2000 target }

// steadyScenarios compare the CPU time and latency of a relay with those of a polling
// loop at everyday load.
func steadyScenarios() []scenario {
	var all []scenario
	for _, table := range []struct {
		prefix, name string
		needs        needs
		relay, loop  openSteadyTable
		targets      steadyTargets
	}{
		{"", "PostgreSQL", needsPostgres, nativePostgres, plainPostgres,
			steadyTargets{cpu100: atMost(1.4), p50At100: atMost(0.9), cpu2000: atMost(1.2), p50At2000: atMost(2)}},
		{"table-", "an adopted table", needsPostgres, adoptedPostgres, plainPostgres,
			steadyTargets{cpu100: atMost(1.5), cpu2000: atMost(1.4), p50At2000: atMost(3), p99At2000: atMost(3)}},
		{"mysql-", "MySQL", needsMySQL, nativeMySQL, plainMySQL, steadyTargets{}},
		{"mysql-stream-", "MySQL stream", needsMySQL, streamMySQL, plainMySQL,
			steadyTargets{cpu100: atMost(1.5), cpu2000: atMost(1.1), p50At2000: atMost(2)}},
	} {
		add := func(name, what string, rate int, run time.Duration, figures ...figure) {
			all = append(all, scenario{table.prefix + name, table.name + " to Kafka, " + what, table.needs | needsKafka,
				side{"outrider", steady(table.relay, rate, run)}, side{"polling loop", steady(table.loop, rate, run)}, figures})
		}
		add("steady100", "100/s", 100, 30*time.Second, figure{totalCPU, ratio, table.targets.cpu100}, figure{p50, ratio, table.targets.p50At100})
		add("steady2000", "2,000/s", 2000, 20*time.Second, figure{totalCPU, ratio, table.targets.cpu2000},
			figure{p50, ratio, table.targets.p50At2000}, figure{p99, ratio, table.targets.p99At2000})
		add("idle", "no events", 0, 20*time.Second, figure{totalCPU, ratio, reported})
	}
	return all
}

// steady measures a publisher while an application commits one event per transaction at
// the given rate, which can be zero. Latency is from the commit to a Kafka consumer.
func steady(open openSteadyTable, rate int, run time.Duration) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (_ sample, err error) {
		table, err := open(ctx, e)
		if err != nil {
			return nil, err
		}
		defer table.close()
		watch := newStopwatch()
		topic, err := newTopic(ctx, e, func(r *kgo.Record) { watch.deliver(header(r, "id"), time.Now()) })
		if err != nil {
			return nil, err
		}
		defer topic.stop()
		spec := table.publisher
		spec.Kafka, spec.Topic, spec.Profile = e.kafka, topic.name, e.profile
		publisher, err := start(spec, nil)
		if err != nil {
			return nil, err
		}
		s, err := steadyLoad{table, watch, rate}.measure(ctx, e, publisher, e.span(run))
		used, stopErr := publisher.stop()
		if err := errors.Join(err, stopErr); err != nil {
			return nil, err
		}
		maps.Copy(used, s) // replaces the CPU time of the whole process, which includes its start
		return used, nil
	}
}

// steadyLoad is an application that writes to a table at a fixed rate.
type steadyLoad struct {
	table *steadyTable
	watch *stopwatch
	rate  int
}

func (l steadyLoad) measure(ctx context.Context, e *env, publisher *process, run time.Duration) (sample, error) {
	if err := publisher.await(ctx); err != nil {
		return nil, err
	}
	warm := warmUp
	if l.rate == 0 {
		warm = idleWarmUp
	}
	if _, err := l.write(ctx, e.span(warm)); err != nil {
		return nil, err
	}
	began, slept := time.Now(), countWakeUps(publisher.cmd.Process.Pid)
	var reached float64
	s, err := cpuMeter{publisher.cmd.Process.Pid, l.table.server}.measure(func() (err error) {
		reached, err = l.write(ctx, run)
		return err
	})
	if err == nil && l.rate > 0 {
		s[offered] = reached
		s[wakeUps] = float64(countWakeUps(publisher.cmd.Process.Pid)-slept) / (float64(l.rate) * run.Seconds())
		s.latencies(l.watch.latencies(func(_ string, committed time.Time) bool { return committed.After(began) }))
	}
	return s, err
}

// write commits events for the given time and waits for their delivery. It returns the rate reached.
func (l steadyLoad) write(ctx context.Context, run time.Duration) (float64, error) {
	if l.rate == 0 {
		select {
		case <-time.After(run):
		case <-ctx.Done():
		}
		return 0, ctx.Err()
	}
	interval := time.Second / time.Duration(l.rate)
	reached, err := paced(ctx, parallelWriters, int64(run/interval), interval, func(i int64) error {
		id, key := outrider.NewID(), strconv.FormatInt(i%keys, 10)
		if _, err := l.table.db.ExecContext(ctx, l.table.insert, id, key, steadyPayload); err != nil {
			return err
		}
		l.watch.commit(commit{id, key, time.Now(), true})
		return nil
	})
	if err != nil {
		return 0, err
	}
	return reached, l.watch.wait(ctx)
}
