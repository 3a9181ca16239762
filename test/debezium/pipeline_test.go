//go:build linux

package debezium

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/debezium/connector"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const baseSettings = `
connector.class=io.debezium.connector.postgresql.PostgresConnector
database.hostname=127.0.0.1
database.user=postgres
database.dbname=NAME
database.sslmode=disable
plugin.name=pgoutput
slot.name=NAME
topic.prefix=shop
custom.metric.tags=test=NAME
table.include.list=public.outbox
topic.creation.default.partitions=5
topic.creation.default.retention.ms=-1
topic.creation.default.replication.factor=1
transforms=outbox
transforms.outbox.type=io.debezium.transforms.outbox.EventRouter
transforms.outbox.route.topic.replacement=NAME.${routedByValue}
`

// pipeline is a database, a connector's settings and a consumer of its topics.
// Either program can be the sender.
type pipeline struct {
	capturetest.DB
	t           testing.TB
	name, dsn   string
	settings    connector.Properties
	consumer    *kgo.Client
	checkSender func() // fails the test if waiting is pointless
	mysql       bool
}

// newPipeline adds properties to baseSettings. NAME stands for a unique name.
func newPipeline(t testing.TB, cluster *capturetest.Cluster, properties string) *pipeline {
	t.Helper()
	p := newConsumer(t, baseSettings+properties)
	capturetest.Open(t, "pgx", cluster.DSN("postgres")).Run("create database " + p.name)
	p.dsn = cluster.DSN(p.name)
	p.DB = capturetest.Open(t, "pgx", p.dsn)
	_, p.settings["database.port"], _ = strings.Cut(cluster.Address(), ":")
	return p
}

// newConsumer returns a pipeline that has no database yet.
func newConsumer(t testing.TB, properties string) *pipeline {
	t.Helper()
	p := &pipeline{t: t, name: "dbz_" + strings.ToLower(rand.Text()[:10]), checkSender: func() {}}
	file, err := connector.Parse([]byte(strings.ReplaceAll(properties, "NAME", p.name)))
	check(t, err)
	p.settings = file.Connectors[0]
	p.consumer, err = kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(t)), kgo.ConsumeRegex(), kgo.ConsumeTopics("^"+p.name),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(250*time.Millisecond))
	check(t, err)
	t.Cleanup(func() {
		defer p.consumer.Close()
		_, err := kadm.NewClient(p.consumer).DeleteTopics(context.Background(), p.consumer.GetConsumeTopics()...)
		check(t, err)
	})
	return p
}

func (p *pipeline) outrider(input string, args ...string) string {
	p.t.Helper()
	var out, messages strings.Builder
	if code := cli.Run(p.t.Context(), args, strings.NewReader(input), &out, &messages); code != 0 {
		p.t.Fatalf("outrider %s: exit %d\n%s%s", args, code, &out, &messages)
	}
	return out.String()
}

// refused requires a command to fail with a message.
func (p *pipeline) refused(message, input string, args ...string) {
	p.t.Helper()
	var messages strings.Builder
	if code := cli.Run(p.t.Context(), args, strings.NewReader(input), io.Discard, &messages); code == 0 || !strings.Contains(messages.String(), message) {
		p.t.Errorf("outrider %s: exit %d, want a failure with %q\n%s", args, code, message, &messages)
	}
}

// convert imports a connector, and returns the name of the configuration file.
func (p *pipeline) convert(settings string, flags ...string) string {
	p.t.Helper()
	args := append([]string{"import", "debezium", "-", "--db", p.dsn, "--worker", workerFile(p.t, "")}, flags...)
	return writeFile(p.t, "outrider.yaml", patient.YAML(p.outrider(settings, args...)+"listen: off\n"))
}

func (p *pipeline) run(file string) process {
	p.t.Helper()
	p.outrider("", "migrate", "up", "-c", file)
	relay := start(p.t, os.Args[0], "run", "-c", file)
	p.awaitStreaming()
	return relay
}

// startRelay runs Outrider with a slot of its own.
func (p *pipeline) startRelay() process {
	p.t.Helper()
	settings, err := json.Marshal(p.settings)
	check(p.t, err)
	return p.run(p.convert(string(settings), "--start", "snapshot"))
}

const slots = ` from pg_replication_slots left join pg_stat_replication on pid = active_pid where database = current_database()`

func (p *pipeline) awaitStreaming() {
	p.t.Helper()
	if p.mysql { // the test waits for the record of an existing row instead
		return
	}
	testkit.Until(p.t, "the sender to stream", func() bool {
		p.checkSender()
		return p.Text(`select bool_or(state in ('catchup', 'streaming'))`+slots) == "true"
	})
}

func (p *pipeline) awaitIdleSlot() {
	p.t.Helper()
	p.Await(`select not bool_or(active)` + slots)
}

// consume visits records until done returns true.
func (p *pipeline) consume(visit func(*kgo.Record), done func() bool) {
	p.t.Helper()
	for progress := time.Now(); !done(); {
		ctx, cancel := context.WithTimeout(p.t.Context(), 250*time.Millisecond)
		fetches := p.consumer.PollFetches(ctx)
		cancel()
		if fetches.EachRecord(visit); fetches.NumRecords() == 0 {
			p.checkSender()
			p.consumer.ForceMetadataRefresh() // finds new topics
		} else {
			progress = time.Now()
		}
		if time.Since(progress) > 2*time.Minute {
			p.t.Fatal("records are missing")
		}
	}
}

const runID = "__debezium.context.runId"

var uuidForm = regexp.MustCompile(`[0-9a-f-]{36}`)

func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

// describe prints everything about a record that is not random.
func (p *pipeline) describe(r *kgo.Record) string {
	show := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%#q", b)
	}
	text := "topic " + strings.Replace(r.Topic, p.name, "NAME", 1)
	if r.Key != nil {
		text += fmt.Sprint(" partition ", r.Partition)
	}
	if p.settings["transforms.outbox.table.field.event.timestamp"] != "" {
		text += fmt.Sprint(" timestamp ", r.Timestamp.UnixMilli())
	}
	text += "\nheaders"
	for _, h := range r.Headers {
		if h.Key == runID {
			h.Value = uuidForm.ReplaceAll(h.Value, []byte("UUID"))
		}
		text += " " + h.Key + "=" + show(h.Value)
	}
	return text + "\nkey " + show(r.Key) + "\nvalue " + show(r.Value)
}
