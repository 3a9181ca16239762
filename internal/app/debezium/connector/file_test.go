package connector

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestForms(t *testing.T) {
	t.Parallel()
	const members = `"connector.class": "C", "a": "é${b}", "n": 1`
	for _, text := range []string{
		`{"name": "x", "config": {` + members + `, "unset": null}, "tasks": []}`,
		`{"x": {"status": {"name": "x"}, "info": {"name": "x", "config": {` + members + `}}}}`,
		"// comment\n[{/* \" */ " + members + ", # http://example.com\n},]",
		`{"connector.class": "C", "a": "é$${b} ", "n": "1"}`,
		"# comment\nconnector.class C\na : \\u00e9\\\n  ${b}\nn 1 ",
		"connector.class=C\na=\xe9${b}\nn=1",
		"#!/bin/sh\ncurl -d '{\"connector.class\": \"C\", \"a\": \"é'\"${b}\"'\", \"n\": 1}' \"$URL\"",
		"curl -d @- <<EOF\n{\"config\": {\"connector.class\": \"C\", \"a\": \"é\\${b}\", \"n\": 1}}\nEOF",
		`curl -d "{\"connector.class\": \"C\", \"a\": \"é\${b}\", \"n\": 1}"`,
		"CREATE SOURCE CONNECTOR x WITH (\n'connector.class' = 'C',\n-- 'a' = 'old',\n'a' = 'é${b}', 'n' = '1');",
		"config = {\n  \"connector.class\" = \"C\"\n  \"a\" = \"é$${b}\"\n  \"n\" = 1\n}",
		"---\n# empty\n---\nkind: Service\n---\nkind: KafkaConnector\nspec:\n  class: C\n  config:\n    a: é${b}\n    n: 1\n",
		"kind: List\nitems:\n  - kind: KafkaConnector\n    spec: {class: C, config: {a: \"é${b}\", n: 1}}",
		`{"kind": "KafkaConnector", "spec": {"class": "C", "config": {"a": "é${b}", "n": 1}}}`,
		"{{- if .Values.on }}\nkind: KafkaConnector\nspec:\n  class: C\n  config:\n    a: é{{ \"${b}\" }}\n    n: 1\n{{- end }}",
		"kind: KafkaConnector\n1: !custom x\nx: &x {a: old, n: 1}\nspec:\n  class: old\n  class: C\n  config:\n    <<: *x\n    a: !!str é${b}\n",
		"kind: ConfigMap\ndata:\n  x.json: |\n    {" + members + "}\n",
	} {
		file := parse(t, text)
		if len(file.Connectors) != 1 {
			t.Errorf("%s: got %q", text, file.Connectors)
			continue
		}
		got := newSettings(&report{}, file.Connectors[0], nil).values
		if delete(got, "name"); !maps.Equal(got, Properties{"connector.class": "C", "a": "é${b}", "n": "1"}) {
			t.Errorf("%s: got %q", text, got)
		}
	}
}

