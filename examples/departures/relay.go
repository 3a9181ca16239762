package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/service"
)

const (
	relays     = 2
	partitions = 8
	// patience is for how long nothing may arrive.
	patience = time.Minute
)

// depart books the flights, relays their events meanwhile, and checks what
// arrives.
func depart(ctx context.Context, o options, flights []flight, out io.Writer) error {
	db, err := sql.Open("pgx", o.db)
	if err != nil {
		return err
	}
	defer db.Close()
	db.SetMaxOpenConns(o.writers + 2)
	db.SetMaxIdleConns(o.writers + 2)
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres}); err != nil {
		return err
	}
	desk, err := newOffice(ctx, db, flights)
	if err != nil {
		return err
	}
	topic := "departures-" + outrider.NewID()
	consumer, err := newConsumer(ctx, o.kafka, topic)
	if err != nil {
		return err
	}
	defer consumer.Close()

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var running sync.WaitGroup
	for range relays {
		running.Go(func() {
			if err := relayTo(ctx, o, topic); err != nil {
				stop(err)
			}
		})
	}
	c := newCheck(flights, desk.before)
	running.Go(func() { follow(ctx, consumer, c) })
	running.Go(func() { progress(ctx, out, c) })

	fmt.Fprintf(out, "%d departures from %d airports; %d writers, %d relays, topic %s\n",
		len(flights), len(desk.before), o.writers, relays, topic)
	began := time.Now()
	err = desk.bookAll(ctx, flights, o.writers)
	booked := time.Since(began)
	if err == nil {
		err = await(ctx, c)
	}
	took := time.Since(began)
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	stop(nil)
	running.Wait()
	return errors.Join(err, c.report(out, len(flights), booked, took))
}

// relayTo is one relay, which in other set-ups is a process of its own.
func relayTo(ctx context.Context, o options, topic string) error {
	svc, err := service.New(ctx, service.Config{
		Database:     o.db,
		Destinations: []service.Destination{{Name: "kafka", URL: "kafka://" + o.kafka + "/" + topic}},
		Logger:       slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return unlessStopped(ctx, err)
	}
	return svc.Run(ctx)
}

func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // what its name says
	}
	return err
}

// newConsumer makes the topic and a client that reads it.
func newConsumer(ctx context.Context, broker, topic string) (*kgo.Client, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// The topic is new: it is looked for until it is there, by default every 5 s.
		kgo.MetadataMinAge(250*time.Millisecond))
	if err != nil {
		return nil, err
	}
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, nil, topic); err != nil {
		cl.Close()
		return nil, fmt.Errorf("create topic: %w", err)
	}
	return cl, nil
}

// follow has every message checked as it arrives.
func follow(ctx context.Context, cl *kgo.Client, c *check) {
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			headers := map[string]string{}
			for _, h := range r.Headers {
				headers[h.Key] = string(h.Value)
			}
			// When the row was written; the record's own timestamp is of its sending.
			written, _ := time.Parse(time.RFC3339, headers["created_at"])
			c.arrived(headers["id"], string(r.Key), r.Value, time.Since(written))
		})
	}
}

// await waits until all has arrived.
func await(ctx context.Context, c *check) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		n, quiet := c.missing()
		switch {
		case n == 0:
			return nil
		case quiet > patience:
			return fmt.Errorf("no events received for %v", patience)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// progress says now and then how many are still to come.
func progress(ctx context.Context, out io.Writer, c *check) {
	tick := time.NewTicker(10 * time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n, _ := c.missing()
			fmt.Fprintf(out, "waiting for %d events\n", n)
		case <-ctx.Done():
			return
		}
	}
}

// report prints the figures, and returns what is wrong.
func (c *check) report(out io.Writer, flights int, booked, took time.Duration) error {
	missing, _ := c.missing()
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(out, "booked in %.1f s, %.0f per second\n", booked.Seconds(), float64(flights)/booked.Seconds())
	fmt.Fprintf(out, "all arrived %.2f s after the last booking; from insert to arrival p50 %v, p95 %v\n",
		(took - booked).Seconds(), c.wait(0.5).Round(time.Millisecond), c.wait(0.95).Round(time.Millisecond))
	fmt.Fprintf(out, "%d arrived, %d missing, %d duplicates, %d problems\n", len(c.seen), missing, c.again, len(c.problems))
	var errs []error
	if missing > 0 {
		errs = append(errs, fmt.Errorf("%d departures have not arrived", missing))
	}
	for _, p := range c.problems {
		errs = append(errs, errors.New(p))
	}
	return errors.Join(errs...)
}
