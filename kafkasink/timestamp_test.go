package kafkasink

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// A topic deletes what is older than its retention, by the records' timestamps.
// What was written long ago and is sent now is as new as it arrives, and what
// was written on a host whose clock is ahead is taken.
func TestOldEventsAreNotDeletedOnArrival(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	topic := newTopic(t, brokers, 1, nil)
	old, ahead := message(topic, "1", "k"), message(topic, "2", "k")
	old.CreatedAt, ahead.CreatedAt = time.Now().Add(-30*24*time.Hour), time.Now().Add(3*time.Hour)
	from := time.Now().Truncate(time.Millisecond)
	s := closeLater(t, open(t, Config{Brokers: brokers}))
	for _, r := range publish(s, old, ahead) {
		want(t, "by the time of sending", r, sink.Delivered, sink.ClassNone)
	}
	for i, r := range read(t, brokers, topic, 2) {
		if r.Timestamp.Before(from) || r.Timestamp.After(time.Now()) {
			t.Errorf("timestamp %v, want that of sending", r.Timestamp)
		}
		wrote := map[string]string{}
		for _, h := range r.Headers {
			wrote[h.Key] = string(h.Value)
		}
		if at := []sink.Message{old, ahead}[i].CreatedAt.UTC().Format("2006-01-02T15:04:05.000000Z"); wrote["created_at"] != at {
			t.Errorf("created_at is %q, want %s", wrote["created_at"], at)
		}
	}
	// Who wants the other one has it, with what comes of it.
	s = closeLater(t, open(t, Config{Brokers: brokers, Timestamp: "created"}))
	want(t, "by the time of writing", publish(s, ahead)[0], sink.NotSent, sink.ClassHeld) // to go alone
	want(t, "by the time of writing, alone", publish(s, ahead)[0], sink.Reject, sink.ClassInvalid)
}

// A clock that is wrong is no fault of the message's: it passes.
func TestWrongClockIsTriedAgain(t *testing.T) {
	cluster, brokers := fake(t)
	topic := newTopic(t, brokers, 1, nil)
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.InvalidTimestamp, Count: 1})
	s := closeLater(t, open(t, Config{Brokers: brokers}))
	r := publish(s, message(topic, "1", "k"))[0]
	want(t, "with a wrong clock", r, sink.Retry, sink.ClassRefused)
	if outrider.Hint(r.Err) != hintClock {
		t.Errorf("%v, hint %q", r.Err, outrider.Hint(r.Err))
	}
	want(t, "when it is right", publish(s, message(topic, "1", "k"))[0], sink.Delivered, sink.ClassNone)
}

// The broker's own answer to a clock that is wrong, as the topic sees it: it takes
// no record that is older than now. When that is mended, the record is taken.
func TestWrongClockOfARealBroker(t *testing.T) {
	brokers := []string{testdb.Kafka(t)}
	const setting = "message.timestamp.before.max.ms"
	topic := newTopic(t, brokers, 1, map[string]string{setting: "0"})
	s := closeLater(t, open(t, Config{Brokers: brokers}))
	n := 0
	for end := time.Now().Add(sinktest.Patience); ; n++ { // in the same millisecond it is taken
		r := publish(s, message(topic, strconv.Itoa(n), "k"))[0]
		if r.Status != sink.Delivered {
			want(t, "with a wrong clock", r, sink.Retry, sink.ClassRefused)
			if outrider.Hint(r.Err) != hintClock {
				t.Errorf("%v, hint %q", r.Err, outrider.Hint(r.Err))
			}
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the broker takes all: %d records", n)
		}
	}
	cl := plainClient(t, brokers)
	defer cl.Close()
	if _, err := kadm.NewClient(cl).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: setting}}, topic); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the record to be taken", func() bool {
		return publish(s, message(topic, strconv.Itoa(n), "k"))[0].Status == sink.Delivered
	})
}
