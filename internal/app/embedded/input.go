package embedded

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
)

const (
	// maxMessage limits a line of the parent, which can contain the JVM's trusted certificates twice.
	maxMessage = 8 << 20
	// maxUnread is how many messages can precede the end of the input without hiding it from a child that waits for its database.
	maxUnread = 64
)

// input has the parent's messages.
type input struct {
	lines chan []byte
	ended chan struct{} // closed before lines, even if some are unread
	err   error         // valid once ended is closed
}

// readInput reads until r or ctx ends.
func readInput(ctx context.Context, r io.Reader) *input {
	in := &input{lines: make(chan []byte, maxUnread), ended: make(chan struct{})}
	go func() {
		defer close(in.lines)
		defer close(in.ended)
		scanner := bufio.NewScanner(r)
		scanner.Buffer(nil, maxMessage)
		for scanner.Scan() {
			select {
			case in.lines <- bytes.Clone(scanner.Bytes()):
			case <-ctx.Done():
				return
			}
		}
		in.err = scanner.Err()
	}()
	return in
}

// first returns the line with the settings.
func (in *input) first() ([]byte, error) {
	line, ok := <-in.lines
	switch {
	case ok:
		return line, nil
	case errors.Is(in.err, bufio.ErrTooLong):
		return nil, fmt.Errorf("the settings, with the file and the certificates, exceed the limit of %d MiB", maxMessage>>20)
	}
	return nil, errors.Join(errors.New("expected the settings on standard input"), in.err)
}

// untilEnd returns a context that also ends with the input.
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
