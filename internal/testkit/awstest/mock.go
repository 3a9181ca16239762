// Package awstest provides SQS and SNS for tests: a mock that enforces the documented limits and
// injects faults, and queues and topics on the emulators. Every client has a loopback endpoint and
// static credentials.
package awstest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

// The region and account of the mock.
const (
	Region  = "us-east-1"
	Account = "123456789012"
)

// Request is a request to the mock.
type Request struct {
	Action string
	// Address is the queue name, queue URL or topic ARN, and Target the name in it.
	Address, Target string
	// Region and AccessKey are those of the signature.
	Region, AccessKey string
	Entries           []Entry

	sns bool
}

// Entry is a message of a batch request.
type Entry struct {
	ID, Body, Group, Deduplication string
	Attributes                     map[string]Attribute
}

// Attribute is a message attribute.
type Attribute struct{ Type, Value string }

// Size is the size that counts against the limits.
func (e Entry) Size() int {
	n := len(e.Body)
	for name, a := range e.Attributes {
		n += len(name) + len(a.Type) + len(a.Value)
	}
	return n
}

// Error is an error of a request or of an entry. Without a Code, it is a proxy's HTML page.
type Error struct {
	Status        int
	Code, Message string
}

// Fault changes the response to a request.
type Fault struct {
	// Request refuses the whole request.
	Request *Error
	// Entries refuses the entries with these bodies.
	Entries map[string]Error
	// Omit accepts the entry with this body, and leaves it out of the response.
	Omit string
	// Disconnect accepts the request, and closes the connection without a response.
	Disconnect bool
}

// Mock serves both SQS and SNS.
type Mock struct {
	URL    string
	server *httptest.Server

	mu       sync.Mutex
	targets  map[string]*target
	requests []Request
	inject   func(Request) Fault
}

type target struct {
	attributes map[string]string
	messages   []Entry
	seen       map[string]bool
}

// NewMock starts a Mock on a loopback port. The caller must close it.
func NewMock() *Mock {
	m := &Mock{targets: map[string]*target{}}
	m.server = httptest.NewServer(http.HandlerFunc(m.serve))
	m.URL = m.server.URL
	return m
}

// Close stops the server.
func (m *Mock) Close() { m.server.Close() }

// Create creates a queue and a topic of this name. attributes can be nil.
func (m *Mock) Create(name string, attributes map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.targets[name] = &target{attributes: attributes, seen: map[string]bool{}}
}

// Inject sets the function that is called, concurrently, for each request. nil removes it.
func (m *Mock) Inject(f func(Request) Fault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inject = f
}

// Messages returns what a target has accepted and not discarded as a duplicate.
func (m *Mock) Messages(name string) []Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.targets[name].messages)
}

// Batches returns the requests that had messages.
func (m *Mock) Batches() []Request {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.requests)
}

// response is independent of the protocol.
type response struct {
	err        *Error
	attributes map[string]string
	accepted   []string
	failed     map[string]Error
}

func (m *Mock) serve(w http.ResponseWriter, req *http.Request) {
	r, err := readRequest(req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	inject := m.inject
	if len(r.Entries) > 0 {
		m.requests = append(m.requests, r)
	}
	m.mu.Unlock()
	var fault Fault
	if inject != nil {
		fault = inject(r)
	}
	out := response{err: fault.Request}
	if out.err == nil {
		out = m.apply(r, fault)
	}
	switch {
	case fault.Disconnect:
		panic(http.ErrAbortHandler)
	case out.err != nil && out.err.Code == "":
		http.Error(w, "<html>a proxy's page</html>", out.err.Status)
	case r.sns:
		writeSNS(w, r, out)
	default:
		writeSQS(w, r, out, m.URL)
	}
}

// choose returns the SQS or the SNS form of an error.
func (r Request) choose(sqs, sns Error) *Error {
	e := sqs
	if r.sns {
		e = sns
	}
	e.Status = cmp.Or(e.Status, http.StatusBadRequest)
	return &e
}

func (m *Mock) apply(r Request, fault Fault) (out response) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.targets[r.Target]
	if t == nil {
		return response{err: r.choose(Error{Code: "QueueDoesNotExist", Message: "The specified queue does not exist."},
			Error{Status: http.StatusNotFound, Code: "NotFound", Message: "Topic does not exist"})}
	}
	limit, total := 1<<20, 0
	if r.sns {
		limit = 256 << 10
	}
	requestLimit := limit
	if _, err := fmt.Sscan(t.attributes["MaximumMessageSize"], &limit); err == nil && r.sns {
		requestLimit = limit
	}
	for _, e := range r.Entries {
		total += e.Size()
		if err := r.validate(e); err != nil {
			return response{err: err}
		}
	}
	switch {
	case len(r.Entries) > 10:
		return response{err: &Error{http.StatusBadRequest, "TooManyEntriesInBatchRequest", "The batch request contains more entries than permissible."}}
	case total > requestLimit:
		return response{err: &Error{http.StatusBadRequest, "BatchRequestTooLong", "The length of all the messages put together is more than the limit."}}
	}
	out = response{attributes: t.attributes, failed: map[string]Error{}}
	for _, e := range r.Entries {
		if err, ok := fault.Entries[e.Body]; ok {
			out.failed[e.ID] = err
			continue
		}
		if e.Size() > limit {
			out.failed[e.ID] = Error{http.StatusBadRequest, "InvalidParameterValue",
				fmt.Sprintf("One or more parameters are invalid. Reason: Message must be shorter than %d bytes.", limit)}
			continue
		}
		if e.Deduplication == "" || !t.seen[e.Deduplication] {
			t.messages, t.seen[e.Deduplication] = append(t.messages, e), true
		}
		if e.Body != fault.Omit {
			out.accepted = append(out.accepted, e.ID)
		}
	}
	return out
}

var (
	identifier   = regexp.MustCompile(`^[!-~]{1,128}$`)
	validName    = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedName = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
)

func isXML(s string) bool {
	return s != "" && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return r < 0x20 && r != 0x9 && r != 0xA && r != 0xD || r == 0xFFFE || r == 0xFFFF
	})
}

// validate applies the rules of the services' API references.
func (r Request) validate(e Entry) *Error {
	problem, fifo := "", strings.HasSuffix(r.Target, ".fifo")
	for name, a := range e.Attributes {
		if len(name) > 256 || !validName.MatchString(name) || reservedName.MatchString(name) || a.Type == "String" && !isXML(a.Value) {
			problem = "Invalid attribute " + name
		}
	}
	switch {
	case len(e.Attributes) > 10:
		problem = "Number of message attributes exceeds the allowed maximum [10]."
	case !isXML(e.Body):
		problem = "Invalid characters found."
	case (fifo || e.Group != "") && !identifier.MatchString(e.Group):
		problem = "Invalid MessageGroupId."
	case fifo != identifier.MatchString(e.Deduplication):
		problem = "Invalid MessageDeduplicationId."
	}
	if problem == "" {
		return nil
	}
	return r.choose(Error{Code: "InvalidParameterValue", Message: problem}, Error{Code: "InvalidParameter", Message: problem})
}
