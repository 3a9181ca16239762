package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// redriveDB is an outbox with an embedded relay and no daemon. Commands use a role
// that has only the documented privileges.
type redriveDB struct {
	*retentionDB
	t         *testing.T
	on        []string // the flags that select the database
	added     int
	stopRelay func()

	mu        sync.Mutex
	rejecting bool
	sent      []string // the payload of each attempt since the last fail
}

func onRedriveDatabases(t *testing.T, test func(*testing.T, *redriveDB)) {
	t.Helper()
	servers := testkit.Variants(t, "postgres", "mysql", "mysql-stream") // SQLite checks no privileges
	onKinds(t, testkit.Form(servers, append(servers, "sqlite")), func(t *testing.T, kind string) {
		test(t, newRedriveDB(t, newRetentionDB(t, kind)))
	})
}

func newRedriveDB(t *testing.T, base *retentionDB) *redriveDB {
	t.Helper()
	r := &redriveDB{retentionDB: base, t: t, on: []string{"--db", base.relay}}
	r.migrate(t, "ops")
	r.grantBlock(t, "postgres-audit", "mysql-audit")
	r.grantBlock(t, "postgres-operations", "mysql-operations")
	r.startRelay()
	return r
}

func (r *redriveDB) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *redriveDB) startRelay() {
	log := slog.New(slog.DiscardHandler)
	c, err := alldrivers.Link(config.Adhoc(r.relay, ""))
	r.check(err)
	st, err := drivers.OpenStore(r.t.Context(), c.Sources[0], log)
	r.check(err)
	engine, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: log, Destinations: []relay.Destination{
		{Name: "orders", Sink: memsink.New(memsink.Config{Decide: r.receive})},
	}}))
	r.check(err)
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer st.Close()
		if err := engine.Run(ctx); err != nil {
			r.t.Error(err)
		}
	})
	r.stopRelay = func() { cancel(); running.Wait() }
	r.t.Cleanup(r.stopRelay)
}

func (r *redriveDB) receive(ctx context.Context, m sink.Message) sink.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = append(r.sent, string(m.Record.Payload))
	if r.rejecting {
		return refusing(ctx, m)
	}
	return sink.Result{Status: sink.Delivered}
}

func (r *redriveDB) reject(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejecting, r.sent = on, nil
}

func (r *redriveDB) attempts() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(slices.Values(r.sent))
}

func (r *redriveDB) failed() int {
	return r.count(r.t, r.stateTable("exceptions")+" where state = 'FAILED'")
}

// fail adds n FAILED events and repairs the destination. Event i has row ID i, key "ki" and payload i.
func (r *redriveDB) fail(n int) {
	want := r.failed() + n
	r.reject(true)
	rows := make([]string, n)
	for i := range rows {
		r.added++
		rows[i] = fmt.Sprintf("('order', 'k%d', 'OrderPlaced', '%[1]d')", r.added)
	}
	r.exec(r.t, "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values "+strings.Join(rows, ","))
	testkit.Until(r.t, "the events fail", func() bool { return r.failed() == want })
	r.reject(false)
}

// configure returns a file with an operations block, and selects it for later commands.
func (r *redriveDB) configure(operations, retention string) string {
	r.mapping = "operations: {" + operations + "}"
	r.on = []string{"-c", r.config(r.t, retention)}
	return r.on[1]
}

func (r *redriveDB) file(content string) string {
	path := r.t.TempDir() + "/input"
	r.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// run requires an exit code, and returns standard output followed by standard error.
func (r *redriveDB) run(code int, args ...string) string {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	var out, errs strings.Builder
	if got := runCommand(ctx, r.t, slices.Concat(args, r.on), strings.NewReader(""), &out, &errs); got != code {
		r.t.Fatalf("%v: exit %d, want %d:\n%s%s", args, got, code, &out, &errs)
	}
	return out.String() + errs.String()
}

func (r *redriveDB) expect(code int, want string, args ...string) {
	r.t.Helper()
	if got := r.run(code, args...); !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
		r.t.Fatalf("%v: want %q and no escape character in:\n%s", args, want, got)
	}
}

func resultOf[T any](r *redriveDB, args ...string) (result T) {
	r.t.Helper()
	r.check(json.NewDecoder(strings.NewReader(r.run(exitOK, append(args, "-o", "json")...))).Decode(&result))
	return result
}

func (r *redriveDB) token(args ...string) string {
	r.t.Helper()
	return resultOf[ops.Preview](r, append(args, "--dry-run")...).Token
}

// perform previews an operation and runs it to completion.
func (r *redriveDB) perform(args ...string) {
	r.t.Helper()
	r.run(exitOK, args[0], "--token", r.token(args...), "--reason", "test")
}

func (r *redriveDB) operation(id string) ops.Operation {
	r.t.Helper()
	return resultOf[ops.Operation](r, "ops", "show", id)
}

func (r *redriveDB) wantAttempts(want ...string) {
	r.t.Helper()
	if slices.Sort(want); !slices.Equal(r.attempts(), want) {
		r.t.Fatalf("sent %v, want %v", r.attempts(), want)
	}
}
