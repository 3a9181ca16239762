package adopted_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the applications' driver
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// example is one of the folders beside this file, on real servers.
type example struct {
	*sql.DB
	t      *testing.T
	mysql  bool
	broker string
	topic  string
	config string // the file, with this test's topic
	kafka  *kgo.Client
}

func open(t *testing.T, folder, topic, kind string) *example {
	t.Helper()
	e := &example{t: t, mysql: kind == "mysql", broker: testdb.Kafka(t), topic: topic + "-" + outrider.NewID()}
	var dsn string
	var err error
	if e.mysql {
		dsn = testdb.MySQL(t)
		e.DB, err = mystore.OpenDB(dsn)
	} else {
		dsn = testdb.Postgres(t)
		e.DB, err = sql.Open("pgx", dsn)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close() })
	testdb.Script(t, e.DB, filepath.Join(folder, kind+".sql"))
	t.Setenv("OUTRIDER_DB", dsn)
	t.Setenv("KAFKA_BROKER", e.broker)
	t.Setenv("ARCHIVE_DIR", t.TempDir())
	replacements := []string{"to: " + topic, "to: " + e.topic}
	if e.mysql {
		replacements = append(replacements, "postgres:", "mysql:")
	}
	e.configure(folder, replacements...)
	e.kafka, err = kgo.NewClient(kgo.SeedBrokers(e.broker), kgo.ConsumeTopics(e.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(e.kafka).CreateTopic(t.Context(), 4, 1, nil, e.topic); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = kadm.NewClient(e.kafka).DeleteTopics(context.Background(), e.topic)
		e.kafka.Close()
	})
	return e
}

func (e *example) exec(query string, args ...any) {
	e.t.Helper()
	if _, err := e.ExecContext(e.t.Context(), query, args...); err != nil {
		e.t.Fatalf("%s: %v", query, err)
	}
}

// published waits until a table has so many rows for which that is noted.
func (e *example) published(table string, want int) {
	e.t.Helper()
	e.awaitRows(want, table+` where status = 'PUBLISHED' and published_at is not null and retry_count = 0`)
}

// command runs the program until it ends, and run until the test does.
func (e *example) command(args ...string) {
	e.t.Helper()
	var out strings.Builder
	if code := cli.Run(e.t.Context(), append(args, "-c", e.config), strings.NewReader(""), &out, &out); code != 0 {
		e.t.Fatalf("%v ends with %d: %s", args, code, out.String())
	}
}

func (e *example) run() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var out strings.Builder
	ended := make(chan int, 1)
	go func() { ended <- cli.Run(ctx, []string{"run", "-c", e.config}, strings.NewReader(""), &out, &out) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if code := <-ended; code != 0 {
			e.t.Errorf("run ends with %d: %s", code, out.String())
		}
	})
	e.t.Cleanup(stop)
	return stop
}

// message is one as consumers see it.
type message struct{ id, key, payload string }

// consume reads the topic until so many different events have come, and tells how often one
// came again.
func (e *example) consume(events int) (first []message, again int) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), 2*time.Minute)
	defer cancel()
	seen := map[string]bool{}
	for len(first) < events {
		fetched := e.kafka.PollFetches(ctx)
		if ctx.Err() != nil {
			e.t.Fatalf("%d of %d events came", len(first), events)
		}
		fetched.EachRecord(func(r *kgo.Record) {
			m := message{key: string(r.Key), payload: string(r.Value)}
			for _, h := range r.Headers {
				if h.Key == "id" {
					m.id = string(h.Value)
				}
			}
			if seen[m.id] {
				again++
				return
			}
			seen[m.id] = true
			first = append(first, m)
		})
	}
	return first, again
}

