package connector

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

const minimal = `
connector.class=io.debezium.connector.postgresql.PostgresConnector
database.hostname=db
database.user=app
database.dbname=shop
plugin.name=pgoutput
topic.prefix=shop
table.include.list=public\\.outbox
transforms=r
transforms.r.type=io.debezium.transforms.outbox.EventRouter
`

func parse(t *testing.T, text string) Properties {
	t.Helper()
	p, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestParse(t *testing.T) {
	for _, text := range []string{
		`{"name": "x", "config": {"a": "é${b}", "n": 1, "unset": null}, "tasks": []}`,
		` {"a": "é${b} ", "n": "1"}`,
		"# comment\na : \\u00e9\\\n  ${b}\nn 1 ",
		"a=\xe9${b}\nn=1",
	} {
		if got := parse(t, text); !maps.Equal(got, Properties{"a": "é${b}", "n": "1"}) {
			t.Errorf("%q: got %q", text, got)
		}
	}
	for _, text := range []string{`{"password": "s3cr3t"`, `["s3cr3t"]`, `{"config": "s3cr3t"}`, `{"a": ["s3cr3t"]}`, `password=s3cr3t\u12`} {
		if _, err := Parse([]byte(text)); err == nil || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestRefusesByName(t *testing.T) {
	for _, setting := range []string{
		"connector.class=io.debezium.connector.mysql.MySqlConnector",
		"value.converter=io.confluent.connect.avro.AvroConverter",
		"transforms.r.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms=", "plugin.name=", "slot.drop.on.stop=true", "slot.name=${env:SLOT}", "skipped.operations=u, c",
		"table.include.list=public.a,public.b", "table.include.list=public.outbox.*", "column.mask.with.3.chars=payload",
		"exactly.once.support=required", "producer.override.partitioner.class=Mine", "topic.creation.default.partitions=many",
		"transforms.r.table.expand.json.payloads=true", "transforms.r.table.op.invalid.behavior=fatal", "transforms.r.predicate=p",
		"transforms.r.route.topic.regex=(?!x).*", "transforms.r.route.topic.replacement=${other}", "transforms.r.route.topic.replacement=a$",
		"transforms.r.table.fields.additional.placement=type:footer",
	} {
		name, _, _ := strings.Cut(setting, "=")
		if _, err := Convert(t.Context(), parse(t, minimal+setting), Options{}); err == nil || !strings.Contains(err.Error(), name+": ") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

func TestConvert(t *testing.T) {
	worker := parse(t, `
bootstrap.servers=SASL_SSL://a:1, b:2
key.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
producer.security.protocol=SASL_SSL
producer.sasl.mechanism=PLAIN
producer.sasl.jaas.config=Module required username="u" password="s3cr3t";
producer.ssl.truststore.password=s3cr3t
`)
	for _, c := range []struct {
		settings string
		options  Options
		want     []string
	}{
		{"max.batch.size=9", Options{}, []string{`"postgres://app@db:5432/shop"`, `"outbox.event.{aggregate_type}"`, `slot: "debezium"`,
			"by_broker: true", "KAFKA_BROKER", "types were assumed", "key.converter is set by the worker", "Ignored:[max.batch.size]"}},
		{"database.password=s3cr3t", Options{Worker: worker}, []string{"{env: OUTRIDER_DB}", `["a:1", "b:2"]`, "key_converter: json\n", "tls: {}", "PLAIN"}},
		{"key.converter=JsonConverter", Options{Worker: worker, Brokers: "c:3"}, []string{"key_converter: json-with-schema", `["c:3"]`}},
		{"database.hostname=${env:HOST}", Options{}, []string{"{env: OUTRIDER_DB}"}},
		{"plugin.name=decoderbufs", Options{Start: "now", Table: "app.outbox_events"}, []string{"start: now", `schema: "outrider"`}},
		{`transforms.r.table.fields.additional.placement=a:header:"\n${HOME}`, Options{}, []string{`name: "\"\n$${HOME}"`}},
		{"transforms.r.predicate=p\npredicates.p.type=x.TopicNameMatches\npredicates.p.pattern=.*outbox", Options{}, []string{"start: slot"}},
	} {
		result, err := Convert(t.Context(), parse(t, minimal+c.settings), c.options)
		got := fmt.Sprintf("%+v", result)
		for _, want := range c.want {
			if !strings.Contains(got, want) || strings.Contains(got, "s3cr3t") {
				t.Errorf("%s: want %q and no password, got %v\n%s", c.settings, want, err, got)
			}
		}
	}
}

func TestWarnsAboutTheOrderOfExistingRows(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]bool{"snapshot": true, "slot": false} {
		r, err := Convert(t.Context(), parse(t, minimal), Options{Start: start})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(strings.Join(r.Warnings, " "), "set table.order") != want {
			t.Errorf("start %s: warnings = %q", start, r.Warnings)
		}
	}
}
