//go:build linux

package debezium

import "strings"

// scenario is a connector that reads the rows of testdata/TABLE.sql.
type scenario struct {
	name, table, properties string
	unrecorded              bool // runs only against real Debezium
}

const (
	stringConverters = `
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
`
	jsonConverters = `
key.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter=org.apache.kafka.connect.json.JsonConverter
value.converter.schemas.enable=false
`
	noContext  = "extended.headers.enabled=false\n"
	router     = "\ntransforms.outbox."
	tombstones = router + "route.tombstone.on.empty.payload=true"
	expansion  = noContext + router + "table.expand.json.payload=true"
	keepEmpty  = router + "table.json.payload.null.behavior=optional_bytes" + router + "table.json.payload.empty.array.behavior=optional_string"
	placement  = router + "table.fields.additional.placement="
	keyColumn  = router + "table.field.event.key="

	typedColumns     = "id,word,padded,small,big,ratio,yes,tenant,doc,mood,day,at,at3,zoned,zoned3,zoned0"
	defaultedColumns = "d_text,d_quote,d_call,d_cast,d_int,d_yes,d_uuid,d_doc,d_mood,d_at,d_zoned,d_utc,d_day,d_null"
)

func placed(place, columns string) string {
	return strings.ReplaceAll(columns, ",", ":"+place+",") + ":" + place
}

var scenarios = []scenario{
	{name: "string", table: "standard", properties: stringConverters + placement + "type:header:eventType"},
	{name: "json", table: "standard", properties: jsonConverters + noContext},
	// Kafka Connect ignores this option, because the connector does not name the converter.
	{name: "json-with-schema", table: "standard", properties: noContext + "key.converter.schemas.enable=false"},
	{name: "tombstones", table: "blank", properties: noContext + tombstones},
	{name: "blank-string", table: "blank", properties: stringConverters + noContext},
	{name: "blank-json", table: "blank", properties: jsonConverters + noContext, unrecorded: true},
	{name: "expand", table: "payloads", properties: jsonConverters + expansion},
	{name: "expand-with-schema", table: "payloads", properties: expansion + keepEmpty},
	{name: "expand-string", table: "payloads", properties: stringConverters + expansion + placement + "n:envelope"},
	{name: "expand-envelope", table: "payloads", properties: expansion + tombstones + placement + "n:envelope:number", unrecorded: true},
	{name: "expand-random", table: "random", properties: expansion, unrecorded: true},
	{name: "expand-random-keep", table: "random", properties: expansion + keepEmpty, unrecorded: true},
	{name: "headers", table: "typed", properties: jsonConverters + noContext + keyColumn + "big" +
		placement + placed("header", typedColumns+","+defaultedColumns+",data,absent") + ",part:partition" +
		router + "table.field.additional.missing=ignore" + router + "table.field.event.timestamp=created"},
	{name: "envelope", table: "typed", properties: noContext + keyColumn + "tenant" +
		placement + placed("envelope", typedColumns+","+defaultedColumns+",data") + router + "table.field.event.schema.version=n"},
	{name: "binary", table: "typed", properties: noContext + "value.converter=io.debezium.converters.BinaryDataConverter" +
		keyColumn + "id" + router + "table.field.event.payload=data" + router + "table.field.event.id=n" +
		router + `route.topic.regex=(?<first>\\w)(.*)er` + router + "route.topic.replacement=NAME.$2_${first}"},
}
