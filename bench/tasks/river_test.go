package tasks

import (
	"context"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// River is tuned for throughput and latency. By default, it fetches at most every 100 ms, and polls every second.
const (
	riverConnections  = 20
	fetchCooldown     = 2 * time.Millisecond
	fetchPollInterval = 20 * time.Millisecond
)

type job struct {
	N int `json:"n"`
}

func (job) Kind() string { return "job" }

func (d *database) river() queue {
	config, err := pgxpool.ParseConfig(d.dsn)
	d.check(err)
	config.MaxConns = riverConnections
	pool, err := pgxpool.NewWithConfig(d.Context(), config)
	d.check(err)
	d.Cleanup(pool.Close)
	driver, logger := riverpgxv5.New(pool), slog.New(slog.DiscardHandler)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	d.check(err)
	_, err = migrator.Migrate(d.Context(), rivermigrate.DirectionUp, nil)
	d.check(err)
	inserter, err := river.NewClient(driver, &river.Config{FetchCooldown: fetchCooldown, Logger: logger})
	d.check(err)
	return queue{name: "river", db: d, unfinished: `select count(*) from river_job where state in ('available', 'running', 'retryable')`,
		fill: func(n int) {
			d.exec(`truncate river_job`, `insert into river_job (kind, args, max_attempts) select 'job', '{"n": 1}', 5 from `+d.series(n),
				`vacuum analyze river_job`, `checkpoint`)
		},
		enqueue: func() {
			_, err := inserter.Insert(d.Context(), job{1}, nil)
			d.check(err)
		},
		start: func(handle func()) func() {
			workers := river.NewWorkers()
			river.AddWorker(workers, river.WorkFunc(func(_ context.Context, j *river.Job[job]) error {
				if j.Attempt == 1 && d.fails(j.ID) {
					return errFirstAttempt
				}
				handle()
				return nil
			}))
			client, err := river.NewClient(driver, &river.Config{FetchCooldown: fetchCooldown, FetchPollInterval: fetchPollInterval, Workers: workers, Logger: logger,
				Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: d.concurrency}}})
			d.check(err)
			d.check(client.Start(d.Context()))
			return func() { d.check(client.Stop(d.Context())) }
		}}
}
