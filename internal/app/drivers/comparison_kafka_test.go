package drivers

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

// oldProducer plays the publisher that Outrider replaces.
type oldProducer struct {
	t      *testing.T
	client *kgo.Client
	name   string
}

// newOldProducer creates a topic for each suffix of a unique name.
func newOldProducer(t *testing.T, suffixes []string, options ...kgo.Opt) oldProducer {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(testdb.Kafka(t)), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	if err != nil {
		t.Fatal(err)
	}
	p := oldProducer{t, client, uniqueName()}
	var topics []string
	for _, suffix := range suffixes {
		topics = append(topics, p.name+suffix)
	}
	admin := kadm.NewClient(client)
	t.Cleanup(func() {
		_, _ = admin.DeleteTopics(context.Background(), topics...)
		client.Close()
	})
	if _, err := admin.CreateTopics(t.Context(), 3, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, func() error {
		ends, err := admin.ListEndOffsets(t.Context(), topics...)
		if err == nil && len(ends) != len(topics) {
			err = fmt.Errorf("%d of %d topics exist", len(ends), len(topics))
		}
		return errors.Join(err, ends.Error())
	})
	return p
}

// send publishes each row with its key and payload, and no ID. edit can change the record.
func (p oldProducer) send(rows []messages.Row, edit func(messages.Row, *kgo.Record)) {
	p.t.Helper()
	var records []*kgo.Record
	for _, row := range rows {
		record := &kgo.Record{Topic: p.name, Key: []byte(row.Record.Key), Value: row.Record.Payload}
		if edit != nil {
			edit(row, record)
		}
		records = append(records, record)
	}
	if err := p.client.ProduceSync(p.t.Context(), records...).FirstErr(); err != nil {
		p.t.Fatal(err)
	}
}

func (p oldProducer) destination(settings string) string {
	return fmt.Sprintf("to: %s, kafka: {brokers: [%q], %s}", p.name, testdb.Kafka(p.t), settings)
}

func addHeader(r *kgo.Record, name, value string) {
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
}

func TestComparisonFindsKafkaDifferences(t *testing.T) {
	t.Parallel()
	type row = messages.Row
	for name, test := range map[string]struct {
		edit   func(row, *kgo.Record)
		topics []string
		ignore []string
		want   []string
	}{
		"key in a column": {edit: func(r row, k *kgo.Record) { k.Key = []byte(r.Columns["tenant"]) }, want: []string{"key 12 table.key tenant"}},
		"no key":          {edit: func(_ row, k *kgo.Record) { k.Key = nil }, want: []string{"key 12 kafka.key_format none"}},
		"key in the body": {edit: func(_ row, k *kgo.Record) { k.Key = k.Value[len(k.Value)-5 : len(k.Value)-3] },
			want: []string{`key 12 table.key {sql: "payload::json #>> '{customer,id}'"}`}},
		"body in a column": {edit: func(r row, k *kgo.Record) { k.Value = []byte(r.Columns["summary"]) }, want: []string{"body 12 table.payload summary"}},
		"envelope without a key": {edit: func(_ row, k *kgo.Record) { k.Key, k.Value = nil, fmt.Appendf(nil, `{"data":%s}`, k.Value) },
			want: []string{"key 12 kafka.key_format none", "body 12 table.payload"}},
		"changed body": {edit: func(_ row, k *kgo.Record) { k.Value = fmt.Appendf(nil, `{"v":2,%s`, k.Value[1:]) }, want: []string{"body 12 table.payload"}},
		"formatting":   {edit: func(_ row, k *kgo.Record) { k.Value = []byte(strings.ReplaceAll(string(k.Value), ":", ": ")) }, want: []string{"body-bytes 12 table.payload"}},
		"topic":        {topics: []string{".v1"}, edit: func(_ row, k *kgo.Record) { k.Topic += ".v1" }, want: []string{"target 12 to NAME.v1"}},
		"topic by type": {topics: []string{".order-placed", ".order-paid"},
			edit: func(r row, k *kgo.Record) { k.Topic += ".order-" + strings.ToLower(r.Record.Type[len("Order"):]) },
			want: []string{`target 12 to "NAME.{type|kebab}"`}},
		"tombstones": {edit: func(r row, k *kgo.Record) {
			if addHeader(k, "id", r.Record.ID); r.Record.Type == "OrderPaid" {
				k.Value = nil
			}
		}, want: []string{`body 6 kafka.tombstones "type:OrderPaid"`}},
		"headers": {ignore: []string{"trace*"}, edit: func(r row, k *kgo.Record) {
			addHeader(k, "X-Tenant", r.Columns["tenant"])
			addHeader(k, "__TypeId__", "shop.Order")
			addHeader(k, "nonce", uniqueName())
			addHeader(k, "traceparent", uniqueName())
			addHeader(k, "type", r.Columns["tenant"])
		}, want: []string{"header 12 table.header_columns X-Tenant=tenant", `header 12 table.header_columns {name: __TypeId__, sql: "'shop.Order'"}`,
			"header 12 table.header_columns", "header 12 table.type tenant"}},
		"cloudevents": {edit: func(_ row, k *kgo.Record) { addHeader(k, "ce_specversion", "1.0") }, want: []string{"header 12 kafka.format cloudevents"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newOldProducer(t, append(test.topics, ""))
			comparison, rows := openComparison(t, p.destination(""), test.ignore...), orderRows(p.name)
			p.send(rows, test.edit)
			if report := expectDifferences(t, comparison, p.name, rows, test.want...); report.Compared != comparedRows {
				t.Errorf("compared %d rows", report.Compared)
			}
		})
	}
}

