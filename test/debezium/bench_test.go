//go:build linux

package debezium

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
)

var (
	backlog = flag.Int("backlog", 200_000, "events in each drain of the benchmark")
	rounds  = flag.Int("rounds", 3, "measured drains, which follow two for warming up")
	paced   = flag.Int("paced", 1000, "events in the latency measurement")
)

const tuned = stringConverters + `
publication.autocreate.mode=filtered
max.batch.size=8192
max.queue.size=32768
poll.interval.ms=5
producer.override.batch.size=262144
producer.override.linger.ms=0
`

// BenchmarkDebezium runs once, whatever b.N is. Without Debezium's jars, it measures only
// Outrider. See docs/benchmarks.md.
func BenchmarkDebezium(b *testing.B) {
	var contenders []*contender
	if worker := startConnect(b, "-Xms256m", "-Xmx2g", "-XX:+UseG1GC"); worker != nil { // as in Kafka's scripts
		theirs := newContender(b, "debezium")
		worker.add(theirs.pipeline)
		theirs.sender, contenders = worker.process, append(contenders, theirs)
	}
	ours := newContender(b, "outrider")
	ours.sender, contenders = ours.startRelay(), append(contenders, ours)
	for round := -2; round < *rounds; round++ {
		for _, c := range contenders {
			if round == 0 {
				c.rates, c.cpu = nil, cpuMeter{}
			}
			c.drain()
		}
	}
	for _, c := range contenders {
		latencies := c.latencies()
		b.Logf("%s: %.0f events/s; µs of CPU per event: %s", c.label, c.rates, &c.cpu)
		b.ReportMetric(percentile(c.rates, 50), c.label+"-events/s")
		b.ReportMetric(percentile(latencies, 50), c.label+"-p50-ms")
		b.ReportMetric(percentile(latencies, 99), c.label+"-p99-ms")
		b.ReportMetric(c.peakMiB(), c.label+"-MiB")
	}
	b.ReportMetric(0, "ns/op")
}

// contender has its own server, so that it does not decode the other's log.
type contender struct {
	*pipeline
	label   string
	sender  process
	written int
	rates   []float64 // in events per second
	cpu     cpuMeter
}

func newContender(b *testing.B, label string) *contender {
	b.Helper()
	cluster := capturetest.NewCluster(b, "fsync = on", "wal_writer_delay = 200ms", "shared_buffers = 512MB", "max_wal_size = 8GB")
	c := &contender{pipeline: newPipeline(b, cluster, tuned), label: label}
	c.Run(`create table outbox (id uuid primary key, aggregatetype text not null, aggregateid text not null, type text not null, payload jsonb)
		with (autovacuum_enabled = off)`)
	return c
}

// insertEvents writes 250-byte payloads for 1,000 keys. An ID starts randomly, and ends with the event's number.
const insertEvents = `insert into outbox select (left(md5(i::text), 20) || lpad(i::text, 12, '0'))::uuid, 'order', i % 1000, 'OrderPlaced',
	jsonb_build_object('text', left(repeat(md5(i::text), 8), 238)) from generate_series($1::int, $2::int) i`

// receive returns the arrival times of n events, starting with the number first.
func (c *contender) receive(first, n int) []time.Time {
	arrivals, missing := make([]time.Time, n), n
	c.consume(func(r *kgo.Record) {
		i, err := strconv.Atoi(header(r, "id")[24:])
		if err == nil && i >= first && arrivals[i-first].IsZero() {
			arrivals[i-first] = time.Now()
			missing--
		}
	}, func() bool { return missing == 0 })
	return arrivals
}

// drain builds a backlog while the server's WAL sender is suspended, so that the program
// under test stays warm and connected. It records the rate and the CPU time.
func (c *contender) drain() {
	const perTransaction = 100
	walSender, err := strconv.Atoi(c.Text(`select active_pid` + slots))
	check(c.t, err)
	check(c.t, syscall.Kill(walSender, syscall.SIGSTOP))
	resume := sync.OnceFunc(func() { check(c.t, syscall.Kill(walSender, syscall.SIGCONT)) })
	defer resume()
	first := c.written
	for ; c.written < first+*backlog; c.written += perTransaction {
		_, err := c.Exec(insertEvents, c.written, c.written+perTransaction-1)
		check(c.t, err)
	}
	events := c.written - first
	c.cpu.measure(c, events, func() {
		resume()
		began := time.Now()
		c.receive(first, events)
		c.rates = append(c.rates, float64(events)/time.Since(began).Seconds())
	})
}

// latencies returns the milliseconds from each INSERT to its consumer, at 100 events per second.
func (c *contender) latencies() (millis []float64) {
	sent := make(chan time.Time, *paced)
	go func() {
		tick := time.Tick(10 * time.Millisecond)
		for i := range *paced {
			<-tick
			began := time.Now()
			if _, err := c.Exec(insertEvents, c.written+i, c.written+i); err != nil {
				c.t.Error(err)
			}
			sent <- began
		}
	}()
	for _, arrival := range c.receive(c.written, *paced) {
		millis = append(millis, arrival.Sub(<-sent).Seconds()*1000)
	}
	return millis
}

// peakMiB is the sender's highest resident memory.
func (c *contender) peakMiB() (size float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.sender.Process.Pid))
	check(c.t, err)
	_, kilobytes, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(kilobytes, &size)
	check(c.t, err)
	return size / 1024
}

func percentile(values []float64, percent int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*percent/100]
}
