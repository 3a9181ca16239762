package redissink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/sink"
)

const (
	// readPage is the number of entries that a reader requests at once.
	readPage = 100
	// maxScans limits the SCAN commands for each server, each of which examines about 1,000 keys.
	maxScans = 1000

	hintRead = "the user needs the commands TYPE, XRANGE and XREVRANGE on the stream"
)

var errTooManyKeys = errors.New("the database has too many keys to list all streams")

// reader implements readback.Reader. It uses XRANGE, which involves no consumer group.
type reader struct {
	client   redis.UniversalClient
	lookback int
	opened   int64             // the server's time, in the milliseconds of an entry ID
	next     map[string]string // the XRANGE start of each stream
}

// OpenReader lets `outrider adopt --verify` read streams. It is not for use by other modules.
func (s *Sink) OpenReader(ctx context.Context, lookback int) (readback.Reader, error) {
	s.connector.onlyReads.Store(true)
	client, err := s.connector.current(ctx)
	if err != nil {
		return nil, readError("connect", err)
	}
	now, err := client.Time(ctx).Result()
	if redis.HasErrorPrefix(err, "NOPERM") {
		now, err = time.Now(), nil
	}
	if err != nil {
		return nil, readError("connect", err)
	}
	return &reader{client: client, lookback: lookback, opened: now.UnixMilli(), next: map[string]string{}}, nil
}

func readError(what string, err error) error {
	wrapped := fmt.Errorf("redis: cannot %s: %w", what, err)
	if redis.HasErrorPrefix(err, "NOPERM") {
		return outrider.WithHint(wrapped, hintRead)
	}
	return wrapped
}

// Render implements readback.Reader.
func (r *reader) Render(_ context.Context, m *sink.Message) (readback.Message, error) {
	message := readback.Message{Target: m.To, Partition: readback.NoPartition, BodyField: payloadField, Body: append([]byte{}, m.Payload...)}
	fields(m, func(name, value string) {
		message.Headers = append(message.Headers, readback.Header{Name: name, Value: value})
	})
	return message, nil
}

// Locate implements readback.Reader.
func (r *reader) Locate(ctx context.Context, stream string) (readback.Log, error) {
	kind, err := r.client.Type(ctx, stream).Result()
	if err != nil {
		return readback.Log{}, readError("read stream "+stream, err)
	}
	if kind != "stream" {
		return readback.Log{}, nil
	}
	return readback.Log{Name: stream}, nil
}

// Active implements readback.Reader.
func (r *reader) Active(ctx context.Context) ([]string, error) {
	var mu sync.Mutex
	active := map[string]bool{}
	scan := func(ctx context.Context, server redis.Cmdable) error {
		return scanStreams(ctx, server, func(stream string) {
			// A stream that the user may not read is not a candidate.
			if last, _ := r.client.XRevRangeN(ctx, stream, "+", "-", 1).Result(); len(last) > 0 && !r.isEarlier(last[0].ID) {
				mu.Lock()
				defer mu.Unlock()
				active[stream] = true
			}
		})
	}
	var err error
	if cluster, ok := r.client.(*redis.ClusterClient); ok {
		err = cluster.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error { return scan(ctx, master) })
	} else {
		err = scan(ctx, r.client)
	}
	if err != nil {
		err = fmt.Errorf("redis: cannot list streams: %w", err)
	}
	return slices.Collect(maps.Keys(active)), err
}

func scanStreams(ctx context.Context, server redis.Cmdable, visit func(stream string)) error {
	var cursor uint64
	for range maxScans {
		streams, next, err := server.ScanType(ctx, cursor, "*", 1000, "stream").Result()
		for _, stream := range streams {
			visit(stream)
		}
		if cursor = next; err != nil || cursor == 0 {
			return err
		}
	}
	return errTooManyKeys
}

func (r *reader) isEarlier(id string) bool {
	text, _, _ := strings.Cut(id, "-")
	milliseconds, err := strconv.ParseInt(text, 10, 64)
	return err == nil && milliseconds < r.opened
}

// start returns the XRANGE start that includes the lookback.
func (r *reader) start(ctx context.Context, stream string) (string, error) {
	start, end := "-", strconv.FormatInt(r.opened-1, 10)
	for left := r.lookback; left > 0; left -= readPage {
		entries, err := r.client.XRevRangeN(ctx, stream, end, "-", int64(min(left, readPage))).Result()
		if err != nil || len(entries) == 0 {
			return start, err
		}
		start = entries[len(entries)-1].ID
		end = "(" + start
	}
	return start, nil
}

// Read implements readback.Reader.
func (r *reader) Read(ctx context.Context, stream string, visit func(readback.Message) bool) (err error) {
	if r.next[stream] == "" {
		if r.next[stream], err = r.start(ctx, stream); err != nil {
			return readError("read stream "+stream, err)
		}
	}
	for {
		entries, err := r.client.XRangeN(ctx, stream, r.next[stream], "+", readPage).Result()
		if err != nil {
			return readError("read stream "+stream, err)
		}
		for _, entry := range entries {
			if r.next[stream] = "(" + entry.ID; !visit(r.messageOf(stream, entry)) {
				return nil
			}
		}
		if len(entries) < readPage {
			return nil
		}
	}
}

func (r *reader) messageOf(stream string, entry redis.XMessage) readback.Message {
	m := readback.Message{Target: stream, Partition: readback.NoPartition, FieldsOnly: true, Position: stream + "@" + entry.ID, Earlier: r.isEarlier(entry.ID)}
	for _, name := range slices.Sorted(maps.Keys(entry.Values)) {
		value, _ := entry.Values[name].(string)
		if name == payloadField {
			m.Body, m.FieldsOnly = append([]byte{}, value...), false
		} else {
			m.Headers = append(m.Headers, readback.Header{Name: name, Value: value})
		}
	}
	return m
}
