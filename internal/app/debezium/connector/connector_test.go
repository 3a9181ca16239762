package connector

import (
	"fmt"
	"slices"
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

func parse(t *testing.T, text string) *File {
	t.Helper()
	file, err := Parse([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return file
}

// expect requires strings in the result of an import. One that starts with ! must be absent.
func expect(t *testing.T, file *File, o Options, wanted ...string) {
	t.Helper()
	result, err := Convert(t.Context(), file, o)
	if err != nil {
		t.Errorf("want %q, got %v", wanted, err)
		return
	}
	got := fmt.Sprintf("%+v", result)
	for _, want := range append(wanted, "!s3cr3t") {
		if text, absent := strings.CutPrefix(want, "!"); strings.Contains(got, text) == absent {
			t.Errorf("want %q, got\n%s", want, got)
		}
	}
}

const (
	second    = "\ntransforms=r,x\ntransforms.x.type=org.apache.kafka.connect.transforms."
	predicate = "\npredicates.p.type=org.apache.kafka.connect.transforms.predicates.TopicNameMatches\npredicates.p.pattern="
	version1  = "topic.prefix=\ndatabase.server.name=shop\n"
	mysql     = "connector.class=io.debezium.connector.mysql.MySqlConnector\ntable.include.list=shop.outbox\n"
)

func TestRefusesByName(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"connector.class=io.debezium.connector.sqlserver.SqlServerConnector",
		"value.converter=io.confluent.connect.avro.AvroConverter", "key.converter=${env:CONVERTER}",
		"transforms=", "skipped.operations=u, c",
		"column.mask.with.3.chars=public.outbox.payload", "column.exclude.list=.*id", "column.include.list=public.outbox.id",
		"exactly.once.support=required", "producer.override.partitioner.class=Mine", "topic.creation.default.partitions=many",
		"transforms.r.route.topic.regex=(?!x).*", "transforms.r.route.topic.replacement=${other}", "transforms.r.route.topic.replacement=a$",
		"transforms.r.table.fields.additional.placement=type:footer",
		"transforms.x.type=com.example.Encrypt\ntransforms=r,x",
		"transforms.x.type=io.debezium.transforms.ExtractNewRecordState\ntransforms=x,r",
		"transforms.x.type=" + second + "Filter\ntransforms.x.predicate=p" + predicate + "outbox.event.Secret",
		"transforms.x.type=" + second + "Filter\ntransforms=x,r\ntable.include.list=public.*\ntransforms.x.predicate=p" + predicate + "shop.public.audit",
		"transforms.x.type=" + second + "Filter\ntransforms=x,r\ntransforms.x.predicate=p" + predicate + "${P}.public.outbox",
		"transforms.x.fields=inner" + second + "HeaderFrom$Value\ntransforms.x.headers=h",
	} {
		name, _, _ := strings.Cut(setting, "=")
		if _, err := Convert(t.Context(), parse(t, minimal+setting), Options{}); err == nil || !strings.Contains(err.Error(), name+": ") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
	for _, setting := range []string{"plugin.name=wal2json", "slot.drop.on.stop=true", mysql} {
		if _, err := Convert(t.Context(), parse(t, minimal+setting), Options{Start: "slot"}); err == nil || !strings.Contains(err.Error(), "slot") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

func TestReportsDifferencesByName(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		mysql, "heartbeat.interval.ms=10", "heartbeat.action.query=select 1", "errors.tolerance=all", "provide.transaction.metadata=true",
		"snapshot.mode=always", "converters=b\nb.type=Mine", "topic.creation.groups=a\ntopic.creation.a.include=x", "topic.creation.default.partitions=$COUNT",
		"table.include.list=", "table.include.list=public.*", "table.include.list=public.orders,public.outbox", "table.include.list=outbox",
		"schema.include.list=other", "column.propagate.source.type=.*", "producer.override.interceptor.classes=Tracing",
		"transforms.r.table.op.invalid.behavior=fatal", "transforms.r.predicate=p" + predicate + "public.outbox",
		"transforms.x.type=io.debezium.transforms.tracing.ActivateTracingSpan\ntransforms=x,r",
	} {
		name, _, _ := strings.Cut(setting, "=")
		expect(t, parse(t, minimal+setting), Options{}, "DIFFERS FROM DEBEZIUM: "+name+": ", "\n# - "+name+": ")
	}
}

func TestIgnoresWhatCannotChangeARecord(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"max.batch.size=9", "heartbeat.interval.ms=0", "errors.tolerance=none", "snapshot.mode=no_data", "schema.include.list=PUBLIC",
		"column.mask.with.3.chars=public.users.email", "column.exclude.list=public.outbox.note", "schema.name.adjustment.mode=avro",
		"message.key.columns=public.outbox:id", "database.tcpKeepAlive=true", "transforms.unused.type=Mine", "producer.override.acks=1",
		"transforms.x.field=id" + second + "ExtractField$Key\ntransforms=x,r",
		"transforms.x.type=" + second + "Filter\ntransforms.x.predicate=p" + predicate + "__debezium-heartbeat.*",
	} {
		name, _, _ := strings.Cut(setting, "=")
		result, err := Convert(t.Context(), parse(t, minimal+setting), Options{})
		if err != nil || !slices.Contains(result.Ignored, name) || len(result.Differences) > 0 {
			t.Errorf("%s: got %+v, %v", setting, result, err)
		}
	}
}

func TestVersions(t *testing.T) {
	t.Parallel()
	const olderKey, expand = "transforms.r.table.field.event.payload.id=old\n", "transforms.r.table.expand.json.payload=true"
	for _, c := range []struct {
		version  Version
		settings string
		want     []string
	}{
		{0, "transforms.r.table.field.body=x\nacks=all", []string{`3.7 does not define ["acks" "transforms.r.table.field.body"]`, "3.7 was assumed", "logical_name", "!runId\""}},
		{0, olderKey, []string{`aggregate_id: "aggregateid"`, "does not define"}},
		{0, version1 + olderKey + expand, []string{`aggregate_id: "old"`, "1.9 was assumed", "expand:", "!logical_name"}},
		{0, "table.include.list=\ntable.whitelist=app.events", []string{`name: "app.events"`, "start: now", "can capture other tables"}},
		{302, "", []string{`omit_headers: ["__debezium.context.runId"]`, "!was assumed; versions"}},
		{301, "", []string{"!logical_name"}},
		{107, version1 + expand, []string{"!expand:"}},
		{101, version1 + "table.whitelist=public.outbox", []string{`{from: "column_type", place: envelope, name: "eventType"`, "start: slot", "!|lower"}},
		{10, version1, []string{"{aggregate_type|lower}"}},
	} {
		expect(t, parse(t, minimal+c.settings), Options{Version: c.version}, c.want...)
	}
	for text, want := range map[string]Version{"2.7.3.Final": 207, "v0.10": 10, "0.9": 0, "3": 0, "3.100": 0} {
		if got, err := ParseVersion(text); got != want || (err == nil) != (want != 0) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestConvert(t *testing.T) {
	t.Parallel()
	worker := parse(t, `
bootstrap.servers=SASL_SSL://a:1, b:2
key.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
producer.security.protocol=SASL_SSL
producer.sasl.mechanism=PLAIN
producer.sasl.jaas.config=Module required username="u" password="s3cr3t";
producer.ssl.truststore.password=s3cr3t
`).Worker
	for _, c := range []struct {
		settings string
		worker   Properties
		options  Options
		want     []string
	}{
		{"", nil, Options{}, []string{`"postgres://app@db:5432/shop"`, `"outbox.event.{aggregate_type}"`, `slot: "debezium"`,
			"by_broker: true", "KAFKA_BROKER", "types were assumed", "key.converter is set by the worker", "!DIFFERS"}},
		{"database.password=s3cr3t", worker, Options{}, []string{"{env: OUTRIDER_DB}", `["a:1", "b:2"]`, "key_converter: json\n", "tls: {}", "PLAIN"}},
		{"key.converter=JsonConverter", worker, Options{Brokers: "c:3"}, []string{"key_converter: json-with-schema", `["c:3"]`}},
		{"producer.override.sasl.mechanism=AWS_MSK_IAM", worker, Options{}, []string{"workload_role: true", "!BROKER_USER"}},
		{"value.converter.schemas.enable=false", nil, Options{}, []string{"value_converter: json-with-schema", "value.converter.schemas.enable has no effect"}},
		{"database.hostname=${env:HOST}", nil, Options{}, []string{"{env: OUTRIDER_DB}"}},
		{"plugin.name=", nil, Options{Table: "app.outbox_events"}, []string{"start: now", `schema: "outrider"`, "before you stop the connector"}},
		{"slot.drop.on.stop=true", nil, Options{}, []string{"start: now"}},
		{"table.include.list=public.(heartbeat|events)", nil, Options{}, []string{`name: "public.events"`, "start: slot"}},
		{"table.include.list=public.*", nil, Options{}, []string{`name: "${OUTBOX_TABLE}"`, "start: now"}},
		{"table.include.list=[a-z]+.events,cdc.heartbeat" + second + "Filter\ntransforms=x,r\ntransforms.x.predicate=p" + predicate + "shop.cdc.heartbeat", nil, Options{},
			[]string{`name: "${OUTBOX_TABLE}"`, "start: now", "does not name one table"}},
		{"table.include.list=public.orders,.*outbox_events", nil, Options{}, []string{`name: "${OUTBOX_TABLE}"`, `schema: "outrider"`}},
		{"topic.prefix=${P}\ntransforms.r.predicate=p" + predicate + "${P}.public.outbox", nil, Options{}, []string{"!cannot be evaluated", "!DIFFERS"}},
		{"topic.prefix=${P}" + second + "Filter\ntransforms=x,r\ntransforms.x.predicate=p" + predicate + "${P}.cdc.heartbeat", nil, Options{}, []string{"!DIFFERS"}},
		{mysql, nil, Options{}, []string{"Debezium omits the spaces"}},
		{"time.precision.mode=connect", nil, Options{}, []string{"time.precision.mode was not applied", "(id string, aggregateid string, payload json;"}},
		{mysql + "database.ssl.mode=verify_ca", nil, Options{}, []string{`"mysql://app@db:3306/shop?ssl-mode=VERIFY_CA"`, "capture: trigger", "start: now", "connector_name: mysql"}},
		{mysql, nil, Options{Table: "shop.outbox_events"}, []string{"3306/outrider", "create the database outrider"}},
		{`transforms.r.table.fields.additional.placement=a : header : "\nb`, nil, Options{}, []string{`name: "\"\nb"`}},
		{"transforms.r.predicate=p" + predicate + ".*outbox", nil, Options{}, []string{"start: slot", "!predicate "}},
		{"transforms.r.route.topic.replacement=all" + second + "RegexRouter\ntransforms.x.regex=a(.*)\ntransforms.x.replacement=be$1", nil, Options{}, []string{`to: "bell"`}},
		{"transforms=a,r\ntransforms.a.type=" + eventRouter + "\ntransforms.a.route.by.field=other\ntransforms.a.predicate=p" + predicate + ".*events", nil, Options{},
			[]string{`aggregate_type: "aggregatetype"`, "!DIFFERS"}},
	} {
		file := parse(t, minimal+c.settings)
		file.Worker = c.worker
		expect(t, file, c.options, c.want...)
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
