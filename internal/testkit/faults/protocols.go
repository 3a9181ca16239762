package faults

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"regexp"
	"strings"
)

// readFrame reads a message whose header determines its total size.
func readFrame(r *bufio.Reader, headerSize int, size func(header []byte) int) ([]byte, error) {
	header, err := r.Peek(headerSize)
	if err != nil {
		return nil, err
	}
	frame := make([]byte, size(header))
	_, err = io.ReadFull(r, frame)
	return frame, err
}

type postgresProtocol struct {
	started  bool // the startup message, which has no type, was read
	ready    bool // the login is complete
	pid      int64
	open     bool
	prepared map[string]string
}

func postgresSize(header []byte) int { return 1 + int(binary.BigEndian.Uint32(header[1:])) }

// readRequest reads up to a Sync or Query, and whatever the client has sent with it.
func (p *postgresProtocol) readRequest(r *bufio.Reader) (request []byte, _ error) {
	if !p.started {
		p.started = true
		return readFrame(r, 4, func(header []byte) int { return int(binary.BigEndian.Uint32(header)) })
	}
	for {
		message, err := readFrame(r, 5, postgresSize)
		if err != nil {
			return nil, err
		}
		if request = append(request, message...); r.Buffered() == 0 && !strings.Contains("PBDE", string(message[:1])) {
			return request, nil
		}
	}
}

func (*postgresProtocol) readResponse(r *bufio.Reader) ([]byte, error) {
	return readFrame(r, 5, postgresSize)
}

func (p *postgresProtocol) sent(request []byte) string {
	var statements []string
	for ; p.ready && len(request) > 0; request = request[postgresSize(request):] {
		fields := bytes.SplitN(request[5:postgresSize(request)], []byte{0}, 3)
		switch request[0] {
		case 'Q':
			statements = append(statements, string(fields[0]))
		case 'P':
			p.prepared[string(fields[0])] = string(fields[1])
		case 'B':
			statements = append(statements, p.prepared[string(fields[1])])
		}
	}
	return strings.Join(statements, "; ")
}

func (p *postgresProtocol) received(message []byte) {
	switch message[0] {
	case 'K': // BackendKeyData
		p.pid = int64(binary.BigEndian.Uint32(message[5:]))
	case 'Z': // ReadyForQuery
		p.ready, p.open = true, message[5] != 'I'
	}
}

func (p *postgresProtocol) state() (int64, bool) { return p.pid, p.open }

// The first bytes of MySQL's packets.
const (
	mysqlOK      = 0x00
	mysqlQuery   = 0x03
	mysqlPing    = 0x0e
	mysqlPrepare = 0x16
	mysqlExecute = 0x17
	mysqlEOF     = 0xfe
)

type mysqlProtocol struct {
	id       int64
	prepared string // the driver executes a statement directly after it has prepared it
	running  bool   // the latest command runs statements
	last     []byte // the latest packet of its response
	open     bool   // before that response, or after an error, which has no status
}

func readMySQLPacket(r *bufio.Reader) ([]byte, error) {
	return readFrame(r, 4, func(header []byte) int { return 4 + int(binary.LittleEndian.Uint32(header)&0xffffff) })
}

func (*mysqlProtocol) readRequest(r *bufio.Reader) ([]byte, error)  { return readMySQLPacket(r) }
func (*mysqlProtocol) readResponse(r *bufio.Reader) ([]byte, error) { return readMySQLPacket(r) }

var mysqlBegin = regexp.MustCompile(`(?i)(^|; )(begin|start transaction)\b`)

func (p *mysqlProtocol) sent(packet []byte) (text string) {
	if packet[3] != 0 || len(packet) == 4 { // not the start of a command
		return ""
	}
	switch packet[4] {
	case mysqlQuery:
		text = string(packet[5:])
	case mysqlPing:
		text = "-- ping"
	case mysqlPrepare:
		p.prepared = string(packet[5:])
	case mysqlExecute:
		text = p.prepared
	}
	_, p.open = p.state()
	p.running, p.last = text != "", nil
	p.open = p.open || mysqlBegin.MatchString(text)
	return text
}

func (p *mysqlProtocol) received(packet []byte) {
	if _, rest, ok := bytes.Cut(packet[4:], []byte{0}); p.id == 0 && ok && len(rest) >= 4 { // the greeting
		p.id = int64(binary.LittleEndian.Uint32(rest))
	} else if p.running {
		p.last = packet[4:]
	}
}

// state reads the status in the packet that ends a response.
func (p *mysqlProtocol) state() (int64, bool) {
	if len(p.last) < 5 || p.last[0] != mysqlOK && p.last[0] != mysqlEOF {
		return p.id, p.open
	}
	at := 1
	for range 2 { // the affected rows and the insert ID, or the two bytes of an EOF packet's warnings
		at += 1 + map[byte]int{0xfc: 2, 0xfd: 3, 0xfe: 8}[p.last[min(at, len(p.last)-1)]]
	}
	return p.id, at < len(p.last) && p.last[at]&1 != 0 // SERVER_STATUS_IN_TRANS
}