// Orders are placed while the old publisher runs, dies between sending and marking, and the
// relay takes over: it has sent again what was not marked, and left nothing out.
func TestOrders(t *testing.T) {
	for _, kind := range testkit.Form([]string{"postgres"}, []string{"postgres", "mysql"}) {
		t.Run(kind, func(t *testing.T) {
			e := open(t, "orders", "order-events", kind)
			const writers, each = 4, 150
			ids := make([][]string, writers)
			var placing sync.WaitGroup
			for w := range writers {
				placing.Go(func() { ids[w] = e.place(w, each) })
			}
			unmarked := 0
			for sent := 0; sent < 100; { // then it dies, with the last ones unmarked
				unmarked = e.publishOld(sent+20 < 100)
				sent += max(unmarked, 20)
			}
			e.command("migrate", "up")
			stop := e.run()
			placing.Wait()
			messages, again := e.consume(writers * each)
			e.published("order_outbox", writers*each)
			e.expire("order_outbox", "published_at")
			stop()
			if again != unmarked {
				t.Errorf("%d came again, want the %d that were not marked", again, unmarked)
			}
			for w := range writers {
				key := fmt.Sprint("order-", w)
				var came []string
				for _, m := range messages {
					if m.key == key {
						came = append(came, m.id)
					}
				}
				if !slices.Equal(came, ids[w]) {
					t.Errorf("events of %s did not come in order", key)
				}
			}
		})
	}
}

// place changes an order and adds the event, as the application does.
func (e *example) place(writer, n int) (ids []string) {
	insert := `insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status) values ($1, 'order', $2, 'OrderChanged', $3, 'PENDING')`
	if e.mysql {
		insert = strings.NewReplacer("$1", "?", "$2", "?", "$3", "?").Replace(insert)
	}
	for i := range n {
		id := outrider.NewID()
		tx, err := e.BeginTx(e.t.Context(), nil)
		if err != nil {
			e.t.Error(err)
			return ids
		}
		_, err = tx.ExecContext(e.t.Context(), fmt.Sprintf(`insert into orders (customer, total) values ('c%d', %d)`, writer, i))
		if err == nil {
			_, err = tx.ExecContext(e.t.Context(), insert, id, fmt.Sprint("order-", writer), fmt.Sprintf(`{"n":%d}`, i))
		}
		if err == nil {
			err = tx.Commit()
		}
		if err != nil {
			e.t.Error(err)
			return ids
		}
		ids = append(ids, id)
	}
	return ids
}

// publishOld is a round of the publisher that the team had: it reads what is pending, sends
// one after the other, and marks them unless it dies.
func (e *example) publishOld(mark bool) (sent int) {
	rows, err := e.QueryContext(e.t.Context(), `select id, event_id, aggregate_id, payload from order_outbox where status = 'PENDING' order by id limit 20`)
	if err != nil {
		e.t.Fatal(err)
	}
	defer rows.Close() // Err below tells
	var marked []string
	for rows.Next() {
		var id, event, key, payload string
		if err := rows.Scan(&id, &event, &key, &payload); err != nil {
			e.t.Fatal(err)
		}
		r := &kgo.Record{Topic: e.topic, Key: []byte(key), Value: []byte(payload), Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(event)}}}
		if err := e.kafka.ProduceSync(e.t.Context(), r).FirstErr(); err != nil {
			e.t.Fatal(err)
		}
		marked = append(marked, id)
	}
	if err := rows.Err(); err != nil {
		e.t.Fatal(err)
	}
	if mark && len(marked) > 0 {
		e.exec(`update order_outbox set status = 'PUBLISHED', published_at = now() where id in (` + strings.Join(marked, ", ") + `)`)
	}
	return len(marked)
}

func TestEvents(t *testing.T) {
	e := open(t, "events", "shop-events", "postgres")
	e.command("migrate", "up")
	e.command("cleanup", "run", "--dry-run")
	e.run()
	const n = 300
	for i := range n {
		e.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload) values ('cart', $1, 'ItemAdded', $2, $3)`,
			fmt.Sprint(i%30), fmt.Sprint("customer-", i%7), fmt.Sprintf(`{"n": %d}`, i))
	}
	messages, _ := e.consume(n)
	last := map[string]int{}
	for _, m := range messages {
		var i int
		if _, err := fmt.Sscanf(m.payload, `{"n": %d}`, &i); err != nil || m.key != fmt.Sprint("customer-", i%7) || i < last[m.key] {
			t.Errorf("%+v came behind %d (%v)", m, last[m.key], err)
		}
		last[m.key] = i
	}
	e.published("outbox_events", n)
	e.expire("outbox_events", "published_at")
}
