// Package channel carries the calls of an embedded child to its parent, and their replies. The README of
// package embedded specifies the messages.
//
// channel.go matches replies with calls, and writer.go writes the child's output. tasks.go and
// listener.go connect workers and relays to a Channel.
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
)

// ErrClosed is the error of every call after the parent has died.
var ErrClosed = errors.New("the application has ended")

// Reply is the parent's answer to a call. It has the parts of a response to a task request.
type Reply struct {
	Call    uint64            `json:"reply"`
	Status  int               `json:"status"`
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

// Channel is the connection to the parent. It is safe for concurrent use.
type Channel struct {
	*Writer
	closed    chan struct{}
	closeOnce sync.Once

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan Reply
}

// New returns a Channel that writes to out until Writer.Finish is called.
func New(out io.Writer) *Channel {
	return &Channel{Writer: newWriter(out), closed: make(chan struct{}), waiting: map[uint64]chan Reply{}}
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
		replies <- r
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

// call sends a message, and waits for its reply. object is JSON, to which call adds the
// members call, size and deadline. After an error, written reports whether the parent may have received the message.
func (c *Channel) call(ctx context.Context, kind string, object, payload []byte) (_ Reply, written bool, err error) {
	id, replies := c.add()
	deadline, _ := ctx.Deadline()
	m := &message{line: callLine(kind, id, deadline, payload, object), payload: payload, isCall: true}
	c.enqueue(m)
	select {
	case r := <-replies:
		return r, true, nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-c.closed:
		err = ErrClosed
	}
	if c.remove(id) == nil { // the reply has arrived at the same moment
		return <-replies, true, nil
	}
	if written = !c.withdraw(m); written && !errors.Is(err, ErrClosed) {
		c.enqueue(&message{line: fmt.Appendf(nil, "abandon {\"call\":%d}\n", id)})
	}
	return Reply{}, written, err
}

// callLine returns the first line of a call. It has a size unless payload is nil, and a deadline unless that is zero.
func callLine(kind string, id uint64, deadline time.Time, payload, object []byte) []byte {
	line := append(make([]byte, 0, len(object)+96), kind...)
	line = strconv.AppendUint(append(line, ` {"call":`...), id, 10)
	if payload != nil {
		line = strconv.AppendInt(append(line, `,"size":`...), int64(len(payload)), 10)
	}
	if !deadline.IsZero() {
		line = strconv.AppendInt(append(line, `,"deadline":`...), deadline.UnixMilli(), 10)
	}
	if len(object) > len("{}") {
		line = append(line, ',')
	}
	return append(append(line, object[1:]...), '\n')
}

func (c *Channel) add() (id uint64, replies chan Reply) {
	replies = make(chan Reply, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	c.waiting[c.last] = replies
	return c.last, replies
}

// remove returns nil if the call has already ended.
func (c *Channel) remove(id uint64) chan Reply {
	c.mu.Lock()
	defer c.mu.Unlock()
	replies := c.waiting[id]
	delete(c.waiting, id)
	return replies
}
