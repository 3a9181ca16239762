package connector

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestImportedTextIsReadBack(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		// In a connector's file, ${NAME} and {{NAME}} are placeholders, and spaces around a value have no meaning.
		text := strings.TrimSpace(strings.NewReplacer("$", "", "{{", "{").Replace(testkit.AwkwardText(random)))
		if text == "" || normalize(text) != text || strings.HasPrefix(text, "=") {
			continue
		}
		settings, err := json.Marshal(map[string]string{
			"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "db", "database.user": "app", "database.dbname": "shop",
			"plugin.name": "pgoutput", "topic.prefix": "shop", "table.include.list": "public.outbox",
			"transforms": "r", "transforms.r.type": "io.debezium.transforms.outbox.EventRouter", "transforms.r.table.field.event.payload": text,
		})
		if err != nil {
			t.Fatal(err)
		}
		result, err := Convert(t.Context(), parse(t, string(settings)), Options{})
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		c, err := config.Parse("outrider.yaml", []byte(result.YAML), func(name string) (string, bool) { return (&conversion{}).example(name), true })
		if err != nil || c.Sources[0].Captured.Payload != text {
			t.Fatalf("%q: %v in\n%s", text, err, result.YAML)
		}
	}
}

func TestBracesInATargetAreLiteral(t *testing.T) {
	t.Parallel()
	const server = `debezium.sink.type=redis
debezium.sink.redis.address=cache:6379
debezium.source.connector.class=io.debezium.connector.postgresql.PostgresConnector
debezium.source.topic.prefix=shop
debezium.source.table.include.list=public.outbox
debezium.transforms=r
debezium.transforms.r.type=io.debezium.transforms.outbox.EventRouter
debezium.transforms.r.route.topic.replacement={type}.$${routedByValue}`
	expect(t, parse(t, server), Options{}, `to: "{{type}}.{aggregate_type}"`)
}
