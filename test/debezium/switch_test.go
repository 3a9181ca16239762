//go:build linux

package debezium

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
)

// testSwitchOver follows docs/guides/debezium.md to Outrider and back, while writers keep
// committing. They delete their rows at once, so no snapshot could fill a gap.
func testSwitchOver(t *testing.T, cluster *capturetest.Cluster, worker *connect) {
	t.Helper()
	p := newPipeline(t, cluster, "")
	p.Run(`create table outbox (id text primary key, aggregatetype text not null, aggregateid text not null, payload jsonb)`)
	worker.add(p)
	stopWriters := startWriters(p)
	seen := &ledger{pipeline: p, records: map[string]string{}, last: map[string]int{}, partitions: map[string]int32{}, bySender: map[string]int{}}
	seen.awaitSender(1)

	file := p.convert(worker.call(t, http.MethodGet, p.name, ""))
	p.refused("slot", "", "migrate", "up", "-c", file)
	worker.stop(p)
	relay := p.run(file)
	seen.awaitSender(2)

	// The copy of the slot keeps everything that Outrider has not captured yet.
	p.Run(fmt.Sprintf(`select pg_copy_logical_replication_slot('%s', '%[1]s_back')`, p.name))
	p.outrider("", "capture", "remove", "-c", file, "--yes")
	p.Await(`select not exists (select from outbox_state where state <> 'PUBLISHED')`)
	relay.kill()
	worker.call(t, http.MethodDelete, p.name+"/offsets", "")
	worker.call(t, http.MethodPatch, p.name+"/config", `{"slot.name": "`+p.name+`_back", "snapshot.mode": "no_data"}`)
	worker.call(t, http.MethodPut, p.name+"/resume", "")
	p.consume(seen.add, func() bool { return len(seen.bySender) == 3 })

	written := stopWriters()
	p.consume(seen.add, func() bool { return len(seen.records) == written })
	t.Logf("%d events, none missing, %d repeated", written, seen.repeated)
}

// startWriters commits up to 500 events per second. An ID is KEY/N, where N counts from 1.
func startWriters(p *pipeline) (stop func() (written int)) {
	const writers, keysPerWriter = 4, 10
	var group sync.WaitGroup
	var stopped atomic.Bool
	var total atomic.Int64
	for w := range writers {
		group.Go(func() {
			for n, tick := 1, time.Tick(80*time.Millisecond); !stopped.Load(); n++ {
				<-tick
				if _, err := p.Exec(fmt.Sprintf(`
					insert into outbox select k || '/%[1]d', 'order', k, '{"n": %[1]d}' from generate_series(%d, %d) k;
					delete from outbox`, n, w*keysPerWriter+1, (w+1)*keysPerWriter)); err != nil {
					p.t.Error(err)
					return
				}
				total.Add(keysPerWriter)
			}
		})
	}
	stop = func() int {
		stopped.Store(true)
		group.Wait()
		return int(total.Load())
	}
	p.t.Cleanup(func() { stop() })
	return stop
}

// ledger requires each key to stay in its partition, its first deliveries to have no gap,
// and a repeated record to equal the first.
type ledger struct {
	*pipeline
	records    map[string]string // by ID
	last       map[string]int    // by key
	partitions map[string]int32  // by key
	bySender   map[string]int    // first deliveries by run ID
	repeated   int
}

func (l *ledger) add(r *kgo.Record) {
	id, text := header(r, "id"), l.describe(r)
	if first, ok := l.records[id]; ok {
		if l.repeated++; text != first {
			l.t.Fatalf("a repeated record differs:\n%s\n%s", first, text)
		}
		return
	}
	key, n, _ := strings.Cut(id, "/")
	if n != strconv.Itoa(l.last[key]+1) || n != "1" && r.Partition != l.partitions[key] {
		l.t.Fatalf("event %s in partition %d followed event %d in partition %d", id, r.Partition, l.last[key], l.partitions[key])
	}
	l.records[id], l.partitions[key] = text, r.Partition
	l.last[key]++
	l.bySender[header(r, runID)]++
}

// awaitSender waits until n senders have each delivered 3,000 new events.
func (l *ledger) awaitSender(n int) {
	l.t.Helper()
	l.consume(l.add, func() bool {
		senders := 0
		for _, delivered := range l.bySender {
			if delivered >= 3000 {
				senders++
			}
		}
		return senders == n
	})
}
