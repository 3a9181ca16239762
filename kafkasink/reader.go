package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/sink"
)

// readTimeout limits each request of a reader.
const readTimeout = 30 * time.Second

// unknownLookback is the number of records that are read from the end of a partition that was
// missing or unavailable when the reader was opened.
const unknownLookback = 50_000

const hintRead = "grant the user the Read and Describe ACL operations on the topic; no consumer group is used"

// reader implements readback.Reader. It assigns partitions itself, without a consumer group.
type reader struct {
	sink     *Sink
	lookback int64
	opened   kadm.ListedOffsets         // the last stable offsets when the reader was opened
	next     map[string]map[int32]int64 // the offsets at which Read continues
	topics   map[string]*topicInfo
}

// OpenReader lets `outrider adopt --verify` read the cluster. It is not for use by other modules.
func (s *Sink) OpenReader(ctx context.Context, lookback int) (readback.Reader, error) {
	r := &reader{sink: s, lookback: int64(lookback), next: map[string]map[int32]int64{}, topics: map[string]*topicInfo{}}
	var err error
	// Unrelated topics can be unavailable, for example while they are created or deleted.
	if r.opened, err = r.stableOffsets(ctx); err != nil && !errors.As(err, new(*kadm.ShardErrors)) {
		return nil, checkError("cannot list the offsets of topics", err, hintUnreachable)
	}
	return r, nil
}

func (r *reader) client() *kgo.Client {
	r.sink.mu.Lock()
	defer r.sink.mu.Unlock()
	return r.sink.client.kc
}

// stableOffsets returns the offsets up to which committed records can be read. Without
// arguments, it lists all topics that the user may describe.
func (r *reader) stableOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return kadm.NewClient(r.client()).ListCommittedOffsets(ctx, topics...)
}

func (r *reader) topic(ctx context.Context, name string) (*topicInfo, error) {
	if r.topics[name] == nil {
		if _, err := r.sink.topics.metadata(ctx, r.client(), []string{name}, r.topics); err != nil {
			return nil, checkError("cannot fetch topic metadata", err, hintUnreachable)
		}
	}
	info := r.topics[name]
	if info.refuse != nil && !info.missing() {
		return nil, readError(name, info.refuse.Err)
	}
	return info, nil
}

// Render implements readback.Reader.
func (r *reader) Render(ctx context.Context, m *sink.Message) (readback.Message, error) {
	record, pinned, err := r.sink.record(m)
	if err != nil {
		return readback.Message{}, &readback.RejectedError{Err: err}
	}
	info, err := r.topic(ctx, m.To)
	if err != nil {
		return readback.Message{}, err
	}
	message := messageOf(record)
	message.Partition = pinned
	if pinned == readback.NoPartition && record.Key != nil && info.partitions > 0 {
		message.Partitioners = map[string]int32{}
		for name, partitioner := range partitioners {
			message.Partitioners[name] = int32(partitioner().ForTopic(m.To).Partition(record, info.partitions))
		}
		message.Partition = message.Partitioners[r.sink.cfg.of(m.To).Partitioner]
	}
	return message, nil
}

// record builds a message's record as Publish does. pinned is the partition that an Encoder or a header chose.
func (s *Sink) record(m *sink.Message) (_ *kgo.Record, pinned int32, _ error) {
	c := &call{s: s, b: sink.Batch{Messages: []sink.Message{*m}}, buffers: &buffers{bytes: []byte{}}}
	c.take(c, 1)
	sl := &c.slots[0]
	sl.rec.Topic = m.To
	c.buildRecords()
	if pinned = readback.NoPartition; sl.pinned {
		pinned = int32(sl.pin)
	}
	if err := s.checkFormat(sl); err != nil {
		return nil, pinned, err
	}
	return &sl.rec, pinned, errors.Join(checkName(m.To), sl.invalid)
}

func messageOf(record *kgo.Record) readback.Message {
	m := readback.Message{Target: record.Topic, Partition: record.Partition, Key: record.Key, Body: record.Value}
	for _, h := range record.Headers {
		m.Headers = append(m.Headers, readback.Header{Name: h.Key, Value: string(h.Value), Null: h.Value == nil})
	}
	return m
}

