package ops_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

var (
	bulkRequester = ops.Actor{Name: "oncall"}
	bulkApprover  = ops.Actor{Name: "approver"}
	redriveAll    = ops.PreviewRequest{Verb: ops.VerbRedrive, All: true}
	replayAll     = ops.PreviewRequest{Verb: ops.VerbReplay, All: true}
)

// bulkFixture is a table with a running relay or worker. The payload of each event
// is its number, which counts up from 1 like its row ID.
type bulkFixture struct {
	*fixture
	table   string
	events  store.SQLStore
	service *ops.Service
	sink    *memsink.Sink

	mu       sync.Mutex
	rejects  func(payload string) bool
	received []bulkDelivery
}

type bulkDelivery struct {
	id, key, payload, to string
	headers              map[string]string
}

// newBulk prepares the table outbox_events, outbox_tasks or adopted.
func newBulk(f *fixture, table string, more ...relay.Destination) *bulkFixture {
	b := &bulkFixture{fixture: f, table: table}
	switch table {
	case "outbox_tasks":
		b.events = f.openTasks()
	case "adopted":
		b.events = b.adopt()
	default:
		b.events = f.store
	}
	b.service = b.newService(ops.ServiceConfig{})
	if table == "outbox_tasks" {
		b.startWorker()
	} else {
		b.startRelay(append(more, relay.Destination{Name: "main", Order: relay.Skip}))
	}
	return b
}

func newSQLiteBulk(t *testing.T, more ...relay.Destination) *bulkFixture {
	t.Helper()
	t.Parallel()
	return newBulk(open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db")), "outbox_events", more...)
}

func (b *bulkFixture) adopt() (s store.SQLStore) {
	b.migrate(migrate.Rows)
	id := map[outrider.Dialect]string{outrider.Postgres: "bigserial", outrider.MySQL: "bigint auto_increment", outrider.SQLite: "integer"}
	b.exec(`create table adopted (id ` + id[b.dialect] + ` primary key, aggregate_type text, aggregate_id varchar(50), event_type text,
		payload text, status varchar(20) not null default 'PENDING')`)
	table := rowstore.Table{Name: "adopted", AggregateID: "aggregate_id", Type: "event_type", Payload: "payload", Status: &rowstore.Status{Failed: "FAILED", Discarded: "PUBLISHED"}}
	var err error
	switch b.dialect {
	case outrider.Postgres:
		s, err = pgstore.OpenTable(b.Context(), pgstore.Config{DSN: b.dsn}, table)
	case outrider.MySQL:
		s, err = mystore.OpenTable(b.Context(), mystore.Config{DSN: b.dsn}, table)
	case outrider.SQLite:
		s, err = sqlitestore.OpenTable(b.Context(), sqlitestore.Config{Path: b.dsn}, table)
	}
	b.check(err)
	b.Cleanup(func() { s.Close() })
	return s
}

func (b *bulkFixture) startRelay(destinations []relay.Destination) (stop func()) {
	b.sink = memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if err := b.receive(m.Record, m.To); err != nil {
			return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: err}
		}
		return memsink.Deliver
	}})
	for i := range destinations {
		destinations[i].Sink = b.sink
	}
	const poll = 20 * time.Millisecond
	r, err := relay.New(patient.Relay(relay.Config{Store: b.events, Logger: slog.New(slog.DiscardHandler), DuePoll: poll, PollMax: poll,
		Destinations: destinations}))
	b.check(err)
	return b.background(func(ctx context.Context) { _ = r.Run(ctx) })
}

func (b *bulkFixture) startWorker() {
	opener, ok := b.events.(interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
	})
	if !ok {
		b.Fatalf("%T has no tasks", b.events)
	}
	tasks, err := opener.Tasks(b.Context(), "tasks", time.Minute)
	b.check(err)
	w, err := task.New(task.Config{Tasks: tasks, Logger: slog.New(slog.DiscardHandler), Poll: 20 * time.Millisecond,
		Do: func(_ context.Context, t *store.Task) error {
			if err := b.receive(t.Record, t.Target); err != nil {
				return task.Reject(err)
			}
			return nil
		}})
	b.check(err)
	b.background(w.Run)
}

func (b *bulkFixture) receive(r *outrider.Record, to string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rejects != nil && b.rejects(string(r.Payload)) {
		return errors.New("schema mismatch")
	}
	b.received = append(b.received, bulkDelivery{r.ID, r.Key, string(r.Payload), to, maps.Clone(r.Headers)})
	return nil
}

