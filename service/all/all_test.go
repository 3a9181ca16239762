package all_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	natsclient "github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
	redisclient "github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/aws"
	"github.com/outrider-dev/outrider/service/cloud"
	"github.com/outrider-dev/outrider/service/metrics"
	"github.com/outrider-dev/outrider/service/nats"
	"github.com/outrider-dev/outrider/service/otlp"
	"github.com/outrider-dev/outrider/service/parquet"
	"github.com/outrider-dev/outrider/service/pubsub"
	"github.com/outrider-dev/outrider/service/rabbitmq"
	"github.com/outrider-dev/outrider/service/redis"
	"github.com/outrider-dev/outrider/service/s3"
	"github.com/outrider-dev/outrider/service/schemas"
	"github.com/outrider-dev/outrider/service/sns"
	"github.com/outrider-dev/outrider/service/sqlite"
	"github.com/outrider-dev/outrider/service/sqs"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// program is a service that needs one optional driver. Its database is PostgreSQL unless a test sets another.
type program struct {
	*testing.T
	config  service.Config
	name    string // is unique, for a queue or a stream
	service *service.Service
}

func (p *program) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *program) file(format string, args ...any) {
	p.config.YAML = []byte(patient.YAML(fmt.Sprintf(format, args...)))
}

// destination replaces the function that receives the events.
func (p *program) destination(format string, args ...any) {
	p.config.Destinations = nil
	p.file("destinations: [{name: orders, "+format+"}]", args...)
}

func (p *program) serve(h http.Handler) string {
	server := httptest.NewServer(h)
	p.Cleanup(server.Close)
	return server.URL
}

// wantRefusal checks that the error alone tells how to add the driver.
func (p *program) wantRefusal(driver string) {
	p.Helper()
	_, err := service.New(p.Context(), p.config)
	want := fmt.Sprintf(`import "github.com/outrider-dev/outrider/service/%s", and add to service.Config.Drivers: []service.Driver{%[1]s.Driver{}}`, driver)
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		p.Fatalf("without the driver: got %v, want %s", err, want)
	}
}

// run starts the service with one event in its outbox.
func (p *program) run() {
	var err error
	p.service, err = service.New(p.Context(), p.config)
	p.check(err)
	driver, dsn := "pgx", p.config.Database
	if file, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		driver, dsn = "sqlite", file
	}
	db, err := sql.Open(driver, dsn)
	p.check(err)
	defer db.Close()
	event := outrider.Event{AggregateType: "order", AggregateID: "1", Type: "Placed", Payload: []byte(`{"n":1}`)}
	p.check(p.service.Outbox().Add(p.Context(), outrider.WithoutTransaction(db), event))
	var running sync.WaitGroup
	p.Cleanup(running.Wait)
	running.Go(func() {
		if err := p.service.Run(p.Context()); err != nil {
			p.Error(err)
		}
	})
}

func newProgram(t *testing.T) *program {
	t.Helper()
	return &program{T: t, name: awstest.Name(""), config: service.Config{Database: testdb.Postgres(t), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Destinations: []service.Destination{{Name: "orders", Func: func(context.Context, sink.Message) error { return nil }}}}}
}

// Each case sets up a program, and returns the condition that shows the driver's effect at the other side.
func TestEachDriverWorksAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		driver service.Driver
		setUp  func(*program) (worked func() bool)
	}{
		"sqlite": {sqlite.Driver{}, withSQLite}, "rabbitmq": {rabbitmq.Driver{}, withRabbitMQ}, "nats": {nats.Driver{}, withNATS},
		"redis": {redis.Driver{}, withRedis}, "sqs": {sqs.Driver{}, withSQS}, "sns": {sns.Driver{}, withSNS}, "pubsub": {pubsub.Driver{}, withPubSub},
		"s3": {s3.Driver{}, withS3}, "parquet": {parquet.Driver{}, withParquet}, "schemas": {schemas.Driver{}, withSchemas},
		"metrics": {metrics.Driver{}, withMetrics}, "otlp": {otlp.Driver{}, withTracing}, "sqs of cloud": {cloud.Driver{}, withSQS},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProgram(t)
			worked := c.setUp(p)
			p.wantRefusal(strings.Fields(name)[0])
			p.config.Drivers = []service.Driver{c.driver}
			p.run()
			testkit.Until(t, "the driver has had its effect", worked)
		})
	}
}

