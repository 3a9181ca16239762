package pglogin

import (
	"bufio"
	"errors"
	"io"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// transport carries the protocol messages of one connection. It changes nothing until start is
// called. After that, it lets the driver use a transaction pooler as if it had its own session:
//
//   - Each transaction begins with the settings, and fails if the server is no longer the same.
//   - A request outside a transaction is enclosed in BEGIN and COMMIT. So is the part of a batch
//     that follows its own COMMIT.
//   - A prepared statement is parsed again, without a name, in each request that uses it.
//
// The added messages are sent together with the request, so they cost no round trip, and the driver
// does not see their responses. Working below the driver covers every query, including the
// description of a statement, which needs the search path too.
//
// The driver must read the whole response before it sends the next request. COPY FROM, batches
// in pgx.QueryExecModeExec, and statements after a COMMIT in the same Query message are not supported.
type transport struct {
	r io.Reader
	w io.Writer

	setup         []string // the statements that follow BEGIN; nil until start
	assertion     string   // fails on another server
	readCommitted bool
	statements    map[string][]byte // by name: the body of the Parse message after the name
	out           []byte            // reused by Write

	in          *bufio.Reader
	idle        bool    // no transaction is open
	phases      []phase // the responses that have not ended
	ownParses   []bool  // for each Parse without a response: whether the transport added it
	ownExecutes []bool  // the same for each Execute
	remaining   int     // unread bytes of the current message
	hidden      bool    // the driver does not get the current message
	err         error   // ends the connection
}

// phase is a sequence of response messages that ends with ReadyForQuery.
type phase int

const (
	phaseSetup    phase = iota // of the added BEGIN and the settings
	phaseRequest               // of a request in the driver's transaction
	phaseEnclosed              // of a request between the added BEGIN and COMMIT
	phaseCommit                // of the added COMMIT
)

const (
	headerSize = 5 // a type and a length
	bufferSize = 32 << 10
	// serverChanged is cast to an integer to raise an error, which plain SQL cannot do otherwise.
	serverChanged = "outrider: the server behind the pooler has changed"
)

var errUnsupported = errors.New("the request is not supported through a pooler")

// start must be called between requests, outside a transaction. server is the result of Detect.
func (t *transport) start(server string) {
	t.assertion = `select (case when ` + serverIdentity + ` <> ` + pgschema.Literal(server) + ` then '` + serverChanged + `' end)::int`
	t.idle, t.statements = true, map[string][]byte{}
	t.in = bufio.NewReaderSize(t.r, bufferSize)
	t.use(Settings{})
}

// use selects the settings of the following transactions.
func (t *transport) use(s Settings) {
	t.setup = slices.Concat([]string{pgschema.MarkPooled}, s.Local, []string{t.assertion})
	t.readCommitted = s.ReadCommitted
}