func TestComparisonNamesThePartitioner(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""}, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(func(key []byte, n int) int {
		return int(crc32.ChecksumIEEE(key) % uint32(n))
	})))
	java, crc, rows := openComparison(t, p.destination("")), openComparison(t, p.destination("partitioner: crc32")), orderRows(p.name)
	p.send(rows, nil)
	expectDifferences(t, crc, p.name, rows)
	expectDifferences(t, java, p.name, rows, "partition 6 kafka.partitioner crc32")
}

func TestComparisonFollowsThePartitionHeader(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	byKey, byHeader := openComparison(t, p.destination("")), openComparison(t, p.destination("partition_header: partition_no"))
	rows := orderRows(p.name)
	partitionOf := func(r messages.Row) int32 { // never the one that the key selects
		return int32(kgo.StickyKeyPartitioner(nil).ForTopic(p.name).Partition(&kgo.Record{Key: []byte(r.Record.Key)}, 3)+1) % 3
	}
	for i := range rows {
		rows[i].Record.Headers = map[string]string{"partition_no": fmt.Sprint(partitionOf(rows[i]))}
	}
	p.send(rows, func(r messages.Row, k *kgo.Record) { k.Partition = partitionOf(r) })
	expectDifferences(t, byHeader, p.name, rows)
	expectDifferences(t, byKey, p.name, rows, "partition 12 kafka.partitioner")
}

func TestComparisonIgnoresDuplicatesAndOtherProducers(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	rows := orderRows(p.name)
	for i := range rows[:8] {
		rows[i].Record.Payload = []byte("{}") // two rows of each key are distinguished only by a header
		rows[i].Record.Headers = map[string]string{"tenant": rows[i].Columns["tenant"]}
	}
	withTenant := func(r messages.Row, k *kgo.Record) {
		if tenant := r.Record.Headers["tenant"]; tenant != "" {
			addHeader(k, "tenant", tenant)
		}
	}
	p.send(rows[:2], withTenant) // sent before the comparison starts, and finished afterwards
	broker, user, password, ca := testdb.KafkaTLS(t)
	comparison := openComparison(t, fmt.Sprintf("to: %s, kafka: {brokers: [%q], tls: {ca_file: %q, server_name: broker.test}, sasl: {mechanism: SCRAM-SHA-256, user: %s, password: %s}}",
		p.name, broker, ca, user, password))
	p.send(rows, func(_ messages.Row, k *kgo.Record) { k.Value = []byte("the same key") })
	p.send(rows, func(_ messages.Row, k *kgo.Record) { k.Key = []byte("the same body") })
	p.send(rows, func(_ messages.Row, k *kgo.Record) { addHeader(k, "tenant", "the same key and body") })
	reversed := slices.Clone(rows[2:])
	slices.Reverse(reversed)
	p.send(append(reversed, reversed...), withTenant)

	report := expectDifferences(t, comparison, p.name, rows)
	if want := []string{"aggregate_id", "aggregate_type", "content_type", "id", "type"}; report.Agreed != comparedRows || !slices.Equal(report.AddedHeaders, want) {
		t.Errorf("got %+v", report)
	}
}