func withSQLite(p *program) func() bool {
	var delivered atomic.Bool
	p.config.Database = "sqlite:" + filepath.Join(p.TempDir(), "shop.db")
	p.config.Destinations[0].Func = func(context.Context, sink.Message) error {
		delivered.Store(true)
		return nil
	}
	return delivered.Load
}

func withRabbitMQ(p *program) func() bool {
	conn, err := amqp.Dial(testdb.RabbitMQ(p))
	p.check(err)
	p.Cleanup(func() { p.check(conn.Close()) })
	channel, err := conn.Channel()
	p.check(err)
	_, err = channel.QueueDeclare(p.name, false, false, true, false, nil) // it is exclusive, so it ends with the connection
	p.check(err)
	p.check(channel.QueueBind(p.name, p.name, "amq.direct", false, nil))
	p.config.Destinations = []service.Destination{{Name: "orders", URL: strings.TrimSuffix(testdb.RabbitMQ(p), "/") + "/amq.direct/" + p.name}}
	return func() bool {
		_, found, err := channel.Get(p.name, true)
		return found && err == nil
	}
}

func withNATS(p *program) func() bool {
	conn, err := natsclient.Connect(testdb.NATS(p))
	p.check(err)
	p.Cleanup(conn.Close)
	streams, err := conn.JetStream()
	p.check(err)
	_, err = streams.AddStream(&natsclient.StreamConfig{Name: p.name})
	p.check(err)
	p.Cleanup(func() { p.check(streams.DeleteStream(p.name)) })
	p.destination("to: %s, nats: {urls: [%q]}", p.name, testdb.NATS(p))
	return func() bool {
		_, err := streams.GetMsg(p.name, 1)
		return err == nil
	}
}

func withRedis(p *program) func() bool {
	client := redisclient.NewClient(&redisclient.Options{Addr: testdb.Redis(p)})
	p.Cleanup(func() {
		p.check(errors.Join(client.Del(context.WithoutCancel(p.Context()), p.name).Err(), client.Close()))
	})
	p.destination("to: %s, redis: {addresses: [%q], replicas: 0}", p.name, testdb.Redis(p))
	return func() bool { return client.XLen(p.Context(), p.name).Val() > 0 }
}

const awsKeys = "access_key_id: " + awstest.AccessKey + ", secret_access_key: " + awstest.SecretKey

func withSQS(p *program) func() bool {
	emulator := awstest.NewEmulator(p.T, testdb.SQS(p))
	emulator.CreateQueue(p.name)
	p.destination("to: %s, sqs: {region: %s, endpoint: %q, aws: {%s}}", p.name, awstest.Region, testdb.SQS(p), awsKeys)
	return func() bool { return len(emulator.Receive(p.name, 1)) > 0 }
}

func withSNS(p *program) func() bool {
	emulator := awstest.NewEmulator(p.T, testdb.SNS(p))
	p.destination("to: %q, sns: {endpoint: %q, aws: {%s}}", emulator.CreateTopic(p.name, ""), testdb.SNS(p), awsKeys)
	return func() bool { return len(emulator.Receive(p.name, 1)) > 0 }
}

func withPubSub(p *program) func() bool {
	server := pubsubtest.New(p, pubsubtest.Config{})
	server.CreateTopic("orders")
	server.Subscribe("orders", "billing", true)
	p.destination("to: orders, pubsub: {project: %s, emulator: %q}", pubsubtest.Project, server.Address)
	return func() bool { return len(server.Messages()) > 0 }
}

func (p *program) archive(format string, args ...any) {
	p.file("sources: [{retention: {published: 1s, every: 1s, max_latency: unlimited, archive: {"+format+"}}}]", args...)
}

func withS3(p *program) func() bool {
	bucket := &faults.Bucket{Name: "archive"}
	p.archive("s3: {endpoint: %q, region: local, bucket: archive, %s}", p.serve(bucket), awsKeys)
	return func() bool {
		keys, _ := bucket.Contents()
		return slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix(key, ".jsonl.zst") })
	}
}

func withParquet(p *program) func() bool {
	dir := p.TempDir()
	p.archive("dir: %q, format: parquet", dir)
	return func() bool {
		files, err := filepath.Glob(filepath.Join(dir, "db", "parquet", "*.parquet"))
		return err == nil && len(files) > 0
	}
}

