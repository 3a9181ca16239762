package schemas

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const sqlite = "sqlite: {path: shop.db}"

func TestEnforce(t *testing.T) {
	t.Run("postgres", func(t *testing.T) { enforce(t, postgres(t)) })
	t.Run("mysql", func(t *testing.T) { enforce(t, fmt.Sprintf("mysql: {dsn: %q}", testdb.MySQL(t))) })
	t.Run("sqlite", func(t *testing.T) { enforce(t, sqlite) })
}

func enforce(t *testing.T, database string) {
	t.Helper()
	d := deploy(t, database+`, schemas: {dir: schemas, match: "type:*Order"}`, "validate: enforce, log: {}")
	d.add("a", "JSONOrder", "1", badOrder)
	d.add("a", "JSONOrder", "1", order)
	d.add("b", "JSONOrder", "2", order)
	d.add("b", "JSONOrder", "1", order)
	d.add("c", "Legacy", "7", "text")
	d.start()
	d.await("schema versions", "JSONOrder 1 3 1 1 0", "/lines/0/quantity: expected integer", "JSONOrder 2 1 0 0 1", "not known yet")
	d.await("show 5", "PUBLISHED")
	d.await("show 4", "PENDING") // it is claimed during each retry of row 3
	d.expect("failures", "data schema:")
	d.expect("schema test schemas/JSONOrder/1.json", "1 1 /lines/0/quantity", "4 events tested, 1 invalid", "exit 1")
	d.expect("schema test schemas/AvroOrder/1.avsc --type JSONOrder --limit 3", "3 events tested, 0 invalid", "exit 0")
	d.expect("schema test schemas/AvroOrder/1.avsc", "no stored event", "exit 1")

	d.write("schemas/JSONOrder/2.json", "{}")
	d.await("show 4", "PUBLISHED")

	d.expect("redrive --all --dry-run", "selected: 1")
	d.expect("redrive --all --dry-run --validate", "/lines/0/quantity", "nothing is eligible")
	d.write("edit.json", "{}")
	d.expect("redrive --all --dry-run --validate --payload-file edit.json", "/id: is required", "nothing is eligible")
	d.write("edit.json", order)
	preview := d.expect("redrive --all --dry-run --validate --payload-file edit.json", "selected: 1")
	d.expect("redrive --reason corrected --token "+regexp.MustCompile(`op-\w+`).FindString(preview), "exit 0")
	d.await("show 2", "PUBLISHED")
	d.expect("replay --where row:1 --dry-run --validate", "selected: 1") // with the edited payload
}

func TestWarnWithMappedColumn(t *testing.T) {
	d := deploy(t, postgres(t)+`, schemas: {dir: schemas}, table: {name: app, id: id, aggregate_id: k, type: kind, payload: body,
    published_at: sent, header_columns: [schema_version=revision]}`, "validate: warn, log: {file: out.jsonl}")
	_, err := d.db.Exec(`create table app (id serial primary key, k text, kind text, body jsonb, revision int, sent timestamptz);
		insert into app (k, kind, body, revision) values ('a', 'JSONOrder', '{}', 1), ('a', 'JSONOrder', '{}', 2)`)
	check(t, err)
	d.start()
	d.await("show 2", "PUBLISHED")
	d.expectMetric(`outrider_schema_errors_total\{destination="out",reason="unavailable",source="shop"\} [1-9]`)
	if sent, err := os.ReadFile("out.jsonl"); !containsAll(string(sent), []string{`"schema_version":"1"`, `"schema_version":"2"`}) {
		t.Errorf("delivered %s (%v)", sent, err)
	}
}

func TestCheck(t *testing.T) {
	d := deploy(t, sqlite+", schemas: {dir: schemas}", "validate: enforce, log: {}")
	d.write("schemas/JSONOrder/2.json", "{}")
	d.expect("schema check schemas", "4 schemas checked: compatible", "exit 0")
	d.expect("schema check schemas --compatibility forward", "/total: the reader requires it", "exit 1")
	d.write("schemas/JSONOrder/2.json", `{"required": ["currency"]}`)
	d.expect("schema check schemas -o json", `"/currency"`, `"incompatible"`, "exit 1")
	d.write("schemas/JSONOrder/2.json", `{"not": {"required": ["currency"]}}`)
	d.expect("schema check schemas", "/currency: the writer can send it", `example: {"currency":"a","id":"a","total":0}`, "exit 1")
	d.write("schemas/JSONOrder/2.json", `{"properties": {"id": {"pattern": "^(?!reserved)"}}}`)
	d.expect("schema check schemas", "cannot decide", "exit 3")
	d.expect("schema check schemas --allow-undecided", "cannot decide", "exit 0")
	d.write("schemas/JSONOrder/2.json", "{")
	d.expect("schema check schemas", "JSONOrder/2.json", "exit 1")
	d.expect("doctor", "event-schemas-unavailable", "JSONOrder/2.json")
	d.expect("schema check schemas/JSONOrder", "contains no schemas", "exit 1")
	d.expect("redrive --db sqlite:shop.db --all --dry-run --validate", "no schemas", "exit 2")
	check(t, os.RemoveAll("schemas"))
	d.expect("run", "schemas.dir", "exit 1")
}

func TestConfigurationErrors(t *testing.T) {
	const registry, kafka = `registry: {url: "http://registry.invalid"}`, `to: t, kafka: {brokers: ["kafka.invalid:9092"]}`
	d := deploy(t, sqlite, "log: {}")
	for _, c := range [][3]string{
		{"", "log: {}, validate: warn", "requires the key schemas"},
		{", schemas: {}", "log: {}", "requires dir or registry"},
		{", schemas: {dir: schemas, default_version: latest}", "log: {}", "expected a version"},
		{", schemas: {dir: schemas, default_version: 1}", "log: {}, validate: off", "exit 0"},
		{", schemas: {registry: {url: registry.invalid}}", "log: {}", "expected an http://"},
		{", schemas: {dir: schemas}", kafka + ", wire_format: {}", "requires schemas.registry"},
		{", schemas: {" + registry + "}", "log: {}, wire_format: {}", "requires a kafka destination"},
		{", schemas: {" + registry + "}", kafka + ", wire_format: {}, validate: warn", "must be enforce"},
		{", schemas: {" + registry + "}", `to: t, wire_format: {}, kafka: {brokers: ["kafka.invalid:9092"], debezium: {}}`, "its own encoding"},
		{", schemas: {dir: schemas, " + registry + "}", kafka + `, wire_format: {subject: "{record}"}`, "unknown placeholder"},
	} {
		d.write("outrider.yaml", "sources: [{name: shop, "+sqlite+c[0]+"}]\ndestinations: [{name: out, "+c[1]+"}]\n")
		d.expect("config validate", c[2])
	}
}

func TestSchemaTestBeforeTheFirstRelay(t *testing.T) {
	d := deploy(t, sqlite+`, schemas: {dir: schemas}`, "log: {}")
	d.add("a", "JSONOrder", "1", order)
	d.expect("schema test schemas/JSONOrder/1.json", "no destinations are registered", "exit 1")
}