// Locate implements readback.Reader.
func (r *reader) Locate(ctx context.Context, target string) (readback.Log, error) {
	info, err := r.topic(ctx, target)
	if err != nil || info.missing() {
		return readback.Log{}, err
	}
	return readback.Log{Name: target}, nil
}

// Active implements readback.Reader.
func (r *reader) Active(ctx context.Context) ([]string, error) {
	ends, err := r.stableOffsets(ctx)
	active := map[string]bool{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Err == nil && end.Offset > r.opened[end.Topic][end.Partition].Offset {
			active[end.Topic] = true
		}
	})
	return slices.Collect(maps.Keys(active)), err
}

// Read implements readback.Reader.
func (r *reader) Read(ctx context.Context, topic string, visit func(readback.Message) bool) error {
	ends, err := r.unread(ctx, topic)
	if err == nil && len(ends) > 0 {
		err = r.fetch(ctx, topic, ends, visit)
	}
	if err == nil {
		return nil
	}
	return readError(topic, err)
}

func readError(topic string, err error) error {
	if err = fmt.Errorf("kafka: cannot read topic %q: %w", topic, err); errors.Is(err, kerr.TopicAuthorizationFailed) {
		return outrider.WithHint(err, hintRead)
	}
	return err
}

// unread returns the end offsets of the partitions that have unread records.
func (r *reader) unread(ctx context.Context, topic string) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	starts, err := kadm.NewClient(r.client()).ListStartOffsets(ctx, topic)
	if err != nil {
		return nil, err
	}
	stable, err := r.stableOffsets(ctx, topic)
	if err = errors.Join(err, starts.Error(), stable.Error()); err != nil {
		return nil, err
	}
	first := r.next[topic] == nil
	if first {
		r.next[topic] = map[int32]int64{}
	}
	next, ends := r.next[topic], map[int32]int64{}
	for partition, end := range stable[topic] {
		next[partition] = max(next[partition], starts[topic][partition].Offset, r.opened[topic][partition].Offset-r.lookback)
		if opened, known := r.opened[topic][partition]; first && (!known || opened.Err != nil) {
			next[partition] = max(next[partition], end.Offset-unknownLookback)
		}
		if next[partition] < end.Offset {
			ends[partition] = end.Offset
		}
	}
	return ends, nil
}

// fetch reads each partition up to its end offset.
func (r *reader) fetch(ctx context.Context, topic string, ends map[int32]int64, visit func(readback.Message) bool) error {
	next, from := r.next[topic], map[int32]kgo.Offset{}
	for partition := range ends {
		from[partition] = kgo.NewOffset().At(next[partition])
	}
	consumer, err := kgo.NewClient(append(r.sink.cfg.options(),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return r.sink.cfg.connect(ctx, r.sink.tls, network, address)
		}),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // a transaction marker is often the last record before the end offset
		kgo.KeepRetryableFetchErrors(),
		kgo.FetchMaxBytes(4<<20), kgo.MaxConcurrentFetches(2), kgo.FetchMaxWait(250*time.Millisecond), kgo.DisableFetchSessions(),
	)...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for progress := time.Now(); len(ends) > 0; {
		limited, cancel := context.WithDeadline(ctx, progress.Add(readTimeout))
		fetches := consumer.PollFetches(limited)
		cancel()
		if err := fetches.Err(); err != nil && !isTemporary(err) {
			return err
		}
		for record := range fetches.RecordsAll() {
			progress = time.Now()
			if next[record.Partition] = record.Offset + 1; next[record.Partition] >= ends[record.Partition] {
				delete(ends, record.Partition)
			}
			if record.Attrs.IsControl() {
				continue
			}
			m := messageOf(record)
			m.Position, m.Earlier = receipt(record), record.Offset < r.opened[topic][record.Partition].Offset
			if !visit(m) {
				return nil
			}
		}
	}
	return nil
}

// isTemporary reports whether a fetch can succeed later. The client would also wait for a deleted topic.
func isTemporary(err error) bool {
	return kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID)
}
