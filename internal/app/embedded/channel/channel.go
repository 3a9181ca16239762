// Package channel carries the calls of an embedded child to its parent, and their replies. The README of
// package embedded specifies the messages.
//
// channel.go matches replies with calls, and writer.go writes the child's output. tasks.go and
// listener.go connect workers and relays to a Channel, and watch.go detects a parent that hangs.
package channel

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
)

// ErrClosed is the error of every call after the parent has died.
var ErrClosed = errors.New("the application has ended")

// Reply is the parent's answer to a call.
type Reply struct {
	Call uint64 `json:"reply"`
	taskcall.Outcome
}

// request is a call before it has a number.
type request struct {
	kind    string
	object  []byte    // JSON, to which the call's line adds the members call, size and deadline
	payload []byte    // nil if the kind has none
	startBy time.Time // the member deadline, unless it is zero
}

// Channel is the connection to the parent. It is safe for concurrent use.
type Channel struct {
	*Writer
	closed    chan struct{}
	closeOnce sync.Once
	watch     watch

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan taskcall.Outcome
}

// New returns a Channel that writes to out until Writer.Finish is called.
func New(out io.Writer) *Channel {
	return &Channel{Writer: newWriter(out), closed: make(chan struct{}), watch: watch{changed: make(chan struct{})}, waiting: map[uint64]chan taskcall.Outcome{}}
}

// Receive passes a line of the parent to its call. It returns false if the line is not a reply.
func (c *Channel) Receive(line []byte) (isReply bool, _ error) {
	if !bytes.HasPrefix(line, []byte(`{"reply":`)) {
		return false, nil
	}
	var r Reply
	if err := json.Unmarshal(line, &r); err != nil {
		return true, fmt.Errorf("read a reply of the application: %w", err)
	}
	if replies := c.remove(r.Call); replies != nil {
		replies <- r.Outcome
	}
	return true, nil
}

// Close ends all calls, because no reply can arrive any more.
func (c *Channel) Close() {
	c.closeOnce.Do(func() {
		c.stopCalls()
		close(c.closed)
	})
}

// Closed returns a channel that Close closes.
func (c *Channel) Closed() <-chan struct{} { return c.closed }

// call sends a request, and waits for its outcome. After an error, late is nil if the parent cannot have
// received the request. Otherwise it gets the outcome when the parent replies.
func (c *Channel) call(ctx context.Context, r request) (_ taskcall.Outcome, late <-chan taskcall.Outcome, err error) {
	id, replies := c.add()
	m := &message{line: r.line(id), payload: r.payload, isCall: true}
	c.enqueue(m)
	select {
	case outcome := <-replies:
		return outcome, nil, nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-c.closed:
		err = ErrClosed
	}
	if c.withdraw(m) {
		c.remove(id)
		return taskcall.Outcome{}, nil, err
	}
	if len(replies) > 0 { // The reply has arrived at the same moment.
		return <-replies, nil, nil
	}
	if !errors.Is(err, ErrClosed) {
		c.enqueue(&message{line: fmt.Appendf(nil, "abandon {\"call\":%d}\n", id)})
	}
	return taskcall.Outcome{}, replies, err
}

// line returns the first line of a call.
func (r request) line(id uint64) []byte {
	line := append(make([]byte, 0, len(r.object)+96), r.kind...)
	line = strconv.AppendUint(append(line, ` {"call":`...), id, 10)
	if r.payload != nil {
		line = strconv.AppendInt(append(line, `,"size":`...), int64(len(r.payload)), 10)
	}
	if !r.startBy.IsZero() {
		line = strconv.AppendInt(append(line, `,"deadline":`...), r.startBy.UnixMilli(), 10)
	}
	if len(r.object) > len("{}") {
		line = append(line, ',')
	}
	return append(append(line, r.object[1:]...), '\n')
}

func (c *Channel) add() (id uint64, replies chan taskcall.Outcome) {
	replies = make(chan taskcall.Outcome, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	c.waiting[c.last] = replies
	return c.last, replies
}

// remove returns nil if the call has already been answered.
func (c *Channel) remove(id uint64) chan taskcall.Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	replies := c.waiting[id]
	delete(c.waiting, id)
	return replies
}
