package pglogin

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outrider-dev/outrider"
)

// Read returns the responses to the driver's own messages.
func (t *transport) Read(p []byte) (n int, err error) {
	if t.setup == nil {
		return t.r.Read(p)
	}
	for n < len(p) && err == nil && (n == 0 || t.in.Buffered() >= headerSize) {
		var done int
		switch {
		case t.err != nil:
			err = t.err
		case t.remaining == 0:
			err = t.nextMessage()
		case t.hidden:
			done, err = t.in.Discard(t.remaining)
		default:
			done, err = t.in.Read(p[n:min(len(p), n+t.remaining)])
			n += done
		}
		t.remaining -= done
	}
	if n > 0 {
		return n, nil // the next call repeats the error
	}
	return 0, err
}

// nextMessage decides whether the driver gets the next message. It consumes nothing.
func (t *transport) nextMessage() error {
	header, err := t.in.Peek(headerSize)
	if err != nil {
		return err
	}
	kind, size := header[0], 1+int(binary.BigEndian.Uint32(header[1:]))
	if size < headerSize {
		return fmt.Errorf("invalid message length %d", size)
	}
	var body []byte
	if kind == 'E' || kind == 'Z' || kind == 'C' {
		if body, err = t.in.Peek(min(size, bufferSize)); err != nil {
			return err
		}
		body = body[headerSize:]
	}
	t.remaining = size
	t.hidden, t.err = t.classify(kind, body)
	return nil
}

func (t *transport) classify(kind byte, body []byte) (hidden bool, err error) {
	switch {
	case kind == 'N' || kind == 'S' || kind == 'A': // asynchronous
		return false, nil
	case kind == 'E':
		return false, t.connectionError(body)
	case len(t.phases) == 0:
		return false, errUnsupported
	}
	current := t.phases[0]
	switch {
	case kind == 'Z': // ReadyForQuery
		if t.phases = t.phases[1:]; len(t.phases) > 0 {
			return true, nil
		}
		t.idle, t.ownParses, t.ownExecutes = string(body) == "I", t.ownParses[:0], t.ownExecutes[:0]
	case current == phaseSetup || current == phaseCommit:
		return true, nil
	case kind == '1' && len(t.ownParses) > 0: // ParseComplete
		hidden, t.ownParses = t.ownParses[0], t.ownParses[1:]
	default:
		hidden = t.inOwnExecute()
		if (kind == 'C' || kind == 'I' || kind == 's') && len(t.ownExecutes) > 0 { // the end of an Execute
			t.ownExecutes = t.ownExecutes[1:]
		}
		if kind == 'C' && !hidden && current == phaseEnclosed && (bytes.HasPrefix(body, []byte("BEGIN")) || bytes.HasPrefix(body, []byte("START"))) {
			err = errUnsupported // the added COMMIT would end the driver's transaction
		}
	}
	return hidden, err
}

func (t *transport) inOwnExecute() bool { return len(t.ownExecutes) > 0 && t.ownExecutes[0] }

// connectionError returns nil if the driver can handle an ErrorResponse: the server's refusal of its
// request, or a fatal error. Any other ends the connection, because the remaining responses are unknown.
func (t *transport) connectionError(body []byte) error {
	var e pgproto3.ErrorResponse
	truncated := e.Decode(body) != nil // only the server's messages exceed the buffer
	inSetup := len(t.phases) > 0 && (t.phases[0] == phaseSetup || t.inOwnExecute())
	switch {
	case inSetup && strings.Contains(e.Message, serverChanged):
		return errServerChanged
	case e.Severity == "FATAL":
		return nil
	case !truncated && FromPooler(pgconn.ErrorResponseToPgError(&e)):
		return outrider.WithHint(fmt.Errorf("the pooler reported: %s", e.Message), HintPooler)
	case inSetup:
		return fmt.Errorf("begin a transaction through the pooler: %s (SQLSTATE %s)", e.Message, e.Code)
	}
	return nil
}