func TestComparisonChecksTheFilter(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	rows := orderRows(p.name)
	placed := slices.DeleteFunc(slices.Clone(rows), func(r messages.Row) bool { return r.Record.Type != "OrderPlaced" })
	right, wide := openComparison(t, "match: 'type:OrderPlaced', "+p.destination("")), openComparison(t, p.destination(""))
	inverted := openComparison(t, "match: 'type:OrderPaid', "+p.destination(""))
	unroutable := openComparison(t, strings.Replace(p.destination(""), p.name, `"{header.topic}"`, 1))
	p.send(append(placed, placed...), nil)
	p.send(rows[1:2], func(r messages.Row, k *kgo.Record) {
		k.Key, k.Value = nil, fmt.Appendf(nil, `{"cause":%q}`, r.Record.ID)
	})

	if report := expectDifferences(t, right, p.name, rows); report.Agreed != 6 || report.Excluded != 6 {
		t.Errorf("got %+v", report)
	}
	expectDifferences(t, wide, p.name, rows[2:], "missing 5 table.where")
	expectDifferences(t, inverted, p.name, rows[2:], "filtered 5 match", "missing 5 table.where")
	expectDifferences(t, unroutable, p.name, placed, "unsendable 6 to NAME")
}

func TestComparisonNeedsOneMessageForEachOfIdenticalRows(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""})
	comparison, rows := openComparison(t, p.destination("")), orderRows(p.name)
	p.send(rows, nil) // includes rows with the same keys that are not compared
	expectDifferences(t, comparison, p.name, slices.Concat(rows[:4], rows[:4]), "missing 4 table.where")
}

func TestComparisonReadsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{""}, kgo.TransactionalID(uniqueName()))
	rows := orderRows(p.name)
	early := openComparison(t, p.destination(""))
	// The markers of a transaction are written after it ends, so this one also waits for late messages.
	committed, err := tryComparison(t, p.destination(""), messages.Options{Wait: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for i, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		if err := p.client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		p.send(rows[i*4:i*4+4], nil)
		if err := p.client.EndTransaction(t.Context(), commit); err != nil {
			t.Fatal(err)
		}
	}
	expectDifferences(t, committed, p.name, rows[4:8])
	expectDifferences(t, early, p.name, rows[:8], "missing 4 table.where")
}

func TestComparisonCreatesNoTopic(t *testing.T) {
	t.Parallel()
	p := newOldProducer(t, []string{".real"})
	comparison, rows := openComparison(t, p.destination("create_topics: {partitions: 1, replication_factor: 1}")), orderRows(p.name)
	p.send(rows, func(_ messages.Row, k *kgo.Record) { k.Topic += ".real" })
	expectDifferences(t, comparison, p.name, rows, "target 12 to NAME.real")
	if topics, err := kadm.NewClient(p.client).ListTopics(t.Context()); err != nil || topics.Has(p.name) {
		t.Errorf("the mapped topic exists, or %v", err)
	}
}

// publishWithOutrider sends the rows through the destination's own sink.
func publishWithOutrider(t *testing.T, destination string, rows []messages.Row) {
	t.Helper()
	c, err := alldrivers.Link(config.Parse("outrider.yaml", []byte("sources: [{name: s, "+postgresSource+"}]\ndestinations: [{name: d, "+destination+"}]"), os.LookupEnv))
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenSink(c.Destinations[0], nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	batch := sink.Batch{Report: func(_ int, r sink.Result) {
		if r.Status != sink.Delivered {
			t.Errorf("%s: %v", r.Status, r.Err)
		}
	}}
	for i := range rows {
		batch.Messages = append(batch.Messages, sink.Message{Record: &rows[i].Record})
	}
	s.Publish(t.Context(), batch)
}

func TestComparisonExpectsWhatTheKafkaSinkSends(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"partitioner: fnv", "format: cloudevents, tombstones: 'type:OrderPaid'", "format: cloudevents-json", "debezium: {}"} {
		t.Run(settings, func(t *testing.T) {
			t.Parallel()
			p := newOldProducer(t, []string{""})
			comparison, rows := openComparison(t, p.destination(settings)), orderRows(p.name)
			publishWithOutrider(t, p.destination(settings), rows)
			if report := expectDifferences(t, comparison, p.name, rows); len(report.AddedHeaders) > 0 {
				t.Errorf("the sink did not send %v", report.AddedHeaders)
			}
		})
	}
}
