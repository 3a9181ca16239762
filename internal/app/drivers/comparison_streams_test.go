package drivers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func newJetStream(t *testing.T) jetstream.JetStream {
	t.Helper()
	conn, err := nats.Connect(testdb.NATS(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// newStream creates a stream for the subjects that begin with its name.
func newStream(t *testing.T, js jetstream.JetStream, c jetstream.StreamConfig) jetstream.Stream {
	t.Helper()
	c.Subjects, c.Storage = []string{c.Name + ".>"}, jetstream.MemoryStorage
	stream, err := js.CreateStream(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = js.DeleteStream(context.Background(), c.Name) })
	return stream
}

func TestComparisonReadsJetStream(t *testing.T) {
	t.Parallel()
	for _, direct := range []bool{false, true} {
		t.Run(fmt.Sprint("direct=", direct), func(t *testing.T) {
			t.Parallel()
			js, name := newJetStream(t), uniqueName()
			stream := newStream(t, js, jetstream.StreamConfig{Name: name, AllowDirect: direct})
			newStream(t, js, jetstream.StreamConfig{Name: name + "queue", Retention: jetstream.WorkQueuePolicy})
			to := func(subject string) string { return fmt.Sprintf("to: %s, nats: {urls: [%q]}", subject, testdb.NATS(t)) }
			rows := orderRows(name)
			send := func(i int) {
				if _, err := js.Publish(t.Context(), name+".orders", rows[i].Record.Payload, jetstream.WithMsgID(uniqueName())); err != nil {
					t.Fatal(err)
				}
			}
			send(0)
			send(0)
			if err := stream.DeleteMsg(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
			right, strict := openComparison(t, to(name+".orders"), "Nats-Msg-Id"), openComparison(t, to(name+".orders"))
			otherSubject, otherStream := openComparison(t, to(name+".other"), "Nats-*"), openComparison(t, to(name+"queue.orders"), "Nats-*")
			own := openComparison(t, to(name+".own"))
			for i := 1; i < len(rows); i++ {
				send(i)
			}
			expectDifferences(t, right, name, rows)
			expectDifferences(t, strict, name, rows, "header 12 --ignore-header Nats-Msg-Id")
			expectDifferences(t, otherSubject, name, rows, "target 12 to NAME.orders")
			report := expectDifferences(t, otherStream, name, append(rows, orderRows("unsent" + name)[0]), "missing 1 table.where", "target 12 to NAME.orders")
			if !strings.Contains(strings.Join(report.Notes, " "), "deletes consumed messages") {
				t.Errorf("got the notes %q", report.Notes)
			}
			publishWithOutrider(t, to(name+".own"), rows)
			if report := expectDifferences(t, own, name, rows); len(report.AddedHeaders) > 0 {
				t.Errorf("the sink did not send %v", report.AddedHeaders)
			}
			if info, err := stream.Info(t.Context()); err != nil || info.State.Consumers != 0 {
				t.Errorf("got %+v and %v, want no consumers", info, err)
			}
		})
	}
}

func TestComparisonReadsRedisStreams(t *testing.T) {
	t.Parallel()
	client, name := redis.NewClient(&redis.Options{Addr: testdb.Redis(t)}), uniqueName()
	t.Cleanup(func() {
		client.Del(context.Background(), name, name+".fields", name+".own")
		client.Close()
	})
	add := func(stream string, values ...string) {
		if err := client.XAdd(t.Context(), &redis.XAddArgs{Stream: stream, Values: values}).Err(); err != nil {
			t.Fatal(err)
		}
	}
	to := func(stream string) string {
		return fmt.Sprintf("to: %s, redis: {addresses: [%q]}", stream, testdb.Redis(t))
	}
	rows, fieldRows := orderRows(name), orderRows("fields"+name)
	add(name, "payload", string(rows[0].Record.Payload), "key", rows[0].Record.Key)
	for range 150 { // more than one page before the start
		add(name, "payload", "another producer")
	}
	right, wrong, own := openComparison(t, to(name)), openComparison(t, to(name+".missing")), openComparison(t, to(name+".own"))
	unmapped, mapped := openComparison(t, to(name+".fields")), openComparison(t, to(name+".fields"))
	for i, row := range rows {
		if i > 0 {
			add(name, "payload", string(row.Record.Payload), "key", row.Record.Key)
		}
		add(name+".fields", "data", string(fieldRows[i].Record.Payload))
	}
	expectDifferences(t, right, name, rows)
	expectDifferences(t, wrong, name, rows, "target 12 to NAME")
	expectDifferences(t, unmapped, name, fieldRows, "header 12 table.header_columns data=payload")
	for i, row := range fieldRows {
		fieldRows[i].Record.Headers = map[string]string{"data": row.Columns["payload"]}
	}
	if report := expectDifferences(t, mapped, name, fieldRows); !slices.Contains(report.AddedHeaders, "payload") {
		t.Errorf("got the added fields %v", report.AddedHeaders)
	}

	publishWithOutrider(t, to(name+".own"), rows)
	if report := expectDifferences(t, own, name, rows); len(report.AddedHeaders) > 0 {
		t.Errorf("the sink did not send %v", report.AddedHeaders)
	}
	if groups, err := client.XInfoGroups(t.Context(), name).Result(); err != nil || len(groups) > 0 {
		t.Errorf("got %v and %v, want no consumer groups", groups, err)
	}
}