func (b *bulkFixture) reject(rule func(payload string) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rejects = rule
}

func anyPayload(string) bool { return true }

// drain requires n deliveries since the last call, and returns them.
func (b *bulkFixture) drain(n int) (got []bulkDelivery) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	got, b.received = b.received, nil
	equal(b.fixture, "deliveries", len(got), n)
	return got
}

// add inserts n events that cycle through a number of keys.
func (b *bulkFixture) add(n, keys int) {
	columns, rows := "aggregate_type, aggregate_id, event_type", make([]string, n)
	for i := range rows {
		b.added++
		rows[i] = fmt.Sprintf(`('order', 'k%d', 'Placed', '%d')`, i%keys, b.added)
		if b.table == "outbox_tasks" {
			columns, rows[i] = "task_type", fmt.Sprintf(`('Placed', '%d')`, b.added)
		}
	}
	for chunk := range slices.Chunk(rows, 1000) {
		b.exec(`insert into ` + b.table + ` (` + columns + `, payload) values ` + strings.Join(chunk, ", "))
	}
}

// addFailed adds events that fail, and then repairs the destination.
func (b *bulkFixture) addFailed(n, keys int) {
	b.Helper()
	before := b.inState(store.Failed)
	b.reject(anyPayload)
	b.add(n, keys)
	b.await(store.Failed, before+n)
	b.reject(nil)
}

func (b *bulkFixture) await(state store.State, n int) {
	b.Helper()
	testkit.Until(b, fmt.Sprintf("%d events are %s", n, state), func() bool { return b.inState(state) == n })
}

func (b *bulkFixture) inState(state store.State) (n int) {
	for p := (store.ScanParams{States: []store.State{state}, Limit: store.MaxRows}); ; {
		page, err := b.events.Scan(b.Context(), p)
		b.check(err)
		if n, p.After = n+len(page.Events), page.Next; p.After == "" {
			return n
		}
	}
}

func (b *bulkFixture) newService(c ops.ServiceConfig) *ops.Service {
	if c.Store == nil {
		c.Store = b.events
	}
	c.DB, c.Dialect, c.Table, c.Tasks = b.db, b.dialect, b.table, b.table == "outbox_tasks"
	c.Logger = slog.New(slog.NewTextHandler(b.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	s, err := ops.NewService(c)
	b.check(err)
	return s
}

func (b *bulkFixture) runner(s *ops.Service) *ops.Runner {
	r, err := ops.NewRunner(s, ops.RunnerConfig{Poll: 20 * time.Millisecond, LeaseTTL: time.Hour})
	b.check(err)
	return r
}

func (b *bulkFixture) preview(r ops.PreviewRequest) ops.Preview {
	b.Helper()
	p, err := b.service.Preview(b.Context(), bulkRequester, r)
	b.check(err)
	return p
}

func (b *bulkFixture) tryStart(r ops.StartRequest) (ops.Operation, error) {
	r.Reason, r.Rate = "incident", cmp.Or(r.Rate, 10_000)
	return b.service.StartOperation(b.Context(), bulkRequester, r)
}

func (b *bulkFixture) start(p ops.PreviewRequest, r ops.StartRequest) ops.OperationRequest {
	b.Helper()
	r.Token = b.preview(p).Token
	return ops.OperationRequest{ID: b.must(b.tryStart(r)).ID}
}

func (b *bulkFixture) must(op ops.Operation, err error) ops.Operation {
	b.Helper()
	b.check(err)
	return op
}

// runTo runs an operation and requires the state in which it stops.
func (b *bulkFixture) runTo(id string, state ops.OperationState, progress ops.OperationProgress) ops.Operation {
	b.Helper()
	op := b.must(b.runner(b.service).RunOperation(b.Context(), id))
	if op.State != state || op.Progress != progress {
		b.Fatalf("%s is %s (%s) with %+v, want %s with %+v", op.Verb, op.State, op.StopReason, op.Progress, state, progress)
	}
	return op
}

// perform requires an operation to succeed for n events.
func (b *bulkFixture) perform(p ops.PreviewRequest, n int64) ops.Operation {
	b.Helper()
	return b.runTo(b.start(p, ops.StartRequest{}).ID, ops.OperationDone, ops.OperationProgress{Succeeded: n})
}

func (b *bulkFixture) wantError(err, kind error, text string) {
	b.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		b.Fatalf("got error %v, want %q with %q", err, kind, text)
	}
}
