package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
)

const (
	// unreadLimit is the batch size for topics whose configuration cannot be read.
	// It is within Kafka's default max.message.bytes.
	unreadLimit = 1000012

	// requestLimit is the largest request that the client writes.
	requestLimit = 100 << 20

	// A topic that is not there is looked up again after a second: it may be
	// made at any time, and its events must not flood the brokers until then.
	missingFor = time.Second

	// A new topic reaches all brokers within moments, so that not to find it
	// once means little.
	lookupTries = 3
	lookupPause = 100 * time.Millisecond

	lookupTimeout = 10 * time.Second
)

// topicInfo is what is known of a topic.
type topicInfo struct {
	limit  int          // larger records are rejected; in bytes, with the batch overhead
	batch  int          // larger records are sent individually; equals limit if that was read, and nothing is compressed
	refuse *sink.Result // why nothing can be sent to it, nil if it can
	until  time.Time    // when to look again

	partitions int
}

// topics remembers topics, so that a missing one never gets into the producer,
// where it would wait, and records are measured before they are sent.
type topics struct {
	cfg    Config
	warned sync.Once // of an unreadable limit

	mu    sync.Mutex
	known map[string]*topicInfo
	busy  map[string]bool // being refreshed

	partitions map[string]int // the last number of each topic; forget keeps it
}

// limit is the largest batch of a topic, for the client library.
func (t *topics) limit(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ti := t.known[name]; ti != nil && ti.refuse == nil {
		return ti.batch
	}
	return t.cap(unreadLimit)
}

func (t *topics) cap(limit int) int {
	if m := t.cfg.MaxMessageBytes; m > 0 {
		return min(limit, m)
	}
	return limit
}

// forget makes the next message look the topic up.
func (t *topics) forget(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.known, name)
}

// get gives what is known, nil if nothing is. stale asks for a refresh, which
// then is the caller's to do.
func (t *topics) get(name string) (ti *topicInfo, stale bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ti = t.known[name]
	if ti == nil || time.Now().Before(ti.until) {
		return ti, false
	}
	if ti.refuse != nil {
		return nil, false
	}
	stale = !t.busy[name]
	t.busy[name] = true
	return ti, stale
}

func (t *topics) put(found map[string]*topicInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, ti := range found {
		t.known[name] = ti
		if ti.refuse != nil {
			continue
		}
		if before := t.partitions[name]; before != 0 && before != ti.partitions {
			t.cfg.Logger.Warn("the number of partitions of a Kafka topic has changed; keys move, and consumers can read them out of order",
				"topic", name, "before", before, "now", ti.partitions, "hint", "restart all relays, so that they use the same number; see docs/destinations/kafka.md")
		}
		t.partitions[name] = ti.partitions
	}
}

func (t *topics) refreshed(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, name)
}

// lookup asks the cluster. The error means that it could not be asked.
func (t *topics) lookup(ctx context.Context, kc *kgo.Client, names ...string) (map[string]*topicInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, min(lookupTimeout, t.cfg.DeliveryTimeout))
	defer cancel()
	found := make(map[string]*topicInfo, len(names))
	var err error
	for try := range lookupTries {
		if try > 0 {
			if !ctxtime.Sleep(ctx, lookupPause) {
				return nil, ctx.Err()
			}
		}
		if names, err = t.metadata(ctx, kc, names, found); err != nil {
			return nil, err
		}
		if len(names) == 0 {
			break
		}
	}
	var there []string
	for name, ti := range found {
		if ti.refuse == nil {
			there = append(there, name)
		}
	}
	t.limits(ctx, kc, there, found)
	return found, nil
}

// metadataRequest asks for the brokers and the named topics. It does not create topics.
func metadataRequest(names []string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	for _, name := range names {
		mt := kmsg.NewMetadataRequestTopic()
		mt.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, mt)
	}
	return req
}

// metadata puts into found what is said of each topic, and returns those that
// are worth another try.
func (t *topics) metadata(ctx context.Context, kc *kgo.Client, names []string, found map[string]*topicInfo) (again []string, err error) {
	resp, err := metadataRequest(names).RequestWith(ctx, kc)
	if err != nil {
		return nil, err
	}
	for _, rt := range resp.Topics {
		if rt.Topic == nil {
			continue
		}
		name := *rt.Topic
		ti := &topicInfo{limit: t.cap(requestLimit), batch: t.limit(name), until: time.Now().Add(t.cfg.TopicRefresh), partitions: len(rt.Partitions)}
		if err := kerr.ErrorForCode(rt.ErrorCode); err != nil {
			r := judge(err).result(fmt.Errorf("topic %q: %w", name, err), false)
			if kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				r = sink.Result{Status: sink.Retry, Class: sink.ClassOther, Err: r.Err}
			}
			ti.refuse, ti.until = &r, time.Now().Add(missingFor)
			if kerr.IsRetriable(err) {
				again = append(again, name)
			}
		}
		found[name] = ti
	}
	for _, name := range names {
		if found[name] == nil {
			return nil, fmt.Errorf("the brokers returned no metadata for topic %q", name)
		}
	}
	return again, nil
}

// limits reads how large a batch each topic takes. If that cannot be read, batches
// keep their last size and the broker decides on larger records.
func (t *topics) limits(ctx context.Context, kc *kgo.Client, names []string, found map[string]*topicInfo) {
	if len(names) == 0 {
		return
	}
	configs, err := kadm.NewClient(kc).DescribeTopicConfigs(ctx, names...)
	if err != nil {
		t.warnIfDenied(err)
		return
	}
	for _, rc := range configs {
		ti := found[rc.Name]
		if ti == nil || rc.Err != nil {
			t.warnIfDenied(rc.Err)
			continue
		}
		limit := 0
		for _, c := range rc.Configs {
			if c.Key != "max.message.bytes" && c.Key != "segment.bytes" || c.Value == nil {
				continue
			}
			if n, err := strconv.Atoi(*c.Value); err == nil && n > 0 && (limit == 0 || n < limit) {
				limit = n
			}
		}
		if limit > 0 {
			// Kafka applies the limit after compression, so only the broker knows whether a larger record fits.
			if ti.batch = t.cap(limit); t.cfg.Compression == "none" {
				ti.limit = ti.batch
			}
		}
	}
}

func (t *topics) warnIfDenied(err error) {
	if !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return
	}
	t.warned.Do(func() {
		t.cfg.Logger.Warn("cannot read the size limit of a Kafka topic; large events are sent one at a time",
			"error", err, "hint", "grant the user the DescribeConfigs ACL operation on its topics")
	})
}

// checkName applies Kafka's rules to a topic's name, so that one made of an
// event's fields gets an answer that says what is wrong.
func checkName(name string) error {
	if name == "" || name == "." || name == ".." || len(name) > 249 {
		return outrider.WithHint(fmt.Errorf("invalid topic name %q", name), hintTopic)
	}
	for _, c := range []byte(name) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-':
		default:
			return outrider.WithHint(fmt.Errorf("invalid topic name %q: character %q is not allowed", name, c), hintTopic)
		}
	}
	return nil
}