func TestInvalidFilesAreNotQuoted(t *testing.T) {
	t.Parallel()
	aliases := "kind: KafkaConnectorList\na0: &a0 [s3cr3t]\n"
	for i := range 25 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for text, want := range map[string]string{
		`{"password": "s3cr3t"`:                               "invalid JSON",
		"{\n/*\n*/\"a\": \"s3cr3t\" \"b\": 1}":                "line 3",
		`["s3cr3t"]`:                                          "connector.class is missing",
		`password=s3cr3t\u12`:                                 "unicode",
		"a: 1\n---\nkind: KafkaConnector\npassword: \"s3cr3t": "line 4",
		aliases: "more than",
	} {
		file, err := Parse([]byte(text))
		if err == nil {
			_, err = Convert(t.Context(), file, Options{})
		}
		if err == nil || strings.Contains(err.Error(), "s3cr3t") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

const strimzi = `
kind: KafkaConnect
spec:
  bootstrapServers: broker:9093
  tls: {}
  authentication: {type: scram-sha-512}
  config: {key.converter: org.apache.kafka.connect.storage.StringConverter, value.converter.schemas.enable: false}
  build: {plugins: [{artifacts: [{url: "file:debezium-connector-postgres-2.7.3.Final-plugin.tar.gz"}]}]}
---
kind: KafkaConnector
metadata: {name: search}
spec: {class: com.example.Sink}
---
kind: KafkaConnector
metadata: {name: orders}
spec:
  class: io.debezium.connector.postgresql.PostgresConnector
  config:
    database.hostname: ${env:HOST}
    database.port: 5432
    database.password: ${secrets:shop/db:password}
    plugin.name: pgoutput
    slot.name: ${file:/etc/db.properties:slot}
    publication.name: {{ .Values.publication | default "events" | quote }}
    topic.prefix: shop
    table.include.list: {{ .Values.db.schema }}.outbox
    transforms: r
    transforms.r.type: io.debezium.transforms.outbox.EventRouter
    transforms.r.table.expand.json.payload: true
    transforms.r.route.topic.replacement: ${env:STAGE}.${routedByValue}
`

func TestStrimzi(t *testing.T) {
	t.Parallel()
	expect(t, parse(t, strimzi), Options{}, `["broker:9093"]`, "SCRAM-SHA-512", "tls: {}", "key_converter: string", "value_converter: json\n", "expand:",
		`slot: "${SLOT}"`, `publication: "events"`, `name: "${DB_SCHEMA}.outbox"`, `to: "${STAGE}.{aggregate_type}"`, "Debezium 2.7 was assumed", "!logical_name")
	two := strimzi + strings.NewReplacer("{name: orders}", "{name: billing}", ".outbox\n", ".invoices\n").Replace(strimzi[strings.LastIndex(strimzi, "---"):])
	expect(t, parse(t, two), Options{}, `only "orders" was imported`, `["billing"]`)
	expect(t, parse(t, two), Options{Name: "billing"}, ".invoices", "!several")
	if _, err := Convert(t.Context(), parse(t, two), Options{Name: "other"}); err == nil || !strings.Contains(err.Error(), `"search" "orders" "billing"`) {
		t.Errorf("got %v", err)
	}
}

var server = strings.NewReplacer("\ntransforms", "\ndebezium.transforms", "\n", "\ndebezium.source.").Replace(strings.TrimSuffix(minimal, "\n")) + `
quarkus.http.port=8080
debezium.source.offset.storage.file.filename=offsets
debezium.transforms.r.route.topic.replacement=events.$${routedByValue}
debezium.transforms.r.table.fields.additional.placement=kind:header:eventType
debezium.sink.type=`

func TestServer(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string][]string{
		"kafka\ndebezium.sink.kafka.producer.bootstrap.servers=a:1\ndebezium.format.schemas.enable=false\ndebezium.format.key=simplestring": {
			`["a:1"]`, `"events.{aggregate_type}"`, "key_converter: string", "value_converter: json\n", "header_converter: json\n", "!DIFFERS", "!does not define"},
		"kafka\ndebezium.source.slot.name=a\n%prod.debezium.source.slot.name=${SLOT:b}\ndebezium.source.tpoic=x": {
			`slot: "b"`, "header_converter: json-with-schema", `does not define ["debezium.source.tpoic"]`},
		"nats-jetstream\ndebezium.sink.nats-jetstream.url=nats://u:s3cr3t@n:4222": {"${NATS_URL}", `"eventType=kind"`, `wraps it in {"schema", "payload"}`},
		"redis\ndebezium.sink.redis.address=r:6379\ndebezium.sink.redis.password=s3cr3t\ndebezium.sink.redis.db.index=2\ndebezium.format.value=simplestring": {
			`["r:6379"]`, "database: 2", "a stream entry", "!the message's body"},
		"rabbitmq\ndebezium.sink.rabbitmq.connection.host=q\ndebezium.sink.rabbitmq.exchange=shop\ndebezium.sink.rabbitmq.routingKey.source=topic": {
			"amqp://q:5672/%2F", `"shop/events.{aggregate_type}"`},
		"pubsub\ndebezium.sink.pubsub.project.id=shop-project\ndebezium.sink.pubsub.ordering.key=one": {`project: "shop-project"`, "default_credentials: true", `region: "${PUBSUB_REGION}"`, "can overtake"},
		"kafka\ndebezium.sink.kafka.producer.max.request.size=10485760":                               {"max_message_bytes: 10MiB"},
		"pubsub\ndebezium.sink.pubsub.address=${EMULATOR}":                                            {"${PUBSUB_PROJECT}", `emulator: "${PUBSUB_EMULATOR}"`},
		"sqs\ndebezium.sink.sqs.region=eu-west-1\ndebezium.sink.sqs.queue.url=https://sqs.eu-west-1.amazonaws.com/123456789012/a.fifo\ndebezium.sink.sqs.credentials.profile=p": {
			`to: "https://sqs.eu-west-1.amazonaws.com/123456789012/a.fifo"`, `{profile: "p"}`, "can overtake", "wraps it in"},
		"sqs\ndebezium.sink.sqs.region=${R}\ndebezium.sink.sqs.queue.url=${Q}\ndebezium.sink.sqs.endpoint=http://u:s3cr3t@localhost:1": {
			`to: "${SQS_QUEUE_URL}"`, "${SINK_REGION}", "${SINK_ENDPOINT}", "from_environment: true", "can overtake"},
		"sqs\ndebezium.sink.sqs.region=us-east-1\ndebezium.sink.sqs.queue.url=http://localhost:1/000000000000/a\ndebezium.sink.sqs.endpoint=http://localhost:1": {
			`endpoint: "http://localhost:1"`, "!can overtake"},
		"sns\ndebezium.sink.sns.topic.arn=arn:aws:sns:eu-west-1:123456789012:a": {`to: "arn:aws:sns:eu-west-1:123456789012:a"`, "!the message's body", "!message group"},
		"sns\ndebezium.sink.sns.region=eu-west-1\ndebezium.sink.sns.topic.arn.prefix=${P}\ndebezium.transforms.r.route.topic.replacement=$${routedByValue}.fifo": {
			`to: "${SNS_TOPIC_PREFIX}{aggregate_type}.fifo"`, "not read from a header"},
		"nats-jetstream\ndebezium.transforms.r.table.fields.additional.placement=id:header:Nats-Msg-Id,type:header,id:header,kind:header": {
			`"header.Nats-Msg-Id"`, `"header.type"`, `!"header.id"`, `!"header.kind"`},
		"http\ndebezium.sink.http.url=https://example.com/hook": {`to: "https://example.com/hook"`},
	} {
		expect(t, parse(t, server+settings), Options{}, want...)
	}
	for settings, want := range map[string]string{"pulsar": "debezium.sink.type: ", "kafka\ndebezium.format.value=avro": "debezium.format.value: "} {
		if _, err := Convert(t.Context(), parse(t, server+settings), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", settings, err)
		}
	}
}

func FuzzImport(f *testing.F) {
	for _, seed := range []string{minimal, strimzi, server + "redis", `curl -d '{"connector.class": "MySqlConnector", "transforms": "r", "transforms.r.type": "` + eventRouter + `"}'`} {
		f.Add(seed)
	}
	for _, costly := range costlyFiles() {
		f.Add(costly.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		testkit.LimitCost(t)
		file, err := Parse([]byte(text))
		if err != nil {
			return
		}
		if result, err := Convert(t.Context(), file, Options{}); err == nil && !strings.Contains(result.YAML, "\ndestinations:\n") {
			t.Errorf("incomplete configuration:\n%s", result.YAML)
		}
	})
}
