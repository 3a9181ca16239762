package combined

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// adoptedTasks is a kind of source that only TestEmbedded has.
const adoptedTasks = "adopted-tasks"

// embedded is a Go program that runs package service, with a function as its destination or worker.
type embedded struct {
	*deployment
	kind, schema   string
	console, token string
	outbox         *outrider.Outbox
	repaired       atomic.Bool
}

func TestEmbedded(t *testing.T) {
	t.Parallel()
	for _, v := range []struct{ kind, dialect, schema string }{
		{native, "postgres", "Outbox"}, {native, "mysql", ""}, {native, "sqlite", ""}, {adopted, "postgres", ""},
		{tasks, "postgres", "Outbox"}, {tasks, "sqlite", ""}, {adoptedTasks, "mysql", ""}, {adoptedTasks, "postgres", "Outbox"},
	} {
		t.Run(v.kind+"/"+v.dialect, func(t *testing.T) {
			t.Parallel()
			if short := map[string]string{native: "sqlite", adopted: "postgres", tasks: "postgres", adoptedTasks: "mysql"}[v.kind]; v.dialect != short {
				testkit.FullOnly(t, "TestEmbedded/"+v.kind+"/"+short)
			}
			d := &deployment{t: t, dir: t.TempDir(), client: &http.Client{}}
			d.db = newDatabase(t, variant{Kind: v.kind, Dialect: v.dialect}, d.path("shop.db"))
			e := &embedded{deployment: d, kind: v.kind, schema: v.schema, token: access.NewToken()}
			e.start()
			e.add("first")
			e.awaitEffects(1)

			awaitPause(t, func() string { return e.operate("pause", "orders", "--reason", "maintenance") })
			e.add("second")
			e.add("rejected")
			e.awaitListed("pending", 2)
			e.awaitEffects(1)
			e.operate("resume", "orders")
			e.awaitListed("failed", 1)
			e.awaitEffects(2)
			e.checkConsole()

			e.repaired.Store(true)
			preview := decode[struct{ Token string }](t, e.operate("redrive", "--all", "--dry-run", "-o", "json"))
			e.operate("redrive", "--token", preview.Token, "--reason", "repaired")
			e.awaitEffects(3)
			e.awaitCount(e.table(), 0) // retention
			e.awaitEffects(3)
		})
	}
}

func (e *embedded) runsTasks() bool { return e.kind == tasks || e.kind == adoptedTasks }

func (e *embedded) table() string {
	name := map[string]string{native: "outbox_events", tasks: "outbox_tasks"}[e.kind]
	switch {
	case name == "":
		return "shop_outbox"
	case e.schema != "":
		return `"` + e.schema + `".` + name
	}
	return name
}

func (e *embedded) start() {
	e.db.exec(superuser, "create table effects (ref varchar(50))")
	c := service.Config{AdminToken: e.token, YAML: e.configuration()}
	if e.runsTasks() {
		c.Worker = service.Worker{Name: "orders"}
		c.Tasks = map[string]task.Type{placed: {Do: func(ctx context.Context, t *store.Task) error { return e.handle(ctx, t.AggregateID) }}}
	} else {
		c.Destinations = []service.Destination{{Name: "orders", Func: func(ctx context.Context, m sink.Message) error { return e.handle(ctx, m.AggregateID) }}}
	}
	if e.table() == "shop_outbox" {
		e.db.exec(superuser, "create table shop_outbox (%s, %s, %s)", dialectColumns[e.db.Dialect], eventColumns, stateColumns)
	}
	svc := runService(e.deployment, c)
	server := httptest.NewServer(http.StripPrefix("/outbox", svc.Handler()))
	e.t.Cleanup(server.Close)
	e.console, e.outbox = server.URL+"/outbox", svc.Outbox()
}

// configuration has the source, because only a file can set the interval of cleanup.
func (e *embedded) configuration() []byte {
	database := fmt.Sprintf("%s: {dsn: %q}", e.db.Dialect, e.db.dsn(superuser))
	if e.schema != "" {
		database = fmt.Sprintf("postgres: {dsn: %q, schema: %s}", e.db.dsn(superuser), e.schema)
	} else if e.db.Dialect == "sqlite" {
		database = fmt.Sprintf("sqlite: {path: %q}", e.path("shop.db"))
	}
	if e.table() == "shop_outbox" {
		database += `, table: {name: shop_outbox, aggregate_type: aggregate_type, aggregate_id: aggregate_id, type: event_type, payload: payload, created_at: created_at,` +
			` published_at: published_at, claimed_at: claimed_at, zone: UTC, attempts: attempts, error: last_error, status: {publishing: SENDING, failed: FAILED}}`
	}
	period := "published: 1s"
	if e.runsTasks() {
		period = "tasks: {done: 1s}"
	}
	return fmt.Appendf(nil, "metrics: {sample_every: 1s}\nsources: [{name: shop, %s, retention: {%s, every: 1s, max_latency: unlimited}}]", database, period)
}

// runService runs a service until the test ends. Its log must not show a missing privilege.
func runService(d *deployment, c service.Config) *service.Service {
	log, err := os.Create(d.path("relay.log"))
	check(d.t, err)
	c.Logger = slog.New(slog.NewTextHandler(log, nil))
	if c.File == "" {
		c.YAML = []byte(patient.YAML(string(c.YAML)))
	}
	c.Drivers = []service.Driver{all.Driver{}}
	svc, err := service.New(d.t.Context(), c)
	check(d.t, err)
	stopped := make(chan error)
	go func() { stopped <- svc.Run(d.t.Context()) }()
	d.t.Cleanup(func() {
		if err := errors.Join(<-stopped, log.Close()); err != nil || d.t.Failed() || mentionsDenial(d.relayLog()) {
			d.t.Errorf("Run returned %v, and logged:\n%s", err, d.relayLog())
		}
	})
	return svc
}