// The event violates its schema, so it is marked FAILED.
func withSchemas(p *program) func() bool {
	dir := p.TempDir()
	p.check(os.Mkdir(filepath.Join(dir, "Placed"), 0o700))
	p.check(os.WriteFile(filepath.Join(dir, "Placed", "1.json"), []byte(`{"required": ["total"]}`), 0o600))
	p.file("sources: [{schemas: {dir: %q, default_version: 1}}]\ndestinations: [{name: orders, validate: enforce}]", dir)
	db, err := sql.Open("pgx", p.config.Database)
	p.check(err)
	p.Cleanup(func() { db.Close() })
	return func() bool {
		return db.QueryRowContext(p.Context(), "select 1 from outbox_exceptions where state = 'FAILED'").Scan(new(int)) == nil
	}
}

func withMetrics(p *program) func() bool {
	p.file("listen: 127.0.0.1:0")
	return func() bool {
		health, err := p.service.HealthHandler()
		p.check(err)
		page := get(health, "/metrics").Body.String()
		return strings.Contains(page, `outcome="published",source="db"} 1`) && strings.Contains(page, "outrider_pending_events")
	}
}

func withTracing(p *program) func() bool {
	var exported atomic.Bool
	p.file("tracing: {endpoint: %q, sample_percent: 100}", p.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { exported.Store(true) })))
	return exported.Load
}

func get(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

// The role is requested from a mock of STS, whose refusal shows that the driver was used.
func TestAWSDriverAssumesARole(t *testing.T) {
	t.Parallel()
	p := &program{T: t}
	sts := p.serve(http.NotFoundHandler())
	p.file(`
sources:
  - name: shop
    postgres:
      dsn: postgres://app@%s/shop?sslmode=require
      aws: {%s, region: eu-west-1, assume_role: {arn: "arn:aws:iam::123456789012:role/relay", endpoint: %q}}
destinations: [{name: orders, log: {}}]`, strings.TrimPrefix(sts, "http://"), awsKeys, sts)
	p.wantRefusal("aws")
	p.config.Drivers = []service.Driver{aws.Driver{}}
	if _, err := service.New(t.Context(), p.config); !errors.Is(err, secret.ErrUnavailable) || !strings.Contains(err.Error(), "role/relay") {
		t.Errorf("got %v, want the failure of STS", err)
	}
}

// A replay would need these files, so the program must not learn of the missing driver during an incident.
func TestStoredParquetArchivesNeedTheirDriver(t *testing.T) {
	t.Parallel()
	for source, periods := range map[string]string{"db": "published: 7d", "db.tasks": "tasks: {done: 7d}"} {
		p, dir := newProgram(t), t.TempDir()
		p.file("sources: [{retention: {%s, archive: {dir: %q}}}]", periods, dir)
		earlier, err := archive.NewDir(dir, archive.Config{Source: source, Format: archive.Parquet, Parquet: parquetfile.Codec{}})
		p.check(err)
		_, err = earlier.Write(t.Context(), func(func(store.Retained) error) error { return nil })
		p.check(err)
		p.wantRefusal("parquet")
		p.config.Drivers = []service.Driver{parquet.Driver{}}
		p.run()
	}
}

func TestOneErrorNamesEveryMissingDriver(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "shop.db")
	_, err := service.New(t.Context(), service.Config{Database: "sqlite:" + file, Drivers: []service.Driver{redis.Driver{}}, YAML: []byte("listen: 127.0.0.1:0"),
		Destinations: []service.Destination{{Name: "orders", URL: "nats://127.0.0.1:1/orders"}}})
	if want := "Drivers: []service.Driver{metrics.Driver{}, nats.Driver{}, sqlite.Driver{}}"; !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the database was created before the refusal")
	}
}

func TestWithoutMetricsOnlyTheProbesAreServed(t *testing.T) {
	t.Parallel()
	p := newProgram(t)
	p.run()
	if _, err := p.service.HealthHandler(); !strings.Contains(fmt.Sprint(err), "metrics.Driver{}") {
		t.Errorf("HealthHandler = %v", err)
	}
	probes := p.service.ProbeHandler()
	testkit.Until(t, "the service is ready", func() bool { return get(probes, "/readyz").Code == http.StatusOK })
	if live, metrics := get(probes, "/healthz").Code, get(probes, "/metrics").Code; live != http.StatusOK || metrics != http.StatusNotFound {
		t.Errorf("/healthz has the status %d, and /metrics %d", live, metrics)
	}
}
