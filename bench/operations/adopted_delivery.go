package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// topic is a Kafka topic with a client that has the settings of kafkasink.
type topic struct {
	*kgo.Client
	name string
}

// withTopic directs the relay to a new topic, turns its cleanup off, and runs work.
func (a *adopted) withTopic(ctx context.Context, work func(topic) error) error {
	name := "outrider-bench-" + outrider.NewID()
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv(testdb.EnvKafka)), kgo.DefaultProduceTopic(name), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 4, 1, nil, name); err != nil {
		return err
	}
	defer admin.DeleteTopic(context.WithoutCancel(ctx), name) //nolint:errcheck // the measurement is complete
	a.config = regexp.MustCompile(`(?m)^    to: .*`).ReplaceAllString(withoutKeys(a.config, "    retention"), "    to: "+name)
	return work(topic{client, name})
}

// await waits until the topic has n records.
func (t topic) await(ctx context.Context, n int) error {
	return waitFor(ctx, func() (bool, error) {
		ends, err := kadm.NewClient(t.Client).ListEndOffsets(ctx, t.name)
		var total int64
		ends.Each(func(o kadm.ListedOffset) { total += o.Offset })
		return err == nil && total >= int64(n), nil // a new topic has no leader at first
	})
}

// blockedKey compares the delay of other keys with and without a backlog behind a FAILED event.
func (b *bench) blockedKey(ctx context.Context, a *adopted) error {
	// The relay blocks the key for the scheduled retry, which then becomes a failure.
	const head = " where status = 'PENDING'"
	err := execAll(ctx, a.db, a.insert(1, "PENDING", "'blocked'", 0, 0), "update order_outbox set next_retry_at = now() + interval '1' day"+head)
	if err != nil {
		return err
	}
	without, err := a.medianDelay(ctx, time.Duration(b.pairs)*b.window)
	if err != nil {
		return err
	}
	err = a.change(ctx, "update order_outbox set status = 'FAILED'"+head, "update outbox_row_exceptions set state = 'FAILED', due_at = 0",
		a.insert(b.backlog/3, "PENDING", "'blocked'", 0, 0))
	if err != nil {
		return err
	}
	with, err := a.medianDelay(ctx, time.Duration(b.pairs)*b.window)
	if err == nil {
		b.compareOnce("median delay (ms), blocked rows vs. none", with, without, atMost(4))
	}
	return err
}

// medianDelay runs a relay, and returns the milliseconds from an INSERT until a consumer has its event.
func (a *adopted) medianDelay(ctx context.Context, window time.Duration) (float64, error) {
	var delays []float64
	err := a.withTopic(ctx, func(t topic) error {
		t.AddConsumeTopics(t.name)
		return alongside(ctx, a.relay, func(ctx context.Context) (err error) {
			if _, err = a.delays(ctx, t, 0); err == nil { // waits for the relay's start
				delays, err = a.delays(ctx, t, window)
			}
			return err
		})
	})
	return median(delays), err
}

// delays inserts about ten events per second, and at least one. The key of each is its time.
func (a *adopted) delays(ctx context.Context, t topic, window time.Duration) (delays []float64, _ error) {
	const gap = 97 * time.Millisecond // not a multiple of a polling interval
	n := 1 + int(window/gap)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		for i := 0; i < n && err == nil; i++ {
			time.Sleep(gap)
			err = execAll(ctx, a.db, a.insert(1, "PENDING", strconv.FormatInt(time.Now().UnixMicro(), 10), 0, 0))
		}
		return err
	})
	group.Go(func() error {
		for len(delays) < n && ctx.Err() == nil {
			for _, r := range t.PollFetches(ctx).Records() {
				micros, err := strconv.ParseInt(string(r.Key), 10, 64)
				if err != nil {
					return fmt.Errorf("an event of key %s was sent", r.Key)
				}
				delays = append(delays, millisecondsSince(time.UnixMicro(micros)))
			}
		}
		return ctx.Err()
	})
	err := group.Wait()
	return delays, err
}

// publisher is a hand-written loop that takes 1,000 rows, produces them, waits, and marks them.
type publisher struct {
	take string // returns the row ID, event ID, key, type and payload
	goal target // for the relay's relative rate
}

var publishers = map[system]publisher{
	systemB: {`select id, event_id::text, aggregate_id, event_type, payload from order_outbox
		where status between 'PENDING' and 'PENDING' order by status, id limit 1000`, atLeast(1)},
	systemC: {`with taken as (update outbox_events set status = 'PUBLISHING', locked_by = 'publisher', locked_at = now() where id = any(array(
			select id from outbox_events where status = 'PENDING' order by created_at limit 1000 for update skip locked)) returning *)
		select id, id::text, event_key, event_type, payload::text from taken order by created_at`, atLeast(0.9)},
}

// drain compares the rates at which a relay and a publisher send a backlog to Kafka.
func (b *bench) drain(ctx context.Context, a *adopted) error {
	if a.system == systemC {
		if err := execAll(ctx, a.db, advisedIndex); err != nil {
			return err
		}
	}
	var p pairs
	for range b.pairs {
		var rates [2]float64
		for i, send := range []func(context.Context, topic, int) (time.Duration, error){a.drainByRelay, a.drainByPublisher} {
			err := a.withTopic(ctx, func(t topic) error {
				if err := a.change(ctx, "delete from outbox_row_relays", a.insert(b.backlog, "PENDING", threePerKey, time.Minute, 0)); err != nil {
					return err
				}
				took, err := send(ctx, t, b.backlog)
				rates[i] = float64(b.backlog) / took.Seconds()
				return err
			})
			if err != nil {
				return err
			}
		}
		p.add(rates[0], rates[1])
	}
	b.compare("events/s, relay vs. publisher", p, publishers[a.system].goal)
	if a.peak > 0 {
		b.check("peak memory of the relay (MB)", a.peak, atMost(200))
	}
	return nil
}

// drainByRelay returns the time from the relay's registration until it has recorded the last delivery.
func (a *adopted) drainByRelay(ctx context.Context, t topic, n int) (took time.Duration, _ error) {
	err := alongside(ctx, a.relay, func(ctx context.Context) error {
		err := a.until(ctx, "select count(*) > 0 from outbox_row_relays")
		start := time.Now()
		err = errors.Join(err, t.await(ctx, n), a.until(ctx, "select count(*) = 0 from outbox_row_claims"))
		took = time.Since(start)
		return err
	})
	return took, err
}

func (a *adopted) drainByPublisher(ctx context.Context, t topic, n int) (time.Duration, error) {
	conn, err := pgx.Connect(ctx, a.dsn.String())
	if err != nil {
		return 0, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for sent, start := 0, time.Now(); ; {
		var ids []any
		rows, _ := conn.Query(ctx, publishers[a.system].take) // CollectRows returns the error
		records, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (*kgo.Record, error) {
			ids = append(ids, nil)
			r := &kgo.Record{Headers: []kgo.RecordHeader{{Key: "id"}, {Key: "type"}}}
			return r, row.Scan(&ids[len(ids)-1], &r.Headers[0].Value, &r.Key, &r.Headers[1].Value, &r.Value)
		})
		if err != nil || len(records) == 0 {
			return time.Since(start), errors.Join(err, expect("published events", sent, n))
		}
		if err := t.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return 0, err
		}
		if _, err := conn.Exec(ctx, "update "+a.table+" set status = 'PUBLISHED', published_at = now() where id = any($1)", ids); err != nil {
			return 0, err
		}
		sent += len(records)
	}
}