// handle records an effect through the application's own connection.
func (e *embedded) handle(ctx context.Context, ref string) error {
	if ref == "rejected" && !e.repaired.Load() {
		return task.Reject(errors.New("not repaired"))
	}
	tx, err := e.db.connect(superuser).BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err = tx.ExecContext(ctx, "insert into effects values ('"+ref+"')"); err == nil && e.runsTasks() {
		err = task.Complete(ctx, tx)
	}
	if err != nil {
		return task.Reject(err)
	}
	return tx.Commit()
}

func (e *embedded) add(ref string) {
	switch db := e.db.connect(superuser); e.kind {
	case native:
		check(e.t, e.outbox.Add(e.t.Context(), outrider.WithoutTransaction(db), outrider.Event{AggregateType: "order", AggregateID: ref, Type: placed}))
	case tasks:
		_, err := e.outbox.AddTasks(e.t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: placed, Unique: ref})
		check(e.t, err)
	default:
		e.db.exec(superuser, "insert into shop_outbox (aggregate_type, aggregate_id, event_type, payload) values ('order', '%s', '%s', '{}')", ref, placed)
	}
}

// operate runs a command against the mounted handler.
func (e *embedded) operate(args ...string) string {
	e.t.Helper()
	cmd := e.command(append(args, "--server", e.console)...)
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = append(cmd.Env, "OUTRIDER_TOKEN="+e.token), &stderr
	output, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("outrider %v: %v\n%s%s", args, err, output, &stderr)
	}
	return string(output)
}

func (e *embedded) awaitEffects(want int) { e.t.Helper(); e.awaitCount("effects", want) }

func (e *embedded) awaitCount(table string, want int) {
	e.t.Helper()
	testkit.Eventually(e.t, func() error {
		var got int
		if check(e.t, e.db.connect(superuser).QueryRow("select count(*) from "+table).Scan(&got)); got != want {
			return fmt.Errorf("%s has %d rows, want %d", table, got, want)
		}
		return nil
	})
}

func (e *embedded) awaitListed(state string, want int) {
	e.t.Helper()
	testkit.Eventually(e.t, func() error {
		page, err := e.fetch(e.console+"/api/v1/events?where=state:"+state, e.token)
		check(e.t, err)
		if got := len(decode[struct{ Events []struct{} }](e.t, page).Events); got != want {
			return fmt.Errorf("%d are %s, want %d: %s", got, state, want, page)
		}
		return nil
	})
}

func (e *embedded) checkConsole() {
	for _, path := range []string{"/", "/failures", "/destinations", "/relays", "/doctor", "/audit"} {
		page, err := e.fetch(e.console+path, e.token)
		if check(e.t, err); !strings.Contains(page, `href="/outbox/`) {
			e.t.Errorf("%s has no link with the prefix", path)
		}
	}
	samples := "outbox_samples"
	if e.schema != "" {
		samples = `"` + e.schema + `".` + samples
	}
	e.awaitCount("(select 1 from "+samples+" limit 1) charted", 1)
}

// The file of outrider run works unchanged, and current tables need no privileges for migrations.
func TestEmbeddedFileWithTheRelayRole(t *testing.T) {
	t.Parallel()
	s := &scenario{deployment: newDeployment(t, variant{Kind: triggerCapture, Dialect: "postgres", Archive: "table"}), want: states{}}
	runService(s.deployment, service.Config{File: s.path(string(grants.Relay) + ".yaml")})
	s.db.enqueue(newEvent("plain-1"))
	testkit.Eventually(t, func() error {
		if s.ledgerOf("orders").count("plain-1", accepted) == 0 {
			return errors.New("the webhook has not received the event")
		}
		return nil
	})
}

func TestEmbeddedTableAndRetentionInGo(t *testing.T) {
	t.Parallel()
	d := &deployment{t: t, dir: t.TempDir()}
	d.db = newDatabase(t, variant{Kind: adopted, Dialect: "postgres"}, "")
	d.db.exec(superuser, "create table effects (ref varchar(50))")
	d.db.exec(superuser, "create table shop_outbox (%s, %s)", dialectColumns["postgres"], eventColumns)
	d.db.exec(superuser, "insert into shop_outbox (aggregate_id, created_at, published_at) values ('old', now() - interval '2 days', now() - interval '2 days'), ('new', now(), null)")
	e := &embedded{deployment: d, kind: adopted}
	runService(d, service.Config{
		Database: d.db.dsn(superuser), Schema: "outbox", Retention: 24 * time.Hour,
		Table:        &rowstore.Table{Name: "shop_outbox", AggregateType: "=order", AggregateID: "aggregate_id", Type: "=Placed", Payload: "payload", CreatedAt: "created_at", PublishedAt: "published_at"},
		Destinations: []service.Destination{{Name: "orders", Func: func(ctx context.Context, m sink.Message) error { return e.handle(ctx, m.AggregateID) }}},
	})
	e.awaitEffects(1)
	e.awaitCount("shop_outbox", 1)
}
