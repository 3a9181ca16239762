package pglogin

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// Both match the body of a message, in which a zero byte ends the statement.
var (
	beginStatement = regexp.MustCompile(`(?i)^\s*(?:begin|start\s+transaction)\b[^;\x00]*`)
	endStatement   = regexp.MustCompile(`(?i)^\s*(?:commit|rollback|end|abort)(?:\s+(?:work|transaction))?[\s;]*\x00`)
)

// Write sends one request: a Query message, or extended-protocol messages that end with Sync.
func (t *transport) Write(p []byte) (int, error) {
	if t.setup == nil || len(p) == 0 || p[0] == 'X' { // Terminate
		return t.w.Write(p)
	}
	if t.err != nil {
		return 0, t.err
	}
	if len(t.phases) > 0 {
		return 0, errUnsupported
	}
	r := request{transport: t, body: t.out[:0], mayBegin: t.idle}
	if err := r.translate(p); err != nil {
		return 0, err
	}
	r.enclose()
	if cap(r.body) <= bufferSize {
		t.out = r.body
	}
	n, err := t.w.Write(r.body)
	if err != nil {
		return min(n, len(p)), err // the driver repeats a request only if nothing was sent
	}
	return len(p), nil
}

// request is the translation of one request.
type request struct {
	*transport
	body     []byte
	mayBegin bool    // no transaction is open, and the request has not run a statement
	begin    string  // the request's own BEGIN statement, which moves before the settings
	ended    bool    // the latest statement ends the transaction
	reopened bool    // the transport has begun another transaction after that
	parsed   *string // the driver's name for the server's unnamed statement
}

func (r *request) translate(p []byte) error {
	for len(p) >= headerSize {
		kind, size := p[0], 1+int(binary.BigEndian.Uint32(p[1:]))
		if size < headerSize || size > len(p) {
			break
		}
		if err := r.message(kind, p[headerSize:size]); err != nil {
			return err
		}
		if p = p[size:]; kind == 'Q' || kind == 'S' {
			if len(p) == 0 {
				return nil
			}
			break
		}
	}
	return errUnsupported
}

var terminator = []byte{0}

func (r *request) message(kind byte, body []byte) error {
	if r.ended && (kind == 'P' || kind == 'B') {
		r.reopen()
	}
	switch {
	case kind == 'E':
		r.add(kind, body)
		r.ownExecutes = append(r.ownExecutes, false)
	case kind == 'Q':
		r.add(kind, r.withoutBegin(body))
	case kind == 'P':
		name, definition, _ := bytes.Cut(body, terminator)
		r.statements[string(name)] = bytes.Clone(definition)
		r.parse(string(name), definition, false)
	case kind == 'B':
		portal, rest, _ := bytes.Cut(body, terminator)
		name, parameters, _ := bytes.Cut(rest, terminator)
		if err := r.use(string(name), true); err != nil {
			return err
		}
		r.add(kind, portal, terminator, terminator, parameters)
	case (kind == 'D' || kind == 'C') && len(body) > 1 && body[0] == 'S': // Describe or Close of a statement
		name := string(body[1 : len(body)-1])
		if kind == 'C' {
			delete(r.statements, name)
			r.parsed = nil
		} else if err := r.use(name, false); err != nil {
			return err
		}
		r.add(kind, body[:1], terminator)
	default:
		r.add(kind, body)
	}
	return nil
}

// use makes a statement of the driver the server's unnamed statement.
func (r *request) use(name string, execute bool) error {
	definition, ok := r.statements[name]
	if !ok {
		return errUnsupported
	}
	if execute {
		r.ended = endStatement.Match(definition)
	}
	if execute && r.mayBegin {
		if replaced := r.withoutBegin(definition); r.begin != "" {
			r.parse(name, replaced, true)
			r.parsed = nil
			return nil
		}
	}
	if r.parsed == nil || *r.parsed != name {
		r.parse(name, definition, true)
	}
	return nil
}

func (r *request) parse(name string, definition []byte, own bool) {
	r.add('P', terminator, definition)
	r.parsed, r.ownParses = &name, append(r.ownParses, own)
}

// withoutBegin replaces a BEGIN at the start of the request with a statement that has no effect.
func (r *request) withoutBegin(statement []byte) []byte {
	if !r.mayBegin {
		return statement
	}
	r.mayBegin = false
	if r.begin = string(beginStatement.Find(statement)); r.begin == "" {
		return statement
	}
	return append([]byte(pgschema.MarkPooled), statement[len(r.begin):]...)
}

// reopen begins a transaction in the middle of a batch. A Query message cannot do that, because the
// server would skip it after an error, and the pooler would wait for its response.
func (r *request) reopen() {
	begin := "begin"
	if r.readCommitted {
		begin += " isolation level read committed"
	}
	for _, statement := range slices.Concat([]string{begin}, r.setup) {
		r.parse("", []byte(statement+"\x00\x00\x00"), true) // no parameter types
		r.add('B', make([]byte, 8))                         // unnamed, without parameters and formats
		r.add('E', make([]byte, 5))                         // unnamed, without a row limit
		r.ownExecutes = append(r.ownExecutes, true)
	}
	r.parsed, r.ended, r.reopened = nil, false, true
}

// enclose adds the start of a transaction if none is open, and the end of one that the driver does
// not know about. COMMIT rolls back a transaction in which a statement has failed.
func (r *request) enclose() {
	if r.idle {
		begin := cmp.Or(r.begin, "begin")
		if r.readCommitted && !strings.Contains(strings.ToLower(begin), "isolation") {
			begin += "\n; set local transaction isolation level read committed"
		}
		r.body = slices.Insert(r.body, 0, appendMessage(nil, 'Q', []byte(begin+"\n;"+strings.Join(r.setup, ";")), terminator)...)
		r.phases = append(r.phases, phaseSetup)
	}
	if r.reopened || r.idle && r.begin == "" {
		r.add('Q', []byte("commit"), terminator)
		r.phases = append(r.phases, phaseEnclosed, phaseCommit)
	} else {
		r.phases = append(r.phases, phaseRequest)
	}
}

func (r *request) add(kind byte, parts ...[]byte) { r.body = appendMessage(r.body, kind, parts...) }

func appendMessage(to []byte, kind byte, parts ...[]byte) []byte {
	size := 4
	for _, part := range parts {
		size += len(part)
	}
	to = binary.BigEndian.AppendUint32(append(slices.Grow(to, 1+size), kind), uint32(size))
	for _, part := range parts {
		to = append(to, part...)
	}
	return to
}
