package daemon

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

// mockServices stand in for everything but the databases. A relay must start although they
// do not work.
type mockServices struct {
	http, https string // respond with status 503
	broker      string // host:port; closes each connection
}

func newMockServices(t *testing.T) mockServices {
	t.Helper()
	unavailable := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	plain, broker := httptest.NewServer(unavailable), httptest.NewUnstartedServer(nil)
	t.Cleanup(plain.Close)
	t.Cleanup(func() { broker.Listener.Close() })
	go func() {
		for {
			conn, err := broker.Listener.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	address := broker.Listener.Addr().String()
	return mockServices{http: plain.URL, https: "https://" + address, broker: address}
}

// generator writes random configuration files. Most values are valid, but nothing prevents
// combinations that are not. All addresses are those of the mocks and of the test's databases.
type generator struct {
	*rand.Rand
	mockServices
	databases     map[string]string // the block of each dialect
	dir           string
	ca, cert, key string
	table         string // has the columns of generatedTable
}

const generatedTable = `create table %s (id bigint primary key, kind varchar(50), k varchar(50), payload text, status varchar(20),
	created_at bigint, published_at bigint, claimed_at bigint, claimed_by varchar(100), attempts integer, error text, due timestamp null)`

func newGenerator(t *testing.T, databases map[string]string) *generator {
	t.Helper()
	authority := testtls.NewAuthority(t)
	g := &generator{mockServices: newMockServices(t), databases: databases, dir: t.TempDir(), ca: authority.File}
	g.cert, g.key = authority.Issue("relay")
	return g
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// maybe returns text with a probability in percent.
func (g *generator) maybe(percent int, text string) string {
	if g.IntN(100) < percent {
		return text
	}
	return ""
}

// usually returns valid, and sometimes a value that a driver refuses.
func (g *generator) usually(valid string, invalid ...string) string {
	if g.IntN(100) < 4 {
		return g.pick(invalid...)
	}
	return valid
}

func braces(entries ...string) string {
	return "{" + strings.Join(slices.DeleteFunc(entries, func(s string) bool { return s == "" }), ", ") + "}"
}

// block returns a key with the entries, and with some boundary values of the keys that
// the tags of T describe.
func block[T any](g *generator, key string, entries ...string) string {
	given := " " + strings.Join(entries, " ")
	for field := range reflect.TypeFor[T]().Fields() {
		special, _, _ := strings.Cut(field.Tag.Get("special"), ":")
		values := append(strings.Split(field.Tag.Get("enum"), "|"), field.Tag.Get("min"), field.Tag.Get("max"), special)
		if field.Type.Kind() == reflect.Bool {
			values = []string{"true", "false"}
		}
		values = slices.DeleteFunc(values, func(s string) bool { return s == "" })
		if name := field.Tag.Get("yaml"); name != "" && len(values) > 0 && !strings.Contains(given, " "+name+":") {
			entries = append(entries, g.maybe(10, name+": "+g.pick(values...)))
		}
	}
	if key == "" {
		return braces(entries...)
	}
	return key + ": " + braces(entries...)
}

func (g *generator) file() string {
	var sources, destinations, workers []string
	for i := range 1 + g.IntN(5)/4 {
		name, dialect := fmt.Sprint("s", i), g.pick("sqlite", "sqlite", "postgres", "postgres", "mysql")
		schemas := g.maybe(50, g.schemas())
		sources = append(sources, g.source(name, dialect, schemas))
		for j := range []int{0, 1, 1, 1, 1, 2}[g.IntN(6)] {
			destinations = append(destinations, g.destination(fmt.Sprint(name, "-", j), name, schemas != ""))
		}
		if g.IntN(5) < 2 {
			workers = append(workers, g.worker(name))
		}
	}
	lines := []string{
		"listen: " + g.pick("off", "127.0.0.1:0", "127.0.0.1:0"),
		block[config.Metrics](g, "metrics", g.maybe(50, "event_types: [A, A, other]")),
		block[config.Relay](g, "relay", g.maybe(20, "name: "+strings.Repeat("n", 1+g.IntN(400)))),
		g.maybe(40, g.admin()),
		g.maybe(30, block[config.Tracing](g, "tracing", g.pick("endpoint: "+g.http, "endpoint: "+g.https+", "+g.tls()), g.maybe(50, g.headers()))),
		"sources:\n- " + strings.Join(sources, "\n- "),
	}
	if len(destinations) > 0 {
		lines = append(lines, "destinations:\n- "+strings.Join(destinations, "\n- "))
	}
	if len(workers) > 0 {
		lines = append(lines, "workers:\n- "+strings.Join(workers, "\n- "))
	}
	return strings.Join(lines, "\n")
}

func (g *generator) tls() string {
	return block[config.TLS](g, "tls", "ca_file: "+g.usually(g.ca, g.key, g.dir), g.maybe(50, "cert_file: "+g.cert+", key_file: "+g.usually(g.key, g.ca)))
}

func (g *generator) headers() string {
	return "headers: [{name: " + g.usually("X-Tenant", "'a b'") + ", value: " + g.usually("tenant-1", `" padded"`) + "}]"
}

func (g *generator) admin() string {
	return block[config.Admin](g, "admin", "listen: 127.0.0.1:0", g.maybe(30, "prefix: "+g.pick("/outbox", "'a b/{x}'")),
		g.maybe(50, "tls: {cert_file: "+g.cert+", key_file: "+g.usually(g.key, g.ca, `""`)+"}"),
		g.maybe(50, "tokens: [{name: ci, hash: '"+access.HashToken("token")+"'}]"),
		g.maybe(40, "oidc: {issuer: "+g.http+", client_id: c, redirect_url: "+g.http+"/login/callback"+
			g.pick("", ", programs: {name_claim: azp}", ", programs: {name_claim: azp, marker_claim: idtyp, marker_value: app}")+"}"),
		g.maybe(40, "proxy: {user_header: X-User}, trusted_proxies: [127.0.0.1]"),
		"grants: [{"+g.usually("user: '*'", "user: '*@example.com'", "program: ci")+"}]", g.maybe(50, "mask: {fields: [card]}"))
}

func (g *generator) source(name, dialect, schemas string) string {
	database := map[string]func(*generator, string, ...string) string{
		"sqlite": block[config.SQLite], "postgres": block[config.Postgres], "mysql": block[config.MySQL],
	}[dialect](g, dialect, g.databases[dialect])
	mapping := []string{"name: " + g.table, "payload: payload", g.maybe(50, "type: kind"), g.maybe(50, "key: k"), g.maybe(70, "created_at: created_at"),
		g.maybe(10, "unordered: true"), "unit: ms", "zone: " + g.pick("UTC", "'+09:00'", "'-03:30'"), g.maybe(20, "header_columns: ["+g.usually("k", "'k='")+"]"),
		g.maybe(20, "available_at: due, timestamp_zone: {zone: "+g.usually("America/New_York", "Mars/Olympus")+", columns: [due]}")}
	var table string
	switch g.IntN(5) {
	case 0:
		table = "table: " + braces(mapping...) + ", capture: " + g.pick("trigger", "log") + g.maybe(50, ", capture_options: {start: now}")
	case 1:
		table = "table: " + braces(append(mapping, "status: {publishing: SENDING, failed: "+g.usually("FAILED", "PENDING")+"}",
			"claimed_at: claimed_at", "attempts: attempts", g.maybe(50, "claimed_by: claimed_by"), "error: "+g.usually("error", "payload"))...)
	case 2:
		table = "table: " + braces(append(mapping, g.maybe(50, "published_at: published_at"), g.maybe(30, "status: {}"), g.maybe(10, "claimed_by: claimed_by"),
			g.maybe(50, "delivered: "+g.pick("mark", "delete", "note")), g.maybe(10, "large_objects: read"), g.maybe(10, "ignore_status: [OLD]"))...)
	}
	return braces("name: "+name, database, table, schemas, g.maybe(25, block[config.Heartbeat](g, "heartbeat")), g.maybe(50, g.retention()),
		g.maybe(40, block[config.Operations](g, "operations", g.maybe(50, "approval: {above: 10, verbs: [discard]}"))))
}

func (g *generator) schemas() string {
	registry := block[config.SchemaRegistry](g, "registry", g.pick("url: "+g.http, "url: "+g.https+", "+g.tls()), g.maybe(30, g.headers()),
		g.pick("", "token: registry-token", "user: u, password: registry-password"))
	return block[config.Schemas](g, "schemas", g.maybe(70, "dir: "+g.usually(g.dir, g.dir+"/missing")), g.maybe(70, registry))
}

func (g *generator) retention() string {
	const keys = "access_key_id: archive-key, secret_access_key: archive-secret"
	s3 := "s3: " + braces("endpoint: "+g.http, "region: r, bucket: archive", g.pick(keys, "aws: {"+keys+", session_token: archive-token}"),
		g.pick("", "encryption: AES256", "encryption: 'aws:kms', kms_key_id: archive"))
	return block[config.Retention](g, "retention", g.maybe(80, "published: 14d"), g.maybe(20, "payloads: 1d"), g.maybe(30, "inbox: 30d"),
		g.maybe(40, block[config.TaskRetention](g, "tasks", "done: 7d")),
		g.maybe(60, "archive: "+braces(g.pick("dir: "+g.dir+"/archive", "table: true", s3), g.maybe(20, "format: parquet"))),
		g.maybe(30, `blackouts: [{from: "09:00", to: "10:00", zone: UTC}]`))
}

func (g *generator) sla() string { return "sla: {event_types: [{type: A, max_age: 1m}]}" }

func (g *generator) webhook() []string {
	return []string{"allow: [127.0.0.1/32]", g.maybe(40, g.headers()), g.maybe(30, g.tls()), g.maybe(30, "success: ["+g.usually("204", "404")+"]"),
		g.maybe(40, "secrets: ["+g.usually("whsec_"+strings.Repeat("c2VjcmV0", 5), "plaintext")+"]")}
}

func (g *generator) worker(source string) string {
	return block[config.Worker](g, "", "name: "+source+"-worker", "source: "+source, "url: "+g.http+"/tasks", "concurrency: "+g.pick("1", "4"),
		block[config.WorkerHTTP](g, "http", g.webhook()...), g.maybe(40, "types: [A, "+block[config.TaskType](g, "", "name: B",
			g.maybe(30, "group_rate: "+g.pick("1/d", "1000000")), g.maybe(30, "cost: {estimate: "+g.pick("0", "3600")+"}"))+"]"),
		g.maybe(50, "cost: {rate: "+g.pick("1/s", "1e15/s")+", estimate: "+g.pick("1e-9", "3600")+"}"),
		g.maybe(30, g.sla()), g.maybe(30, "rate: "+g.pick("1/d", "1000000")), g.maybe(40, block[config.TaskBackoff](g, "backoff")),
		g.maybe(30, "schedules: [{type: A, "+g.pick("every: 1s", "cron: '@daily', zone: Asia/Seoul")+"}]"))
}

func (g *generator) destination(name, source string, hasSchemas bool) string {
	var sink, wireFormat string
	target := func() string { return g.usually("'events.{type}'", "..", "$SYS.x", strings.Repeat("x", 300)) }
	switch g.IntN(11) {
	case 0:
		sink = "log: {" + g.maybe(50, "file: "+g.dir+g.usually("/events", "/missing/events")) + "}"
	case 1:
		sink, target = block[config.HTTP](g, "http", g.webhook()...), func() string { return g.http + "/events" }
	case 2:
		sink = block[config.NATS](g, "nats", "urls: ['nats://"+g.broker+"']", g.maybe(30, g.tls()), g.maybe(30, "inbox_prefix: "+g.usually("_R", "_R.")),
			g.pick("", "token: nats-token", g.usually("", "nkey_file: "+g.ca, "creds_file: "+g.dir)))
	case 3:
		sink = block[config.RabbitMQ](g, "rabbitmq", g.pick("urls: ['amqp://"+g.broker+"']", "urls: ['amqps://"+g.broker+"'], "+g.tls()))
	case 4:
		sink = block[config.Redis](g, "redis", "addresses: ['"+g.broker+"']", g.maybe(30, g.tls()))
	case 6, 7:
		keys := []string{"region: us-east-1", "account: '123456789012'", "endpoint: " + g.http, "aws: {access_key_id: aws-key, secret_access_key: aws-secret}",
			g.maybe(30, "attributes: ["+g.usually("tenant", "AWS.x")+"]")}
		sink = g.pick(block[config.SQS](g, "sqs", keys...), block[config.SNS](g, "sns", keys...))
		target = func() string { return g.usually("'events-{type}.fifo'", "..", strings.Repeat("x", 300)) }
	case 5:
		sink = block[config.PubSub](g, "pubsub", "project: shop", "emulator: '"+g.broker+"'", g.usually("", "region: us-east1", "credentials_file: "+g.ca))
	default:
		if sink = g.kafka(); hasSchemas {
			wireFormat = g.maybe(40, block[config.WireFormat](g, "wire_format"))
		}
	}
	validate := "validate: off"
	if hasSchemas {
		validate = "validate: " + g.pick("warn", "enforce", "enforce")
	}
	return block[config.Destination](g, "", "name: "+name, "source: "+source, sink, wireFormat, validate,
		g.pick("to: "+target(), "routes: [{match: 'type:A', to: "+target()+"}]"), g.maybe(25, "dead_letter: "+target()), g.maybe(30, g.sla()),
		block[config.Retry](g, "retry"), block[config.Breaker](g, "breaker"),
		g.maybe(30, "retries: [{match: 'type:A', "+block[config.Retry](g, "retry")+"}]"),
		g.maybe(30, "breakers: [{match: 'type:A', "+block[config.Breaker](g, "breaker")+"}]"))
}

func (g *generator) kafka() string {
	login := g.pick("", g.tls(), "sasl: {mechanism: PLAIN, user: u, password: kafka-password}",
		"sasl: {mechanism: OAUTHBEARER, oauth: {token_url: "+g.https+", client_id: c, client_secret: kafka-secret, "+g.tls()+"}}",
		g.tls()+", sasl: {mechanism: AWS_MSK_IAM, aws: {access_key_id: kafka-key, secret_access_key: kafka-secret"+
			g.maybe(50, ", "+block[config.AWSRole](g, "assume_role", "arn: 'arn:aws:iam::123456789012:role/relay'", "endpoint: "+g.http))+"}}")
	debezium := block[config.Debezium](g, "debezium", block[config.DebeziumColumn](g, "payload"), g.maybe(50, block[config.DebeziumExpansion](g, "expand")),
		g.maybe(50, "fields: ["+block[config.DebeziumField](g, "", "from: "+g.usually("type", "unknown"), block[config.DebeziumColumn](g, "column"))+"]"))
	return block[config.Kafka](g, "kafka", "brokers: ['"+g.broker+"']", "delivery_timeout: 100ms", login, g.maybe(30, debezium),
		g.maybe(30, "client_id: "+g.usually("relay", strings.Repeat("c", 300))), g.maybe(30, "event_source: "+g.usually("/shop", "'%'")),
		g.maybe(30, block[config.TopicCreation](g, "create_topics")),
		g.maybe(30, "per_topic: ["+block[config.KafkaTopics](g, "", "topics: "+g.usually("'a*'", "'['"))+"]"))
}
