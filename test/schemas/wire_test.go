package schemas

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// newTopic returns a topic with one partition, and its consumer.
func newTopic(t *testing.T) (string, *kgo.Client) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(t)))
	check(t, err)
	topic, admin := "schemas-"+rand.Text(), kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	check(t, err)
	t.Cleanup(func() {
		defer client.Close()
		_, err := admin.DeleteTopic(context.WithoutCancel(t.Context()), topic)
		check(t, err)
	})
	client.AddConsumeTopics(topic)
	return topic, client
}

func consume(t *testing.T, client *kgo.Client) *kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		if records := client.PollRecords(ctx, 1).Records(); len(records) > 0 {
			return records[0]
		}
		check(t, ctx.Err())
	}
}

func TestWireFormatAfterRegistryOutage(t *testing.T) {
	registry := srfake.New()
	defer registry.Close()
	registry.SeedSchema("Count", 1, 258, sr.Schema{Schema: `"long"`})
	registry.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	topic, client := newTopic(t)
	d := deploy(t, postgres(t)+fmt.Sprintf(", schemas: {registry: {url: %q}}", registry.URL()), fmt.Sprintf(
		`wire_format: {}, to: %s, dead_letter: %[1]s, kafka: {brokers: [%q], format: cloudevents, tombstones: "type:Deleted"}`, topic, testdb.Kafka(t)))
	_, err := d.db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, headers) values ('order', 'a', 'Count', '1', '{"schema_version": 1}')`)
	check(t, err)
	d.add("a", "Count", "1", "2")
	d.add("a", "Deleted", "", "")
	d.add("a", "Count", "1", "true")
	d.start()
	d.await("list --state waiting -o json", "status 503", `"attempts": 0`)

	registry.ClearInterceptors()
	for _, want := range []string{"\x00\x00\x00\x01\x02\x02", "\x00\x00\x00\x01\x02\x04", "", "true"} { // the last is a dead letter
		r := consume(t, client)
		headers := fmt.Sprintf("%s", r.Headers)
		if string(r.Value) != want || want != "" && !strings.Contains(headers, "{ce_dataschema urn:outrider:schema:Count/1}") {
			t.Errorf("got %q with %s, want %q", r.Value, headers, want)
		}
	}
}

func TestDebeziumTombstoneIsNotValidated(t *testing.T) {
	topic, client := newTopic(t)
	d := deploy(t, sqlite+", schemas: {dir: schemas}",
		fmt.Sprintf("validate: enforce, to: %s, kafka: {brokers: [%q], debezium: {tombstone_on_empty: true}}", topic, testdb.Kafka(t)))
	d.add("a", "JSONOrder", "1", " ")
	d.start()
	if r := consume(t, client); r.Value != nil {
		t.Errorf("got %q, want a tombstone", r.Value)
	}
}

func TestConfluentClient(t *testing.T) {
	registry, python := os.Getenv("OUTRIDER_TEST_REGISTRY"), os.Getenv("OUTRIDER_TEST_REGISTRY_PYTHON")
	if registry == "" {
		t.Skip("run make test-registry")
	}
	reader, err := filepath.Abs("read.py")
	check(t, err)
	for _, c := range []struct{ name, dir, wireFormat string }{
		{"registered from a directory", "dir: schemas, ", `{register: true, subject: "{type}"}`},
		{"loaded from the registry", "", "{}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			topic, _ := newTopic(t)
			d := deploy(t, sqlite+fmt.Sprintf(", schemas: {%sregistry: {url: %q}}", c.dir, registry),
				fmt.Sprintf("wire_format: %s, to: %s, kafka: {brokers: [%q]}", c.wireFormat, topic, testdb.Kafka(t)))
			for _, eventType := range []string{"JSONOrder", "AvroOrder", "ProtoOrder"} {
				d.add("a", eventType, "1", order)
			}
			d.add("b", "AvroOrder", "2", order)
			d.start()
			d.await("show 3", "PUBLISHED")
			d.await("show 4", "not known yet")
			read := exec.CommandContext(t.Context(), python, reader, testdb.Kafka(t), registry, topic)
			read.Stderr = t.Output()
			if got, err := read.Output(); string(got) != strings.Repeat(order+"\n", 3) {
				t.Errorf("the client read:\n%s(%v)", got, err)
			}
		})
	}
}
