package natssink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/sink"
)

const hintRead = "the user needs permission to publish to $JS.API.STREAM.NAMES, $JS.API.STREAM.INFO.*, $JS.API.STREAM.MSG.GET.* and $JS.API.DIRECT.GET.>"

// reader implements readback.Reader. It gets messages by sequence number, without a consumer.
type reader struct {
	sink     *Sink
	js       jetstream.JetStream
	lookback uint64
	opened   time.Time
	streams  map[string]*cursor
}

// cursor is a reader's position in one stream.
type cursor struct {
	stream jetstream.Stream
	first  uint64 // the first sequence number after the reader was opened
	next   uint64
}

// OpenReader lets `outrider adopt --verify` read streams. It is not for use by other modules.
func (s *Sink) OpenReader(ctx context.Context, lookback int) (readback.Reader, error) {
	opened := time.Now()
	ctx, cancel := context.WithTimeout(ctx, s.cfg.AckTimeout)
	defer cancel()
	if err := s.conn().FlushWithContext(ctx); err != nil {
		return nil, fmt.Errorf("nats: cannot connect to any server: %w", s.unreachable(err).Err)
	}
	js, err := jetstream.New(s.conn())
	if err != nil {
		return nil, fmt.Errorf("nats: %w", err)
	}
	return &reader{sink: s, js: js, lookback: uint64(lookback), opened: opened, streams: map[string]*cursor{}}, nil
}

// request bounds one request. The server does not answer a request that the user may not send.
func (r *reader) request(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, r.sink.cfg.AckTimeout)
}

func readError(what string, err error) error {
	if err = fmt.Errorf("nats: cannot %s: %w", what, err); errors.Is(err, context.DeadlineExceeded) {
		return outrider.WithHint(err, hintRead)
	}
	return err
}

// Render implements readback.Reader.
func (r *reader) Render(_ context.Context, m *sink.Message) (readback.Message, error) {
	msg := &nats.Msg{Subject: m.To, Data: m.Payload}
	if result, ok := (&call{s: r.sink}).prepare(m, msg); !ok {
		return readback.Message{}, &readback.RejectedError{Err: result.Err}
	}
	return messageOf(msg.Subject, msg.Header, msg.Data), nil
}

// serverHeaders are added to the reply to a direct get.
var serverHeaders = []string{nats.JSStream, nats.JSSubject, nats.JSSequence, nats.JSTimeStamp, nats.JSLastSequence}

func messageOf(subject string, header nats.Header, data []byte) readback.Message {
	m := readback.Message{Target: subject, Partition: readback.NoPartition, Body: data}
	if data == nil {
		m.Body = []byte{}
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if slices.Contains(serverHeaders, name) || strings.HasPrefix(name, "Nats-Expected-") { // conditions of the publish request
			continue
		}
		for _, value := range header[name] {
			m.Headers = append(m.Headers, readback.Header{Name: name, Value: value})
		}
	}
	return m
}

// Locate implements readback.Reader.
func (r *reader) Locate(ctx context.Context, subject string) (readback.Log, error) {
	limited, cancel := r.request(ctx)
	defer cancel()
	name, err := r.js.StreamNameBySubject(limited, subject)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return readback.Log{}, nil
	}
	if err != nil {
		return readback.Log{}, readError("find the stream of subject "+subject, err)
	}
	if want := cmp.Or(r.sink.cfg.Stream, name); want != name {
		return readback.Log{}, fmt.Errorf("nats: subject %q belongs to stream %s, but the destination requires stream %s", subject, name, want)
	}
	c, err := r.cursor(ctx, name)
	if err != nil {
		return readback.Log{}, readError("read stream "+name, err)
	}
	return readback.Log{Name: name, Transient: c.stream.CachedInfo().Config.Retention != jetstream.LimitsPolicy}, nil
}

// openedAt returns when the reader was opened, by the clock of the server that just sent info.
func (r *reader) openedAt(info *jetstream.StreamInfo) time.Time {
	if info.TimeStamp.IsZero() { // before NATS 2.10
		return r.opened
	}
	return info.TimeStamp.Add(-time.Since(r.opened))
}

// Active implements readback.Reader.
func (r *reader) Active(ctx context.Context) (names []string, _ error) {
	ctx, cancel := r.request(ctx)
	defer cancel()
	list := r.js.ListStreams(ctx)
	for info := range list.Info() {
		if !info.State.LastTime.Before(r.openedAt(info)) {
			names = append(names, info.Config.Name)
		}
	}
	if err := list.Err(); err != nil {
		return names, readError("list streams", err)
	}
	return names, nil
}

func (r *reader) cursor(ctx context.Context, name string) (*cursor, error) {
	if c := r.streams[name]; c != nil {
		return c, nil
	}
	limited, cancel := r.request(ctx)
	defer cancel()
	stream, err := r.js.Stream(limited, name)
	if err != nil {
		return nil, err
	}
	// Binary search for the first message that is not older than the reader.
	info := stream.CachedInfo()
	opened, low, high := r.openedAt(info), max(1, info.State.FirstSeq), info.State.LastSeq+1
	for low < high {
		middle := low + (high-low)/2
		switch msg, err := r.get(ctx, stream, middle); {
		case err != nil && !errors.Is(err, jetstream.ErrMsgNotFound):
			return nil, err
		case err == nil && msg.Time.Before(opened):
			low = msg.Sequence + 1
		default:
			high = middle
		}
	}
	r.streams[name] = &cursor{stream: stream, first: low, next: low - min(low-1, r.lookback)}
	return r.streams[name], nil
}

// get returns the first message from a sequence number on.
func (r *reader) get(ctx context.Context, stream jetstream.Stream, sequence uint64) (*jetstream.RawStreamMsg, error) {
	ctx, cancel := r.request(ctx)
	defer cancel()
	return stream.GetMsg(ctx, sequence, jetstream.WithGetMsgSubject(">"))
}

// Read implements readback.Reader.
func (r *reader) Read(ctx context.Context, name string, visit func(readback.Message) bool) error {
	c, err := r.cursor(ctx, name)
	if err != nil {
		return readError("read stream "+name, err)
	}
	limited, cancel := r.request(ctx)
	defer cancel()
	info, err := c.stream.Info(limited)
	if err != nil {
		return readError("read stream "+name, err)
	}
	for c.next <= info.State.LastSeq {
		msg, err := r.get(ctx, c.stream, c.next)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return nil
		}
		if err != nil {
			return readError("read stream "+name, err)
		}
		c.next = msg.Sequence + 1
		m := messageOf(msg.Subject, msg.Header, msg.Data)
		m.Position, m.Earlier = name+"@"+strconv.FormatUint(msg.Sequence, 10), msg.Sequence < c.first
		if !visit(m) {
			break
		}
	}
	return nil
}
