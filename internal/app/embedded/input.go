package embedded

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
)

const (
	// maxMessage limits a line of the parent, which can contain the JVM's trusted certificates twice.
	maxMessage = 8 << 20
	// maxUnread is how many messages can precede the end of the input without hiding it from a child that waits for its database.
	maxUnread = 64
)

// input has the parent's messages. Replies go directly to their calls, so that no request delays them.
type input struct {
	settings chan []byte
	requests chan request
	ended    chan struct{} // closed at a stop or at the end of the input, even if some requests are unread
	err      error         // valid once settings is closed
}

// readInput reads until r or ctx ends, and then closes calls.
func readInput(ctx context.Context, r io.Reader, calls *channel.Channel) *input {
	in := &input{settings: make(chan []byte, 1), requests: make(chan request, maxUnread), ended: make(chan struct{})}
	scanner := bufio.NewScanner(r)
	scanner.Buffer(make([]byte, 64<<10), maxMessage)
	go func() {
		defer calls.Close()
		if scanner.Scan() {
			in.settings <- bytes.Clone(scanner.Bytes())
		}
		in.err = scanner.Err()
		close(in.settings)
		stopped := in.readRequests(ctx, scanner, calls)
		close(in.ended)
		close(in.requests)
		for stopped && scanner.Scan() {
			_, _ = calls.Receive(scanner.Bytes()) // nothing reads errors any more, and the call times out
		}
	}()
	return in
}

// readRequests returns at the end of the input, or at the message stop.
func (in *input) readRequests(ctx context.Context, scanner *bufio.Scanner, calls *channel.Channel) (stopped bool) {
	for scanner.Scan() {
		var r request
		isReply, err := calls.Receive(scanner.Bytes())
		if !isReply {
			err = decode(scanner.Bytes(), &r)
		} else if err == nil {
			continue
		}
		if r.err = err; r.Stop {
			return true
		}
		select {
		case in.requests <- r:
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// first returns the line with the settings.
func (in *input) first() ([]byte, error) {
	line, ok := <-in.settings
	switch {
	case ok:
		return line, nil
	case errors.Is(in.err, bufio.ErrTooLong):
		return nil, fmt.Errorf("the settings, with the file and the certificates, exceed the limit of %d MiB", maxMessage>>20)
	}
	return nil, errors.Join(errors.New("expected the settings on standard input"), in.err)
}

// untilEnd returns a context that also ends at a stop, or with the input.
func (in *input) untilEnd(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-in.ended:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
